/** XXH3 with 64 bits and seed 0, as an unsigned integer. */
export function xxh3(bytes: Uint8Array): bigint {
  return Bun.hash.xxHash3(bytes, 0n);
}
