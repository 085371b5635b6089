import type { Offset } from "../../core/model/offsets.ts";
import type { AbortedTransaction } from "../segment/txn_index.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";

/** What a control batch says, as far as compaction cares. "empty": an earlier cleaning took its record. */
export type ControlKind = "commit" | "abort" | "empty" | "other";

interface OngoingAbort {
  readonly aborted: AbortedTransaction;
  /** A batch of it was met: the marker is still needed. */
  hasData: boolean;
}

/** The index has no checksum, so the markers are its second witness. */
export function wrongIndex(offset: Offset): KafkaError {
  const remedy = "stop the broker and delete the partition's .timeindex files, so that it rebuilds its indexes";
  const text = `the transaction index contradicts the marker at offset ${offset}: ${remedy}`;
  return new KafkaError(ErrorCode.CORRUPT_MESSAGE, text);
}

/**
 * CleanedTransactions: which transactions are under way at the place that a cleaning has reached. Batches
 * are shown to it in the order of their offsets, across all segments of one cleaning.
 *
 * Data of an aborted transaction is of no use to anybody. A marker is needed while data of its transaction
 * is left: by read_committed readers, and to rebuild the producers.
 *
 * Owner: one pass over a log. Pure but for its own state.
 */
export class CleanedTransactions {
  readonly #onKeptAbort: (aborted: AbortedTransaction) => void;
  /** Producers with a batch of a transaction that was not aborted. */
  readonly #committing = new Set<number>();
  /** Those of them that have records. The index can omit an aborted transaction that has only empty batches left. */
  readonly #withRecords = new Set<number>();
  readonly #aborting = new Map<number, OngoingAbort>();
  /** By first offset; not reached yet. */
  #ahead: AbortedTransaction[] = [];

  /** `onKeptAbort`: the marker of this one stays, and belongs into the transaction index. */
  constructor(onKeptAbort: (aborted: AbortedTransaction) => void = () => {}) {
    this.#onKeptAbort = onKeptAbort;
  }

  /** The aborted transactions that the next segment has to do with; those known already do no harm. */
  expect(aborted: readonly AbortedTransaction[]): void {
    if (aborted.length === 0) return;
    this.#ahead = [...this.#ahead, ...aborted].sort((one, other) => one.firstOffset - other.firstOffset);
  }

  /** A data batch. True: it was aborted. */
  onData(producerId: number, lastOffset: Offset, isTransactional: boolean, hasRecords = true): boolean {
    this.#reach(lastOffset);
    if (!isTransactional) return false;
    const ongoing = this.#aborting.get(producerId);
    if (ongoing === undefined) {
      this.#committing.add(producerId);
      if (hasRecords) this.#withRecords.add(producerId);
      return false;
    }
    ongoing.hasData = true;
    return true;
  }

  /** A control batch. True: nothing is left of what it ends, so it may go once its time has come. */
  onControl(kind: ControlKind, producerId: number, lastOffset: Offset): boolean {
    this.#reach(lastOffset);
    if (kind === "empty") return true;
    if (kind === "other") return false;
    const ongoing = this.#aborting.get(producerId);
    const isIndexWrong = kind === "commit"
      ? ongoing !== undefined && ongoing.aborted.lastOffset >= lastOffset
      : this.#withRecords.has(producerId);
    if (isIndexWrong) throw wrongIndex(lastOffset);
    this.#withRecords.delete(producerId);
    if (kind === "commit") return !this.#committing.delete(producerId);
    this.#aborting.delete(producerId);
    if (ongoing === undefined || !ongoing.hasData) return true;
    this.#onKeptAbort(ongoing.aborted);
    return false;
  }

  /** By producer, the transactions with data whose marker has not come yet: its offset, or null for a commit. */
  unfinished(): Map<number, Offset | null> {
    const aborts = this.#aborting.entries().filter(([, { hasData }]) => hasData);
    return new Map<number, Offset | null>([
      ...this.#withRecords.values().map((producerId) => [producerId, null] as const),
      ...aborts.map(([producerId, { aborted }]) => [producerId, aborted.lastOffset] as const),
    ]);
  }

  #reach(offset: Offset): void {
    let count = 0;
    while (count < this.#ahead.length && this.#ahead[count]!.firstOffset <= offset) {
      const aborted = this.#ahead[count++]!;
      if (this.#aborting.has(aborted.producerId)) continue;
      this.#aborting.set(aborted.producerId, { aborted, hasData: false });
    }
    if (count > 0) this.#ahead.splice(0, count);
  }
}
