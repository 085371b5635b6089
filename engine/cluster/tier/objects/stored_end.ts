/** Finds where a leader without a log continues: after the last record in the store. */
import type { Offset } from "../../../core/model/offsets.ts";
import { ObjectStoreError } from "../../../io/object_store.ts";
import { scans } from "../../../io/scans.ts";
import type { RemoteStart } from "../../../storage/log/remote_start.ts";
import { encodeProducerSnapshot, parseProducerSnapshot } from "../../../storage/producers/producer_snapshot.ts";
import type { Downloads } from "../reads/downloads.ts";
import { findRemoteStart } from "../follower_start.ts";
import { lastEpochOf } from "../catalog/remote_segment.ts";
import type { PartitionId, RemoteSegment } from "../catalog/remote_segment.ts";
import { SegmentList } from "../catalog/segment_list.ts";
import type { PartitionNote } from "../ownership/store_notes.ts";
import { describeCopies, listCopies } from "./stored_segments.ts";
import type { TierContext } from "../tier_context.ts";

/** Returns the segment with the latest leader epoch, breaking ties by the highest end offset. */
export function lastSegment(segments: readonly RemoteSegment[], note: PartitionNote | null): RemoteSegment | undefined {
  const dropped = new Set(note?.dropped);
  return segments
    .filter(({ id }) => !dropped.has(id))
    .sort((one, other) => lastEpochOf(one) - lastEpochOf(other) || one.nextOffset - other.nextOffset)
    .at(-1);
}

/** Null: the store has nothing of the partition. Rejects with KafkaError. */
export async function findStoredEnd(
  context: TierContext,
  downloads: Downloads,
  id: PartitionId,
  leaderEpoch: number,
): Promise<RemoteStart | null> {
  const { notes } = context;
  const copies = await listCopies(notes, id);
  const segments = await describeCopies(notes, copies);
  const note = await notes.partition(id).read();
  const last = lastSegment(segments, note);
  const logStartOffset = note?.logStartOffset ?? copies[0]?.baseOffset ?? (0 as Offset);
  if (last === undefined || last.nextOffset <= logStartOffset) {
    return logStartOffset === 0
      ? null
      : { logStartOffset, localStartOffset: logStartOffset, epochs: [], producers: null };
  }
  if (lastEpochOf(last) > leaderEpoch) {
    throw new ObjectStoreError(
      `the store has leader epoch ${lastEpochOf(last)}, and the metadata only ${leaderEpoch}: use ` +
        "`millrace recover-topics --remote URL` on a new cluster",
    );
  }
  const leader = {
    logStartOffset,
    localStartOffset: last.nextOffset,
    endOfEpoch: () => Promise.resolve(last.nextOffset),
  };
  const start = await findRemoteStart(context, downloads, SegmentList.of(id, [last]), leader);
  return { ...start, producers: start.producers && openTransactionsOf(start.producers) };
}

/** Drops the other producers: they have written since, and stale sequence numbers would reject their next batch. */
function openTransactionsOf(snapshot: Uint8Array): Uint8Array | null {
  const { crc32c } = scans();
  const parsed = parseProducerSnapshot(snapshot, crc32c);
  if (!parsed.ok) return null;
  return encodeProducerSnapshot(
    parsed.value.filter(({ currentTxnFirstOffset }) => currentTxnFirstOffset >= 0),
    crc32c,
  );
}
