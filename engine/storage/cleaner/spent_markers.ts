import { partitionPoint } from "../../core/base/partition_point.ts";

/**
 * Finds the commit markers that one compaction can drop together with their records. Kafka keeps such a marker for
 * delete.retention.ms, for a replica that has the records and not yet the marker. Consumers need only abort markers, so
 * without replicas just a producer snapshot from within the transaction can depend on it. Batches come in offset order.
 */
export class SpentMarkers {
  /** Ascending. */
  readonly #snapshotOffsets: readonly number[];
  readonly #withKeptData = new Set<number>();
  /** By producer: its current transaction began at or after this offset. */
  readonly #startOffsets = new Map<number, number>();

  constructor(snapshotOffsets: readonly number[]) {
    this.#snapshotOffsets = snapshotOffsets.toSorted((one, other) => one - other);
  }

  /** A transactional batch stays in the log, perhaps without records. */
  kept(producerId: number): void {
    this.#withKeptData.add(producerId);
  }

  /** Called for each commit or abort marker. Returns whether nothing is left that shows its transaction as open. */
  ends(producerId: number, offset: number): boolean {
    const snapshots = this.#snapshotOffsets;
    const start = this.#startOffsets.get(producerId) ?? 0;
    this.#startOffsets.set(producerId, offset + 1);
    const nextSnapshot = snapshots[partitionPoint(snapshots.length, (at) => snapshots[at]! <= start)] ?? Infinity;
    return !this.#withKeptData.delete(producerId) && nextSnapshot > offset;
  }
}
