import type { NewMessage, Original, WholeMessage } from "./message_api.ts";
import { bytesOf, printableText } from "./bytes.ts";
import { changeDialog } from "./dialogs.ts";
import { h, show } from "./dom.ts";
import type { Child } from "./dom.ts";
import { NAME_BYTES_MAX, shortText } from "./form_values.ts";
import { count } from "./format.ts";
import { parseHeaders } from "./headers_text.ts";
import { PartInput } from "./part_input.ts";
import { failure, field, table } from "./parts.ts";
import { ProduceTarget } from "./produce_target.ts";
import { call } from "./server.ts";

const HEADERS_MAX = 1_000;
const DOUBT = "It may have been written: look at the topic before you send it again.";

/** A message to produce again. */
export interface Source extends WholeMessage {
  readonly partition: number;
  readonly offset: number;
}

export function produceDialog(topic: string, done: () => void, source: Source | null = null): void {
  const key = new PartInput("Key", `${topic}-key`, source && { base64: source.key, decoding: source.keyDecoding });
  const value = new PartInput(
    "Value",
    `${topic}-value`,
    source && { base64: source.value, decoding: source.valueDecoding },
  );
  const target = new ProduceTarget(topic, source?.partition ?? null, { key, value });
  const preview = h("div.preview");
  const headers = h("textarea", {
    rows: 2,
    placeholder: "name=value or name: value, one per line; or JSON",
    spellcheck: false,
    value: headersText(source?.headers ?? []),
    // Editing a part of the headers would drop the others.
    readOnly: source !== null && source.headerCount > source.headers.length,
    oninput: () => show(preview, previewOf(headers.value)),
  });
  const typedHeaders = headers.value;
  const wasNull = source?.value === null;
  const isNull = h("input", { type: "checkbox", checked: wasNull, onchange: () => value.setNull(isNull.checked) });
  value.setNull(wasNull);
  const send = async (): Promise<string> => {
    const place = await target.place();
    const isEdited = {
      key: key.isEdited,
      value: value.isEdited || isNull.checked !== wasNull,
      headers: headers.value !== typedHeaders,
    };
    const keeps: Original["keeps"] = (["key", "value", "headers"] as const).filter(
      (part) => source !== null && !isEdited[part],
    );
    const written = await call("produce", {
      ...place,
      key: keeps.includes("key") ? null : key.text || null,
      value: keeps.includes("value") || isNull.checked ? null : value.text,
      headers: keeps.includes("headers") ? [] : checked(parseHeaders(headers.value)),
      keyEncoding: key.encoding,
      valueEncoding: value.encoding,
      original: source && { topic, partition: source.partition, offset: source.offset, time: source.time, keeps },
    }).finally(done);
    const other = place.topic === topic ? "" : ` of ${place.topic}`;
    return `Written to partition ${written.partition}${other} at offset ${written.offset}.`;
  };
  changeDialog(
    source === null ? `Produce to ${topic}` : `Produce offset ${source.offset} again`,
    [
      source !== null && h("p.faint", {}, "What you do not edit is copied byte for byte. The timestamp is new."),
      key.content,
      value.content,
      h("label.toggle", {}, isNull, "Tombstone"),
      target.content,
      field("Headers", headers),
      preview,
    ],
    h("button.primary", {}, "Send"),
    send,
    DOUBT,
  );
}

function checked(headers: NewMessage["headers"]): NewMessage["headers"] {
  if (headers.length > HEADERS_MAX) throw new Error(`Headers must have at most ${count(HEADERS_MAX)} entries.`);
  for (const { key } of headers) shortText("A name in Headers", key, NAME_BYTES_MAX);
  return headers;
}

function headersText(headers: WholeMessage["headers"]): string {
  const pairs = headers.map(({ key, value }) =>
    JSON.stringify([key, value === null ? null : (printableText(bytesOf(value)) ?? { base64: value })]),
  );
  return pairs.length === 0 ? "" : `[${pairs.join(",\n")}]`;
}

/** Shows the headers that will be sent, because a line such as `a=1,b=2` is ambiguous. */
function previewOf(typed: string): Child {
  let headers: NewMessage["headers"];
  try {
    headers = parseHeaders(typed);
  } catch (error) {
    return failure(error);
  }
  const cell = (text: string | null): Child =>
    text === null ? h("i.faint", {}, "null") : h("code", { dir: "auto" }, text);
  return (
    headers.length > 0 &&
    table(
      [
        { title: "Header", cell: ({ key }) => cell(key) },
        {
          title: "Header value",
          cell: ({ isBase64, value }) => [cell(value), isBase64 === true && h("i.faint", {}, " base64")],
        },
      ],
      headers,
      "",
    )
  );
}
