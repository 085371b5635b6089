import { addressOf, addressOfView } from "../../../native/builtins.ts";
import { assert } from "../../core/base/assert.ts";
import type { FileReader } from "../disk.ts";
import type { Recheck } from "../net.ts";
import { PINNED_BYTES_MIN, Pins } from "../pins.ts";

/** As `struct segment` in reactor.h. */
const HEADER_BYTES = 16;
const SEGMENT_BYTES = -1;
const SEGMENT_END = -2;
const SEGMENT_PINNED = -3;

/** A job that outgrows its buffer moves to the next size, if one is available. */
const SIZES = [512, 32 * 1024, 256 * 1024] as const;
/** By size. A client that does not read holds up to two buffers, so few get the largest. */
const IN_USE_MAX = [Infinity, Infinity, 64] as const;
const SPARE_MAX = [1_024, 128, 8] as const;

/** Up to this size, a copy loop is faster than creating a view. */
const LOOPED_BYTES_MAX = 96;

/** A job accepts no more file ranges and pinned bytes once they total this size. */
const UNCOPIED_BYTES_MAX = 4 * 1024 * 1024;
/** Clients that do not read keep their jobs' pins. Once all jobs pin this much memory, they copy. */
const PINNED_BYTES_MAX = 32 * 1024 * 1024;

/** As FRESH_TICKS in reactor.c, for the time before a job starts. */
const FRESH_MS = 500;

class JobBuffer {
  readonly sizeIndex: number;
  readonly bytes: Uint8Array;
  readonly words: Int32Array;
  readonly doubles: Float64Array;
  readonly address: number;

  constructor(sizeIndex: number) {
    const memory = new ArrayBuffer(SIZES[sizeIndex]!);
    this.sizeIndex = sizeIndex;
    this.bytes = new Uint8Array(memory);
    this.words = new Int32Array(memory);
    this.doubles = new Float64Array(memory);
    this.address = addressOf(memory);
  }
}

/** The buffers and borrowed descriptors of all jobs of a reactor. */
export class JobResources {
  /** Files that jobs have borrowed. Beyond `filesMax`, a socket gets one at a time. */
  files = 0;
  readonly filesMax: number;
  pinnedBytes = 0;
  readonly #spare: JobBuffer[][] = SIZES.map(() => []);
  readonly #inUse: number[] = SIZES.map(() => 0);

  constructor(filesMax: number) {
    this.filesMax = filesMax;
  }

  /** Returns the smallest buffer that fits `bytes`, else the largest available, or null if none exceeds `current`. */
  larger(current: JobBuffer | null, bytes: number): JobBuffer | null {
    let index = 0;
    while (SIZES[index]! < bytes && this.#inUse[index + 1]! < IN_USE_MAX[index + 1]!) index++;
    if (index <= (current?.sizeIndex ?? -1)) return null;
    this.#inUse[index]!++;
    return this.#spare[index]!.pop() ?? new JobBuffer(index);
  }

  giveBack(buffer: JobBuffer): void {
    const spare = this.#spare[buffer.sizeIndex]!;
    this.#inUse[buffer.sizeIndex]!--;
    if (spare.length < SPARE_MAX[buffer.sizeIndex]!) spare.push(buffer);
  }
}

/**
 * SendJob: one socket's list of segments to send, laid out for reactor.c: copied bytes, pinned bytes, file ranges and
 * the end-of-stream marker. The buffer always has space for that marker.
 *
 * Owner: one socket. While a shard runs the job, nothing here may be changed.
 */
export class SendJob {
  /** The size of the segment list in bytes. */
  length = 0;
  /** The total bytes to send, and how many of them come from files or pinned buffers. */
  sendBytes = 0;
  uncopiedBytes = 0;
  readonly files: FileReader[] = [];
  readonly #rechecks: Recheck[] = [];
  #firstFileAtMs = 0;
  readonly #resources: JobResources;
  #buffer: JobBuffer | null = null;
  #pins: Pins | null = null;
  /** The header of the last segment if that holds bytes, else -1. */
  #openAt = -1;

  constructor(resources: JobResources) {
    this.#resources = resources;
  }

  get address(): number {
    return this.#buffer!.address;
  }

  /** True if the job holds no scarce resource: no file, no pin, and only the smallest buffer. */
  get isLight(): boolean {
    return this.uncopiedBytes === 0 && this.#buffer!.sizeIndex === 0;
  }

  get isStale(): boolean {
    return this.files.length > 0 && performance.now() - this.#firstFileAtMs > FRESH_MS;
  }

