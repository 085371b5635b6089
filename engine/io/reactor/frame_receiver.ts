import { readInt32 } from "../../core/base/int64.ts";

/** The length of what follows. */
const PREFIX_BYTES = 4;
/** When less is missing of a response, memory of its own costs more than it saves. */
const DIRECT_BYTES_MIN = 32 * 1024;
/** A longer one is kept as its bytes come: a peer may only declare its length. */
const DIRECT_FRAME_BYTES_MAX = 64 * 1024 * 1024;

/**
 * FrameReceiver: a stream of frames, handed on as it comes, but for a long frame that is not all there: that
 * is handed on whole.
 *
 *   received  | frame | frame | long fra|     `missing`, then `filled`  |
 *   handed on | frame | frame |         | long frame .................. |
 *
 * Owner: one connection. Errors: none; a length that cannot be is for whoever reads the frames.
 */
export class FrameReceiver {
  readonly #handOn: (bytes: Uint8Array) => void;
  /** The long frame that is being received, with its prefix. */
  #long: Uint8Array | null = null;
  #filled = 0;
  /** Of the last long frame: new memory costs more than to fill it. An idle follower holds none. */
  #memory: WeakRef<ArrayBufferLike> | null = null;
  #isMemoryFree = false;
  /** Of a frame that is handed on as it comes, what has not come. */
  #passing = 0;
  /** A prefix of which only a part has come. */
  #prefix: Uint8Array | null = null;

  constructor(handOn: (bytes: Uint8Array) => void) {
    this.#handOn = handOn;
  }

  /** The array is the receiver's. Nothing may be `missing`. */
  received(bytes: Uint8Array): void {
    this.#split(this.#withPrefix(bytes));
  }

  /** Where the next bytes of the stream belong. Null: no long frame is under way. */
  get missing(): Uint8Array | null {
    return this.#long?.subarray(this.#filled) ?? null;
  }

  /** The size of the long frame that is under way, or 0. */
  get longBytes(): number {
    return this.#long?.length ?? 0;
  }

  /** What was `missing` is there. */
  filled(): void {
    const long = this.#long!;
    this.#long = null;
    this.#handOn(long);
  }

  /** Any part of a frame that was handed on, once: the next long one may take its place. */
  giveBack(bytes: Uint8Array): void {
    if (bytes.buffer === this.#memory?.deref()) this.#isMemoryFree = true;
  }

  #memoryFor(frameBytes: number): Uint8Array {
    let memory = this.#isMemoryFree ? this.#memory?.deref() : undefined;
    this.#isMemoryFree = false;
    if (memory === undefined || memory.byteLength < frameBytes) {
      memory = Buffer.allocUnsafeSlow(frameBytes).buffer;
      this.#memory = new WeakRef(memory);
    }
    return Buffer.from(memory, 0, frameBytes);
  }

  #withPrefix(bytes: Uint8Array): Uint8Array {
    const prefix = this.#prefix;
    if (prefix === null) return bytes;
    this.#prefix = null;
    const joined = new Uint8Array(prefix.length + bytes.length);
    joined.set(prefix);
    joined.set(bytes, prefix.length);
    return joined;
  }

  #split(bytes: Uint8Array): void {
    let at = Math.min(this.#passing, bytes.length);
    this.#passing -= at;
    while (at < bytes.length) {
      const left = bytes.length - at;
      if (left < PREFIX_BYTES) {
        this.#prefix = bytes.slice(at);
        break;
      }
      const frameBytes = PREFIX_BYTES + readInt32(bytes, at);
      const missing = frameBytes - left;
      if (missing >= DIRECT_BYTES_MIN && frameBytes <= DIRECT_FRAME_BYTES_MAX) {
        this.#long = this.#memoryFor(frameBytes);
        this.#long.set(bytes.subarray(at));
        this.#filled = left;
        break;
      }
      // A negative length ends the connection: nothing behind it is looked at.
      this.#passing = frameBytes < PREFIX_BYTES ? Infinity : Math.max(0, missing);
      at = this.#passing > 0 ? bytes.length : at + frameBytes;
    }
    if (at > 0) this.#handOn(at === bytes.length ? bytes : bytes.subarray(0, at));
  }
}
