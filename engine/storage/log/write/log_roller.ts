import { durabilityOf } from "../../../core/config/durability.ts";
import { DiskFault } from "../../../core/model/errors.ts";
import { isCompacted } from "../../../core/config/log_config.ts";
import type { LeaderEpoch, Offset, TimestampMs } from "../../../core/model/offsets.ts";
import { ignore } from "../../../io/async/wait.ts";
import type { Soon } from "../../../io/disk.ts";
import { andThen, inOrder, unattended, unlessDiskFault, waitFor } from "../../../io/file_steps.ts";
import type { Steps } from "../../../io/file_steps.ts";
import { SEGMENT_OFFSET_SPAN_MAX } from "../../segment/active_segment.ts";
import type { LogEnvironment } from "../../segment/log_environment.ts";
import type { LogParts } from "../log_parts.ts";

/** Gives the next batch a segment and a leader epoch. Both exist in memory at once, and tasks make their files. */
export class LogRoller {
  readonly #parts: LogParts;
  readonly #log: LogParts["log"];
  readonly #environment: LogEnvironment;
  readonly #queue: LogParts["queue"];
  readonly #writer: LogParts["writer"];

  constructor(parts: LogParts, { queue, writer }: Pick<LogParts, "queue" | "writer">) {
    this.#parts = parts;
    this.#log = parts.log;
    this.#environment = parts.environment;
    this.#queue = queue;
    this.#writer = writer;
  }

  /** Directory, segment and epoch for a batch that starts at `baseOffset`. A fault leaves no trace. */
  makeRoom(
    batchBytes: number,
    baseOffset: Offset,
    maxTimestamp: TimestampMs,
    leaderEpoch: LeaderEpoch,
    lastOffsetDelta: number,
    nowMs: TimestampMs,
  ): DiskFault | null {
    if (this.#queue.staged?.joint?.isAppending === true) return null; // `prepareJoint` has made it
    const segments = this.#parts.segments;
    const lastOffset = (baseOffset + lastOffsetDelta) as Offset;
    try {
      const isNew = segments.newest === null;
      // Compaction may have removed the first batches; the segment's name keeps the log start offset.
      if (isNew) unattended(this.start(isCompacted(this.#log.config) ? this.#queue.endOffset : baseOffset));
      if (baseOffset < segments.newest!.baseOffset) {
        unattended(this.#planSegment(baseOffset, () => segments.rebase()));
      } else if (segments.mustRoll(batchBytes, lastOffset, maxTimestamp, this.#log.config, nowMs)) {
        // Recovery takes a gap at the end of a segment for a loss, so a copied gap begins the next one.
        const isNear = lastOffset - this.#queue.endOffset <= SEGMENT_OFFSET_SPAN_MAX;
        unattended(this.rollTo(isNear ? this.#queue.endOffset : baseOffset));
      }
      if (leaderEpoch > this.#log.epochs.latestEpoch) {
        this.#assignEpoch(leaderEpoch, Math.max(baseOffset, this.#log.logStartOffset) as Offset);
      }
      // Once a partition, whatever the mode: Kafka does not start on a directory that lost its topic's id.
      if (isNew) void andThen(this.#writer.drained(), () => this.#flushAside());
      return null;
    } catch (error) {
      if (error instanceof DiskFault) return error;
      throw error;
    }
  }

  #planSegment(baseOffset: Offset, steps: () => Steps): Soon<void> {
    return this.#writer.change(() => {
      this.#parts.segments.plan(baseOffset, this.#log.config);
      return steps();
    });
  }

  start(baseOffset: Offset): Soon<void> {
    return this.#planSegment(baseOffset, () => this.#createFiles());
  }

  /** An earlier log in this directory used the same file names, so its journal entries must be void first. */
  *#createFiles(): Steps {
    yield* waitFor(this.#environment.syncer.release(this.#log.dir));
    yield* inOrder(this.#parts.files.materialize(), this.#parts.segments.start());
  }

  rollTo(baseOffset: Offset): Soon<void> {
    if (baseOffset === this.#parts.segments.newest!.baseOffset) return this.#writer.drained();
    this.#parts.changes++;
    const rolled = this.#planSegment(baseOffset, () =>
      inOrder(
        this.#checkpointStart(),
        this.#parts.epochFile.storeIfLacking(),
        this.#parts.segments.roll(this.#log.producers),
      ),
    );
    // Nobody may be waiting, but the recovery point should move on.
    return andThen(rolled, () => this.#flushAside());
  }

  /**
   * From its second segment on, a replica can lose its start and keep its end, which only the checkpoint shows (see
   * LogFront). A checkpoint that cannot be written is reported and tried again, and must not stop appends.
   */
  *#checkpointStart(): Steps {
    const { replica, segments } = this.#parts;
    if (replica === null || segments.sealed.length > 0 || segments.active!.sizeBytes === 0) return;
    yield* unlessDiskFault(waitFor(replica.persistLogStart(this.#log.front.explainedStart)));
  }

  #flushAside(): void {
    if (!durabilityOf(this.#log.config).syncsBeforeAck) this.#parts.commit.flush().catch(ignore);
  }

  #assignEpoch(epoch: LeaderEpoch, startOffset: Offset): void {
    const epochFile = this.#parts.epochFile;
    // A failover begins an epoch in thousands of logs at once, and each file takes two syncs.
    const mayWait =
      this.#log.epochs.entries.length > 0 && (this.#parts.isScannedWhole || this.#writer.progress.sharesCommits);
    if (!mayWait) {
      const assign = () => (this.#log.epochs.assign(epoch, startOffset) ? epochFile.store() : inOrder());
      unattended(this.#writer.change(assign));
    } else if (this.#log.epochs.assign(epoch, startOffset)) {
      epochFile.lags = true;
      epochFile.lacksEpochs ||= !this.#parts.isScannedWhole;
    }
  }
}
