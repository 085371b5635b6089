import { assert } from "../../core/base/assert.ts";
import { FILE_TOO_SHORT, FileTooShort, SOCKET_CLOSED } from "../../io/net.ts";
import type { Socket } from "../../io/net.ts";
import type { FileRange } from "../../storage/segment/read_plan.ts";

/**
 * One step of a file range: so much is asked for in the page cache, and read off the loop when it is not
 * there. Twice the 1 MiB that consumers ask of a partition, because a batch of that size comes whole.
 */
const STEP_BYTES = 2 * 1024 * 1024;

/** Sent parts are forgotten together, once there are so many. */
const SENT_PARTS_MAX = 64;

/** The objects that describe one part. A response for thousands of partitions consists mostly of these. */
const PART_HEAP_BYTES = 256;

/** Waiting bytes may keep a buffer alive that is this many times their size. */
const PINNED_RATIO_MAX = 2;

/** What may stand between two answers: bytes, or a part of a file. */
export type Part = Uint8Array | FileRange;

/** Decides whether bytes of a range may go to sendfile. See SENDABLE_RANGES. */
export interface RangeLoader {
  isReady(range: FileRange, position: number, length: number): boolean;
  /** Makes the range ready up to `end`, off the loop. */
  load(range: FileRange, end: number): Promise<void>;
}

export interface SenderEvents {
  /** Everything handed over has left, after a time in which it had not. */
  onIdle(): void;
  /** The answer cannot be completed: a file too short, a disk that fails. */
  onBroken(error: unknown): void;
  /** What leaves next has to be read from the disk. */
  onCold?(): void;
}

/**
 * Sender: what leaves one connection, in order.
 *
 *   parts   | bytes | file range | bytes | bytes | file range ...
 *           first ^-- sent so far: `done`
 *
 * Invariants:
 *  T1  parts leave in order, each whole; after the first failure nothing leaves any more
 *  T2  while blocked or warming nothing is offered to the socket
 *  T3  file bytes are not in memory while they wait, so that a slow reader costs no more than its heads
 *
 * Owner: one connection. Concurrency: one range is read off the loop at a time. Errors: onBroken, once.
 */
export class Sender {
  readonly #socket: Socket;
  readonly #ranges: RangeLoader;
  readonly #events: SenderEvents;
  readonly #parts: Part[] = [];
  #first = 0;
  #done = 0;
  /** The socket took less than offered: nothing before `onWritable`. */
  #blocked = false;
  #warming = false;
  #broken = false;
  /** Position up to which the range at hand was found ready, or was loaded. */
  #readyTo = 0;
  #queuedBytes = 0;
  #sentBytes = 0;

  constructor(socket: Socket, ranges: RangeLoader, events: SenderEvents) {
    this.#socket = socket;
    this.#ranges = ranges;
    this.#events = events;
  }

  get isIdle(): boolean {
    return this.#first === this.#parts.length;
  }

  /** Waiting for the peer to read, not for the disk alone. */
  get isBlocked(): boolean {
    return this.#blocked;
  }

  /** Bytes that ever left: how the connection tells a slow reader from a stuck one. */
  get sentBytes(): number {
    return this.#sentBytes - (this.#socket.pendingBytes ?? 0);
  }

  /** Bytes held in memory: file ranges do not count. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** The same with the bookkeeping of all parts. */
  get memoryBytes(): number {
    return this.#queuedBytes + (this.#parts.length - this.#first) * PART_HEAP_BYTES;
  }

  /** `bytes` is kept until it is sent; what has to wait is copied when it pins a much larger buffer. */
  add(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#parts.push(this.#isWaiting ? detached(bytes) : bytes);
    this.#queuedBytes += bytes.length;
  }

  addFile(range: FileRange): void {
    assert(range.length > 0, "an empty file range", range.length);
    this.#parts.push(range);
  }

