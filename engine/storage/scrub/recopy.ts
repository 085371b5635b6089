import type { SegmentFile } from "../segment/segment_file.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { CONTROL_BIT, TRANSACTIONAL_BIT, attributesOf, producerIdOf } from "../../core/model/record_batch.ts";
import { scans } from "../../io/scans.ts";
import type { CleanedOutput } from "../cleaner/clean_output.ts";
import { CleaningAborted } from "../cleaner/clean_pace.ts";
import type { CleaningPace } from "../cleaner/clean_pace.ts";
import { endTransactionMarker } from "../segment/control_record.ts";
import type { Log } from "../log/log.ts";
import { discardKeyIndex } from "../log/outdated_index.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import { LogCursor } from "../read/log_cursor.ts";
import { localSource } from "../read/log_source.ts";
import type { SealedSegment } from "../segment/sealed_segment.ts";
import type { AbortedTransaction } from "../segment/txn_index.ts";
import { NoGoodCopy, copyBatches } from "./copy_stream.ts";
import type { CopiedBatch, Copy, CopySource } from "./copy_stream.ts";
import { copyAborted, rewriteSegments } from "../cleaner/rewrite_segment.ts";

export interface RecopyTask {
  readonly environment: LogEnvironment;
  readonly log: Log;
  /** Compaction may have gone over this replica or another. */
  readonly isCompacted: boolean;
  readonly highWatermark: () => Offset;
  readonly primary: CopySource;
  readonly fallbacks: readonly CopySource[];
  readonly pace: CleaningPace;
  /** Resolves when the checkpoint files explain the gaps that the new segments may have. */
  readonly beforeSwap: () => Promise<void>;
}

/** The first offset of each producer's open transaction. */
export type OpenTransactions = Map<number, Offset>;

/** Indexes hold positions in 31 bits. */
const SEGMENT_BYTES_MAX = 2 ** 31 - 1;

/**
 * Replaces a damaged segment with one that is written from another replica's batches, by compaction's
 * crash-safe swap. The old segment stays until the new one is complete, verified and durable. Where the other
 * replica is damaged too, the batches come from a third or from this one.
 *
 * In a compacted log all committed segments are replaced, the damaged one last. Parts of two replicas do not
 * go together there: one may have removed a tombstone or a transaction marker whose records the other still
 * has, and a deleted key or an aborted record would come back.
 *
 * Rejects with NoGoodCopy, CleaningAborted or a DiskFault; the log is whole then, and as damaged as before.
 */
export async function recopySegment(task: RecopyTask, file: SegmentFile): Promise<void> {
  const { isCompacted, log, pace } = task;
  if (log.readableSegments.at(-1)?.file === file || isActivePurged(log)) await log.roll();
  await pace.during(log.flush());
  await pace.during(log.compaction.resumeSwap());
  const damaged = log.sealedSegments.find((segment) => segment.file === file);
  if (damaged === undefined) throw new CleaningAborted("the damaged segment is gone");
  if (!isCompacted) return replace(task, damaged, null);
  const upTo = Math.max(task.highWatermark(), damaged.nextOffset);
  const segments = log.sealedSegments.filter(({ nextOffset }) => nextOffset > log.logStartOffset && nextOffset <= upTo);
  const open: OpenTransactions = new Map();
  let openAtDamage = open;
  for (const segment of segments) {
    if (segment !== damaged) {
      await replace(task, segment, open);
      continue;
    }
    openAtDamage = new Map(open);
    for await (const run of batchesOf(task, segment)) for (const copied of run) abortedBy(open, copied);
  }
  await replace(task, damaged, openAtDamage);
}

/** Replaces the committed segments of a compacted log, for the same reason. `open`: as of its first segment. */
export async function recopyCommitted(task: RecopyTask, open: OpenTransactions): Promise<void> {
  const { log, pace } = task;
  if (isActivePurged(log)) await log.roll();
  await pace.during(log.flush());
  const upTo = task.highWatermark();
  for (const segment of log.sealedSegments) if (segment.nextOffset <= upTo) await replace(task, segment, open);
  await pace.during(log.compaction.notePurge(log.readableSegments[0]!.baseOffset));
  await pace.during(task.beforeSwap());
}

