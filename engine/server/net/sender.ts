import { assert } from "../../core/base/assert.ts";
import type { DiskFile } from "../../io/disk.ts";
import { FILE_TOO_SHORT, SOCKET_CLOSED } from "../../io/net.ts";
import type { FileSend, Socket } from "../../io/net.ts";
import type { FileRange } from "../../storage/segment/read_plan.ts";

/**
 * One step of a file range: so much is asked for in the page cache, and read off the loop when it is not
 * there. Twice the 1 MiB that consumers ask of a partition, because a batch of that size comes whole.
 */
const STEP_BYTES = 2 * 1024 * 1024;

/** Read beyond a cold range: the next request looks there for the header of the next batch, on the loop. */
const READ_ON_BYTES = 64 * 1024;

/**
 * Read beyond a cold range that follows the one before: the disk works while the consumer does
 * (bench/load, "cold").
 */
const READ_ON_SEQUENTIAL_BYTES = 4 * 1024 * 1024;

/** The disk is asked in steps of this size, and so perhaps for one more than that. */
const READ_ON_STEP_BYTES = 256 * 1024;

/** What follows a range is sent with it when it is no longer than this: the end of an answer mostly. */
const TAIL_BYTES_MAX = 256;

/** Sent parts are forgotten together, once there are so many. */
const SENT_PARTS_MAX = 64;

/** Waiting bytes may keep a buffer alive that is this many times their size. */
const PINNED_RATIO_MAX = 2;

/** What may stand between two answers: bytes, or a part of a file. */
export type Part = Uint8Array | FileRange;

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
 *  T2  while blocked, warming or sending beside the event loop nothing is offered to the socket
 *  T3  file bytes are not in memory while they wait, so that a slow reader costs no more than its heads
 *
 * Owner: one connection. Concurrency: one range read or sent off the loop at a time. Errors: onBroken, once.
 */
export class Sender {
  readonly #socket: Socket;
  readonly #events: SenderEvents;
  readonly #parts: Part[] = [];
  #first = 0;
  #done = 0;
  /** The socket took less than offered: nothing before `onWritable`. */
  #blocked = false;
  #warming = false;
  /** A range is on its way beside the event loop. */
  #beside = false;
  #broken = false;
  /** Position up to which the range at hand was found in the page cache, or was read into it. */
  #residentTo = 0;
  /** Where the range before ended: who goes on there reads the log from end to end. */
  #lastFile: DiskFile | null = null;
  #lastEnd = 0;
  #wasCold = false;
  #queuedBytes = 0;
  #sentBytes = 0;

  constructor(socket: Socket, events: SenderEvents) {
    this.#socket = socket;
    this.#events = events;
  }

  get isIdle(): boolean {
    return this.#first === this.#parts.length;
  }

  /** Waiting for the peer to read, not for the disk alone. */
  get isBlocked(): boolean {
    return this.#blocked || this.#beside;
  }

  /** What is sent beside the event loop has not all left, as far as the loop has heard. */
  get isBeside(): boolean {
    return this.#beside;
  }

  /** Bytes that ever left: how the connection tells a slow reader from a stuck one. */
  get sentBytes(): number {
    return this.#sentBytes + (this.#beside ? this.#socket.besideBytes : 0);
  }

