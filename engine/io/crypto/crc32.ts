import { crc32Ieee } from "../../../native/builtins.ts";

/** CRC-32 (IEEE 802.3) of bytes [start, end), which messages before magic 2 carry. */
export function crc32(bytes: Uint8Array, start: number, end: number): number {
  return crc32Ieee(bytes.subarray(start, end));
}
