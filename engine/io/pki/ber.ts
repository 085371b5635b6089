/** Reads BER, which PKCS12 allows: indefinite lengths, and octet strings in several pieces. Errors: RangeError. */

/** A node of node-forge, which has no type declarations and keeps bytes in Latin-1 strings. */
export interface BerElement {
  readonly value: string | BerElement[];
}

interface ForgeAsn1 {
  fromDer(bytes: string, options: { decodeBitStrings: boolean; parseAllBytes: boolean }): BerElement;
  toDer(element: BerElement): { getBytes(): string };
  derToOid(bytes: string): string;
}

const MALFORMED = "its ASN.1 encoding is damaged";

function asn1(): ForgeAsn1 {
  return require("node-forge/lib/asn1.js") as ForgeAsn1;
}

export function decodeBer(bytes: Uint8Array): BerElement {
  const library = asn1();
  try {
    return library.fromDer(Buffer.from(bytes).toString("latin1"), { decodeBitStrings: false, parseAllBytes: false });
  } catch (error) {
    throw new RangeError(MALFORMED, { cause: error });
  }
}

export function berToDer(element: BerElement | undefined): Buffer {
  if (element === undefined) throw new RangeError(MALFORMED);
  return Buffer.from(asn1().toDer(element).getBytes(), "latin1");
}

export function berParts(element: BerElement | undefined): BerElement[] {
  if (typeof element?.value !== "object") throw new RangeError(MALFORMED);
  return element.value;
}

export function berContent(element: BerElement | undefined): Buffer {
  if (typeof element?.value === "string") return Buffer.from(element.value, "latin1");
  return Buffer.concat(berParts(element).map(berContent));
}

export function berIdentifier(element: BerElement | undefined): string {
  return asn1().derToOid(berContent(element).toString("latin1"));
}

export function berNumber(element: BerElement | undefined): number {
  return Number.parseInt(berContent(element).toString("hex"), 16);
}
