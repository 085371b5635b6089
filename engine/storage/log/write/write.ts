/** What a log's write queue holds: writes of batches, and tasks that change its files between two writes. */
import type { Offset } from "../../../core/model/offsets.ts";
import type { Steps } from "../../../io/file_steps.ts";
import type { ProducerUndo } from "../../producers/producer_entry.ts";
import type { ActiveSegment, SegmentWrite } from "../../segment/active_segment.ts";
import type { EpochEntry } from "../epoch_history.ts";
import type { JointCommit } from "./joint_commit.ts";

/**
 *   staged -> queued -> writing -> written -> syncing -> settled
 *     |         |         |          |  `-------+---------^
 *     `---------+---------+-> undone `----------+-> failed
 */
export type WriteStage =
  /** It takes the batches that are appended. A log has at most one such write. */
  | "staged"
  /** It is complete, and waits for the writes and tasks before it. */
  | "queued"
  /** Its bytes are on their way to the segment. */
  | "writing"
  /** The segment has its bytes, and followers can read them. It waits for the end of the tick. */
  | "written"
  /** It waits for its own fsync, or for that of a write before it. */
  | "syncing"
  /** It may be acknowledged, and has left the queue. */
  | "settled"
  /** It, or something before it, could not be written. The log does not have its batches, and reuses their offsets. */
  | "undone"
  /** An fsync failed or the log was closed after it was written. A restart may or may not find its batches. */
  | "failed";

/** Takes a log back to the end of the write before. A segment needs no record: it returns to its readable end. */
export interface Undo extends ProducerUndo {
  readonly epochs: readonly EpochEntry[];
}

/** Of a write before its first batch, and after it is written. */
export const NO_PIECES: Uint8Array[] = [];

/** Adjacent batches of one segment, which are written, fsynced and acknowledged together. */
export interface Write extends SegmentWrite {
  readonly kind: "write";
  /** Only WriteQueue changes it. */
  stage: WriteStage;
  readonly startOffset: Offset;
  endOffset: Offset;
  readonly segment: ActiveSegment;
  /** The part of its bytes that clients have sent. */
  clientBytes: number;
  readonly joint: JointCommit | null;
  readonly undo: Undo;
  /** They run after the bytes are in the segment, and before the fsync begins. */
  afterwards: Steps | null;
  /** Why it is undone or has failed. */
  error: Error | null;
}

/** A roll, a checkpoint or another change of files. It runs after the writes before it, and before all later ones. */
export interface Task {
  readonly kind: "task";
  readonly steps: Steps;
  /** Later batches depend on it, so its failure undoes them. */
  readonly isEssential: boolean;
  hasEnded: boolean;
  error: unknown;
  /** Null unless it has outlasted the call that queued it. */
  awaited: PromiseWithResolvers<void> | null;
}

export type Job = Write | Task;

export function newTask(steps: Steps, isEssential: boolean): Task {
  return { kind: "task", steps, isEssential, hasEnded: false, error: null, awaited: null };
}

/** `error` is null if it has succeeded. */
export function endTask(task: Task, error: unknown): void {
  task.hasEnded = true;
  task.error = error;
  if (error === null) task.awaited?.resolve();
  else task.awaited?.reject(error);
}
