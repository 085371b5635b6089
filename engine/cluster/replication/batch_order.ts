import { batchesIn } from "../../core/model/batch_run.ts";
import type { BatchSpan } from "../../core/model/batch_run.ts";
import { legacyBytesOf } from "../../io/codecs/legacy_message.ts";
import { NO_EPOCH } from "../../core/model/offsets.ts";
import type { LeaderEpoch, Offset } from "../../core/model/offsets.ts";
import {
  BATCH_HEADER_BYTES,
  MAGIC_AT,
  MAGIC_V2,
  baseOffsetOf,
  lastOffsetOf,
  leaderEpochOf,
  magicOf,
} from "../../core/model/record_batch.ts";

/** The follower that a batch is to be appended to. */
export interface CopyingLog {
  readonly epochs: { readonly latestEpoch: LeaderEpoch };
  readonly logStartOffset: Offset;
  readonly logEndOffset: Offset;
  readonly leaderEpoch: LeaderEpoch;
}

/** The whole batches of a fetch response. A message of format 0 or 1 counts as a batch. */
export function* copiedSpans(bytes: Uint8Array): Generator<BatchSpan, void, undefined> {
  for (let at = 0; ;) {
    for (const span of batchesIn(bytes, at, bytes.length)) {
      yield span;
      at = span.end;
    }
    const size = legacyBytesOf(bytes, at, bytes.length);
    if (size === 0 || at + size > bytes.length) return;
    yield { start: at, end: at + size };
    at += size;
  }
}

/** Formats 0 and 1 have no leader epoch. */
export function epochOfCopied(bytes: Uint8Array, start: number): LeaderEpoch {
  return magicOf(bytes, start) < MAGIC_V2 ? NO_EPOCH : leaderEpochOf(bytes, start);
}

/**
 * Validates a fetched batch's base offset and leader epoch, which no checksum covers. After a real epoch change or
 * compaction gap the next batch continues from this one; after damage it continues from the previous one. If the
 * response has no next batch, this one is fetched again as the first of another response.
 */
export function isInOrder(
  header: Uint8Array,
  next: Uint8Array | undefined,
  isFirst: boolean,
  log: CopyingLog,
): boolean {
  const {
    epochs: { latestEpoch },
    leaderEpoch,
    logEndOffset,
    logStartOffset,
  } = log;
  const epoch = epochOfCopied(header, 0);
  const baseOffset = baseOffsetOf(header, 0);
  const isUsual = epoch === latestEpoch || epoch === NO_EPOCH;
  if (isUsual && baseOffset === logEndOffset) return true;
  const lastOffset = magicOf(header, 0) < MAGIC_V2 ? baseOffset : lastOffsetOf(header, 0);
  // DeleteRecords can put the start offset inside the first batch.
  const spansStart = logStartOffset === logEndOffset && lastOffset >= logEndOffset;
  if (baseOffset < logEndOffset && !spansStart) return false;
  const isLast = next === undefined || next.length <= MAGIC_AT;
  if (isLast) return isFirst && (isUsual || epoch > latestEpoch || epoch === leaderEpoch);
  if (baseOffsetOf(next, 0) <= lastOffset) return false;
  const nextEpoch = epochOfCopied(next, 0);
  return isUsual || nextEpoch === NO_EPOCH || nextEpoch < latestEpoch || (latestEpoch < epoch && epoch <= nextEpoch);
}

/** Whether `header` is the header of a batch that starts at the log's end, in the current epoch, which the log has. */
export function isNextBatch(header: Uint8Array, log: CopyingLog): boolean {
  if (header.length < BATCH_HEADER_BYTES || log.epochs.latestEpoch !== log.leaderEpoch) return false;
  return baseOffsetOf(header, 0) === log.logEndOffset && epochOfCopied(header, 0) === log.leaderEpoch;
}

/** The log message of a follower that is stuck at a damaged batch. */
export function damageText(offset: Offset): string {
  return `the leader's batch at offset ${offset} seems to be damaged: run millrace check there`;
}