  async recheck(): Promise<void> {
    await Promise.all(this.#rechecks.map(async (recheck) => recheck()));
  }

  /** Returns the number of bytes accepted. */
  addBytes(bytes: Uint8Array, start: number, end: number): number {
    if (end - start >= PINNED_BYTES_MIN && this.#addPinned(bytes, start, end)) return end - start;
    const at = this.#openAt >= 0 ? this.length : padded(this.length) + HEADER_BYTES;
    const buffer = this.#reserve(at + end - start);
    const count = Math.min(end - start, buffer.bytes.length - HEADER_BYTES - at);
    if (count <= 0) return 0;
    if (this.#openAt < 0) this.#openAt = this.#addHeader(SEGMENT_BYTES, 0, 0);
    copy(buffer.bytes, at, bytes, start, count);
    buffer.words[this.#openAt / 4 + 1]! += count;
    this.length += count;
    this.sendBytes += count;
    return count;
  }

  #addPinned(bytes: Uint8Array, start: number, end: number): boolean {
    const resources = this.#resources;
    if (resources.pinnedBytes >= PINNED_BYTES_MAX || !this.#takesUncopied()) return false;
    const pins = (this.#pins ??= new Pins());
    const pinnedBefore = pins.bytes;
    if (!pins.add(bytes)) return false;
    resources.pinnedBytes += pins.bytes - pinnedBefore;
    this.#addUncopied(SEGMENT_PINNED, addressOfView(bytes) + start, end - start);
    return true;
  }

  /** False: the job is full. Throws the DiskFault of `borrow`. */
  addFile(file: FileReader, position: number, length: number, recheck?: Recheck): boolean {
    if (!this.#takesUncopied()) return false;
    this.#addUncopied(file.borrow(), position, length);
    if (this.files.push(file) === 1) this.#firstFileAtMs = performance.now();
    if (recheck !== undefined) this.#rechecks.push(recheck);
    this.#resources.files++;
    return true;
  }

  #takesUncopied(): boolean {
    const end = padded(this.length) + HEADER_BYTES;
    return end + HEADER_BYTES <= this.#reserve(end).bytes.length && this.uncopiedBytes < UNCOPIED_BYTES_MAX;
  }

  #addUncopied(file: number, position: number, length: number): void {
    this.#addHeader(file, length, position);
    this.sendBytes += length;
    this.uncopiedBytes += length;
  }

  /** Adds an empty send, which completes when the socket connects or fails with the connect error. */
  addConnect(): void {
    this.#reserve(0);
    this.#addHeader(SEGMENT_BYTES, 0, 0);
  }

  addEnd(): void {
    this.#reserve(0);
    this.#addHeader(SEGMENT_END, 0, 0);
  }

  /** The length for Command.SEND. */
  seal(): number {
    return padded(this.length);
  }

  /** Releases the files, the pins and the buffer, and empties the job. */
  clear(): void {
    while (this.files.length > 0) {
      this.files.pop()!.giveBack();
      this.#rechecks.pop();
      this.#resources.files--;
    }
    this.#resources.pinnedBytes -= this.#pins?.bytes ?? 0;
    this.#pins?.release();
    if (this.#buffer !== null) this.#resources.giveBack(this.#buffer);
    this.#buffer = null;
    this.#openAt = -1;
    this.length = this.sendBytes = this.uncopiedBytes = 0;
  }

  #addHeader(file: number, length: number, position: number): number {
    const { doubles, words } = this.#buffer!;
    const at = padded(this.length);
    assert(at + HEADER_BYTES <= words.length * 4, "a segment header overflows the job buffer", at);
    words[at / 4] = file;
    words[at / 4 + 1] = length;
    doubles[at / 8 + 1] = position;
    this.length = at + HEADER_BYTES;
    this.#openAt = -1;
    return at;
  }

  /** Tries to grow the buffer for a list of `end` bytes. The result may still be too small. */
  #reserve(end: number): JobBuffer {
    const current = this.#buffer;
    if (current !== null && end + HEADER_BYTES <= current.bytes.length) return current;
    const larger = this.#resources.larger(current, end + HEADER_BYTES);
    if (larger === null) return current!;
    if (current !== null) {
      larger.bytes.set(current.bytes.subarray(0, this.length));
      this.#resources.giveBack(current);
    }
    return (this.#buffer = larger);
  }
}

function copy(target: Uint8Array, at: number, source: Uint8Array, start: number, count: number): void {
  if (count > LOOPED_BYTES_MAX) return target.set(source.subarray(start, start + count), at);
  for (let index = 0; index < count; index++) target[at + index] = source[start + index]!;
}

function padded(length: number): number {
  return (length + 7) & ~7;
}
