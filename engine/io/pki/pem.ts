/** Certificates as PEM text, and the few fields of them that the broker reads itself. */
import { contentOf, elementAt, partsOf } from "../../core/model/der.ts";
import type { Element } from "../../core/model/der.ts";
import { subjectOf } from "../../core/model/distinguished_name.ts";

export interface CertificateExpiry {
  readonly subject: string;
  /** Milliseconds since 1970. */
  readonly expiresAtMs: number;
}

const PEM_BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----([\s\S]*?)-----END \1-----/g;
const TAG_VERSION = 0xa0;
const TAG_UTC_TIME = 0x17;

/** The blocks of a PEM text with standard line breaks: a property may hold a block on one line. */
export function pemBlocks(text: string): string[] {
  return Array.from(text.matchAll(PEM_BLOCK), ([whole, type, body]) =>
    body!.includes(":") ? whole : pemBlock(type!, body!.replace(/\s+/g, "")),
  ); // old keys have headers
}

export function pemBlock(type: string, base64: string): string {
  const lines = base64.match(/.{1,64}/g) ?? [];
  return [`-----BEGIN ${type}-----`, ...lines, `-----END ${type}-----`, ""].join("\n");
}

export function pemOf(type: string, der: Uint8Array): string {
  return pemBlock(type, Buffer.from(der).toString("base64"));
}

export function isCertificate(block: string): boolean {
  return /^-----BEGIN (TRUSTED |X509 )?CERTIFICATE-/.test(block);
}

/** Throws RangeError for a block that holds no certificate. */
export function expiryOf(certificate: string): CertificateExpiry {
  const [, notAfter] = partsOf(fieldsOf(certificate).validity);
  return { subject: subjectOf(derOf(certificate)), expiresAtMs: timeOf(notAfter) };
}

/** Milliseconds since 1970. */
export function timeOf(time: Element | undefined): number {
  const written = Buffer.from(contentOf(time)).toString("latin1");
  // RFC 5280: two digits stand for the years 1950 to 2049.
  const century = time!.tag !== TAG_UTC_TIME ? "" : written < "50" ? "20" : "19";
  const iso = (century + written).replace(/^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)/, "$1-$2-$3T$4:$5:$6");
  return Date.parse(iso);
}

/** `leaf`, followed by those of `others` that lead from it towards a root. Throws RangeError. */
export function chainOf(leaf: string, others: readonly string[]): string[] {
  const hex = (name: Element | undefined) => Buffer.from(contentOf(name)).toString("hex");
  const chain = [leaf];
  for (;;) {
    const issuer = hex(fieldsOf(chain.at(-1)!).issuer);
    const next = others.find((other) => !chain.includes(other) && hex(fieldsOf(other).subject) === issuer);
    if (next === undefined) return chain;
    chain.push(next);
  }
}

function fieldsOf(certificate: string): Record<"issuer" | "validity" | "subject", Element | undefined> {
  const fields = partsOf(partsOf(elementAt(derOf(certificate), 0))[0]);
  const [, , issuer, validity, subject] = fields[0]?.tag === TAG_VERSION ? fields.slice(1) : fields;
  return { issuer, validity, subject };
}

export function derOf(block: string): Uint8Array<ArrayBuffer> {
  return Buffer.from(block.replace(/-----[^-]+-----/g, ""), "base64");
}
