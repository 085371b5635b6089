import { ignore } from "../../io/async/wait.ts";
import type { DirectReader, DiskFile, FileReader, Soon } from "../../io/disk.ts";
import { VerifiedBytes } from "./verified_bytes.ts";
import type { Run } from "./verified_bytes.ts";

/** The largest page of any platform. A read brings in whole pages. */
const PAGE_BYTES_MAX = 64 * 1024;
/** How far the kernel may read beyond a read: two windows of the largest readahead that is in common use. */
const READAHEAD_REACH_BYTES = 16 * 1024 * 1024;
/** The kernel evicts only whole folios, which may be this large. */
const FOLIO_BYTES_MAX = 2 * 1024 * 1024;

/** Bytes [from, to) of a file that are only in memory so far. It is empty once the file has them. */
export interface FileTail {
  readonly from: number;
  readonly to: number;
  /** At least one and at most `length` bytes. They are valid until the caller returns to the event loop. */
  viewAt(position: number, length: number): Uint8Array;
  /** Writes all its bytes to the file. After a DiskFault it still has them. */
  writeOut(): Soon<void>;
}

/**
 * The batches of one segment, wherever they are: the last ones may be only in memory. Every read finds them, and
 * whatever needs them in the file writes them out first.
 */
export interface SegmentFile extends FileReader {
  readonly verified: VerifiedBytes;
  /** Joins the running load with this key, if any, so that readers of the same bytes do not queue on a slow disk. */
  once<Result>(key: string, load: () => Promise<Result>): Promise<Result>;
  /** The batch at `position` is bad. Its pages up to `end` are evicted, because the disk's copy may be good. */
  noteDamage(position: number, end: number): void;
  /**
   * These bytes are cached, and no cold read is in flight, whose end would make them unverified again. Unlike
   * `isResident`, it takes a miss for no sign of eviction.
   */
  canVerifyNow(position: number, length: number): boolean;
  /** How many of these bytes the file has, for sendfile. If none, `viewAt` has them. */
  storedLength(position: number, length: number): number;
  /** See FileTail. */
  viewAt(position: number, length: number): Uint8Array;
  /** `reader` has this file's path. */
  readFromDevice(reader: DirectReader, position: number, length: number): Promise<Uint8Array>;
  /** Overwrites bytes that `readFromDevice` has read, and fsyncs them. */
  patch(bytes: Uint8Array, position: number): Promise<void>;
}

/** A SegmentFile as its segment sees it, which alone gives it a tail. */
export class TailedFile implements SegmentFile {
  readonly #file: DiskFile;
  #tail: FileTail | null = null;
  #verified: VerifiedBytes | null = null;
  #loads: Map<string, Promise<unknown>> | null = null;
  #coldReadCount = 0;

  constructor(file: DiskFile) {
    this.#file = file;
  }

  get path(): string {
    return this.#file.path;
  }

  get isClosed(): boolean {
    return this.#file.isClosed;
  }

  get verified(): VerifiedBytes {
    return (this.#verified ??= new VerifiedBytes(this.#file));
  }

  once<Result>(key: string, load: () => Promise<Result>): Promise<Result> {
    const loads = (this.#loads ??= new Map());
    const running = loads.get(key) ?? load().finally(() => loads.delete(key));
    loads.set(key, running);
    return running as Promise<Result>;
  }

  noteDamage(position: number, end: number): void {
    // The eviction takes intact neighbours along, whose verification would meet this batch again.
    if (this.verified.damagedAt === position) return;
    this.verified.damagedAt = position;
    if (!this.isClosed) this.#file.evict(position - (position % FOLIO_BYTES_MAX), end + FOLIO_BYTES_MAX);
  }

  /** Before a read that may go to the disk. Verified pages in its reach stay verified only if they are there now. */
  #mayLoad(position: number, length: number): void {
    const end = position + length + READAHEAD_REACH_BYTES;
    this.#verified?.forget(position - PAGE_BYTES_MAX, end, (from, count, run) => !this.#hasEvicted(from, count, run));
  }

  #hasEvicted(position: number, length: number, run: Readonly<Run>): boolean {
    const stored = this.storedLength(position, length);
    const end = position + this.storedLength(position, run.position - position);
    return stored > 0 && this.#file.hasEvicted(position, stored, run.start, end);
  }

  /**
   * Runs a read off the loop, which calls `onRead` once it has its bytes: if it goes to the disk, its readahead may
   * bring back what is evicted while it is in flight.
   */
  #load(position: number, length: number, read: (onRead: () => void) => Promise<void>): Promise<void> {
    this.#mayLoad(position, length);
    const stored = this.storedLength(position, length);
    const isCold = this.#verified === null || this.#file.hasEvicted(position, stored, position, position + stored);
    if (!isCold) return read(ignore);
    const reading = read(() => this.#missed(position, length));
    this.#coldReadCount++;
    return reading.finally(() => this.#coldReadCount--);
  }

  /** After a miss, which may have started the kernel's readahead already. */
  #missed(position: number, length: number): void {
    this.#verified?.forget(position, position + length + READAHEAD_REACH_BYTES);
  }

