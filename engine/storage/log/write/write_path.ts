import type { Offset } from "../../../core/model/offsets.ts";
import { EpochFile } from "../epoch_file.ts";
import type { LogParts } from "../log_parts.ts";
import { PartitionFiles } from "../partition_files.ts";
import { RecoveryAids } from "../recovery_aids.ts";
import { GroupCommit } from "./group_commit.ts";
import { LogAppender } from "./log_appender.ts";
import { LogRoller } from "./log_roller.ts";
import { LogWriter } from "./log_writer.ts";
import { WriteQueue } from "./write_queue.ts";

/** All that a write path needs to continue a log. An idle log keeps only this. */
export interface WriteState {
  readonly endOffset: Offset;
  readonly syncedOffset: Offset;
  readonly recoveryPoint: Offset;
  /** See LogWriter. */
  readonly unrememberedBytes: number;
  /** See EpochFile. */
  readonly epochFileLags: boolean;
  readonly epochFileLacksEpochs: boolean;
}

/**
 * The objects that change a log's files. They take more memory than the rest of a small log, so an idle log has none.
 * Making them needs no I/O, and cannot fail.
 */
export class WritePath {
  readonly queue: WriteQueue;
  readonly commit: GroupCommit;
  readonly files: PartitionFiles;
  readonly epochFile: EpochFile;
  readonly writer: LogWriter;
  readonly aids: RecoveryAids;
  readonly roller: LogRoller;
  readonly appender: LogAppender;

  constructor(parts: LogParts, state: WriteState) {
    const { environment, log, policy, progress, segments, snapshots } = parts;
    const { config, dir, epochs, producers, topicId } = log;
    const { syncer } = environment;
    const queue = (this.queue = new WriteQueue(environment.backlog, state.syncedOffset, state.endOffset));
    const commit = (this.commit = new GroupCommit({
      syncer,
      topicId,
      queue,
      recoveryPoint: state.recoveryPoint,
      usesJournal: policy.usesJournal,
      onSynced: () => this.writer.announce(),
      onFailed: (error) => this.writer.syncFailed(error),
    }));
    this.files = new PartitionFiles(environment.disk, dir, topicId, commit);
    const epochFile = (this.epochFile = new EpochFile(epochs, this.files));
    epochFile.lags = state.epochFileLags;
    epochFile.lacksEpochs = state.epochFileLacksEpochs;
    const remember = () => this.aids.remember();
    const onUndone = (error: Error): void => parts.undone(error);
    const ofWriter = { environment, policy, queue, commit, segments, producers, epochs, progress, remember, onUndone };
    const writer = (this.writer = new LogWriter(ofWriter, config, state.unrememberedBytes));
    const replayBytesMax = environment.thresholds.shortLogBytesMax;
    const ofAids = { dir, replayBytesMax, syncer, commit, writer, segments, snapshots, producers, epochFile };
    this.aids = new RecoveryAids(ofAids);
    this.roller = new LogRoller(parts, this);
    this.appender = new LogAppender(parts, this, this.roller);
  }

  /** Nothing is under way, and the files themselves are durable, so that `release` loses nothing. */
  get isQuiet(): boolean {
    return this.writer.isQuiet && this.commit.isSynced && !this.aids.isSyncingIndexes && !this.appender.hasRefusedCopy;
  }

  release(): WriteState {
    const { commit, epochFile, queue } = this;
    const unrememberedBytes = this.writer.release();
    this.files.close();
    return {
      endOffset: queue.endOffset,
      syncedOffset: queue.syncedOffset,
      recoveryPoint: commit.recoveryPoint,
      unrememberedBytes,
      epochFileLags: epochFile.lags,
      epochFileLacksEpochs: epochFile.lacksEpochs,
    };
  }

  /** Rejects all who wait. */
  close(reason: Error): void {
    this.commit.fail(reason);
    this.writer.close(reason);
  }
}
