/** A text file's encoding, detected from its first bytes. */
export interface TextEncoding {
  readonly name: "UTF-8" | "UTF-16LE" | "UTF-16BE" | "UTF-32";
  /** The length of the byte-order mark, or 0. */
  readonly markBytes: number;
}

const MARKS: readonly (readonly [TextEncoding["name"], readonly number[]])[] = [
  ["UTF-32", [0xff, 0xfe, 0, 0]], // before UTF-16LE, whose mark it begins with
  ["UTF-32", [0, 0, 0xfe, 0xff]],
  ["UTF-16LE", [0xff, 0xfe]],
  ["UTF-16BE", [0xfe, 0xff]],
  ["UTF-8", [0xef, 0xbb, 0xbf]],
];

/**
 * Detects the encoding from a byte-order mark or the zero bytes of UTF-16, or returns null. It assumes that the file
 * begins with a letter, a digit or a comment character.
 */
export function textEncodingOf(bytes: Uint8Array): TextEncoding | null {
  const marked = MARKS.find(([, mark]) => mark.every((byte, at) => bytes[at] === byte));
  if (marked !== undefined) return { name: marked[0], markBytes: marked[1].length };
  const [first, second] = bytes;
  if (first === undefined || second === undefined || (first === 0) === (second === 0)) return null;
  return { name: first === 0 ? "UTF-16BE" : "UTF-16LE", markBytes: 0 };
}
