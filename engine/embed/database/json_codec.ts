import { isBytes } from "../../core/base/is_bytes.ts";
import { utf8Of } from "../../io/text_bytes.ts";

/** JSON.stringify turns each of these into `{}`. The tag also identifies those of another realm. */
const OPAQUE: ReadonlySet<string> = new Set([
  ...["Promise", "Map", "Set", "WeakMap", "WeakSet", "ArrayBuffer", "SharedArrayBuffer", "DataView", "Blob", "File"],
  ...["Generator", "AsyncGenerator", "Array Iterator", "Map Iterator", "Set Iterator", "Iterator Helper"],
  ...["ReadableStream", "Request", "Response", "Headers", "FormData", "URLSearchParams"],
]);
/** As a part of a value these are usually incidental. As the whole value they would leave nothing. */
const OPAQUE_ALONE: ReadonlySet<string> = new Set(["Error", "RegExp"]);

/** Throws TypeError for a value whose contents could not be read back. */
export function encodeJson(value: unknown): Uint8Array {
  const text: string | undefined = JSON.stringify(value);
  if (text === undefined) throw new TypeError(`JSON cannot hold a ${typeof value}`);
  if (text === "null") throw new TypeError(`JSON would store ${String(value)} as null`);
  if (text === "{}" && Symbol.iterator in Object(value))
    throw new TypeError("JSON cannot hold a Map, a Set or another iterable: convert it to an array");
  if (isBytes(value)) throw new TypeError('for a Uint8Array, open the topic with values: "bytes"');
  if (text === "{}") refuseKinds(OPAQUE_ALONE, "", value);
  if (text.includes("{}")) JSON.stringify(value, (name, part: unknown) => (refuseKinds(OPAQUE, name, part), part));
  if (text.includes("null")) JSON.stringify(value, refuseNulled);
  return utf8Of(text);
}

/** A replacer for JSON.stringify, which has already turned an invalid Date into null when it calls one. */
function refuseNulled(this: Readonly<Record<string, unknown>>, name: string, part: unknown): unknown {
  const isDate = part === null && Object.prototype.toString.call(this[name]) === "[object Date]";
  const isNumber = typeof part === "number" || part instanceof Number;
  if (!isDate && (!isNumber || Number.isFinite(Number(part)))) return part;
  throw new TypeError(
    `JSON would store the ${String(isDate ? this[name] : part)} in "${name}" as null: convert it first`,
  );
}

function refuseKinds(kinds: ReadonlySet<string>, name: string, part: unknown): void {
  if (typeof part !== "object" || part === null || (part as { size?: unknown }).size === 0) return;
  const kind = Object.prototype.toString.call(part).slice("[object ".length, -1);
  if (!kinds.has(kind)) return;
  const advice = kind === "Promise" ? "await it first" : "convert it first";
  throw new TypeError(`JSON would store the ${kind}${name === "" ? "" : ` in "${name}"`} as {}: ${advice}`);
}
