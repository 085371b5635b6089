/** A key as it is typed and stands in the URL: its text, or `base64:` and its bytes. */
import { base64Of, bytesOf, printableText, sizeOfBase64 } from "./bytes.ts";
import { count } from "./format.ts";

const PREFIX = "base64:";
const KEY_BYTES_MAX = 4_096;

/** Returns null if the key is too long for a URL. */
export function textOfKey(base64: string): string | null {
  const bytes = bytesOf(base64);
  if (bytes.length > KEY_BYTES_MAX) return null;
  const text = printableText(bytes);
  // An empty field means any key, and a field drops line breaks.
  return text === null || text === "" || text.startsWith(PREFIX) || /[\r\n]/.test(text) ? PREFIX + base64 : text;
}

/** Returns base64. Throws an Error that names the field. */
export function keyOfText(label: string, text: string): string {
  const base64 = text.startsWith(PREFIX) ? text.slice(PREFIX.length).replace(/\s/g, "") : base64Of(text);
  const size = sizeOfBase64(base64);
  if (size === null) throw new Error(`${label} is not valid base64 after “${PREFIX}”.`);
  if (size > KEY_BYTES_MAX) throw new Error(`${label} must be at most ${count(KEY_BYTES_MAX)} bytes long.`);
  return base64;
}
