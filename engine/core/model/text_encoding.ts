/** What the first bytes of a text file say about all others. */
export interface TextEncoding {
  readonly name: "UTF-8" | "UTF-16LE" | "UTF-16BE" | "UTF-32";
  /** Of the byte-order mark, 0 without one. */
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
 * The encoding that a byte-order mark names, or that the zeros of UTF-16 give away: the files read here begin
 * with a letter, a digit or a comment sign. Null: nothing tells.
 */
export function textEncodingOf(bytes: Uint8Array): TextEncoding | null {
  const marked = MARKS.find(([, mark]) => mark.every((byte, at) => bytes[at] === byte));
  if (marked !== undefined) return { name: marked[0], markBytes: marked[1].length };
  const [first, second] = bytes;
  if (first === undefined || second === undefined || (first === 0) === (second === 0)) return null;
  return { name: first === 0 ? "UTF-16BE" : "UTF-16LE", markBytes: 0 };
}
