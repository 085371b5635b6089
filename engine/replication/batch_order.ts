import type { BatchSpan } from "../model/batch_run.ts";
import { NO_EPOCH } from "../model/offsets.ts";
import type { LeaderEpoch, Offset } from "../model/offsets.ts";
import { MAGIC_AT, baseOffsetOf, lastOffsetOf, leaderEpochOf } from "../model/record_batch.ts";

/** The follower that a batch is to be appended to. */
export interface CopyingLog {
  readonly epochs: { readonly latestEpoch: LeaderEpoch };
  readonly logEndOffset: Offset;
  readonly leaderEpoch: LeaderEpoch;
}

/**
 * Whether a batch of a leader's answer may be copied now, by the two fields that no checksum covers. Epochs
 * change and compaction leaves gaps, but then the next batch goes on from there; after damage it goes on from
 * the one before. Where the answer does not show the next one, the batch comes again as the first of another.
 */
export function isInOrder(bytes: Uint8Array, { end, start }: BatchSpan, log: CopyingLog): boolean {
  const { epochs: { latestEpoch }, leaderEpoch, logEndOffset } = log;
  const epoch = leaderEpochOf(bytes, start);
  const baseOffset = baseOffsetOf(bytes, start);
  const isUsual = epoch === latestEpoch || epoch === NO_EPOCH;
  if (isUsual && baseOffset === logEndOffset) return true;
  if (baseOffset < logEndOffset) return false;
  const isLast = end + MAGIC_AT > bytes.length;
  if (isLast) return start === 0 && (isUsual || epoch > latestEpoch || epoch === leaderEpoch);
  if (baseOffsetOf(bytes, end) <= lastOffsetOf(bytes, start)) return false;
  const next = leaderEpochOf(bytes, end);
  return isUsual || next === NO_EPOCH || next < latestEpoch || latestEpoch < epoch && epoch <= next;
}

/** For the log of a follower that gets no further. */
export function damageText(offset: Offset): string {
  return `the leader's batch at offset ${offset} seems to be damaged: run millrace check there`;
}