  /** `add` and `send` for a sender that is idle. The array is the caller's again when this returns. */
  sendBytes(bytes: Uint8Array, start: number, end: number): void {
    assert(this.isIdle, "bytes that would overtake others");
    if (start === end || this.#broken) return;
    const taken = this.#socket.write(bytes, start, end);
    if (taken === SOCKET_CLOSED) return this.drop();
    this.#sentBytes += taken;
    if (taken === end - start) return;
    this.add(Uint8Array.prototype.slice.call(bytes, start + taken, end));
    this.#blocked = true;
  }

  /** Sends what the socket takes. */
  send(): void {
    if (this.#isWaiting || this.#broken) return;
    try {
      while (this.#first < this.#parts.length && this.#step());
    } catch (error) {
      this.#fail(error);
      return;
    }
    if (this.isIdle) this.#reset();
  }

  /** The socket has room again. */
  onWritable(): void {
    this.#blocked = false;
    // A client may stop reading for minutes, and pages may be evicted meanwhile.
    this.#readyTo = 0;
    if (this.isIdle) return;
    this.send();
    if (this.isIdle) this.#events.onIdle();
  }

  /** Forgets what waits: the connection is gone. */
  drop(): void {
    this.#broken = true;
    this.#reset();
  }

  get #isWaiting(): boolean {
    return this.#blocked || this.#warming;
  }

  /** Offers the next part, or a head with the file range behind it. False: stop for now. */
  #step(): boolean {
    const part = this.#parts[this.#first]!;
    if (!(part instanceof Uint8Array)) return this.#sendFile(EMPTY, part, this.#done);
    const next = this.#parts[this.#first + 1];
    if (next !== undefined && !(next instanceof Uint8Array)) {
      const head = this.#done === 0 ? part : part.subarray(this.#done);
      return this.#sendFile(head, next, 0);
    }
    const taken = this.#socket.write(part, this.#done, part.length);
    return this.#advance(taken, part.length - this.#done);
  }

  #sendFile(head: Uint8Array, range: FileRange, from: number): boolean {
    const position = range.position + from;
    const stored = range.file.storedLength(position, range.length - from);
    if (stored === 0) {
      const bytes = head.length > 0 ? head : range.file.viewAt(position, range.length - from);
      return this.#advance(this.#socket.write(bytes, 0, bytes.length), bytes.length);
    }
    const length = Math.min(stored, STEP_BYTES);
    if (this.#readyTo < position + length && !this.#ranges.isReady(range, position, length)) {
      this.#events.onCold?.();
      this.#load(range, position + length);
      return false;
    }
    this.#readyTo = Math.max(this.#readyTo, position + length);
    const ranges = this.#ranges;
    const recheck = () => (ranges.isReady(range, position, length) ? undefined : ranges.load(range, position + length));
    const taken = this.#socket.sendFile(head, head.length, range.file, position, length, recheck);
    return this.#advance(taken, head.length + length);
  }

  #load(range: FileRange, end: number): void {
    this.#warming = true;
    this.#ranges.load(range, end).then(() => this.#warmed(end), (error: unknown) => this.#fail(error));
  }

  #warmed(end: number): void {
    this.#warming = false;
    if (this.#broken) return;
    // Sent even if it was pushed out again meanwhile: asking once more could go on for ever.
    this.#readyTo = end;
    this.send();
    if (this.isIdle && !this.#broken) this.#events.onIdle();
  }

  /** Moves past what was taken of `offered`, which may cover a head and part of the range behind it. */
  #advance(taken: number, offered: number): boolean {
    if (taken === SOCKET_CLOSED) {
      this.drop();
      return false;
    }
    if (taken === FILE_TOO_SHORT) throw new FileTooShort();
    assert(taken >= 0 && taken <= offered, "more taken than offered", taken, offered);
    this.#sentBytes += taken;
    let rest = taken;
    while (rest > 0) {
      const part = this.#parts[this.#first]!;
      const left = part.length - this.#done;
      const isFile = !(part instanceof Uint8Array);
      if (rest < left) {
        this.#done += rest;
        if (!isFile) this.#queuedBytes -= rest;
        break;
      }
      rest -= left;
      this.#done = 0;
      this.#first++;
      if (isFile) this.#readyTo = 0;
      else this.#queuedBytes -= left;
    }
    // Not before half are sent: moving the rest each time would be quadratic in a response's partitions.
    if (this.#first >= SENT_PARTS_MAX && 2 * this.#first >= this.#parts.length) {
      this.#parts.splice(0, this.#first);
      this.#first = 0;
    }
    if (taken === offered) return true;
    this.#blocked = true;
    for (let index = this.#first; index < this.#parts.length; index++) {
      const part = this.#parts[index]!;
      if (!(part instanceof Uint8Array)) continue;
      if (index === this.#first) {
        this.#parts[index] = detached(part.subarray(this.#done));
        this.#done = 0;
      } else this.#parts[index] = detached(part);
    }
    return false;
  }

  #reset(): void {
    this.#parts.length = 0;
    this.#first = 0;
    this.#done = 0;
    this.#queuedBytes = 0;
    this.#readyTo = 0;
  }

  #fail(error: unknown): void {
    if (this.#broken) return;
    this.#warming = false;
    this.drop();
    this.#events.onBroken(error);
  }
}

const EMPTY = new Uint8Array(0);

function detached(bytes: Uint8Array): Uint8Array {
  return bytes.length * PINNED_RATIO_MAX < bytes.buffer.byteLength ? bytes.slice() : bytes;
}
