/** The fields of a message that can be columns: `value.items[0].sku`, `key["a.b"]`, `header.NAME`, `event.type`. */
import type { StoredRecord } from "../../core/model/records.ts";
import { isJson, jsonMembers, jsonOnOneLine } from "../client/json_members.ts";
import { Refusal } from "./refusal.ts";

type Step = string | number;

export type FieldPath =
  | { readonly source: "key" | "value"; readonly steps: readonly Step[] }
  | { readonly source: "header"; readonly name: string }
  /** A CloudEvents attribute or the event's data, in structured or binary mode. */
  | { readonly source: "event"; readonly steps: readonly [string, ...Step[]] };

/** Parsing blocks the broker's event loop. */
const JSON_BYTES_MAX = 2 * 1024 * 1024;
const LISTED_DEPTH_MAX = 4;
const LISTED_FIELDS_MAX = 200;
export const PATH_BYTES_MAX = 256;
const STEP = /\.([^.[\]]+)|\[(\d{1,9})\]|\[("(?:[^"\\]|\\.)*")\]/gy;
const UTF8 = new TextDecoder();

/** Throws Refusal. */
export function parsePath(text: string): FieldPath {
  const [, source, rest = ""] = /^(key|value|header|event)(.*)$/s.exec(text) ?? [];
  if (source === "header" && /^\../s.test(rest)) return { source, name: rest.slice(1) };
  const matches = [...rest.matchAll(STEP)];
  const isValid =
    matches.map(([all]) => all).join("") === rest && matches.every(([, , , quoted = "0"]) => isJson(quoted));
  if (isValid) {
    const steps = matches.map(
      ([, name, index, quoted]): Step => name ?? (JSON.parse(quoted ?? String(Number(index))) as Step),
    );
    const [first, ...others] = steps;
    if (source === "key" || source === "value") return { source, steps };
    if (source === "event" && typeof first === "string") return { source, steps: [first, ...others] };
  }
  throw new Refusal(
    "bad",
    `${text} is not a field: write value.NAME, key.NAME, value.LIST[0], header.NAME or event.type`,
  );
}

/** The fields of one record, whose key and value are already decoded. */
export class RecordFields {
  readonly #record: StoredRecord;
  readonly #json = new Map<Uint8Array, string | null>();
  readonly #members = new Map<string, Map<Step, string>>();

  constructor(record: StoredRecord) {
    this.#record = record;
  }

  get eventMode(): "binary" | "structured" | null {
    if (this.#header("ce_specversion") !== null) return "binary";
    return this.#inside(this.#record.value, ["specversion"]) === null ? null : "structured";
  }

  /** A JSON string is returned without quotes, and other JSON as it was written. Null if there is no such field. */
  at(path: FieldPath): Uint8Array | null {
    if (path.source === "header") return this.#header(path.name);
    if (path.source !== "event") return this.#inside(this.#record[path.source], path.steps);
    const { value } = this.#record;
    const [name, ...steps] = path.steps;
    const mode = this.eventMode;
    if (mode === null) return null;
    if (mode === "structured")
      return (
        this.#inside(value, path.steps) ?? (name === "data" ? this.#inside(value, ["data_base64", ...steps]) : null)
      );
    if (name === "data") return this.#inside(value, steps);
    return this.#inside(this.#header(name === "datacontenttype" ? "content-type" : `ce_${name}`), steps);
  }

  /** Lists headers and JSON members, shallow ones first. Arrays are not entered. */
  paths(): string[] {
    const { headers, key, value } = this.#record;
    const paths = headers.slice(0, LISTED_FIELDS_MAX).map((header) => `header.${header.key}`);
    const queue = [
      { path: "key", json: this.#jsonOf(key), depth: 0 },
      { path: "value", json: this.#jsonOf(value), depth: 0 },
    ];
    for (const { depth, json, path } of queue) {
      if (json?.trimStart().startsWith("{") !== true || depth === LISTED_DEPTH_MAX) {
        if (depth > 0) paths.push(path);
        continue;
      }
      for (const [name, member] of this.#membersOf(json)
        .entries()
        .take(Math.max(0, LISTED_FIELDS_MAX - queue.length))) {
        const step = /^[^.[\]\s]+$/.test(String(name)) ? `.${name}` : `[${JSON.stringify(name)}]`;
        queue.push({ path: path + step, json: member, depth: depth + 1 });
      }
    }
    return paths.filter((path) => path !== "header." && Buffer.byteLength(path) <= PATH_BYTES_MAX);
  }

  #header(name: string): Uint8Array | null {
    return this.#record.headers.findLast(({ key }) => key === name)?.value ?? null;
  }

  #inside(bytes: Uint8Array | null, steps: readonly Step[]): Uint8Array | null {
    if (steps.length === 0) return bytes;
    let json = this.#jsonOf(bytes);
    for (const step of steps) json = json === null ? null : (this.#membersOf(json).get(step) ?? null);
    if (json === null) return null;
    return Buffer.from(json.startsWith('"') ? (JSON.parse(json) as string) : jsonOnOneLine(json));
  }

  #jsonOf(bytes: Uint8Array | null): string | null {
    if (bytes === null || bytes.length > JSON_BYTES_MAX) return null;
    if (!this.#json.has(bytes)) {
      const text = UTF8.decode(bytes);
      this.#json.set(bytes, /^\s*[{[]/.test(text) && isJson(text) ? text : null);
    }
    return this.#json.get(bytes)!;
  }

  #membersOf(json: string): Map<Step, string> {
    if (!this.#members.has(json)) this.#members.set(json, jsonMembers(json));
    return this.#members.get(json)!;
  }
}
