import type { EpochEnd, EpochHistory } from "../../../storage/log/epoch_history.ts";
import type { LeaderEpoch, Offset } from "../../../core/model/offsets.ts";
import type { SnapshotId } from "../snapshots/snapshot_file.ts";

/**
 * The offset below which the log is durable on a majority; null until that includes a record of the leader's own epoch.
 * Records of earlier leaders can still be replaced, even if a majority has them.
 */
export function commitPoint(ends: readonly Offset[], epochStart: Offset): Offset | null {
  const held = ends.toSorted((one, other) => other - one)[Math.floor(ends.length / 2)]!;
  return held > epochStart ? held : null;
}

/** The parts of the leader's log that are needed to validate a follower's position. */
export interface LedLogView {
  readonly epochs: EpochHistory;
  readonly startOffset: Offset;
  readonly endOffset: Offset;
  readonly lastEpoch: LeaderEpoch;
  /** The snapshots that may be sent to followers. */
  readonly snapshots: readonly SnapshotId[];
}

/** How a follower continues: from its end offset, from a snapshot, or after a truncation. */
export type FollowerPlace =
  | { readonly kind: "same" }
  | { readonly kind: "snapshot"; readonly id: SnapshotId }
  | { readonly kind: "parted"; readonly end: EpochEnd };

/** `epoch`: of the follower's last record; 0 when it has none. */
export function placeOfFollower(log: LedLogView, endOffset: Offset, epoch: LeaderEpoch): FollowerPlace {
  const earliest = log.snapshots[0];
  const latest = log.snapshots.at(-1);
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
 * The offset at which a diverged follower with `epochs` truncates its log. `theirs` is the leader's last epoch at or
 * below the follower's, with its end offset on the leader.
 */
export function truncationOffset(epochs: EpochHistory, endOffset: Offset, theirs: EpochEnd): Offset {
  const own = epochs.endOffsetFor(theirs.epoch, endOffset);
  const isShared = own === null || own.epoch === theirs.epoch;
  return Math.min(own?.endOffset ?? Infinity, isShared ? theirs.endOffset : Infinity, endOffset) as Offset;
}

/** Whether the candidate's log is at least as up to date as the local one: by epoch, then by offset. */
export function isUpToDate(
  candidate: { readonly lastEpoch: number; readonly endOffset: number },
  own: { readonly lastEpoch: number; readonly endOffset: number },
): boolean {
  if (candidate.lastEpoch !== own.lastEpoch) return candidate.lastEpoch > own.lastEpoch;
  return candidate.endOffset >= own.endOffset;
}
