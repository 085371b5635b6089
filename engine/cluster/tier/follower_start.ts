/** Finds a follower's start when the records that it lacks exist only in remote storage. */
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { LeaderEpoch, Offset } from "../../core/model/offsets.ts";
import { scans } from "../../io/scans.ts";
import { parseEpochCheckpoint } from "../../storage/log/epoch_checkpoint.ts";
import type { RemoteStart } from "../../storage/log/remote_start.ts";
import type { TieredLeader } from "../../storage/partition/remote_part.ts";
import { parseProducerSnapshot } from "../../storage/producers/producer_snapshot.ts";
import type { Downloads } from "./reads/downloads.ts";
import { damaged, keysOf, parseManifest } from "./objects/object_layout.ts";
import { epochAt } from "./catalog/remote_segment.ts";
import type { RemoteSegment } from "./catalog/remote_segment.ts";
import type { SegmentList } from "./catalog/segment_list.ts";
import type { TierContext } from "./tier_context.ts";

/** Rejects with KafkaError. */
export async function findRemoteStart(
  { host, logger, settings }: TierContext,
  downloads: Downloads,
  list: SegmentList,
  leader: TieredLeader,
): Promise<RemoteStart> {
  const skipsAll = host.config.effectiveText("follower.fetch.last.tiered.offset.enable")?.toLowerCase() === "true";
  const { offset, segment } = await chooseSegment(list, leader, skipsAll);
  const keys = keysOf(settings.keyPrefix, list.partition, segment);
  const places = parseManifest(keys.manifest, await downloads.get(keys.manifest));
  const epochs = parseEpochCheckpoint(await downloads.get(keys.indexes, places.leaderEpoch));
  const producers = await downloads.get(keys.indexes, places.producerSnapshot);
  if (!epochs.ok || !parseProducerSnapshot(producers, scans().crc32c).ok) throw damaged(keys.indexes);
  const isAtEnd = offset === segment.nextOffset;
  const fields = { topic: list.partition.topic, partition: list.partition.index, offset };
  if (!isAtEnd) logger.warn("after unclean elections, this replica starts without its producers' state", fields);
  return {
    logStartOffset: leader.logStartOffset,
    localStartOffset: offset,
    epochs: epochs.value.filter(({ startOffset }) => startOffset < offset),
    producers: isAtEnd ? producers : null,
  };
}

/** Chooses a segment of the leader's lineage after which the leader has all records locally. */
async function chooseSegment(
  list: SegmentList,
  leader: TieredLeader,
  skipsAll: boolean,
): Promise<{ readonly segment: RemoteSegment; readonly offset: Offset }> {
  const { localStartOffset } = leader;
  const ends = new Map<LeaderEpoch, Offset>();
  const agreesUpTo = async ({ epochs }: RemoteSegment, offset: Offset): Promise<boolean> => {
    const epoch = epochAt(epochs, offset - 1);
    if (epoch >= 0 && !ends.has(epoch)) ends.set(epoch, await leader.endOfEpoch(epoch));
    return epoch < 0 || ends.get(epoch)! >= offset;
  };
  const late = list.finished
    .filter(({ nextOffset }) => nextOffset >= localStartOffset)
    .sort((one, other) => one.nextOffset - other.nextOffset);
  for (const segment of skipsAll ? late.toReversed() : late) {
    if (await agreesUpTo(segment, segment.nextOffset)) return { segment, offset: segment.nextOffset };
  }
  for (const segment of late.filter(({ baseOffset }) => baseOffset < localStartOffset)) {
    if (await agreesUpTo(segment, localStartOffset)) return { segment, offset: localStartOffset };
  }
  const text = `no remote segment is known for offset ${localStartOffset - 1}`;
  throw new KafkaError(ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE, text);
}
