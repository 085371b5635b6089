/** Copying one sealed segment. Promises reject with KafkaError. */
import { readInt32, writeInt32 } from "../../../core/base/int64.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { Offset, TimestampMs } from "../../../core/model/offsets.ts";
import type { DiskFile } from "../../../io/disk.ts";
import { runSoon } from "../../../io/file_steps.ts";
import type { ByteRange } from "../../../io/object_store.ts";
import { scans } from "../../../io/scans.ts";
import { formatEpochCheckpoint } from "../../../storage/log/epoch_checkpoint.ts";
import type { Log } from "../../../storage/log/log.ts";
import { replayProducers } from "../../../storage/producers/producer_replay.ts";
import {
  encodeProducerSnapshot,
  outlineProducerSnapshot,
  parseProducerSnapshot,
} from "../../../storage/producers/producer_snapshot.ts";
import { ProducerState } from "../../../storage/producers/producer_state.ts";
import { OFFSET_ENTRY_BYTES } from "../../../storage/segment/offset_index.ts";
import { PendingRead, whenLoaded } from "../../../storage/segment/pending_read.ts";
import type { SealedSegment } from "../../../storage/segment/sealed_segment.ts";
import { SNAPSHOT_SUFFIX, segmentPath } from "../../../storage/segment/segment_names.ts";
import { TIME_ENTRY_BYTES } from "../../../storage/segment/time_index.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { fileSource } from "./file_source.ts";
import { loadTimes } from "../segment_times.ts";
import type { Indexes } from "../objects/object_layout.ts";
import { epochsWithin } from "../catalog/remote_segment.ts";
import type { RemoteSegment } from "../catalog/remote_segment.ts";
import type { TierContext } from "../tier_context.ts";
import { storeCopy } from "./store_copy.ts";
import type { Uploader } from "./store_copy.ts";
import type { SegmentFile } from "./transfers.ts";

export interface Upload extends Uploader {
  readonly log: Log;
  readonly local: SealedSegment;
  /** Below that of `local` when the copy also stands for empty segments before it. */
  readonly baseOffset: Offset;
  readonly nextOffset: Offset;
}

export async function uploadSegment(context: TierContext, catalog: Catalog, upload: Upload): Promise<RemoteSegment> {
  const { log, requireLeading } = upload;
  const file = await verifiedFile(context, upload);
  const indexes = await indexesOf(context, upload);
  const times = await loadTimes(log, upload.local);
  requireLeading();
  if (times === null) throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "the log has closed during an upload");
  return storeCopy(context, catalog, upload, {
    segment: describe(context, upload, indexes, times.newestMs),
    indexes,
    file,
    disk: log.disk,
    beforeRead: (range) => yieldToAcks(context, upload, range),
    verify: () => verifiedFile(context, upload),
  });
}

/** The transfer thread then finds the range in the page cache. */
async function yieldToAcks(context: TierContext, { local, log }: Upload, range: ByteRange): Promise<void> {
  if (!log.background.isPacing) return;
  await log.background.warm(local, range.position, range.length, (ms) => context.sleep(ms));
}

/** A damaged segment is not copied: its other replicas can still repair it. */
async function verifiedFile(context: TierContext, upload: Upload): Promise<SegmentFile> {
  const { local, log, nextOffset: upTo, requireLeading } = upload;
  const epochs = epochsWithin(log.epochs.entries, local.baseOffset, upTo);
  const file = { epochs, path: local.file.path, sizeBytes: local.readableBytes, from: local.baseOffset, upTo };
  try {
    const permit = (range: ByteRange): Promise<void> => yieldToAcks(context, upload, range);
    await context.transfers.verifySegment(file, { disk: log.disk, permit });
  } catch (error) {
    requireLeading(); // else the path may have named another file
    if (error instanceof KafkaError && error.errorCode === ErrorCode.CORRUPT_MESSAGE) {
      log.damage.suspect(local.baseOffset, true);
      await dropDeletedBatches(context, upload);
    }
    throw error;
  }
  return file;
}

/**
 * Nothing repairs a batch below the log start, so the next attempt gets a segment without those. The rewrite verifies
 * what it keeps. Behind a damaged header, it finds the first live batch only once the scrub has delimited the damage.
 */
async function dropDeletedBatches({ host }: TierContext, { local, log }: Upload): Promise<void> {
  const { logStartOffset } = log;
  const ranges = log.damage.known.find(({ file }) => file === local.file)?.ranges ?? [];
  if (local.baseOffset < logStartOffset && ranges.every(({ to }) => to <= logStartOffset)) await host.trimFront(log);
}

