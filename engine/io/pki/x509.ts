/** The fields of an X.509 certificate (RFC 5280) that the broker reads itself. */
import { derOf } from "./pem.ts";
import { contentOf, elementAt, identifierOf, partsOf } from "../../core/model/der.ts";
import type { Element } from "../../core/model/der.ts";
import { subjectOf } from "../../core/model/distinguished_name.ts";

export interface CertificateExpiry {
  readonly subject: string;
  /** Milliseconds since 1970. */
  readonly expiresAtMs: number;
}

export interface Certificate {
  readonly der: Buffer;
  readonly isVersion1: boolean;
  /** The encoded names, one character for each byte. */
  readonly subject: string;
  readonly issuer: string;
  readonly expiresAtMs: number;
  /** An object identifier, like the keys of `extensions`. */
  readonly signatureAlgorithm: string;
  readonly publicKey: Element | undefined;
  readonly extensions: ReadonlyMap<string, Uint8Array>;
}

const TAG_VERSION = 0xa0;
const TAG_EXTENSIONS = 0xa3;
const TAG_UTC_TIME = 0x17;

/** Throws RangeError for anything but DER. */
export function readCertificate(bytes: Uint8Array): Certificate {
  const whole = elementAt(bytes, 0);
  const fields = partsOf(partsOf(whole)[0]);
  const isVersion1 = fields[0]?.tag !== TAG_VERSION;
  const [, algorithm, issuer, validity, subject, publicKey, ...rest] = fields.slice(isVersion1 ? 0 : 1);
  // An indefinite length reads as an empty element, and its end as an element with tag 0.
  if (fields.some(({ tag }) => tag === 0)) throw new RangeError("an element of indefinite length");
  const wrapped = rest.find(({ tag }) => tag === TAG_EXTENSIONS);
  const extensions = wrapped === undefined ? [] : partsOf(partsOf(wrapped)[0]).map(partsOf);
  return {
    der: Buffer.from(bytes.buffer, bytes.byteOffset, whole.end),
    isVersion1,
    subject: Buffer.from(contentOf(subject)).toString("latin1"),
    issuer: Buffer.from(contentOf(issuer)).toString("latin1"),
    expiresAtMs: timeOf(partsOf(validity)[1]),
    signatureAlgorithm: identifierOf(partsOf(algorithm)[0]),
    publicKey,
    extensions: new Map(extensions.map((parts) => [identifierOf(parts[0]), contentOf(parts.at(-1))])),
  };
}

/** Parses PEM or DER. Unreadable certificates are skipped, and so are never trusted. */
export function readCertificates(all: readonly (string | Uint8Array)[]): Certificate[] {
  return all.flatMap((one) => {
    try {
      return [readCertificate(typeof one === "string" ? derOf(one) : one)];
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      return [];
    }
  });
}

/** Throws RangeError for a PEM block that holds no certificate. */
export function expiryOf(certificate: string): CertificateExpiry {
  const { der, expiresAtMs } = readCertificate(derOf(certificate));
  return { subject: subjectOf(der), expiresAtMs };
}

/** `leaf`, followed by those of `others` that lead from it towards a root. All are PEM. Throws RangeError. */
export function chainOf(leaf: string, others: readonly string[]): string[] {
  const chain = [leaf];
  for (;;) {
    const { issuer } = readCertificate(derOf(chain.at(-1)!));
    const next = others.find((other) => !chain.includes(other) && readCertificate(derOf(other)).subject === issuer);
    if (next === undefined) return chain;
    chain.push(next);
  }
}

/** Milliseconds since 1970. */
function timeOf(time: Element | undefined): number {
  const written = Buffer.from(contentOf(time)).toString("latin1");
  // RFC 5280: two digits stand for the years 1950 to 2049.
  const century = time!.tag !== TAG_UTC_TIME ? "" : written < "50" ? "20" : "19";
  const iso = (century + written).replace(/^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)/, "$1-$2-$3T$4:$5:$6");
  return Date.parse(iso);
}
