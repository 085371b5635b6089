const BITS_PER_KEY = 10;
const PROBES = 6;
/** All probes of a key fall into one cache line. */
const LINE_BYTES = 64;

/** Rules out about 99 of 100 keys that a run does not have. */
export class BloomFilter {
  readonly bytes: Uint8Array;

  static forKeys(count: number): BloomFilter {
    return new BloomFilter(Math.ceil((count * BITS_PER_KEY + 1) / 8 / LINE_BYTES) * LINE_BYTES);
  }

  constructor(length: number) {
    this.bytes = new Uint8Array(length);
  }

  add(hash: number): void {
    const line = this.#lineOf(hash);
    for (let probe = 0, bits = next(hash); probe < PROBES; probe++, bits = next(bits)) {
      this.bytes[line + (bits >>> 26)]! |= maskOf(bits);
    }
  }

  mayHave(hash: number): boolean {
    const line = this.#lineOf(hash);
    for (let probe = 0, bits = next(hash); probe < PROBES; probe++, bits = next(bits)) {
      if ((this.bytes[line + (bits >>> 26)]! & maskOf(bits)) === 0) return false;
    }
    return true;
  }

  #lineOf(hash: number): number {
    return ((hash >>> 1) % (this.bytes.length / LINE_BYTES)) * LINE_BYTES;
  }
}

function next(bits: number): number {
  return Math.imul(bits, 0x9e37_79b9);
}

function maskOf(bits: number): number {
  return 1 << ((bits >>> 23) & 7);
}