async function indexesOf(context: TierContext, upload: Upload): Promise<Indexes<Uint8Array>> {
  const { local, log, nextOffset, requireLeading } = upload;
  const whole = (file: DiskFile, length: number): Promise<Uint8Array> =>
    fileSource(file, length, context.clock).read({ position: 0, length });
  requireLeading();
  const producerSnapshot = await producersAt(context, upload);
  requireLeading();
  await runSoon(local.open(log.disk));
  requireLeading();
  const offset = await whole(local.files.offsetIndex, local.offsetIndexBytes);
  requireLeading();
  const timestamp = await whole(local.files.timeIndex, local.timeIndexBytes);
  requireLeading();
  const shift = local.baseOffset - upload.baseOffset;
  return {
    offset: shifted(offset, OFFSET_ENTRY_BYTES, 0, shift),
    timestamp: shifted(timestamp, TIME_ENTRY_BYTES, BigInt64Array.BYTES_PER_ELEMENT, shift),
    producerSnapshot,
    leaderEpoch: formatEpochCheckpoint(log.epochs.entries.filter(({ startOffset }) => startOffset < nextOffset)),
    transaction: local.abortedTransactions(),
  };
}

/** A roll leaves a snapshot. One that is lost is replayed from an earlier one. */
async function producersAt(context: TierContext, upload: Upload): Promise<Uint8Array> {
  const { log, nextOffset: offset } = upload;
  const producers = new ProducerState(context.host.environment.producerExpirationMs);
  producers.load([], log.logStartOffset, log.expiryMs);
  for (const at of log.snapshotOffsets.filter((each) => each <= offset).reverse()) {
    const bytes = await readSnapshot(context, log, at);
    if (at === offset && outlineProducerSnapshot(bytes, scans().crc32c).ok) return bytes;
    const snapshot = parseProducerSnapshot(bytes, scans().crc32c);
    if (!snapshot.ok) continue;
    producers.load(snapshot.value, at, log.expiryMs);
    break;
  }
  while (producers.endOffset < offset) await replayFurther(context, upload, producers);
  return encodeProducerSnapshot(producers.snapshot(), scans().crc32c);
}

/** Empty if the file is missing. */
async function readSnapshot({ clock }: TierContext, { dir, disk }: Log, offset: Offset): Promise<Uint8Array> {
  const path = segmentPath(dir, offset, SNAPSHOT_SUFFIX);
  const length = (await disk.statSoon(path))?.sizeBytes ?? 0;
  if (length === 0) return new Uint8Array(0);
  const file = disk.file(path);
  return fileSource(file, length, clock)
    .read({ position: 0, length })
    .finally(() => file.close());
}

/** Goes to the end of a segment or to a cold page, because `whenLoaded` allows only so many waits. */
async function replayFurther({ host }: TierContext, upload: Upload, producers: ProducerState): Promise<void> {
  const { log, requireLeading } = upload;
  const { scanner } = host.environment;
  const from = producers.endOffset;
  requireLeading();
  const segment = log.sealedSegments.find(({ nextOffset }) => nextOffset > from)!;
  await runSoon(segment.open(log.disk));
  await whenLoaded(segment.file.path, () => {
    requireLeading();
    const seen = scanner.look(false, () => replayProducers(producers, [segment], scanner, segment.nextOffset));
    if (seen instanceof PendingRead && producers.endOffset === from) throw seen;
  });
}

function describe(
  { host }: TierContext,
  upload: Upload,
  indexes: Indexes<Uint8Array>,
  maxTimestamp: TimestampMs,
): RemoteSegment {
  const { baseOffset, local, log, nextOffset } = upload;
  return {
    id: host.environment.random.uuid(),
    baseOffset,
    nextOffset,
    maxTimestamp,
    sizeBytes: local.readableBytes,
    brokerId: host.nodeId,
    copiedAtMs: host.environment.clock.wallMs(),
    hasAborted: indexes.transaction.length > 0,
    epochs: epochsWithin(log.epochs.entries, baseOffset, nextOffset),
  };
}

/** Index entries count from the segment's base offset, which is `shift` lower in the copy. */
function shifted(index: Uint8Array, entryBytes: number, offsetAt: number, shift: number): Uint8Array {
  if (shift === 0) return index;
  const copy = new Uint8Array(index);
  for (let at = offsetAt; at < copy.length; at += entryBytes) writeInt32(copy, at, readInt32(copy, at) + shift);
  return copy;
}
