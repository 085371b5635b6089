import type { LogPosition } from "./position.ts";
import type { ControlRecord } from "./raft_batch.ts";
import type { SnapshotId, SnapshotSource } from "./snapshot_file.ts";

/** The state machine of a RaftLog: what its committed batches lead to. Errors: DataDirectoryError. */
export interface ReplicatedState {
  /** Its log is this partition of `__cluster_metadata`. */
  readonly partition: number;
  /** The command that makes one replica's copy the truth. Messages name it. */
  readonly rescueCommand: string;
  /** Of the last record that was applied; offset -1: none. */
  readonly position: LogPosition;
  /** Raft's kraft.version and voters, the latest of each. */
  readonly controls: readonly ControlRecord[];
  /** The next committed batches, at least one. */
  apply(batches: readonly Uint8Array[]): void;
  /** Reads a snapshot and changes nothing. What it returns replaces the state, at a start or later. */
  prepare(bytes: Uint8Array, id: SnapshotId): (isAtStart: boolean) => void;
  source(): SnapshotSource;
}
