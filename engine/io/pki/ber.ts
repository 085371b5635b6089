/** Reads BER, which PKCS12 allows: indefinite lengths, and octet strings in several pieces. Errors: RangeError. */

/** A node of node-forge, which has no type declarations and keeps bytes in Latin-1 strings. */
export interface Element {
  readonly value: string | Element[];
}

interface ForgeAsn1 {
  fromDer(bytes: string, options: { decodeBitStrings: boolean; parseAllBytes: boolean }): Element;
  toDer(element: Element): { getBytes(): string };
  derToOid(bytes: string): string;
}

const MALFORMED = "its ASN.1 encoding is damaged";

function asn1(): ForgeAsn1 {
  return require("node-forge/lib/asn1.js") as ForgeAsn1;
}

export function decode(bytes: Uint8Array): Element {
  const library = asn1();
  try {
    return library.fromDer(Buffer.from(bytes).toString("latin1"), { decodeBitStrings: false, parseAllBytes: false });
  } catch (error) {
    throw new RangeError(MALFORMED, { cause: error });
  }
}

export function derOf(element: Element | undefined): Buffer {
  if (element === undefined) throw new RangeError(MALFORMED);
  return Buffer.from(asn1().toDer(element).getBytes(), "latin1");
}

export function partsOf(element: Element | undefined): Element[] {
  if (typeof element?.value !== "object") throw new RangeError(MALFORMED);
  return element.value;
}

export function contentOf(element: Element | undefined): Buffer {
  if (typeof element?.value === "string") return Buffer.from(element.value, "latin1");
  return Buffer.concat(partsOf(element).map(contentOf));
}

export function identifierOf(element: Element | undefined): string {
  return asn1().derToOid(contentOf(element).toString("latin1"));
}

export function numberOf(element: Element | undefined): number {
  return Number.parseInt(contentOf(element).toString("hex"), 16);
}
