import { decide } from "../../core/base/decision_table.ts";
import type { Row } from "../../core/base/decision_table.ts";
import type { EpochEnd, EpochHistory } from "../../storage/log/epoch_history.ts";
import type { Offset } from "../../core/model/offsets.ts";

/** The parts of a follower's log that determine where it is truncated. */
export interface FollowerLog {
  readonly epochs: EpochHistory;
  readonly logEndOffset: Offset;
  readonly highWatermark: Offset;
}

interface TruncationFacts extends Readonly<Record<string, boolean>> {
  /** The leader has a history for the epoch of our last record. */
  readonly leaderKnows: boolean;
  /** The follower has records of the epoch that the leader returned. */
  readonly hasThatEpoch: boolean;
}

type Truncation = "high watermark" | "end of the epoch" | "end of the one before";

/**
 * Where a follower's log diverges from its leader's (KIP-101, KIP-279). The leader names the largest epoch that it has
 * at or below that of our last record, and where that epoch ends there. The high watermark is never used while there
 * are epochs: it lags behind what was acknowledged.
 */
export const TRUNCATION_TABLE: readonly Row<Truncation, TruncationFacts>[] = [
  { name: "high watermark", when: { leaderKnows: false } },
  { name: "end of the epoch", when: { leaderKnows: true, hasThatEpoch: true } },
  { name: "end of the one before", when: { leaderKnows: true, hasThatEpoch: false } },
];

/** The follower's truncation offset. After "end of the one before" the leader may return a still earlier epoch. */
export function truncationOffset(log: FollowerLog, leader: EpochEnd): Offset {
  const own = log.epochs.endOffsetFor(leader.epoch, log.logEndOffset);
  const truncation = decide(TRUNCATION_TABLE, {
    leaderKnows: leader.endOffset >= 0 && leader.epoch >= 0,
    hasThatEpoch: own === null || own.epoch === leader.epoch,
  });
  switch (truncation) {
    case "high watermark":
      return log.highWatermark;
    case "end of the epoch": {
      return Math.min(leader.endOffset, own?.endOffset ?? log.logEndOffset, log.logEndOffset) as Offset;
    }
    case "end of the one before":
      return Math.min(own!.endOffset, log.logEndOffset) as Offset;
  }
}

interface RangeFacts extends Readonly<Record<string, boolean>> {
  readonly endsBeforeUs: boolean;
  readonly beginsBehindUs: boolean;
}

export type RangeStep = "truncate" | "begin anew" | "ask again";

/** What a follower does when its end offset is out of range on the leader. */
export const RANGE_TABLE: readonly Row<RangeStep, RangeFacts>[] = [
  // An unclean election lost the records beyond the leader's end offset.
  { name: "truncate", when: { endsBeforeUs: true } },
  // The leader's retention has deleted the records that the follower lacks.
  { name: "begin anew", when: { endsBeforeUs: false, beginsBehindUs: true } },
  // The leader's log has grown meanwhile.
  { name: "ask again", when: { endsBeforeUs: false, beginsBehindUs: false } },
];

export function rangeStep(ownEnd: Offset, leaderStart: Offset, leaderEnd: Offset): RangeStep {
  return decide(RANGE_TABLE, { endsBeforeUs: leaderEnd < ownEnd, beginsBehindUs: leaderStart > ownEnd });
}