/** A follower appends to its active segment what the leader has compacted. */
function isActivePurged({ activeBaseOffset, compaction }: Log): boolean {
  return compaction.purgedBelow > activeBaseOffset;
}

/** `open` null: the batches are the same as before, and so is the transaction index. */
async function replace(task: RecopyTask, old: SealedSegment, open: OpenTransactions | null): Promise<void> {
  const { environment, log } = task;
  guard(task, old);
  const purgedBelow = (task.isCompacted ? old.nextOffset : 0) as Offset;
  const beforeSwap = async (): Promise<void> => {
    await task.beforeSwap();
    await discardKeyIndex(environment.disk, log.dir);
    log.compaction.recopyCount++;
  };
  await rewriteSegments({ ...task, beforeSwap, purgedBelow }, [old], old.readableBytes, async (output) => {
    if (open === null) copyAborted(old, output);
    for await (const run of batchesOf(task, old)) {
      if (environment.gate.isExhausted) throw new DiskFault("repair", old.file.path, "ENOSPC");
      for (const copied of run) addCopied(output, copied, open);
      if (output.isFull) await output.flush();
    }
  });
  log.compaction.recopyCount++;
}

export function addCopied(output: CleanedOutput, copied: CopiedBatch, open: OpenTransactions | null): void {
  const { bytes, header } = copied;
  if (output.sizeBytes + bytes.length > SEGMENT_BYTES_MAX) {
    throw new NoGoodCopy("the other replica's copy fits into one segment only once it is compacted further");
  }
  const aborted = open === null ? null : abortedBy(open, copied);
  if (aborted !== null) output.addAborted(aborted);
  output.add(bytes, 0, bytes.length, header.lastOffset, header.maxTimestamp);
}

async function* batchesOf(task: RecopyTask, segment: SealedSegment): AsyncGenerator<readonly CopiedBatch[]> {
  const { fallbacks, isCompacted, log, primary } = task;
  const runs = copyBatches({
    log,
    primary,
    native: scans(),
    from: Math.max(segment.baseOffset, log.logStartOffset) as Offset,
    to: segment.nextOffset,
    isCompacted,
    knowsLength: false,
    fallbacks: [...fallbacks, (offset, maxBytes) => ownCopy(log, offset, maxBytes)],
  });
  for await (const run of runs) {
    guard(task, segment);
    if ((run[0]?.header.baseOffset ?? Infinity) < segment.baseOffset) {
      throw new NoGoodCopy(`the other replica has no batch that starts at offset ${segment.baseOffset}`);
    }
    yield run;
  }
}

function guard({ log, pace }: RecopyTask, segment: SealedSegment): void {
  pace.check();
  if (log.isOpen && log.sealedSegments.includes(segment)) return;
  throw new CleaningAborted("the log changed during its repair");
}

/** The log itself leaves out the ranges that are known to be damaged. */
async function ownCopy(log: Log, offset: Offset, maxBytes: number): Promise<Copy> {
  try {
    const stored = await new LogCursor(localSource(log), offset, "written", "replica").copy({ maxBytes });
    return stored?.bytes ?? "unavailable";
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    const isDamage = error.errorCode === ErrorCode.CORRUPT_MESSAGE || error.errorCode === ErrorCode.KAFKA_STORAGE_ERROR;
    return isDamage ? "damaged" : "unavailable";
  }
}

/** Follows the transactions through a batch. Returns the transaction that it aborts, if any. */
function abortedBy(open: OpenTransactions, { bytes, header }: CopiedBatch): AbortedTransaction | null {
  const attributes = header.isLegacy ? 0 : attributesOf(bytes, 0);
  if ((attributes & TRANSACTIONAL_BIT) === 0) return null;
  const producerId = producerIdOf(bytes, 0);
  const firstOffset = open.get(producerId);
  if ((attributes & CONTROL_BIT) === 0) {
    if (firstOffset === undefined) open.set(producerId, header.baseOffset);
    return null;
  }
  open.delete(producerId);
  const isAbort = endTransactionMarker(bytes, 0, bytes.length)?.isAbort === true;
  if (firstOffset === undefined || !isAbort) return null;
  // A Map keeps the order of insertion, so its first value is the oldest open transaction.
  const lastStableOffset = open.values().next().value ?? ((header.lastOffset + 1) as Offset);
  return { producerId, firstOffset, lastOffset: header.lastOffset, lastStableOffset };
}
