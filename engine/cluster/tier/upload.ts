/** Copying one sealed segment, and deleting copies. Promises reject with KafkaError. */
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import type { DiskFile } from "../../io/disk.ts";
import { scans } from "../../io/scans.ts";
import { formatEpochCheckpoint } from "../../storage/log/epoch_checkpoint.ts";
import type { Log } from "../../storage/log/log.ts";
import { replayProducers } from "../../storage/producers/producer_replay.ts";
import { encodeProducerSnapshot, parseProducerSnapshot } from "../../storage/producers/producer_snapshot.ts";
import { ProducerState } from "../../storage/producers/producer_state.ts";
import type { SealedSegment } from "../../storage/segment/sealed_segment.ts";
import { SNAPSHOT_SUFFIX, segmentPath } from "../../storage/segment/segment_names.ts";
import type { Catalog } from "./catalog.ts";
import { fileSource } from "./file_source.ts";
import { formatManifest, joinIndexes, keysOf } from "./object_layout.ts";
import type { Indexes } from "./object_layout.ts";
import { SegmentState, epochsWithin } from "./remote_segment.ts";
import type { PartitionId, RemoteSegment } from "./remote_segment.ts";
import type { TierContext } from "./tier_context.ts";
import type { SegmentFile } from "./transfers.ts";

export interface Upload {
  readonly partition: PartitionId;
  readonly log: Log;
  readonly local: SealedSegment;
  readonly nextOffset: Offset;
  /** Throws KafkaError once this node may not go on. */
  requireLeading(): void;
  /** Told of a copy that is certain never to be finished. */
  abandon(segment: RemoteSegment): void;
}

const DELETED_AT_ONCE = 100;
const REMOVED_AT_ONCE = 10;

/** verify -> COPY_STARTED -> three objects -> COPY_FINISHED. So the catalog knows of every object. */
export async function uploadSegment(context: TierContext, catalog: Catalog, upload: Upload): Promise<void> {
  const { clock, counts, settings, transfers } = context;
  const { log, partition, requireLeading } = upload;
  const [file, indexes] = [await verifiedFile(context, upload), await indexesOf(context, upload)];
  const segment = describe(context, upload, indexes);
  const keys = keysOf(settings.keyPrefix, partition, segment);
  const manifest = formatManifest({ ...settings, partition, segment, indexes, nowMs: clock.wallMs() });
  try {
    await catalog.publish(partition, [{ kind: "added", segment }]);
    const permit = (bytes: number): Promise<void> => context.pace("upload", bytes).then(requireLeading);
    await transfers.putSegment(keys.log, file, { disk: log.disk, permit });
    await transfers.put(keys.indexes, joinIndexes(indexes));
    await transfers.put(keys.manifest, manifest);
    requireLeading();
  } catch (error) {
    upload.abandon(segment);
    throw error;
  }
  const list = await catalog.publish(partition, [
    { kind: "updated", id: segment.id, state: SegmentState.COPY_FINISHED },
  ]);
  if (list.isFinished(segment)) return void (counts.copiedBytes += segment.sizeBytes);
  upload.abandon(segment);
  throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "another leader has deleted the copy meanwhile");
}

/** A damaged segment is not copied: its other replicas can still repair it. */
async function verifiedFile({ transfers }: TierContext, upload: Upload): Promise<SegmentFile> {
  const { local, log, nextOffset: upTo, requireLeading } = upload;
  const file = { path: local.file.path, sizeBytes: local.readableBytes, from: local.baseOffset, upTo };
  try {
    await transfers.verifySegment(file, { disk: log.disk });
  } catch (error) {
    requireLeading(); // else the path may have named another file
    if (error instanceof KafkaError && error.errorCode === ErrorCode.CORRUPT_MESSAGE)
      log.suspect(local.baseOffset);
    throw error;
  }
  return file;
}

