/** Bloom filters are stored, so their hash never changes. A collision costs one read. */
const SEED_LOW = 0x6d69_6c6c;
const SEED_HIGH = 0x7261_6365;

/** HalfSipHash-1-3. */
export function hashKey(bytes: Uint8Array, start: number, end: number): number {
  let v0 = SEED_LOW;
  let v1 = SEED_HIGH;
  let v2 = 0x6c79_6765 ^ v0;
  let v3 = 0x7465_6462 ^ v1;
  const wordCount = ((end - start) >>> 2) + 1;
  for (let round = 0, at = start; round < wordCount + 3; round++) {
    let word = 0;
    if (round < wordCount - 1) {
      word = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
      at += 4;
    } else if (round === wordCount - 1) {
      word = (end - start) << 24;
      for (let shift = 0; at < end; shift += 8) word |= bytes[at++]! << shift;
    } else if (round === wordCount) v2 ^= 0xff;
    v3 ^= word;
    v0 = (v0 + v1) | 0;
    v1 = ((v1 << 5) | (v1 >>> 27)) ^ v0;
    v0 = (v0 << 16) | (v0 >>> 16);
    v2 = (v2 + v3) | 0;
    v3 = ((v3 << 8) | (v3 >>> 24)) ^ v2;
    v0 = (v0 + v3) | 0;
    v3 = ((v3 << 7) | (v3 >>> 25)) ^ v0;
    v2 = (v2 + v1) | 0;
    v1 = ((v1 << 13) | (v1 >>> 19)) ^ v2;
    v2 = (v2 << 16) | (v2 >>> 16);
    v0 ^= word;
  }
  return v1 ^ v3;
}
