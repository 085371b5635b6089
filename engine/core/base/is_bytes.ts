/** Also recognizes a Uint8Array of another realm, which fails `instanceof` under jest and jsdom. */
export function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array || (ArrayBuffer.isView(value) && tagOf(value) === "Uint8Array");
}

function tagOf(view: ArrayBufferView): unknown {
  return (view as Uint8Array)[Symbol.toStringTag];
}
