import { elementAt, identifierOf, partsOf } from "./der.ts";
import type { Element } from "./der.ts";

/**
 * Formats a certificate's subject as Java does (RFC 2253), most specific attribute first: `CN=alice,OU=dev,O=Example`.
 * Mapping rules and ACLs match this text, so it must be exact. Throws RangeError for an invalid certificate.
 */
export function subjectOf(certificate: Uint8Array): string {
  const [signed] = partsOf(elementAt(certificate, 0));
  const fields = partsOf(signed);
  // An optional version comes before: serial number, algorithm, issuer, validity, subject.
  const subject = fields[(fields[0]?.tag === TAG_VERSION ? 1 : 0) + 4];
  return partsOf(subject).map(textOfSet).reverse().join(",");
}

const TAG_VERSION = 0xa0;
const TAG_UTF8 = 0x0c;
const TAG_BMP = 0x1e;
const TAG_UNIVERSAL = 0x1c;
/** PrintableString, T61String, IA5String, GeneralString: a byte is a character. */
const TAGS_OF_BYTES: ReadonlySet<number> = new Set([0x13, 0x14, 0x16, 0x1b]);

/** Attributes that RFC 2253 has a name for. */
const NAMES: Readonly<Record<string, string>> = {
  "2.5.4.3": "CN",
  "2.5.4.6": "C",
  "2.5.4.7": "L",
  "2.5.4.8": "ST",
  "2.5.4.9": "STREET",
  "2.5.4.10": "O",
  "2.5.4.11": "OU",
  "0.9.2342.19200300.100.1.1": "UID",
  "0.9.2342.19200300.100.1.25": "DC",
};

/** Formats a relative distinguished name, which usually has one attribute. */
function textOfSet(set: Element): string {
  return partsOf(set)
    .map((attribute) => {
      const [type, value] = partsOf(attribute);
      if (type === undefined || value === undefined) throw new RangeError("a name attribute lacks its type or value");
      const identifier = identifierOf(type);
      const name = NAMES[identifier];
      const text = name === undefined ? null : decodeString(value);
      if (text !== null) return `${name}=${escaped(text)}`;
      const { at, bytes, end } = value;
      return `${name ?? identifier}=#${Buffer.from(bytes.subarray(at, end)).toString("hex")}`;
    })
    .join("+");
}

function decodeString({ bytes, end, start, tag }: Element): string | null {
  const content = Buffer.from(bytes.subarray(start, end));
  if (tag === TAG_UTF8) return content.toString("utf8");
  if (TAGS_OF_BYTES.has(tag)) return content.toString("latin1");
  if (tag === TAG_BMP && content.length % 2 === 0) return content.swap16().toString("utf16le");
  if (tag !== TAG_UNIVERSAL) return null;
  return Array.from({ length: Math.floor(content.length / 4) }, (_, index) => content.readUInt32BE(index * 4))
    .map((point) => (point <= 0x10_ffff ? String.fromCodePoint(point) : "\ufffd"))
    .join("");
}

/** Leading and trailing spaces are significant, so they are escaped like separators. */
function escaped(text: string): string {
  const marked = text.replace(/[,=+<>#;"\\]/g, "\\$&").replaceAll("\0", "\\00");
  return marked.replace(/^ +| +$/g, (spaces) => "\\ ".repeat(spaces.length));
}
