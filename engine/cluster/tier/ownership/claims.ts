/**
 * Claims are random IDs that nodes append to `__remote_log_metadata-0`, so that the owner marker can name a
 * point in this cluster's history. They have the form of segment records about that topic itself, which
 * Apache Kafka skips. Pure.
 */
import type { Uuid } from "../../../core/base/uuid.ts";
import type { LeaderEpoch, Offset, TimestampMs } from "../../../core/model/offsets.ts";
import type { SegmentEvent } from "../catalog/metadata_records.ts";

const CLAIMS_MAX = 1000;

export class Claims {
  /** The first claim that a node has confirmed after writing its marker. */
  storeId: Uuid | null = null;
  /** The latest ones, oldest first. */
  readonly ids: Uuid[] = [];

  apply(event: SegmentEvent): void {
    if (event.kind === "updated") this.storeId ??= event.id;
    else if (this.ids.push(event.segment.id) > CLAIMS_MAX) this.ids.shift();
  }
}

export function claimEvent(id: Uuid, brokerId: number, nowMs: TimestampMs): SegmentEvent {
  const baseOffset = 0 as Offset;
  const nextOffset = 1 as Offset;
  const epochs = [{ epoch: 0 as LeaderEpoch, startOffset: baseOffset }];
  const empty = { baseOffset, nextOffset, epochs, sizeBytes: 0, hasAborted: false };
  return { kind: "added", segment: { ...empty, id, brokerId, maxTimestamp: nowMs, copiedAtMs: nowMs } };
}
