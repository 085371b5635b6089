import { formatProperties, parsePropertyList } from "./properties.ts";
import type { Property } from "./properties.ts";
import { textEncodingOf } from "../model/text_encoding.ts";

export interface PropertiesFile {
  readonly properties: Map<string, string>;
  /** Properties that were probably written in UTF-8. */
  readonly misreadings: readonly Misreading[];
}

/** A property whose bytes are valid UTF-8 but are decoded as Latin-1. */
export interface Misreading {
  readonly read: Property;
  /** Null if the line is a comment or blank, apart from a leading byte-order mark. */
  readonly asUtf8: Property | null;
}

/**
 * Decodes a properties file as Latin-1, as Java does, so that a path names the same directory in Millrace and Kafka.
 * Throws SyntaxError if the file is malformed, binary, UTF-16 or UTF-32.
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
  // Java parses a comment after a byte-order mark as an unknown property, which is safe to drop.
  const noise = new Set(misreadings.filter(({ asUtf8 }) => asUtf8 === null).map((one) => one.read));
  return { properties: new Map(read.filter((property) => !noise.has(property))), misreadings };
}

/** Formats a warning that shows both decodings and how to get the UTF-8 one. */
export function misreadingText({ asUtf8, read }: Misreading): string {
  if (asUtf8 !== null && SECRET_NAME.test(asUtf8[0])) {
    const rule = "write characters beyond ASCII as \\uXXXX, or other programs will read a different secret";
    return `${shown([read[0], "..."])} is read as Latin-1, as Java does, and not as UTF-8: ${rule}`;
  }
  const meant = asUtf8 === null ? "no property" : shown(asUtf8);
  const both = `${shown(read)} is what Java reads, as Latin-1, and would be ${meant} as UTF-8`;
  return asUtf8 === null || read[0].startsWith(UTF8_MARK)
    ? `the file begins with a byte-order mark: ${both}: save it without the mark`
    : `${both}: to mean that, write ${formatProperties([asUtf8]).trimEnd()}`;
}

/** Matches properties whose values must not be shown, because they may contain passwords or keys. */
const SECRET_NAME = /password|passphrase|secret|jaas|credential|\.key$|^SCRAM-/i;

/** The byte-order mark of UTF-8, as Latin-1. */
const UTF8_MARK = "\u00ef\u00bb\u00bf";

function misreadingsOf(text: string, read: readonly Property[]): Misreading[] {
  if (!/[\u0080-\u00ff]/.test(text)) return [];
  const meant: (Property | null)[] = parsePropertyList(text.replace(/[\u0080-\u00ff]+/g, utf8Of));
  // A byte-order mark turns a comment or blank line into a property.
  if (meant.length < read.length) meant.unshift(null);
  return read.flatMap((one, index) => {
    const asUtf8 = meant[index]!;
    const isSame = asUtf8 !== null && one[0] === asUtf8[0] && one[1] === asUtf8[1];
    return isSame ? [] : [{ read: one, asUtf8 }];
  });
}

/** Reinterprets Latin-1 text as UTF-8. Returns it unchanged if its bytes are not valid UTF-8. */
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

/** Stays well below the runtime's limit on the number of call arguments. */
const PIECE_BYTES = 4096;

/** Escapes control characters, which a terminal would hide or interpret. */
function shown([key, value]: Property): string {
  const code = (char: string) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return `${key}=${value}`.replace(/[\u0000-\u001f\u007f-\u009f]/g, code);
}
