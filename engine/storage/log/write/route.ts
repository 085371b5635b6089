/** The decisions of the write path: when a write begins, where its bytes go, and whether its ack needs an fsync. */
import type { Route } from "../../segment/active_segment.ts";

/** Small batches share a write at the end of the tick, up to so many bytes (bench/load, produce-16k). */
const STAGED_BYTES_MAX = 512 * 1024;

/** Whether the staged write is so large after this batch that it gains nothing from waiting for the end of the tick. */
export function isWorthWriting(batchBytes: number, stagedBytes: number, stagedBatchBytesMax: number): boolean {
  return batchBytes >= stagedBatchBytesMax || stagedBytes > STAGED_BYTES_MAX;
}

export interface RouteFacts {
  readonly isJoint: boolean;
  /** The log's last fsync was shared with other logs, and so will the next be, most likely. */
  readonly wasShared: boolean;
  /** The log's policy and flush mode allow write-behind, and the journal would hold a write of this size. */
  readonly mayHold: boolean;
}

export function routeOf({ isJoint, mayHold, wasShared }: RouteFacts): Route {
  if (isJoint) return "journal first";
  if (!wasShared) return "file";
  return mayHold ? "memory" : "shared";
}

export interface FsyncFacts {
  readonly syncsBeforeAck: boolean;
  /** The mode may have changed since write-behind took these bytes, and a kill would lose them. */
  readonly isInMemory: boolean;
  readonly unsyncedRecords: number;
  readonly flushMessages: number;
}

/** Whether what has been written must be fsynced before it is acknowledged. */
export function needsFsync({ flushMessages, isInMemory, syncsBeforeAck, unsyncedRecords }: FsyncFacts): boolean {
  return unsyncedRecords > 0 && (syncsBeforeAck || isInMemory || unsyncedRecords >= flushMessages);
}
