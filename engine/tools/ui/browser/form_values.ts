/** Checks what was typed, or stands in the URL. The broker checks it too, but does not know the fields' labels. */
import { count } from "./format.ts";

export const INT32_MAX = 2 ** 31 - 1;
/** The longest string of Kafka's protocol. */
export const NAME_BYTES_MAX = 32_767;

/** Throws an Error that names the field. */
export function wholeNumber(label: string, text: string, min = 0, max = Number.MAX_SAFE_INTEGER): number {
  const value = text.trim() === "" ? NaN : Number(text);
  if (value > max) throw new Error(`${label} must be at most ${count(max)}.`);
  if (Number.isInteger(value) && value >= min) return value;
  throw new Error(`${label} must be a whole number, ${min} or more.`);
}

/** An empty field is null. Throws an Error that names the field. */
export function partitionNumber(text: string): number | null {
  return text === "" ? null : wholeNumber("Partition", text, 0, INT32_MAX);
}

/** Throws an Error that names the field. */
export function shortText(label: string, text: string, bytesMax: number): string {
  if (new TextEncoder().encode(text).length <= bytesMax) return text;
  throw new Error(`${label} must be at most ${count(bytesMax)} bytes long.`);
}
