import type { NewMessage } from "./api.ts";
import { changeDialog } from "./dialogs.ts";
import { h, show } from "./dom.ts";
import type { Child } from "./dom.ts";
import { parseHeaders } from "./headers_text.ts";
import { failure, field, table } from "./parts.ts";
import { call } from "./server.ts";

export function produceDialog(topic: string, done: () => void): void {
  const key = h("input", { placeholder: "none", dir: "auto" });
  const partition = h("input", { type: "number", min: "0", placeholder: "by key" });
  const value = h("textarea", { rows: 7, dir: "auto", spellcheck: false });
  const preview = h("div.preview");
  const headers = h("textarea", {
    rows: 2,
    placeholder: "name=value or name: value, one per line; or JSON",
    spellcheck: false,
    oninput: () => show(preview, previewOf(headers.value)),
  });
  const isNull = h("input", { type: "checkbox", onchange: () => void (value.disabled = isNull.checked) });
  changeDialog(
    `Produce to ${topic}`,
    [
      h("div.row.even", {}, field("Key", key), field("Partition", partition)),
      field("Value", value),
      h("label.toggle", {}, isNull, "Tombstone"),
      field("Headers", headers),
      preview,
    ],
    h("button.primary", {}, "Send"),
    async () => {
      const written = await call("produce", {
        topic,
        partition: partition.value === "" ? null : Number(partition.value),
        key: key.value || null,
        value: isNull.checked ? null : value.value,
        headers: parseHeaders(headers.value),
      });
      done();
      return `Written to partition ${written.partition} at offset ${written.offset}.`;
    },
  );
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
        { title: "Header value", cell: ({ value }) => cell(value) },
      ],
      headers,
      "",
    )
  );
}
