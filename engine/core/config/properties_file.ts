import { formatProperties, parsePropertyList } from "./properties.ts";
import type { Property } from "./properties.ts";
import { textEncodingOf } from "../model/text_encoding.ts";

export interface PropertiesFile {
  readonly properties: Map<string, string>;
  /** What was most likely meant otherwise. */
  readonly misreadings: readonly Misreading[];
}

/** A property whose bytes make sense as UTF-8, and are read as Latin-1 all the same. */
export interface Misreading {
  readonly read: Property;
  /** Null: a comment or an empty line, but for the byte-order mark before it. */
  readonly asUtf8: Property | null;
}

/**
 * The bytes of a properties file, read as Java reads them: each is a character of Latin-1, whatever the
 * editor meant, so that a path names the same folder to every program. Throws SyntaxError for what is no such
 * text.
 */
export function parsePropertiesFile(bytes: Uint8Array): PropertiesFile {
  const encoding = textEncodingOf(bytes);
  if (encoding !== null && encoding.name !== "UTF-8") {
    throw new SyntaxError(`it is ${encoding.name} text: save it as plain text (ASCII, or Latin-1)`);
  }
  if (bytes.includes(0)) throw new SyntaxError("it holds bytes that are no text: give a properties file");
  const text = latin1(bytes);
  const read = parsePropertyList(text);
  const misreadings = misreadingsOf(text, read);
  // To Java a property, which no program knows: as little use as the comment that it was.
  const noise = new Set(misreadings.filter(({ asUtf8 }) => asUtf8 === null).map((one) => one.read));
  return { properties: new Map(read.filter((property) => !noise.has(property))), misreadings };
}

/** For people: both readings, and what to do to have the second one. */
export function misreadingText({ asUtf8, read }: Misreading): string {
  if (asUtf8 !== null && SECRET_NAME.test(asUtf8[0])) {
    const rule = "write characters beyond ASCII as \\uXXXX, or other programs know another secret";
    return `${shown([read[0], "..."])} is read as Latin-1, as Java does, and not as UTF-8: ${rule}`;
  }
  const meant = asUtf8 === null ? "no property" : shown(asUtf8);
  const both = `${shown(read)} is what Java reads, as Latin-1, and would be ${meant} as UTF-8`;
  return asUtf8 === null || read[0].startsWith(UTF8_MARK)
    ? `the file begins with a byte-order mark: ${both}: save it without the mark`
    : `${both}: to mean that, write ${formatProperties([asUtf8]).trimEnd()}`;
}

/** Their values are shown to nobody: passwords, keys, and texts with either. */
const SECRET_NAME = /password|passphrase|secret|jaas|credential|\.key$|^SCRAM-/i;

/** The byte-order mark of UTF-8, as Latin-1. */
const UTF8_MARK = "\u00ef\u00bb\u00bf";

function misreadingsOf(text: string, read: readonly Property[]): Misreading[] {
  if (!/[\u0080-\u00ff]/.test(text)) return [];
  const meant: (Property | null)[] = parsePropertyList(text.replace(/[\u0080-\u00ff]+/g, utf8Of));
  // A mark before a comment or an empty line makes a property of it.
  if (meant.length < read.length) meant.unshift(null);
  return read.flatMap((one, index) => {
    const asUtf8 = meant[index]!;
    const isSame = asUtf8 !== null && one[0] === asUtf8[0] && one[1] === asUtf8[1];
    return isSame ? [] : [{ read: one, asUtf8 }];
  });
}

/** Characters of Latin-1 as the text that their bytes are in UTF-8; the same where they are none. */
function utf8Of(text: string): string {
  const bytes = Uint8Array.from(text, (char) => char.charCodeAt(0));
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    return text;
  }
}

/** Not TextDecoder's "latin1": that is Windows-1252, with other characters from 0x80 to 0x9f. */
function latin1(bytes: Uint8Array): string {
  const pieces: string[] = [];
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
    pieces.push(String.fromCharCode(...bytes.subarray(at, at + PIECE_BYTES)));
  }
  return pieces.join("");
}

/** What a call takes as arguments without harm. */
const PIECE_BYTES = 4096;

/** Control characters would be invisible, or do something to a terminal. */
function shown([key, value]: Property): string {
  const code = (char: string) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return `${key}=${value}`.replace(/[\u0000-\u001f\u007f-\u009f]/g, code);
}
