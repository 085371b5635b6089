import type { Stepwise } from "../../core/base/steps.ts";
import type { LogPosition } from "./position.ts";
import type { ControlRecord } from "./log/raft_batch.ts";
import type { SnapshotId, SnapshotSource } from "./snapshots/snapshot_file.ts";

/** The state machine that a RaftLog applies its committed batches to. Errors: DataDirectoryError. */
export interface ReplicatedState {
  /** Its log is this partition of `__cluster_metadata`. */
  readonly partition: number;
  /** The command that makes one replica's copy authoritative. Messages name it. */
  readonly rescueCommand: string;
  /** The position of the last applied record; its offset is -1 if there is none. */
  readonly position: LogPosition;
  /** Raft's kraft.version and voters, the latest of each. */
  readonly controls: readonly ControlRecord[];
  /** The next committed batches, at least one. */
  apply(batches: readonly Uint8Array[]): void;
  /** Parses a snapshot without side effects. The returned function installs it, at startup or later. */
  prepare(bytes: Uint8Array, id: SnapshotId): Stepwise<(isAtStart: boolean) => void>;
  source(): SnapshotSource;
}
