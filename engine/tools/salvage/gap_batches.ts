import type { LeaderEpoch, Offset, TimestampMs } from "../../core/model/offsets.ts";
import * as batch from "../../core/model/record_batch.ts";
import { scans } from "../../io/scans.ts";
import type { EpochLine } from "../../storage/log/epoch_checkpoint.ts";
import { encodeMarker } from "../../storage/segment/control_record.ts";
import { emptyBatch } from "../../storage/segment/empty_batch.ts";
import type { Gap, Marker } from "./lost_markers.ts";

/** Each takes one offset. A gap had room for those that are known to have been there, so they go first. */
export function markersIn({ from, markers, to }: Gap): Marker[] {
  const isUnknown = ({ outcome }: Marker): number => Number(outcome === "unknown");
  return markers.toSorted((one, other) => isUnknown(one) - isUnknown(other)).slice(0, to - from);
}

/** Fills a gap with its markers, and then with empty batches such as compaction leaves, which every client skips. */
export function gapBatches(gap: Gap, epochs: readonly EpochLine[]): Uint8Array[] {
  const timestamp = gap.timestamp as TimestampMs;
  const markers = markersIn(gap);
  const batches: Uint8Array[] = [];
  for (let offset = gap.from; offset < gap.to; offset = batch.lastOffsetOf(batches.at(-1)!, 0) + 1) {
    const current = epochs.findLastIndex(({ startOffset }) => startOffset <= offset);
    const upTo = Math.min(gap.to, epochs[current + 1]?.startOffset ?? Infinity);
    const marker = markers.shift();
    const bytes = marker === undefined ? emptyBatch(upTo - offset, timestamp) : markerBatch(marker, timestamp);
    batch.stampBatch(bytes, 0, offset as Offset, Math.max(gap.epoch, epochs[current]?.epoch ?? 0) as LeaderEpoch);
    batches.push(bytes);
  }
  return batches;
}

function markerBatch(marker: Marker, timestamp: TimestampMs): Uint8Array {
  const end = { ...marker, committed: marker.outcome === "committed", coordinatorEpoch: 0, transactionVersion: 0 };
  return encodeMarker(end, timestamp, scans().crc32c);
}
