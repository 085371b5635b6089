import { batchesIn } from "../../core/model/batch_run.ts";
import type { BatchSpan } from "../../core/model/batch_run.ts";
import { legacyBytesOf } from "../../io/codecs/legacy_message.ts";
import { NO_EPOCH } from "../../core/model/offsets.ts";
import type { LeaderEpoch, Offset } from "../../core/model/offsets.ts";
import {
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
  for (let at = 0; ; ) {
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
 * Whether a batch of a leader's answer may be copied now, by the two fields that no checksum covers. Epochs
 * change and compaction leaves gaps, but then the next batch goes on from there; after damage it goes on from
 * the one before. Where the answer does not show the next one, the batch comes again as the first of another.
 */
export function isInOrder(bytes: Uint8Array, { end, start }: BatchSpan, log: CopyingLog): boolean {
  const { epochs: { latestEpoch }, leaderEpoch, logEndOffset, logStartOffset } = log;
  const epoch = epochOfCopied(bytes, start);
  const baseOffset = baseOffsetOf(bytes, start);
  const isUsual = epoch === latestEpoch || epoch === NO_EPOCH;
  if (isUsual && baseOffset === logEndOffset) return true;
  const lastOffset = magicOf(bytes, start) < MAGIC_V2 ? baseOffset : lastOffsetOf(bytes, start);
  // DeleteRecords can put the start offset inside the first batch.
  const spansStart = logStartOffset === logEndOffset && lastOffset >= logEndOffset;
  if (baseOffset < logEndOffset && !spansStart) return false;
  const isLast = end + MAGIC_AT >= bytes.length;
  if (isLast) return start === 0 && (isUsual || epoch > latestEpoch || epoch === leaderEpoch);
  if (baseOffsetOf(bytes, end) <= lastOffset) return false;
  const next = epochOfCopied(bytes, end);
  return isUsual || next === NO_EPOCH || next < latestEpoch || latestEpoch < epoch && epoch <= next;
}

/** For the log of a follower that gets no further. */
export function damageText(offset: Offset): string {
  return `the leader's batch at offset ${offset} seems to be damaged: run millrace check there`;
}
