import type { Native } from "../../../native/native.ts";
import { readInt32 } from "../../core/base/int64.ts";
import type { Dialer, TcpEvents, TcpStream } from "../tcp_stream.ts";
import { dial } from "./dial.ts";
import { BunTcpStream } from "./tcp.ts";

/** The length of what follows. */
const PREFIX_BYTES = 4;
/** When less is missing of an answer, reading past Bun costs more than it saves. */
const DIRECT_BYTES_MIN = 32 * 1024;
/** A longer one is kept as its bytes come: a peer may only declare its length. */
const DIRECT_FRAME_BYTES_MAX = 64 * 1024 * 1024;

/**
 * For connections on which large answers come, those of a follower: each lies in one piece of memory, and
 * most of it was read straight into it. A `data` event copies every byte, and to put its pieces together
 * copies it again.
 */
export class DirectDialer implements Dialer {
  readonly #native: Native;

  constructor(native: Native) {
    this.#native = native;
  }

  connect(host: string, port: number, events: TcpEvents): Promise<TcpStream> {
    return dial(host, port, events, (address, own) => this.#connectAddress(address, port, own));
  }

  async #connectAddress(address: string, port: number, events: TcpEvents): Promise<TcpStream> {
    const stream = new BunTcpStream(events);
    const receiver = new FrameReceiver(this.#native, (bytes) => events.onData(bytes));
    await Bun.connect({
      hostname: address,
      port,
      socket: {
        open: (socket) => stream.opened(socket),
        // Bun has the descriptor, its types do not.
        data: (socket, bytes) => receiver.received((socket as unknown as { readonly fd: number }).fd, bytes),
        drain: () => stream.flush(),
        close: () => {
          receiver.end();
          stream.ended(null);
        },
        error: (_socket, error) => {
          receiver.end();
          stream.ended(error);
        },
        end: () => stream.close(),
      },
    });
    return Object.assign(stream, {
      giveBack(bytes: Uint8Array): void {
        if (bytes.buffer.byteLength >= DIRECT_BYTES_MIN) setImmediate(() => receiver.giveBack(bytes));
      },
    });
  }
}

/**
 * FrameReceiver: a stream of frames, handed on as it comes, but for a long frame that is not all there: that
 * is handed on whole.
 *
 *   event     | frame | frame | long fra|
 *   handed on | frame | frame |         | long frame .................. |
 *                                 event ^ recv ^ recv ^ recv ^
 *
 * Owner: one connection. Errors: none; a length that cannot be is for whoever reads the frames.
 */
export class FrameReceiver {
  readonly #native: Pick<Native, "recv">;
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

  constructor(native: Pick<Native, "recv">, handOn: (bytes: Uint8Array) => void) {
    this.#native = native;
    this.#handOn = handOn;
  }

  /** The descriptor may be another connection's by now. */
  end(): void {
    this.#long = null;
  }

  received(descriptor: number, bytes: Uint8Array): void {
    const rest = this.#long === null ? this.#withPrefix(bytes) : this.#fill(bytes);
    if (rest.length > 0) this.#split(rest);
    this.#receiveLong(descriptor);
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

  /** Returns what follows the long frame. */
  #fill(bytes: Uint8Array): Uint8Array {
    const long = this.#long!;
    const count = Math.min(bytes.length, long.length - this.#filled);
    long.set(count === bytes.length ? bytes : bytes.subarray(0, count), this.#filled);
    this.#took(count);
    return bytes.subarray(count);
  }

  #took(count: number): void {
    this.#filled += count;
    const long = this.#long!;
    if (this.#filled < long.length) return;
    this.#long = null;
    this.#handOn(long);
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

  /** What Bun has not seen is not lost to it: an end or an error shows again at its next read. */
  #receiveLong(descriptor: number): void {
    while (this.#long !== null) {
      const missing = this.#long.length - this.#filled;
      const received = this.#native.recv(descriptor, this.#long, this.#filled, missing);
      if (received <= 0) return;
      this.#took(received);
    }
  }
}
