import type { Uuid } from "../../core/base/uuid.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Soon } from "../../io/disk.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import type { EpochFile } from "./epoch_file.ts";
import type { EpochHistory } from "./epoch_history.ts";
import type { LogSegments } from "./log_segments.ts";
import type { RecoveryAids } from "./recovery_aids.ts";
import type { FrontedLog } from "./skipped_front.ts";
import type { ProducerSnapshots } from "../producers/producer_snapshots.ts";
import type { ProducerState } from "../producers/producer_state.ts";
import type { LogPolicy } from "./log_policy.ts";
import type { PartitionFiles } from "./partition_files.ts";
import type { GroupCommit } from "./write/group_commit.ts";
import type { LogProgress } from "./write/log_progress.ts";
import type { LogWriter } from "./write/log_writer.ts";
import type { WriteQueue } from "./write/write_queue.ts";

/** The internals that a Log shares with its appender, retention, compaction, damage, tiering and upkeep. */
export interface LogParts {
  readonly log: LogState;
  readonly environment: LogEnvironment;
  readonly segments: LogSegments;
  readonly snapshots: ProducerSnapshots;
  readonly progress: LogProgress;
  /** These six are of the WritePath, which reading one of them makes. Nobody keeps them across a wait. */
  readonly epochFile: EpochFile;
  readonly aids: RecoveryAids;
  readonly files: PartitionFiles;
  readonly queue: WriteQueue;
  readonly commit: GroupCommit;
  readonly writer: LogWriter;
  readonly policy: LogPolicy;
  /** See LogOptions. */
  readonly isScannedWhole: boolean;
  readonly replica: ReplicaCheckpoints | null;
  readonly frontCheckpoint: FrontCheckpoint | null;
  /** Counts appends, rolls and every other change that leaves a shutdown something to write. */
  changes: number;
  /** `changes` when the files were last as a clean shutdown leaves them. */
  tidyChanges: number;
  rollAtEnd(): Soon<void>;
  moveStart(offset: Offset): void;
  /** A failed write has taken the log's end back. */
  undone(error: Error): void;
}

/** The checkpoints that only a replica in a cluster needs. Each resolves when durable, or rejects with DiskFault. */
export interface ReplicaCheckpoints {
  persistRecoveryPoint(offset: Offset): Promise<void>;
  persistLogStart(offset: Offset): Promise<void>;
  persistPurgedBelow(offset: Offset): Promise<void>;
}

/** The checkpoint by which a single node tells the segments that it has deleted from lost ones. */
export interface FrontCheckpoint {
  raiseFront(topic: string, partition: number, offset: Offset): void;
  persistFronts(): Promise<void>;
}

export interface LogState extends FrontedLog {
  readonly topicId: Uuid;
  readonly topic: string;
  readonly partition: number;
  readonly config: LogConfig;
  readonly epochs: EpochHistory;
  readonly producers: ProducerState;
  readonly front: { readonly explainedStart: Offset };
  readonly isOpen: boolean;
  readonly logStartOffset: Offset;
  readonly logEndOffset: Offset;
  readonly recoveryPoint: Offset;
  readonly isIdle: boolean;
  readonly recovery: { readonly scannedSegments: number };
  activate(): void;
  closeIdleFiles(): void;
  flush(): Promise<void>;
}
