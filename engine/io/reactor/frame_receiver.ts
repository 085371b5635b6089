import { readInt32 } from "../../core/base/int64.ts";
import { REUSED_FRAME_BYTES_MIN } from "../tcp_stream.ts";

/** The size of a frame's length prefix. */
const PREFIX_BYTES = 4;
/** Longer frames are not preallocated, because a peer may declare a length and never send the data. */
const DIRECT_FRAME_BYTES_MAX = 64 * 1024 * 1024;

/**
 * FrameReceiver: forwards a stream of frames as it arrives, except that it assembles a long frame in a reusable
 * buffer and forwards it in one piece.
 *
 *   received  | frame | frame | long fra|     `missing`, then `filled`  |
 *   handed on | frame | frame |         | long frame .................. |
 *
 * Owner: one connection. Errors: none; the frame reader rejects invalid lengths.
 */
export class FrameReceiver {
  readonly #handOn: (bytes: Uint8Array) => void;
  /** The long frame that is being received, with its prefix. */
  #long: Uint8Array | null = null;
  #filled = 0;
  /** Buffers are reused, as allocating costs more than filling. Weak, so that idle followers free them. */
  readonly #free: WeakRef<ArrayBufferLike>[] = [];
  readonly #lent = new WeakSet<ArrayBufferLike>();
  /** The bytes still to arrive of a frame that is forwarded incrementally. */
  #passing = 0;
  /** A partially received length prefix. */
  #prefix: Uint8Array | null = null;

  constructor(handOn: (bytes: Uint8Array) => void) {
    this.#handOn = handOn;
  }

  /** Copies `bytes`. */
  received(bytes: Uint8Array): void {
    const long = this.#long;
    if (long === null) return this.#split(this.#withPrefix(bytes));
    const count = Math.min(bytes.length, long.length - this.#filled);
    long.set(bytes.subarray(0, count), this.#filled);
    this.#filled += count;
    if (this.#filled < long.length) return;
    this.filled();
    this.#split(bytes.subarray(count));
  }

  /** How much of the long frame that is under way came through `received`. */
  get copiedBytes(): number {
    return this.#long === null ? 0 : this.#filled;
  }

  /** Where the next bytes of the stream belong. Null: no long frame is under way. */
  get missing(): Uint8Array | null {
    return this.#long?.subarray(this.#filled) ?? null;
  }

  /** The size of the long frame that is under way, or 0. */
  get longBytes(): number {
    return this.#long?.length ?? 0;
  }

  /** The caller has filled `missing`. */
  filled(): void {
    const long = this.#long!;
    this.#long = null;
    this.#handOn(long);
  }

  /** Releases a forwarded frame's buffer for the next long frame. Call once, with any view of the frame. */
  giveBack(bytes: Uint8Array): void {
    if (this.#lent.delete(bytes.buffer)) this.#free.push(new WeakRef(bytes.buffer));
  }

  /** The same after this tick, as TcpStream.giveBack promises. */
  giveBackLater(bytes: Uint8Array): void {
    if (this.#lent.has(bytes.buffer)) setImmediate(() => this.giveBack(bytes));
  }

  #memoryFor(frameBytes: number): Uint8Array {
    let memory = this.#free.pop()?.deref();
    if (memory === undefined || memory.byteLength < frameBytes) memory = Buffer.allocUnsafeSlow(frameBytes).buffer;
    this.#lent.add(memory);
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
    let from = 0;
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
      if (frameBytes >= REUSED_FRAME_BYTES_MIN && frameBytes <= DIRECT_FRAME_BYTES_MAX) {
        if (at > from) this.#handOn(bytes.slice(from, at));
        this.#filled = Math.min(left, frameBytes);
        this.#long = this.#memoryFor(frameBytes);
        this.#long.set(bytes.subarray(at, at + this.#filled));
        from = at += this.#filled;
        if (missing <= 0) this.filled();
        continue;
      }
      // A negative length closes the connection, so the bytes after it are not parsed.
      this.#passing = frameBytes < PREFIX_BYTES ? Infinity : Math.max(0, missing);
      at = this.#passing > 0 ? bytes.length : at + frameBytes;
    }
    if (at > from) this.#handOn(bytes.slice(from, at));
  }
}
