import type { MonotonicMs } from "../../core/model/offsets.ts";
import type { Backlog } from "../../storage/segment/backlog.ts";

/** Enough to keep a fast disk busy. More only makes each fsync longer. */
const UNWRITTEN_BYTES_MAX = 64 * 1024 * 1024;

/** `hasTurn` false: the request's deadline has passed. Must not throw. */
type Resume = (hasTurn: boolean) => void;

/** Holds produce requests back while their data directory has too many bytes that are not settled. They take turns. */
export class ProduceQueue {
  readonly backlog: Backlog;
  readonly #limitBytes: number;
  /** Waiting requests and their deadlines, in FIFO order. */
  readonly #waiting = new Map<Resume, number>();
  /** When a sweep first saw it full, and the backlog's `releaseCount` then. */
  #full: { readonly sinceMs: number; readonly releaseCount: number; isStalled: boolean } | null = null;
  #awaitsRelease = false;

  constructor(backlog: Backlog, limitBytes: number) {
    this.backlog = backlog;
    this.#limitBytes = limitBytes;
  }

  get unwrittenBytes(): number {
    return this.backlog.clientBytes;
  }

  /** It has been full without progress for too long. Appends are rejected instead of queued. */
  get isStalled(): boolean {
    return this.#full?.isStalled === true && this.#full.releaseCount === this.backlog.releaseCount;
  }

  get mustWait(): boolean {
    return this.#isBlocked || this.#waiting.size > 0;
  }

  get waitingCount(): number {
    return this.#waiting.size;
  }

  wait(resume: Resume, deadlineMs: number): void {
    this.#waiting.set(resume, deadlineMs);
    this.#serveAfterRelease();
  }

  sweep(nowMs: MonotonicMs, stallMs: number): void {
    for (const [resume, deadlineMs] of this.#waiting) {
      if (deadlineMs > nowMs) continue;
      this.#waiting.delete(resume);
      resume(false);
    }
    if (!this.#isBlocked) return;
    const { releaseCount } = this.backlog;
    if (this.#full?.releaseCount !== releaseCount) this.#full = { sinceMs: nowMs, releaseCount, isStalled: false };
    if (nowMs - this.#full.sinceMs < stallMs) return;
    this.#full.isStalled = true;
    this.#serve();
  }

  stop(): void {
    this.#waiting.clear();
  }

  get #isBlocked(): boolean {
    return this.unwrittenBytes >= this.#limitBytes && !this.isStalled;
  }

  #serve(): void {
    for (const resume of this.#waiting.keys()) {
      if (this.#isBlocked) return this.#serveAfterRelease();
      this.#waiting.delete(resume);
      resume(true);
    }
  }

  #serveAfterRelease(): void {
    if (this.#awaitsRelease) return;
    this.#awaitsRelease = true;
    void this.backlog.nextRelease().then(() => {
      this.#awaitsRelease = false;
      this.#serve();
    });
  }
}

/** The queues of a broker's data directories. They share a quarter of the request memory. */
export class ProduceQueues {
  readonly all: ProduceQueue[] = [];
  readonly #limitBytes: number;

  constructor(requestBytes: number, directoryCount: number) {
    this.#limitBytes = Math.min(requestBytes / 4 / directoryCount, UNWRITTEN_BYTES_MAX);
  }

  get isAnyFull(): boolean {
    for (const queue of this.all) if (queue.mustWait) return true;
    return false;
  }

  of(backlog: Backlog): ProduceQueue {
    for (const queue of this.all) if (queue.backlog === backlog) return queue;
    this.all.push(new ProduceQueue(backlog, this.#limitBytes));
    return this.all.at(-1)!;
  }
}