  get tail(): FileTail | null {
    const tail = this.#tail;
    return tail !== null && tail.from < tail.to ? tail : null;
  }

  set tail(tail: FileTail | null) {
    this.#tail = tail;
  }

  writeOut(): Soon<void> {
    return this.tail?.writeOut();
  }

  /** With the tail, it ends where the batches do. Without, preallocated zeros count too. */
  size(): number {
    return this.tail?.to ?? this.#file.size();
  }

  storedLength(position: number, length: number): number {
    const { tail } = this;
    return tail === null ? length : Math.max(0, Math.min(length, tail.from - position));
  }

  viewAt(position: number, length: number): Uint8Array {
    return this.#tail!.viewAt(position, length);
  }

  read(target: Uint8Array, targetAt: number, length: number, position: number): number {
    // Only a read that does not wait tells of a miss.
    const cached = this.#verified === null ? 0 : Math.max(0, this.readCached(target, targetAt, length, position));
    if (cached === length) return length;
    const stored = this.storedLength(position, length);
    const count =
      stored > cached
        ? cached + this.#file.read(target, targetAt + cached, stored - cached, position + cached)
        : cached;
    return this.#withTail(target, targetAt, length, position, count);
  }

  readCached(target: Uint8Array, targetAt: number, length: number, position: number): number {
    const stored = this.storedLength(position, length);
    const run = this.#verified?.runAt(position) ?? null;
    // A fast device may deliver a missing page before the read that does not wait has given up on it.
    if (run === null || run.position < position + length) this.#mayLoad(position, length);
    else if (this.#hasEvicted(position, length, run)) this.#missed(pageStartOf(position), length);
    const count = stored > 0 ? this.#file.readCached(target, targetAt, stored, position) : 0;
    if (count < stored) this.#missed(count < 0 ? pageStartOf(position) : position + count, length);
    return this.#withTail(target, targetAt, length, position, count);
  }

  async readLater(position: number, length: number, use: (bytes: Uint8Array) => void): Promise<void> {
    const stored = this.storedLength(position, length);
    if (stored === length) return this.#readStored(position, length, use);
    // The tail is copied first, because it may be written out meanwhile.
    const bytes = new Uint8Array(length);
    const count = stored + this.#readTail(bytes, stored, length - stored, position + stored);
    if (stored === 0) return use(bytes.subarray(0, count));
    return this.#readStored(position, stored, (piece) => {
      bytes.set(piece);
      use(bytes.subarray(0, piece.length < stored ? piece.length : count));
    });
  }

  #readStored(position: number, length: number, use: (bytes: Uint8Array) => void): Promise<void> {
    return this.#load(position, length, (onRead) =>
      this.#file.readLater(position, length, (bytes) => {
        onRead();
        use(bytes);
      }),
    );
  }

  /** Completes a read that has got `count` bytes so far, if the tail goes on there. */
  #withTail(target: Uint8Array, targetAt: number, length: number, position: number, count: number): number {
    if (this.tail === null || count < this.storedLength(position, length)) return count;
    return count + this.#readTail(target, targetAt + count, length - count, position + count);
  }

  #readTail(target: Uint8Array, targetAt: number, length: number, position: number): number {
    const wanted = Math.min(length, this.#tail!.to - position);
    let count = 0;
    while (count < wanted) {
      const view = this.viewAt(position + count, wanted - count);
      target.set(view, targetAt + count);
      count += view.length;
    }
    return count;
  }

  canVerifyNow(position: number, length: number): boolean {
    return this.#coldReadCount === 0 && this.#isCached(position, length);
  }

  #isCached(position: number, length: number): boolean {
    const stored = this.storedLength(position, length);
    return (stored === 0 && length > 0) || this.#file.isResident(position, stored);
  }

  isResident(position: number, length: number): boolean {
    if (this.#isCached(position, length)) return true;
    this.#missed(pageStartOf(position), length);
    return false;
  }

  warm(position: number, length: number, isExact?: boolean): Promise<void> {
    return this.once(`warm ${position} ${length}`, async () =>
      this.#load(position, length, (onRead) => this.#file.warm(position, length, isExact).then(onRead)),
    );
  }

  borrow(): number {
    return this.#file.borrow();
  }

  giveBack(): void {
    this.#file.giveBack();
  }

  async readFromDevice(reader: DirectReader, position: number, length: number): Promise<Uint8Array> {
    if (this.tail !== null) await this.writeOut();
    return reader.read(position, length);
  }

  patch(bytes: Uint8Array, position: number): Promise<void> {
    this.#file.write([bytes], position);
    this.verified.damagedAt = -1;
    return this.#file.sync();
  }
}

function pageStartOf(position: number): number {
  return position - (position % PAGE_BYTES_MAX);
}
