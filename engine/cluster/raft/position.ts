import { NO_EPOCH, NO_OFFSET, NO_TIMESTAMP } from "../../core/model/offsets.ts";
import type { LeaderEpoch, Offset, TimestampMs } from "../../core/model/offsets.ts";

/** How far a state machine has applied its log. */
export interface LogPosition {
  /** The offset of the last applied record, or -1. */
  readonly offset: Offset;
  readonly epoch: LeaderEpoch;
  /** When the batch of that record was written. */
  readonly timestamp: TimestampMs;
}

export const NO_POSITION: LogPosition = { offset: NO_OFFSET, epoch: NO_EPOCH, timestamp: NO_TIMESTAMP };
