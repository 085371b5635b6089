import type { NewMessage, Original, WholeMessage } from "./api.ts";
import { bytesOf, textOf } from "./bytes.ts";
import { changeDialog } from "./dialogs.ts";
import { h, show } from "./dom.ts";
import type { Child } from "./dom.ts";
import { parseHeaders } from "./headers_text.ts";
import { PartInput } from "./part_input.ts";
import { failure, field, table } from "./parts.ts";
import { call, knownSession } from "./server.ts";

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
  const partition = h("input", {
    type: "number",
    min: "0",
    placeholder: "by key",
    value: String(source?.partition ?? ""),
  });
  // The original's partition means nothing in another topic.
  const target = h("input", { required: true, value: topic, oninput: () => void (partition.value = "") });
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
  const [typedHeaders, wasNull] = [headers.value, source?.value === null];
  const isNull = h("input", {
    type: "checkbox",
    checked: wasNull,
    onchange: () => void (value.input.disabled = isNull.checked),
  });
  value.input.disabled = wasNull;
  if (source === null) void suggestSubjects(topic, [key, value]);
  const send = async (): Promise<string> => {
    const isEdited = {
      key: key.isEdited,
      value: value.isEdited || isNull.checked !== wasNull,
      headers: headers.value !== typedHeaders,
    };
    const keeps: Original["keeps"] = (["key", "value", "headers"] as const).filter(
      (part) => source !== null && !isEdited[part],
    );
    const written = await call("produce", {
      topic: target.value,
      partition: partition.value === "" ? null : Number(partition.value),
      key: keeps.includes("key") ? null : key.input.value || null,
      value: keeps.includes("value") || isNull.checked ? null : value.input.value,
      headers: keeps.includes("headers") ? [] : parseHeaders(headers.value),
      keyEncoding: key.encoding,
      valueEncoding: value.encoding,
      original: source && { topic, partition: source.partition, offset: source.offset, time: source.time, keeps },
    });
    done();
    const place = target.value === topic ? "" : ` of ${target.value}`;
    return `Written to partition ${written.partition}${place} at offset ${written.offset}.`;
  };
  changeDialog(
    source === null ? `Produce to ${topic}` : `Produce offset ${source.offset} again`,
    [
      source !== null && h("p.faint", {}, "What you do not edit is copied byte for byte. The timestamp is new."),
      source !== null && h("div.row.even", {}, field("Topic", target), field("Partition", partition)),
      key.content,
      value.content,
      h(
        "div.row.even.query",
        {},
        h("label.toggle", {}, isNull, "Tombstone"),
        source === null && field("Partition", partition),
      ),
      field("Headers", headers),
      preview,
    ],
    h("button.primary", {}, "Send"),
    send,
  );
}

/** Plain text in a topic that has a schema would break its consumers. */
async function suggestSubjects(topic: string, parts: readonly PartInput[]): Promise<void> {
  if (knownSession()?.node?.hasRegistry !== true) return;
  const query = { filter: `${topic}-`, sort: "name", descending: false, skip: 0 };
  const page = await call("subjects", query).catch(() => null);
  for (const part of parts) part.suggest(page?.rows.map(({ name }) => name) ?? []);
}

function headersText(headers: WholeMessage["headers"]): string {
  const pairs = headers.map(({ key, value }) =>
    JSON.stringify([key, value === null ? null : (textOf(bytesOf(value)) ?? { base64: value })]),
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
