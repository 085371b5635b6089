import type { WholeMessage } from "./api.ts";
import { openDialog } from "./dialogs.ts";
import { h, show } from "./dom.ts";
import type { Child } from "./dom.ts";
import { count, hexDump, indentedJson, moment, size } from "./format.ts";
import type { Token } from "./format.ts";
import { button, failure, table } from "./parts.ts";
import { choose } from "./place.ts";
import { call } from "./server.ts";

/** A browser takes seconds to lay out a megabyte: more is shown on request. */
const FIRST_LENGTH = 32 * 1024;
const COLOURED_TOKENS_MAX = 20_000;

export function openMessage(topic: string, partition: number, offset: number): void {
  const content = h("div.stack", { tabIndex: -1, autofocus: true });
  const dialog = openDialog(`Offset ${offset} of partition ${partition}`, "drawer", content);
  choose({ open: `${partition}-${offset}` });
  dialog.onclose = () => choose({ open: "" });
  dialog.onpointerdown = ({ offsetX, target }) => void (target === dialog && offsetX < 0 && dialog.close());
  call("message", { topic, partition, offset }).then(
    (message) => show(content, partsOf(message, `${topic}-${partition}-${offset}`)),
    (error: unknown) => show(content, failure(error)),
  );
}

function partsOf({ headerCount, headers, key, time, value }: WholeMessage, name: string): Child {
  const headerText = (coded: string | null) =>
    coded === null ? "null" : (textOf(bytesOf(coded)) ?? hexDump(bytesOf(coded)));
  return [
    h("p.faint", {}, `${moment(time)} · timestamp ${time}`),
    payload("Key", key, `${name}.key`),
    payload("Value", value, `${name}.value`),
    h("h3", {}, "Headers", headerCount > headers.length && ` (${count(headers.length)} of ${count(headerCount)})`),
    table(
      [
        { title: "Name", cell: (header) => h("code", { dir: "auto" }, header.key) },
        { title: "Value", cell: (header) => h("code", { dir: "auto" }, headerText(header.value)) },
      ],
      headers,
      "None.",
    ),
  ];
}

function bytesOf(base64: string): Uint8Array<ArrayBuffer> {
  const letters = atob(base64);
  return new Uint8Array(letters.length).map((_, at) => letters.charCodeAt(at));
}

/** Returns null for binary data. */
function textOf(bytes: Uint8Array): string | null {
  const text = new TextDecoder().decode(bytes);
  return /[\0-\x08\x0e-\x1a\ufffd]/.test(text) ? null : text;
}

function payload(title: string, coded: string | null, fileName: string): Child {
  if (coded === null) return h("h3", {}, title, h("i.faint", {}, " null"));
  const bytes = bytesOf(coded);
  const text = new TextDecoder().decode(bytes);
  const json = indentedJson(text);
  const section = h("section.stack.payload", { ariaLabel: title });
  const draw = (form: string, length: number) => {
    const body =
      form === "JSON"
        ? coloured(json!, length)
        : form === "Hex"
          ? hexDump(bytes.subarray(0, length))
          : text.slice(0, length);
    const forms = [...(json === null ? [] : ["JSON"]), "Text", "Hex"].map((each) =>
      Object.assign(
        button(each, () => draw(each, FIRST_LENGTH)),
        { ariaPressed: String(each === form) },
      ),
    );
    show(
      section,
      h(
        "div.row",
        {},
        h("h3", {}, title, h("span.faint", {}, ` ${size(bytes.length)}`)),
        h("div.joined", {}, forms),
        isSecureContext && button("Copy", () => navigator.clipboard.writeText(text)),
        button("Download", () => download(bytes, fileName)),
      ),
      h("pre", { className: form.toLowerCase(), tabIndex: 0 }, body),
      bytes.length > length && button(`Show all ${size(bytes.length)}`, () => draw(form, Infinity)),
    );
  };
  draw(json !== null ? "JSON" : textOf(bytes) === null ? "Hex" : "Text", FIRST_LENGTH);
  return section;
}

/** `length` excludes indentation, so that a message under the limit is shown in full. */
function coloured(tokens: readonly Token[], length: number): Child {
  const shown: Token[] = [];
  for (const { kind, text } of tokens) {
    if (length <= 0) break;
    shown.push({ kind, text: kind === "plain" ? text : text.slice(0, length) });
    length -= kind === "plain" ? 1 : text.length;
  }
  if (shown.length > COLOURED_TOKENS_MAX) return shown.map(({ text }) => text).join("");
  return shown.map(({ kind, text }) => (kind === "plain" ? text : h("bdi", { className: `json-${kind}` }, text)));
}

function download(bytes: Uint8Array<ArrayBuffer>, name: string): void {
  const href = URL.createObjectURL(new Blob([bytes], { type: "application/octet-stream" }));
  h("a", { href, download: name }).click();
  URL.revokeObjectURL(href);
}
