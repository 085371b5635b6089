import {
  CONTROL_BIT,
  TRANSACTIONAL_BIT,
  attributesOf,
  producerEpochOf,
  producerIdOf,
} from "../../core/model/record_batch.ts";
import type { FoundBatch } from "../../storage/log/batch_search.ts";
import type { AbortedTransaction } from "../../storage/segment/txn_index.ts";

/** The offsets [from, to) have no readable record. */
export interface Gap {
  readonly from: number;
  readonly to: number;
  /** Of the batch before it. */
  readonly epoch: number;
  readonly timestamp: number;
  /** The transaction index is known to list every abort marker that was there. */
  readonly knowsAborts: boolean;
  readonly markers: Marker[];
}

export interface Marker {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly firstOffset: number;
  /** The base offset of the transaction's last readable batch. */
  readonly lastBatchOffset: number;
  /** A transaction whose outcome is unknown is aborted. */
  readonly outcome: "committed" | "aborted" | "unknown";
}

/** The newest readable producer snapshot. */
export interface KnownProducers {
  readonly offset: number;
  /** By producer id, the first offset of its open transaction. */
  readonly open: ReadonlyMap<number, number>;
}

interface OpenTransaction extends Omit<Marker, "outcome"> {
  /** A gap after its last batch, by preference one that may hide an abort. */
  gap: Gap | null;
}

/**
 * Adds to each gap the transaction markers that it swallowed. Without its marker, a transaction would share the outcome
 * of its producer's next one, or block read_committed consumers for ever.
 */
export class LostMarkers {
  readonly #aborted: ReadonlyMap<number, readonly AbortedTransaction[]>;
  readonly #open = new Map<number, OpenTransaction>();

  constructor(aborted: readonly AbortedTransaction[]) {
    this.#aborted = Map.groupBy(aborted, ({ producerId }) => producerId);
  }

  batch({ baseOffset, bytes, isLegacy }: FoundBatch): void {
    const attributes = isLegacy ? 0 : attributesOf(bytes, 0);
    if ((attributes & TRANSACTIONAL_BIT) === 0) return;
    const producerId = producerIdOf(bytes, 0);
    const producerEpoch = producerEpochOf(bytes, 0);
    const isMarker = (attributes & CONTROL_BIT) !== 0;
    const open = this.#open.get(producerId);
    // A marker raises the epoch of its own transaction by at most one.
    const hasNewEpoch = open !== undefined && producerEpoch > open.producerEpoch + Number(isMarker);
    if (open?.gap != null && (hasNewEpoch || !open.gap.knowsAborts || this.#endedBefore(open, baseOffset)))
      this.#end(open, true);
    const firstOffset = this.#open.get(producerId)?.firstOffset ?? baseOffset;
    if (isMarker) this.#open.delete(producerId);
    else this.#open.set(producerId, { producerId, producerEpoch, firstOffset, lastBatchOffset: baseOffset, gap: null });
  }

  gap(gap: Gap): void {
    for (const open of this.#open.values()) if (open.gap === null || !gap.knowsAborts) open.gap = gap;
  }

  finish(known: KnownProducers | null): void {
    for (const open of this.#open.values()) {
      if (open.gap === null) continue;
      const isCovered = known !== null && known.offset >= open.gap.to;
      const isStillOpen = isCovered && (known.open.get(open.producerId) ?? Infinity) <= open.firstOffset;
      if (!isStillOpen) this.#end(open, isCovered);
    }
  }

  #endedBefore({ firstOffset: own, producerId }: OpenTransaction, offset: number): boolean {
    return (this.#aborted.get(producerId) ?? []).some(({ firstOffset, lastOffset }) =>
      firstOffset <= own ? own < lastOffset && lastOffset < offset : firstOffset <= offset,
    );
  }

  #end({ gap, ...open }: OpenTransaction, hasEnded: boolean): void {
    const own = this.#aborted.get(open.producerId) ?? [];
    const isAborted = own.some(
      ({ firstOffset, lastOffset }) => firstOffset <= open.firstOffset && open.firstOffset < lastOffset,
    );
    const otherwise = hasEnded && gap!.knowsAborts ? "committed" : "unknown";
    gap!.markers.push({ ...open, outcome: isAborted ? "aborted" : otherwise });
    this.#open.delete(open.producerId);
  }
}
