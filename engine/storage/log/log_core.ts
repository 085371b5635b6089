import { probe } from "../../core/base/probes.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Soon } from "../../io/disk.ts";
import type { ProducerSnapshots } from "../producers/producer_snapshots.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import type { FrontCheckpoint, LogParts, LogState, ReplicaCheckpoints } from "./log_parts.ts";
import type { LogPolicy } from "./log_policy.ts";
import { LogSegments } from "./log_segments.ts";
import type { RecoveredLog } from "./recovery.ts";
import type { RunEnd } from "./run_end.ts";
import { LogProgress } from "./write/log_progress.ts";
import { WritePath } from "./write/write_path.ts";
import type { WriteState } from "./write/write_path.ts";

/** See LogOptions. */
interface CoreOptions {
  readonly environment: LogEnvironment;
  readonly dir: string;
  readonly policy: LogPolicy;
  readonly runEnd: RunEnd;
  readonly recoveryPoint: Offset;
  readonly replica?: ReplicaCheckpoints;
  readonly frontCheckpoint?: FrontCheckpoint;
  readonly isScannedWhole?: boolean;
}

/**
 * The LogParts of one Log. It has either a WritePath or the WriteState from which the next one is made, and reads the
 * offsets from whichever it has.
 */
export class LogCore implements LogParts {
  readonly log: LogState;
  readonly environment: LogEnvironment;
  readonly segments: LogSegments;
  readonly snapshots: ProducerSnapshots;
  readonly progress: LogProgress;
  readonly policy: LogPolicy;
  readonly isScannedWhole: boolean;
  readonly replica: ReplicaCheckpoints | null;
  readonly frontCheckpoint: FrontCheckpoint | null;
  changes: number;
  tidyChanges = 0;
  logStartOffset: Offset;
  #path: WritePath | null = null;
  #state: WriteState | null;
  /** Why the log was closed. An error takes long to make, and most logs have nobody to tell. */
  #reason: (() => Error) | null = null;

  constructor(log: LogState, options: CoreOptions, recovered: RecoveredLog) {
    const { active, logEndOffset: endOffset, logStartOffset, scannedLogs, sealed, snapshots } = recovered;
    const { dir, environment } = options;
    const isClean = options.runEnd === "clean" && scannedLogs.length === 0;
    const recoveryPoint = isClean ? endOffset : (Math.min(options.recoveryPoint, endOffset) as Offset);
    const syncedOffset = Math.max(logStartOffset, recoveryPoint) as Offset;
    this.log = log;
    this.environment = environment;
    this.segments = new LogSegments({ environment, dir, sealed, active, snapshots, writing: this });
    this.snapshots = snapshots;
    this.progress = new LogProgress(log, endOffset);
    this.policy = options.policy;
    this.isScannedWhole = options.isScannedWhole === true;
    this.replica = options.replica ?? null;
    this.frontCheckpoint = options.frontCheckpoint ?? null;
    this.changes = scannedLogs.length > 0 ? 1 : 0;
    this.logStartOffset = logStartOffset;
    this.#state = {
      endOffset,
      syncedOffset,
      // The start may rest on a file name that is not durable yet, so it does not count here.
      recoveryPoint: active === null ? (0 as Offset) : recoveryPoint,
      unrememberedBytes: 0,
      epochFileLags: false,
      epochFileLacksEpochs: false,
    };
  }

  /** Null while nothing needs one. */
  get pathInUse(): WritePath | null {
    return this.#path;
  }

  get path(): WritePath {
    return this.#path ?? this.#makePath();
  }

  #makePath(): WritePath {
    if (this.log.isIdle) probe("idle log is written again");
    const path = (this.#path = new WritePath(this, this.#state!));
    this.#state = null;
    if (this.#reason === null) this.log.activate();
    else path.close(this.#reason());
    return path;
  }

  /** Nothing is under way, and all that was written is durable. */
  get isQuiet(): boolean {
    return this.segments.isQuiet && (this.#path?.isQuiet ?? true);
  }

  /** Requires `isQuiet`. */
  releasePath(): void {
    if (this.#path === null) return;
    this.#state = this.#path.release();
    this.#path = null;
    this.progress.shrink();
  }

  close(reason: () => Error): void {
    this.#reason ??= reason;
    this.segments.stop();
    if (this.#path === null) this.progress.close();
    else this.#path.close(reason());
  }

  get endOffset(): Offset {
    return this.#path === null ? this.#state!.endOffset : this.#path.queue.endOffset;
  }

  get writtenOffset(): Offset {
    return this.#path === null ? this.#state!.endOffset : this.#path.queue.writtenOffset;
  }

  get stableOffset(): Offset {
    return this.#path === null ? this.#state!.endOffset : this.#path.writer.acks.stableOffset;
  }

  get syncedOffset(): Offset {
    return (this.#path?.queue ?? this.#state!).syncedOffset;
  }

  get recoveryPoint(): Offset {
    return (this.#path?.commit ?? this.#state!).recoveryPoint;
  }

  get epochFileLags(): boolean {
    return this.#path?.epochFile.lags ?? this.#state!.epochFileLags;
  }

  get epochFile(): LogParts["epochFile"] {
    return this.path.epochFile;
  }

  get aids(): LogParts["aids"] {
    return this.path.aids;
  }

  get files(): LogParts["files"] {
    return this.path.files;
  }

  get queue(): LogParts["queue"] {
    return this.path.queue;
  }

  get commit(): LogParts["commit"] {
    return this.path.commit;
  }

  get writer(): LogParts["writer"] {
    return this.path.writer;
  }

  rollAtEnd(): Soon<void> {
    return this.path.roller.rollTo(this.endOffset);
  }

  moveStart(offset: Offset): void {
    if (offset <= this.logStartOffset) return;
    this.logStartOffset = offset;
    this.log.activate();
    // An older history with the same epochs is not wrong, only longer, and truncated when it is read: its file
    // need not follow before the stop. To replace it takes two syncs, which others would wait for.
    if (this.log.epochs.truncateFromStart(offset)) this.epochFile.lags = true;
    this.progress.startMoved();
  }

  undone(error: Error): void {
    // The undo may have brought back epochs from before the log's start.
    if (this.logStartOffset > 0) this.log.epochs.truncateFromStart(this.logStartOffset);
    this.progress.undone(error);
  }
}