  /** Bytes held in memory: file ranges do not count. */
  get queuedBytes(): number {
    return this.#queuedBytes;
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

  /** Sends what the socket takes. */
  send(): void {
    if (this.#isWaiting || this.#broken) return;
    try {
      while (this.#first < this.#parts.length && this.#step());
    } catch (error) {
      this.#fail(error);
      return;
    } finally {
      this.#socket.cork?.(false);
    }
    if (this.isIdle) this.#reset();
  }

  /** The socket has room again. */
  onWritable(): void {
    this.#blocked = false;
    if (this.isIdle || this.#beside) return;
    this.send();
    if (this.isIdle) this.#events.onIdle();
  }

  /** Forgets what waits: the connection is gone. */
  drop(): void {
    this.#broken = true;
    this.#reset();
  }

  get #isWaiting(): boolean {
    return this.#blocked || this.#warming || this.#beside;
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
    const length = Math.min(range.length - from, STEP_BYTES);
    const goesOn = range.file === this.#lastFile && position <= this.#lastEnd;
    const isMissing = !this.#isResident(range, position, length);
    // What was read on for it is there by now, but the disk has to go on reading.
    const isReadOn = goesOn && this.#wasCold && length >= READ_ON_BYTES;
    const isCold = isMissing || (isReadOn && hasToReadOn(range.file, position, length));
    this.#wasCold = isCold;
    if (isCold) this.#events.onCold?.();
    this.#lastFile = range.file;
    this.#lastEnd = position + length;
    const readOnBytes = goesOn ? READ_ON_SEQUENTIAL_BYTES : READ_ON_BYTES;
    if (this.#sendBeside(head, range, { position, length, isCold, readOnBytes })) return false;
    if (isMissing) {
      this.#warm(range, position, length);
      return false;
    }
    // Else the few bytes behind a range are a packet of their own, for which the reader wakes once more.
    if (range !== this.#parts.at(-1)) this.#socket.cork?.(true);
    const taken = this.#socket.sendFile(head, head.length, range.file, position, length);
    return this.#advance(taken, head.length + length);
  }

  /** Whether somebody else sends it, and what ends the answer with it. */
  #sendBeside(head: Uint8Array, range: FileRange, step: Omit<FileSend, "head" | "file" | "tail">): boolean {
    const { position, length } = step;
    const next = this.#parts[this.#first + (head.length > 0 ? 2 : 1)];
    const isLast = position + length === range.position + range.length;
    const tail = isLast && next instanceof Uint8Array && next.length <= TAIL_BYTES_MAX ? next : EMPTY;
    const sent = this.#socket.sendFileBeside({ head, file: range.file, tail, ...step });
    if (sent === null) return false;
    this.#beside = true;
    sent.then(
      (taken) => this.#sentBeside(taken, head.length + length + tail.length),
      (error: unknown) => this.#fail(error),
    );
    return true;
  }

  #sentBeside(taken: number, offered: number): void {
    this.#beside = false;
    if (this.#broken) return;
    try {
      this.#advance(taken, offered);
    } catch (error) {
      this.#fail(error);
      return;
    }
    this.send();
    if (this.isIdle && !this.#broken) this.#events.onIdle();
  }

  #isResident(range: FileRange, position: number, length: number): boolean {
    const end = position + length;
    if (this.#residentTo >= end) return true;
    if (!range.file.isResident(position, length)) return false;
    this.#residentTo = end;
    return true;
  }

  #warm(range: FileRange, position: number, length: number): void {
    this.#warming = true;
    range.file.warm(position, length + READ_ON_BYTES).then(
      () => this.#warmed(position + length),
      (error: unknown) => this.#fail(error),
    );
  }

  #warmed(end: number): void {
    this.#warming = false;
    if (this.#broken) return;
    // Sent even if it was pushed out again meanwhile: asking once more could go on for ever.
    this.#residentTo = end;
    this.send();
    if (this.isIdle && !this.#broken) this.#events.onIdle();
  }

  /** Moves past what was taken of `offered`, which may cover a head and part of the range behind it. */
  #advance(taken: number, offered: number): boolean {
    if (taken === SOCKET_CLOSED) {
      this.drop();
      return false;
    }
    if (taken === FILE_TOO_SHORT) throw new Error("a file ended before the range to be sent");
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
      if (isFile) this.#residentTo = 0;
      else this.#queuedBytes -= left;
    }
    if (this.#first >= SENT_PARTS_MAX) {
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
    this.#residentTo = 0;
  }

  #fail(error: unknown): void {
    if (this.#broken) return;
    this.#warming = false;
    this.#beside = false;
    this.drop();
    this.#events.onBroken(error);
  }
}

const EMPTY = new Uint8Array(0);

/**
 * For who goes on at `position`, where a cold range ended: whether anything is missing of what was not
 * read with the range before.
 */
function hasToReadOn(file: DiskFile, position: number, length: number): boolean {
  const from = position + READ_ON_SEQUENTIAL_BYTES + READ_ON_STEP_BYTES;
  const count = Math.min(file.size() - from, length);
  return count > 0 && !file.isResident(from, count);
}

function detached(bytes: Uint8Array): Uint8Array {
  return bytes.length * PINNED_RATIO_MAX < bytes.buffer.byteLength ? bytes.slice() : bytes;
}
