import type { Decoding, WholeMessage } from "./message_api.ts";
import { bytesOf, download, printableText } from "./bytes.ts";
import { openDialog } from "./dialogs.ts";
import { h, show } from "./dom.ts";
import type { Child } from "./dom.ts";
import { count, formatName, hexDump, indentedJson, moment, size } from "./format.ts";
import { foldAll, foldingJson } from "./json_view.ts";
import { textOfKey } from "./key_text.ts";
import { addToHistory } from "./layer.ts";
import { button, failure, loading, notice, table, withCommands } from "./parts.ts";
import { decodesKeys, urlWith, wantsCommitted } from "./place.ts";
import { produceDialog } from "./produce.ts";
import { call } from "./server.ts";

/** A browser takes seconds to lay out a megabyte: more is shown on request. */
const FIRST_LENGTH = 32 * 1024;
const SUBJECTS_NAMED = 3;

export function openMessage(topic: string, partition: number, offset: number, produced: () => void): void {
  const content = h("div.stack", { tabIndex: -1, autofocus: true }, loading());
  const dialog = openDialog(`Offset ${offset} of partition ${partition}`, "drawer", content);
  addToHistory(dialog, "open", `${partition}-${offset}`);
  dialog.onpointerdown = ({ offsetX, target }) => void (target === dialog && offsetX < 0 && dialog.close());
  const again = (message: WholeMessage): void => {
    dialog.close();
    produceDialog(topic, produced, { ...message, partition, offset });
  };
  call("message", { topic, partition, offset, committed: wantsCommitted(), decodesKeys: decodesKeys() }).then(
    (message) =>
      show(
        content,
        partsOf(message, `${topic}-${partition}-${offset}`, () => again(message)),
      ),
    (error: unknown) => show(content, failure(error)),
  );
}

function partsOf(message: WholeMessage, name: string, again: () => void): Child {
  const { headerCount, headers, key, keyDecoding, time, value, valueDecoding } = message;
  const headerText = (coded: string | null) =>
    coded === null ? "null" : (printableText(bytesOf(coded)) ?? hexDump(bytesOf(coded)));
  return [
    h(
      "div.row.apart",
      {},
      h("p.faint", {}, `${moment(time)} · timestamp ${time}`),
      h("div.row", {}, key !== null && keyLink(key), button("Produce again", again)),
    ),
    payload("Key", key, keyDecoding, `${name}.key`),
    payload("Value", value, valueDecoding, `${name}.value`),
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

/** Leaves out the partition, because another partitioner or partition count has placed the key elsewhere. */
function keyLink(base64: string): Child {
  const key = textOfKey(base64);
  if (key === null) return null;
  const href = urlWith({ key, start: "", at: "", partition: "", text: "", open: "" });
  return h("a.name", { href }, "All messages with this key");
}

function payload(title: string, coded: string | null, decoding: Decoding | undefined, fileName: string): Child {
  if (coded === null) return h("h3", {}, title, h("i.faint", {}, " null"));
  const bytes = bytesOf(coded);
  const decoded = decoding !== undefined && "json" in decoding ? decoding : null;
  const text = decoded?.json ?? new TextDecoder().decode(bytes);
  const json = indentedJson(text);
  const section = h("section.stack.payload", { ariaLabel: title });
  const draw = (form: string, length: number) => {
    const body =
      form === "JSON"
        ? foldingJson(json!, length)
        : form === "Hex"
          ? hexDump(bytes.subarray(0, length))
          : text.slice(0, length);
    const forms = [...(json === null ? [] : ["JSON"]), "Text", "Hex"].map((each) =>
      Object.assign(
        button(each, () => draw(each, FIRST_LENGTH)),
        { ariaPressed: String(each === form) },
      ),
    );
    const isNested = form === "JSON" && json!.some((token, at) => at > 0 && /^[{[]\n/.test(token.text));
    const wholeLength = decoded === null || form === "Hex" ? bytes.length : text.length;
    show(
      section,
      h(
        "div.row",
        {},
        h("h3", {}, title, h("span.faint", {}, ` ${size(bytes.length)}`)),
        h("div.joined", {}, forms),
        isSecureContext && button("Copy", () => navigator.clipboard.writeText(text)),
        button("Download", () => download([bytes], fileName)),
      ),
      decoding !== undefined && decodingNote(decoding),
      h("pre", { className: form.toLowerCase(), tabIndex: 0 }, body),
      h(
        "div.row",
        {},
        isNested && [
          button("Fold all", () => foldAll(section, true)),
          button("Unfold all", () => foldAll(section, false)),
        ],
        wholeLength > length && button(`Show all ${size(wholeLength)}`, () => draw(form, Infinity)),
      ),
    );
  };
  draw(json !== null ? "JSON" : printableText(bytes) === null ? "Hex" : "Text", FIRST_LENGTH);
  return section;
}

function decodingNote(decoding: Decoding): Child {
  if ("problem" in decoding) return notice("warn", "Not decoded: ", withCommands(decoding.problem));
  const { foreignTo, registrations = [], schema } = decoding;
  const { guid, id, message, type, unknownFields } = schema;
  const name = message === undefined ? "" : ` ${message}`;
  const versions = registrations
    .slice(0, SUBJECTS_NAMED)
    .map(({ subject, version }) => `, version ${version} of ${subject}`);
  const more = registrations.length > SUBJECTS_NAMED && ` and ${count(registrations.length - SUBJECTS_NAMED)} more`;
  return [
    h("p.faint", {}, `Decoded from ${formatName(type)}${name} with schema ${id ?? guid}${versions.join("")}`, more),
    foreignTo !== undefined && notice("warn", `This schema is not a version of the topic's subject ${foreignTo}.`),
    unknownFields !== undefined &&
      notice("warn", `Fields that are not in the schema are not shown: ${unknownFields.join(", ")}.`),
  ];
}
