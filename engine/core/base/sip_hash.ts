/**
 * SipHash-2-4 with a result of 128 bits: a keyed hash, so that nobody who does not know the key can make
 * two inputs collide. 64-bit words are pairs of 32-bit numbers: a BigInt per step costs a hundred times as
 * much.
 *
 * The result stays in `words` until the next call. Owner: whoever made it; one at a time.
 */
export class SipHash128 {
  /** The result: four words, the first eight bytes' low half first. */
  readonly words = new Uint32Array(4);
  readonly #key: Uint32Array;
  /** v0 to v3, low half first. */
  readonly #state = new Int32Array(8);

  /** The key: four words of 32 bits, low half of each 64 bits first. */
  constructor(key: Uint32Array) {
    this.#key = key.slice(0, 4);
  }

  /** Hashes bytes [start, end) into `words`. */
  hash(bytes: Uint8Array, start: number, end: number): void {
    const state = this.#state;
    const key = this.#key;
    const words = this.words;
    state[0] = key[0]! ^ 0x70736575;
    state[1] = key[1]! ^ 0x736f6d65;
    state[2] = key[2]! ^ 0x6e646f6d ^ LONG_RESULT;
    state[3] = key[3]! ^ 0x646f7261;
    state[4] = key[0]! ^ 0x6e657261;
    state[5] = key[1]! ^ 0x6c796765;
    state[6] = key[2]! ^ 0x79746573;
    state[7] = key[3]! ^ 0x74656462;
    const whole = end - ((end - start) & 7);
    for (let at = start; at < whole; at += 8) {
      const low = bytes[at]! | bytes[at + 1]! << 8 | bytes[at + 2]! << 16 | bytes[at + 3]! << 24;
      const high = bytes[at + 4]! | bytes[at + 5]! << 8 | bytes[at + 6]! << 16 | bytes[at + 7]! << 24;
      absorb(state, low, high);
    }
    let low = 0;
    let high = (end - start) << 24;
    for (let at = whole; at < end; at++) {
      const shift = (at - whole) * 8;
      if (shift < 32) low |= bytes[at]! << shift;
      else high |= bytes[at]! << (shift - 32);
    }
    absorb(state, low, high);
    state[4] = state[4]! ^ LONG_RESULT;
    rounds(state, FINAL_ROUNDS);
    words[0] = state[0]! ^ state[2]! ^ state[4]! ^ state[6]!;
    words[1] = state[1]! ^ state[3]! ^ state[5]! ^ state[7]!;
    state[2] = state[2]! ^ SECOND_HALF;
    rounds(state, FINAL_ROUNDS);
    words[2] = state[0]! ^ state[2]! ^ state[4]! ^ state[6]!;
    words[3] = state[1]! ^ state[3]! ^ state[5]! ^ state[7]!;
  }
}

const WORD_ROUNDS = 2;
const FINAL_ROUNDS = 4;
/** What tells the variant of 128 bits, and its second half, from the others. */
const LONG_RESULT = 0xee;
const SECOND_HALF = 0xdd;

function absorb(state: Int32Array, low: number, high: number): void {
  state[6] = state[6]! ^ low;
  state[7] = state[7]! ^ high;
  rounds(state, WORD_ROUNDS);
  state[0] = state[0]! ^ low;
  state[1] = state[1]! ^ high;
}

/** `count` SipRounds. The sum of two low halves carries when it is below either of them, unsigned. */
function rounds(state: Int32Array, count: number): void {
  let a = state[0]!, A = state[1]!, b = state[2]!, B = state[3]!;
  let c = state[4]!, C = state[5]!, d = state[6]!, D = state[7]!;
  for (let round = 0; round < count; round++) {
    let sum = (a + b) | 0;
    A = (A + B + (sum >>> 0 < a >>> 0 ? 1 : 0)) | 0;
    a = sum;
    let low = b << 13 | B >>> 19;
    B = (B << 13 | b >>> 19) ^ A;
    b = low ^ a;
    low = a;
    a = A;
    A = low;

    sum = (c + d) | 0;
    C = (C + D + (sum >>> 0 < c >>> 0 ? 1 : 0)) | 0;
    c = sum;
    low = d << 16 | D >>> 16;
    D = (D << 16 | d >>> 16) ^ C;
    d = low ^ c;

    sum = (a + d) | 0;
    A = (A + D + (sum >>> 0 < a >>> 0 ? 1 : 0)) | 0;
    a = sum;
    low = d << 21 | D >>> 11;
    D = (D << 21 | d >>> 11) ^ A;
    d = low ^ a;

    sum = (c + b) | 0;
    C = (C + B + (sum >>> 0 < c >>> 0 ? 1 : 0)) | 0;
    c = sum;
    low = b << 17 | B >>> 15;
    B = (B << 17 | b >>> 15) ^ C;
    b = low ^ c;
    low = c;
    c = C;
    C = low;
  }
  state[0] = a;
  state[1] = A;
  state[2] = b;
  state[3] = B;
  state[4] = c;
  state[5] = C;
  state[6] = d;
  state[7] = D;
}
