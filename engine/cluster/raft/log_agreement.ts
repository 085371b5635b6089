import type { EpochEnd, EpochHistory } from "../../storage/log/epoch_history.ts";
import type { LeaderEpoch, Offset } from "../../core/model/offsets.ts";
import type { SnapshotId } from "./snapshot_file.ts";

/**
 * How far a majority of the voters has the log on its devices; null while that holds nothing of the leader's
 * own epoch. What earlier leaders wrote may still be replaced by others, even if a majority has it.
 */
export function commitPoint(ends: readonly Offset[], epochStart: Offset): Offset | null {
  const held = ends.toSorted((one, other) => other - one)[Math.floor(ends.length / 2)]!;
  return held > epochStart ? held : null;
}

/** The log of the leader, as far as it decides where a follower's ends. */
export interface LedLogView {
  readonly epochs: EpochHistory;
  readonly startOffset: Offset;
  readonly endOffset: Offset;
  readonly lastEpoch: LeaderEpoch;
  /** Those that may be given away. */
  readonly snapshots: readonly SnapshotId[];
}

/** How a follower goes on: with the records from its end on, with a snapshot, or after a cut. */
export type FollowerPlace =
  | { readonly kind: "same" }
  | { readonly kind: "snapshot"; readonly id: SnapshotId }
  | { readonly kind: "parted"; readonly end: EpochEnd };

/** `epoch`: of the follower's last record; 0 when it has none. */
export function placeOfFollower(log: LedLogView, endOffset: Offset, epoch: LeaderEpoch): FollowerPlace {
  const [earliest, latest] = [log.snapshots[0], log.snapshots.at(-1)];
  if (earliest !== undefined && latest !== undefined) {
    const isBefore = endOffset < log.startOffset || epoch < earliest.epoch;
    const isOther = endOffset === log.startOffset && epoch !== earliest.epoch;
    if (endOffset === 0 || isBefore || isOther) return { kind: "snapshot", id: latest };
  }
  if (endOffset === 0) return { kind: "same" };
  const { endOffset: ownEnd, epochs, lastEpoch } = log;
  const end = epochs.endOffsetFor(epoch, ownEnd) ?? { epoch: lastEpoch, endOffset: ownEnd };
  return end.epoch === epoch && end.endOffset >= endOffset ? { kind: "same" } : { kind: "parted", end };
}

/**
 * Where a follower cuts its log, whose epochs are `epochs`, when the leader's has other records from some
 * place on: `theirs` is its last epoch at or below the follower's, and where it ends there.
 */
export function cutOffset(epochs: EpochHistory, endOffset: Offset, theirs: EpochEnd): Offset {
  const own = epochs.endOffsetFor(theirs.epoch, endOffset);
  const isShared = own === null || own.epoch === theirs.epoch;
  return Math.min(own?.endOffset ?? Infinity, isShared ? theirs.endOffset : Infinity, endOffset) as Offset;
}

/** Whether a candidate's log has all that this one has: the epoch counts first. */
export function isUpToDate(
  candidate: { readonly lastEpoch: number; readonly endOffset: number },
  own: { readonly lastEpoch: number; readonly endOffset: number },
): boolean {
  if (candidate.lastEpoch !== own.lastEpoch) return candidate.lastEpoch > own.lastEpoch;
  return candidate.endOffset >= own.endOffset;
}
