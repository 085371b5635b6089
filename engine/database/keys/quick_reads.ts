import type { Clock } from "../../io/clock.ts";
import type { Disk, FileReader } from "../../io/disk.ts";
import { readCachedOrThrow } from "../../storage/segment/pending_read.ts";

const QUICK_MS_MAX = 5;
/** A slow read sends the next ones off the loop for this many times its duration. */
const PENALTY = 20;
/** A page of keys may span hundreds of blocks, and has only LOOKS_MAX loads. */
const LOAD_BYTES_MIN = 16 * 1024;

/**
 * Small random reads. A thread costs several times the CPU of the read itself, so the event loop reads from a fast disk
 * as SQLite does. After a slow read, and while a broker serves the directory, it reads only from the page cache.
 */
export class QuickReads {
  readonly #disk: Disk;
  readonly #clock: Clock;
  #slowUntilMs = -Infinity;
  #mustBlock = false;

  constructor(disk: Disk, clock: Clock) {
    this.#disk = disk;
    this.#clock = clock;
  }

  /** A broker serves the directory, and its event loop must not wait for the disk. */
  get isServing(): boolean {
    return this.#disk.hasThreads;
  }

  /** Returns the number of bytes read. Throws PendingRead and DiskFault. */
  read(file: FileReader, target: Uint8Array, length: number, position: number): number {
    const startMs = this.#clock.monotonicMs();
    if (!this.#mustBlock && (startMs < this.#slowUntilMs || this.isServing)) {
      return readCachedOrThrow(file, target, length, position, LOAD_BYTES_MIN);
    }
    if (this.isServing && file.readCached(target, 0, length, position) === length) return length;
    const count = file.read(target, 0, length, position);
    const tookMs = this.#clock.monotonicMs() - startMs;
    if (tookMs > QUICK_MS_MAX) this.#slowUntilMs = startMs + PENALTY * tookMs;
    return count;
  }

  /** For work that has had its pages read in, and must make progress even if they were evicted again. */
  blocking<Result>(work: () => Result): Result {
    this.#mustBlock = true;
    try {
      return work();
    } finally {
      this.#mustBlock = false;
    }
  }
}
