/** The form of a topic's messages, whose state is in the URL. */
import type { MessageQuery } from "./message_api.ts";
import { h } from "./dom.ts";
import type { Child } from "./dom.ts";
import { partitionNumber, shortText, wholeNumber } from "./form_values.ts";
import { keyOfText } from "./key_text.ts";
import { field, select, timeField, timeInput, toggle } from "./parts.ts";
import { choose, chosen, decodesKeys, urlWith, wantsCommitted } from "./place.ts";

export const PAGE_ROWS = 50;
/** The URL parameters that make up the list of messages. */
export const SEARCH_PARAMETERS = ["start", "at", "partition", "key", "text", "uncommitted", "keys", "columns"];
const TEXT_BYTES_MAX = 256;
const KEY_LABEL = "Exact key";
const STARTS = { newest: "Newest", live: "Live", oldest: "Oldest", offset: "Offset", time: "Time" };

/** Throws an Error that names the field. */
export function chosenQuery(topic: string): MessageQuery {
  const start = (["oldest", "offset", "time"] as const).find((each) => each === chosen("start")) ?? "newest";
  if (start === "time" && !(Number(chosen("at")) >= 0)) throw new Error("Local time must be in 1970 or later.");
  return {
    topic,
    partition: partitionNumber(chosen("partition")),
    start,
    at: start === "offset" || start === "time" ? wholeNumber(STARTS[start], chosen("at")) : 0,
    key: chosen("key") === "" ? null : keyOfText(KEY_LABEL, chosen("key")),
    text: shortText("Text", chosen("text").trim(), TEXT_BYTES_MAX),
    committed: wantsCommitted(),
    decodesKeys: decodesKeys(),
    rowsMax: PAGE_ROWS,
    rest: null,
    after: null,
  };
}

export function isFiltered({ key, text }: MessageQuery): boolean {
  return text !== "" || typeof key === "string";
}

export function searchForm(hasRegistry: boolean, search: () => void): Child {
  const start = select(Object.entries(STARTS), chosen("start"));
  const offset = h("input", { type: "number", min: "0", value: start.value === "offset" ? chosen("at") : "0" });
  const time = timeInput(start.value === "time" ? Number(chosen("at")) : undefined);
  const partition = h("input", { type: "number", min: "0", placeholder: "all", value: chosen("partition") });
  const key = h("input.exact", { placeholder: "any", autocapitalize: "none", spellcheck: false, value: chosen("key") });
  const text = h("input", { type: "search", placeholder: "in key, value or headers", value: chosen("text") });
  const offsetField = field("Offset", offset);
  const whenField = timeField(time);
  const arrange = (): void => {
    // A disabled field is not validated.
    offsetField.hidden = offset.disabled = start.value !== "offset";
    whenField.hidden = time.disabled = start.value !== "time";
  };
  const onsubmit = (event?: Event): void => {
    event?.preventDefault();
    arrange();
    if (!form.reportValidity()) return;
    const at = { offset: offset.value, time: String(Date.parse(time.value)) }[start.value] ?? "";
    text.value = text.value.trim();
    const values = { start: start.value, at, partition: partition.value, key: key.value, text: text.value };
    // An entry with a state is that of a closed dialog, and repeats the one before it.
    if (urlWith(values) !== location.hash && history.state === null) history.pushState(null, "");
    choose(values);
    search();
  };
  start.onchange = onsubmit;
  arrange();
  const form = h(
    "form.row.query",
    { onsubmit },
    field("From", start),
    offsetField,
    whenField,
    field("Partition", partition),
    field(KEY_LABEL, key),
    field("Text", text),
    toggle("Include uncommitted", "uncommitted", onsubmit),
    hasRegistry && toggle("Decode keys", "keys", onsubmit),
    h("button", {}, "Search"),
  );
  return form;
}
