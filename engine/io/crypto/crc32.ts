/** CRC-32 (IEEE 802.3) of bytes [start, end), which messages before magic 2 carry. */
export function crc32(bytes: Uint8Array, start: number, end: number): number {
  return Bun.hash.crc32(bytes.subarray(start, end));
}
