/** An element of DER, the encoding of certificates and key stores. Its content is bytes [start, end). */
export interface Element {
  readonly tag: number;
  readonly bytes: Uint8Array;
  readonly at: number;
  readonly start: number;
  readonly end: number;
}

/** The element that begins at `at`. Throws RangeError when it does not end before `limit`. */
export function elementAt(bytes: Uint8Array, at: number, limit = bytes.length): Element {
  const short = bytes[at + 1]!;
  const lengthBytes = short < 0x80 ? 0 : short - 0x80;
  let length = lengthBytes === 0 ? short : 0;
  for (let index = 0; index < lengthBytes; index++) length = length * 256 + bytes[at + 2 + index]!;
  const start = at + 2 + lengthBytes;
  const end = start + length;
  if (!(lengthBytes <= 4 && end <= limit)) throw new RangeError("an element that ends too early");
  return { tag: bytes[at]!, bytes, at, start, end };
}

/** Returns the child elements. Throws RangeError if the element is malformed or missing. */
export function partsOf(element: Element | undefined): Element[] {
  if (element === undefined) throw new RangeError("an element that is missing");
  const { bytes, end, start } = element;
  const parts: Element[] = [];
  for (let at = start; at < end; at = parts.at(-1)!.end) parts.push(elementAt(bytes, at, end));
  return parts;
}

export function contentOf(element: Element | undefined): Uint8Array {
  if (element === undefined) throw new RangeError("an element that is missing");
  return element.bytes.subarray(element.start, element.end);
}

/** Decodes an OID to dotted notation. */
export function identifierOf(element: Element | undefined): string {
  const numbers: number[] = [];
  let number = 0;
  for (const byte of contentOf(element)) {
    number = number * 128 + (byte & 0x7f);
    if (byte >= 0x80) continue;
    numbers.push(number);
    number = 0;
  }
  const [first = 0, ...rest] = numbers;
  const top = Math.min(Math.floor(first / 40), 2);
  return [top, first - top * 40, ...rest].join(".");
}

/** Decodes a small unsigned integer. */
export function numberOf(element: Element | undefined): number {
  return contentOf(element).reduce((sum, byte) => sum * 256 + byte, 0);
}
