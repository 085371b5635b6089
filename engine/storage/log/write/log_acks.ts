import type { Offset } from "../../../core/model/offsets.ts";
import type { GroupCommit } from "./group_commit.ts";
import { OffsetWaiters, SETTLED, rejectedWith } from "./offset_waiters.ts";
import type { AckWaiter } from "./offset_waiters.ts";
import type { Write } from "./write.ts";
import type { WriteQueue } from "./write_queue.ts";

/**
 * What one log lets its readers see and its writers acknowledge, whatever other replicas have.
 *
 * A wait names the write that has its records, if it is known, because an undo gives their offsets to others.
 */
export class LogAcks {
  readonly #queue: WriteQueue;
  readonly #commit: GroupCommit;
  readonly #waiters = new OffsetWaiters();
  #syncsBeforeAck: boolean;
  /** Mode "os" may have shown what a change to "commit" must not hide again. */
  #stableFloor = 0;

  constructor(queue: WriteQueue, commit: GroupCommit, syncsBeforeAck: boolean) {
    this.#queue = queue;
    this.#commit = commit;
    this.#syncsBeforeAck = syncsBeforeAck;
  }

  get syncsBeforeAck(): boolean {
    return this.#syncsBeforeAck;
  }

  set syncsBeforeAck(syncsBeforeAck: boolean) {
    this.#stableFloor = this.stableOffset;
    this.#syncsBeforeAck = syncsBeforeAck;
  }

  /** How far the high watermark may go. It never moves back. */
  get stableOffset(): Offset {
    if (!this.#syncsBeforeAck) return this.#queue.writtenOffset;
    return Math.max(this.#queue.syncedOffset, this.#stableFloor) as Offset;
  }

  get hasWaiters(): boolean {
    return !this.#waiters.isEmpty;
  }

  /** Null: the records may be acknowledged. An error: they never will be. */
  outcomeOf(endOffset: Offset, write: Write | null): Error | "pending" | null {
    if (write?.error != null) return write.error;
    if (write?.stage === "settled" || endOffset <= this.#ackOffset) return null;
    return this.#commit.failure ?? "pending";
  }

  wait(waiter: AckWaiter, write: Write | null): void {
    const outcome = this.outcomeOf(waiter.endOffset, write);
    if (outcome !== "pending") return waiter.onAck(outcome);
    this.#waiters.add(waiter);
    this.#fsyncSettled();
  }

  promiseFor(endOffset: Offset, write: Write | null): Promise<void> {
    const outcome = this.outcomeOf(endOffset, write);
    if (outcome !== "pending") return outcome === null ? SETTLED : rejectedWith(outcome);
    const promise = this.#waiters.promiseFor(endOffset, write);
    this.#fsyncSettled();
    return promise;
  }

  /** Called whenever writes have been settled. */
  release(): void {
    this.#waiters.release(this.#ackOffset);
    this.#fsyncSettled();
  }

  rejectBeyond(endOffset: Offset, error: Error): void {
    this.#waiters.rejectBeyond(endOffset, error);
  }

  get #ackOffset(): Offset {
    return this.#syncsBeforeAck ? this.#queue.syncedOffset : this.#queue.settledOffset;
  }

  /** Mode "os" has settled records without an fsync, and mode "commit" acknowledges none without one. */
  #fsyncSettled(): void {
    if (this.#waiters.firstOffset <= this.#queue.settledOffset) this.#commit.request();
  }
}
