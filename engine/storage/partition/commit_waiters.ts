import { ignore } from "../../io/async/wait.ts";
import { SETTLED } from "../log/append_result.ts";
import type { Appended } from "../log/append_result.ts";
import type { Offset } from "../../core/model/offsets.ts";

/** Appends that are acknowledged together. */
interface CommitGroup {
  /** The log's durability promise, shared by the appends of one write. */
  readonly settled: Promise<void>;
  endOffset: Offset;
  readonly promise: Promise<void>;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/**
 * Appends that wait for replication to the whole ISR, in offset order. Appends that become durable together are
 * committed together and share one promise.
 */
export class CommitWaiters {
  #groups: CommitGroup[] = [];

  /** `logEndOffset` is read if the append fails, to reject the waiters whose records were rolled back. */
  wait({ lastOffset, settled }: Appended, logEndOffset: () => Offset): Promise<void> {
    const last = this.#groups.at(-1);
    const endOffset = (lastOffset + 1) as Offset;
    if (last !== undefined && last.settled === settled && settled !== SETTLED) {
      if (endOffset > last.endOffset) last.endOffset = endOffset;
      return last.promise;
    }
    const group = { settled, endOffset, ...Promise.withResolvers<void>() };
    group.promise.catch(ignore); // a failed append may have no waiter
    // A duplicate waits for the original, which may be far before the last one.
    const at = this.#groups.findLastIndex((each) => each.endOffset <= endOffset) + 1;
    this.#groups.splice(at, 0, group);
    settled.catch((error: Error) => this.#rejectBehind(logEndOffset(), error));
    return group.promise;
  }

  committed(highWatermark: Offset): void {
    while (this.#groups.length > 0 && this.#groups[0]!.endOffset <= highWatermark) {
      this.#groups.shift()!.resolve();
    }
  }

  /** This replica is the only one from now on: each append is committed when it is durable here. */
  commitWhenSettled(): void {
    for (const { reject, resolve, settled } of this.#groups.splice(0)) settled.then(resolve, reject);
  }

  /** Called when this replica can no longer learn whether the appends commit. */
  rejectAll(error: Error): void {
    const groups = this.#groups;
    this.#groups = [];
    for (const group of groups) group.reject(error);
  }

  #rejectBehind(endOffset: Offset, error: Error): void {
    const kept = this.#groups.filter((group) => group.endOffset <= endOffset);
    const lost = this.#groups.slice(kept.length);
    this.#groups = kept;
    for (const group of lost) group.reject(error);
  }
}
