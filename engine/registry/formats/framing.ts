/** Confluent's wire format: a zero byte, the schema id as a big-endian int32, then the payload. */

export const FRAME_BYTES = 5;

/** Returns null if the bytes do not start with a schema id. */
export function schemaIdOf(bytes: Uint8Array): number | null {
  if (bytes.length < FRAME_BYTES || bytes[0] !== 0) return null;
  const id = (bytes[1]! << 24) | (bytes[2]! << 16) | (bytes[3]! << 8) | bytes[4]!;
  return id < 0 ? null : id;
}

export function framed(id: number, payload: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(FRAME_BYTES + payload.length);
  new DataView(bytes.buffer).setInt32(1, id);
  bytes.set(payload, FRAME_BYTES);
  return bytes;
}