async function indexesOf(context: TierContext, upload: Upload): Promise<Indexes<Uint8Array>> {
  const { local, log, nextOffset, requireLeading } = upload;
  const whole = (file: DiskFile, length: number): Promise<Uint8Array> =>
    fileSource(file, length, context.clock).read({ position: 0, length });
  requireLeading();
  const offset = await whole(local.files.offsetIndex, local.offsetIndexBytes);
  requireLeading();
  const timestamp = await whole(local.files.timeIndex, local.timeIndexBytes);
  requireLeading();
  return {
    offset,
    timestamp,
    producerSnapshot: producersAt(context, log, nextOffset),
    leaderEpoch: formatEpochCheckpoint(
      log.epochs.entries.filter(({ startOffset }) => startOffset < nextOffset),
    ),
    transaction: local.abortedTransactions(),
  };
}

/** A roll leaves a snapshot. One that is lost is replayed from an earlier one. */
function producersAt({ host }: TierContext, log: Log, offset: Offset): Uint8Array {
  const { clock, producerExpirationMs, scanner } = host.environment;
  const producers = new ProducerState(producerExpirationMs);
  producers.load([], log.logStartOffset, clock.wallMs());
  for (const at of log.snapshotOffsets.filter((each) => each <= offset).reverse()) {
    const bytes = log.disk.readAll(segmentPath(log.dir, at, SNAPSHOT_SUFFIX)) ?? new Uint8Array(0);
    const snapshot = parseProducerSnapshot(bytes, scans().crc32c);
    if (!snapshot.ok) continue;
    if (at === offset) return bytes;
    producers.load(snapshot.value, at, clock.wallMs());
    break;
  }
  replayProducers(producers, log.readableSegments, scanner, offset);
  producers.settle();
  return encodeProducerSnapshot(producers.snapshot(), scans().crc32c);
}

function describe({ host }: TierContext, upload: Upload, indexes: Indexes<Uint8Array>): RemoteSegment {
  const { local, log, nextOffset } = upload;
  const { timestamp } = local.largestTimestamp();
  return {
    id: host.environment.random.uuid(),
    baseOffset: local.baseOffset,
    nextOffset,
    maxTimestamp: timestamp >= 0 ? timestamp : (log.disk.modifiedMs(local.file.path) as TimestampMs),
    sizeBytes: local.readableBytes,
    brokerId: host.nodeId,
    hasAborted: indexes.transaction.length > 0,
    epochs: epochsWithin(log.epochs.entries, local.baseOffset, nextOffset),
  };
}

/** DELETE_STARTED -> the objects -> DELETE_FINISHED. Whoever finds a deletion unfinished repeats it. */
export async function deleteSegments(
  context: TierContext,
  catalog: Catalog,
  partition: PartitionId,
  segments: readonly RemoteSegment[],
): Promise<void> {
  const { settings, transfers } = context;
  const known = catalog.listOf(partition);
  const tell = async (some: readonly RemoteSegment[], state: SegmentState): Promise<void> => {
    if (some.length > 0)
      await catalog.publish(
        partition,
        some.map(({ id }) => ({ kind: "updated", id, state })),
      );
  };
  for (const group of groupsOf(segments, DELETED_AT_ONCE)) {
    const unfinished = new Set(group.filter((segment) => !known.isFinished(segment)));
    await tell(
      group.filter(({ id }) => !known.deleting.has(id)),
      SegmentState.DELETE_STARTED,
    );
    const remove = async (segment: RemoteSegment): Promise<void> => {
      const { indexes, log, manifest } = keysOf(settings.keyPrefix, partition, segment);
      for (const key of [manifest, indexes, log]) {
        if (unfinished.has(segment)) await transfers.removeUnfinished(key);
        await transfers.remove(key);
      }
    };
    for (const some of groupsOf(group, REMOVED_AT_ONCE)) {
      const outcomes = await Promise.allSettled(some.map(remove));
      const isGone = ({ id }: RemoteSegment, at: number): boolean =>
        outcomes[at]!.status === "fulfilled" && known.deleting.has(id);
      await tell(some.filter(isGone), SegmentState.DELETE_FINISHED);
      for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
    }
  }
}

function* groupsOf<Item>(items: readonly Item[], size: number): Generator<readonly Item[]> {
  for (let at = 0; at < items.length; at += size) yield items.slice(at, at + size);
}
