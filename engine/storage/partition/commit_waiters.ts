import { ignore } from "../../io/async/wait.ts";
import { SETTLED } from "../log/append_result.ts";
import type { Appended } from "../log/append_result.ts";
import type { Offset } from "../../core/model/offsets.ts";

/** Called once, with null if the append is committed. It must not append or throw. */
export type OnCommitted = (error: Error | null) => void;

interface Waiting {
  /** The log's durability promise, shared by the appends of one write. */
  readonly settled: Promise<void>;
  endOffset: Offset;
  readonly onCommitted: OnCommitted;
  /** Set if later appends of the same write may join this entry. */
  readonly promise: Promise<void> | null;
}

/** Appends that wait for replication to the whole ISR, in offset order. */
export class CommitWaiters {
  readonly #waiting: Waiting[] = [];

  /** Needs no promise, so a request for many partitions costs no microtask for each. */
  add({ lastOffset, settled }: Appended, onCommitted: OnCommitted): void {
    this.#insert({ settled, endOffset: (lastOffset + 1) as Offset, onCommitted, promise: null });
  }

  /** Appends that become durable together share one promise. */
  wait({ lastOffset, settled }: Appended): Promise<void> {
    const last = this.#waiting.at(-1);
    const endOffset = (lastOffset + 1) as Offset;
    if (last?.promise != null && last.settled === settled && settled !== SETTLED) {
      if (endOffset > last.endOffset) last.endOffset = endOffset;
      return last.promise;
    }
    const { promise, reject, resolve } = Promise.withResolvers<void>();
    promise.catch(ignore); // a failed append may have no waiter
    this.#insert({ settled, endOffset, onCommitted: (error) => (error === null ? resolve() : reject(error)), promise });
    return promise;
  }

  committed(highWatermark: Offset): void {
    while (this.#waiting.length > 0 && this.#waiting[0]!.endOffset <= highWatermark) {
      this.#waiting.shift()!.onCommitted(null);
    }
  }

  /** This replica is the only one from now on: each append is committed when it is durable here. */
  commitWhenSettled(): void {
    for (const { onCommitted, settled } of this.#waiting.splice(0)) settled.then(() => onCommitted(null), onCommitted);
  }

  /** Called when this replica can no longer learn whether the appends commit. */
  rejectAll(error: Error): void {
    for (const { onCommitted } of this.#waiting.splice(0)) onCommitted(error);
  }

  /** The log has lost the records from `endOffset` on, and will give their offsets to others. */
  rejectBeyond(endOffset: Offset, error: Error): void {
    for (const { onCommitted } of this.#waiting.splice(this.#countUpTo(endOffset))) onCommitted(error);
  }

  /** A duplicate waits for the original, which may be far before the last one. */
  #insert(waiting: Waiting): void {
    const at = this.#countUpTo(waiting.endOffset);
    if (at === this.#waiting.length) this.#waiting.push(waiting);
    else this.#waiting.splice(at, 0, waiting);
  }

  #countUpTo(endOffset: Offset): number {
    let count = this.#waiting.length;
    while (count > 0 && this.#waiting[count - 1]!.endOffset > endOffset) count--;
    return count;
  }
}
