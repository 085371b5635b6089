import type { MonotonicMs } from "../../core/model/offsets.ts";
import type { Disk } from "../../io/disk.ts";

/** Enough to keep a fast disk busy. More only makes each fsync longer. */
const UNWRITTEN_BYTES_MAX = 64 * 1024 * 1024;

/** `hasTurn` false: the request's deadline has passed. Must not throw. */
type Resume = (hasTurn: boolean) => void;

/** WriteQueue: bounds the unwritten bytes that producers have in one data directory. Requests take turns. */
export class WriteQueue {
  unwrittenBytes = 0;
  /** The queue has been full without progress for too long. Appends are rejected instead of queued. */
  isStalled = false;
  readonly #limitBytes: number;
  /** Waiting requests and their deadlines, in FIFO order. */
  readonly #waiting = new Map<Resume, number>();
  /** When a sweep first saw it full, with no write since. */
  #fullSinceMs: number | null = null;
  #isServing = false;

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  get mustWait(): boolean {
    return this.#isBlocked || this.#waiting.size > 0;
  }

  get waitingCount(): number {
    return this.#waiting.size;
  }

  wait(resume: Resume, deadlineMs: number): void {
    this.#waiting.set(resume, deadlineMs);
  }

  /** Releases bytes that have been written or never will be. */
  release(bytes: number): void {
    this.unwrittenBytes -= bytes;
    this.#fullSinceMs = null;
    this.isStalled = false;
    if (this.#waiting.size > 0) this.#serve();
  }

  sweep(nowMs: MonotonicMs, stallMs: number): void {
    for (const [resume, deadlineMs] of this.#waiting) {
      if (deadlineMs > nowMs) continue;
      this.#waiting.delete(resume);
      resume(false);
    }
    if (!this.#isBlocked || nowMs - (this.#fullSinceMs ??= nowMs) < stallMs) return;
    this.isStalled = true;
    this.#serve();
  }

  stop(): void {
    this.#waiting.clear();
  }

  get #isBlocked(): boolean {
    return this.unwrittenBytes >= this.#limitBytes && !this.isStalled;
  }

  #serve(): void {
    if (this.#isServing) return;
    this.#isServing = true;
    for (const resume of this.#waiting.keys()) {
      if (this.#isBlocked) break;
      this.#waiting.delete(resume);
      resume(true);
    }
    this.#isServing = false;
  }
}

/** The queues of a broker's data directories. They share a quarter of the request memory. */
export class WriteQueues {
  readonly all: WriteQueue[] = [];
  readonly #disks: Disk[] = [];
  readonly #limitBytes: number;

  constructor(requestBytes: number, directoryCount: number) {
    this.#limitBytes = Math.min(requestBytes / 4 / directoryCount, UNWRITTEN_BYTES_MAX);
  }

  get isAnyFull(): boolean {
    for (const queue of this.all) if (queue.mustWait) return true;
    return false;
  }

  of(disk: Disk): WriteQueue {
    const at = this.#disks.indexOf(disk);
    if (at >= 0) return this.all[at]!;
    this.#disks.push(disk);
    this.all.push(new WriteQueue(this.#limitBytes));
    return this.all.at(-1)!;
  }
}
