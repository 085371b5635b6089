export { utf8Of } from "../../native/builtins.ts";

type Slice = (this: Uint8Array, start: number, end: number) => string;

/** All three runtimes accept any Uint8Array as `this`. A TextDecoder would need a view, which costs as much again. */
const { latin1Slice, utf8Slice } = Buffer.prototype as Record<"latin1Slice" | "utf8Slice", Slice>;

export function latin1Of(bytes: Uint8Array, start: number, end: number): string {
  return latin1Slice.call(bytes, start, end);
}

/** Null if the bytes may be invalid UTF-8, which only a strict decoder can tell. A BOM is part of the text. */
export function plainTextOf(bytes: Uint8Array, start: number, end: number): string | null {
  const text = utf8Slice.call(bytes, start, end);
  return text.includes("\ufffd") ? null : text;
}
