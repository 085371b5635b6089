import { INT64_MAX } from "../../core/base/int64.ts";
import { durabilityOf } from "../../core/config/durability.ts";
import type { Cancel } from "../../io/clock.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { SETTLED } from "./append_result.ts";
import type { EndTransactionMarker } from "../segment/control_record.ts";
import type { EpochHistory } from "./epoch_history.ts";
import { WriteGroup } from "./group_commit.ts";
import type { GroupCommit } from "./group_commit.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import type { LogSegments } from "./log_segments.ts";
import type { ProducerBatch, ProducerState } from "../producers/producer_state.ts";
import type { KnownPosition } from "./read_planner.ts";
import { STAGE_BYTES_MAX } from "../segment/stage_pool.ts";
import type { StagedTail } from "../segment/tail_writer.ts";

const NO_PIECES: readonly Uint8Array[] = [];
const NOWHERE: KnownPosition = { offset: -1 as Offset, file: null, position: 0 };

/** Scanning takes so much for a batch, as if it had so many bytes more to be checked. */
const BATCH_SCAN_BYTES = 2048;

export interface LogTailOptions {
  readonly environment: LogEnvironment;
  readonly config: LogConfig;
  readonly segments: LogSegments;
  readonly commit: GroupCommit;
  readonly producers: ProducerState;
  readonly epochs: EpochHistory;
  readonly endOffset: Offset;
  /** A scan after a crash is about to be let start at the end. Throws DiskFault. */
  readonly beforeSnapshot: () => void;
}

/** A batch that was accepted, with its offsets decided. */
export interface AcceptedBatch {
  readonly records: readonly Uint8Array[];
  readonly batchBytes: number;
  readonly baseOffset: Offset;
  readonly maxTimestamp: TimestampMs;
  readonly producer: ProducerBatch;
  readonly marker: EndTransactionMarker | null;
}

/**
 * LogTail: the writing end of a log: batches are staged, written, settled or undone here.
 *
 *   accepted -> staged -- end of the tick --> written -> settled (os)
 *            `-> large: written at once         `-> synced -> settled (commit)
 *
 * Invariants:
 *  T1  what is appended in one tick is settled together; a write that fails rejects what it carries
 *  T2  the stable offset has moved, and the listener has heard of it, when a group is resolved
 *  T3  after a failed write, producers, epochs, segments and endOffset are as at the write before
 *  T4  the stable offset never goes back, whatever happens to the configuration
 *
 * Owner: one Log. Concurrency: synchronous, but for the promises. Errors: DiskFault as a value.
 */
export class LogTail implements StagedTail {
  readonly #environment: LogEnvironment;
  readonly #segments: LogSegments;
  readonly #commit: GroupCommit;
  readonly #producers: ProducerState;
  readonly #epochs: EpochHistory;
  readonly #beforeSnapshot: () => void;
  #config: LogConfig;
  #endOffset: Offset;
  /** Epochs as of the last write. */
  #writtenEpochs: EpochHistory["entries"];
  /** Mode "os" may have shown what a change to "commit" must not hide again (T4). */
  #stableFloor: Offset;
  #lastStable: Offset;
  #sharesCommits = false;
  /** The appends that are staged. */
  #group: WriteGroup | null = null;
  /** Those of this tick that are written: its end settles them or sends them to be synced (T1). */
  #written: WriteGroup | null = null;
  #lastWritten: WriteGroup | null = null;
  /** The last batches of both, for a journal that need not read them back. */
  #pieces: Uint8Array[] = [];
  #isRegistered = false;
  #isClosed = false;
  /** Where recent written offsets lie, oldest first: the stable offset will be one of them. */
  #marks: KnownPosition[] = [];
  #known: KnownPosition = NOWHERE;
  #listener: (() => void) | null = null;
  #flushTimer: Cancel | null = null;
  /** What a scan of all since the last `remember` would cost. */
  #unrememberedBytes = 0;

  constructor(options: LogTailOptions) {
    this.#environment = options.environment;
    this.#config = options.config;
    this.#segments = options.segments;
    this.#commit = options.commit;
    this.#producers = options.producers;
    this.#epochs = options.epochs;
    this.#beforeSnapshot = options.beforeSnapshot;
    this.#writtenEpochs = options.epochs.entries;
    this.#endOffset = options.endOffset;
    this.#stableFloor = options.commit.syncedOffset;
    this.#lastStable = this.stableOffset;
    this.#producers.onHighWatermark(this.#lastStable);
  }

  get endOffset(): Offset {
    return this.#endOffset;
  }

  get stableOffset(): Offset {
    if (!durabilityOf(this.#config).syncsBeforeAck) return this.#commit.writtenOffset;
    return Math.max(this.#commit.syncedOffset, this.#stableFloor) as Offset;
  }

  /**
   * Other replicas decide from now on what is committed: readers see as far as `commitTo` says, and the
   * listener hears of every write, since who follows reads what is written.
   */
  shareCommits(): void {
    this.#sharesCommits = true;
  }

  get sharesCommits(): boolean {
    return this.#sharesCommits;
  }

  /** This replica is the only one again. */
  commitAlone(): void {
    this.#sharesCommits = false;
    this.commitTo(this.#lastStable);
  }

  /** Where the committed offset lies, when that is known. */
  get stablePosition(): KnownPosition {
    return this.#known;
  }

  set listener(listener: (() => void) | null) {
    this.#listener = listener;
  }

  configure(config: LogConfig): void {
    const before = this.stableOffset;
    this.#config = config;
    if (before > this.#stableFloor) this.#stableFloor = before;
    this.stableMayHaveMoved();
  }

  /** Takes the batch in: stages it, or writes it with all that is staged. Returns when it settles. */
  append(batch: AcceptedBatch): Promise<void> | DiskFault {
    const active = this.#segments.active!;
    const { batchBytes, maxTimestamp, records } = batch;
    const lastOffset = (batch.baseOffset + batch.producer.lastOffsetDelta) as Offset;
    active.account(batchBytes, lastOffset, maxTimestamp);
    this.#unrememberedBytes += batchBytes + BATCH_SCAN_BYTES;
    const { producer, marker } = batch;
    const aborted = this.#producers.apply(producer, batch.baseOffset, maxTimestamp, marker);
    if (aborted !== null) {
      // Its file is made with the first entry, and a sync of the file does not keep its name.
      if (!active.hasTxnIndex) this.#segments.touchNames();
      active.addAborted(aborted);
    }
    this.#endOffset = (lastOffset + 1) as Offset;
    const isStaged = batchBytes < STAGE_BYTES_MAX && active.stage(records, batchBytes);
    if (!isStaged) {
      const fault = this.#write(records);
      if (fault !== null) return fault;
      if (this.#written === null) {
        if (!this.#wantsSync) return SETTLED;
        this.#addWritten(new WriteGroup());
      }
    }
    const group = isStaged ? (this.#group ??= new WriteGroup()) : this.#lastWritten!;
    // Without a gap: they are what was written last.
    if (this.#commit.isJournaled) this.#pieces.push(...records);
    else if (this.#pieces.length > 0) this.#pieces = [];
    if (!this.#isRegistered) {
      this.#isRegistered = true;
      this.#environment.tailWriter.writeAtEndOfTick(this);
    }
    return group.promise;
  }

  /** When the batch that ends before `endOffset`, appended earlier, is settled. */
  settledOnce(endOffset: Offset): Promise<void> {
    if (endOffset <= this.#commit.syncedOffset) return SETTLED;
    const waiting = this.#commit.groupCovering(endOffset);
    if (waiting !== null) return waiting.promise;
    const group = endOffset <= this.#commit.writtenOffset ? this.#lastWritten : this.#group;
    if (group !== null) return group.promise;
    if (!durabilityOf(this.#config).syncsBeforeAck) return SETTLED;
    return this.#commit.flush();
  }

  /** Called by the tail writer, once for each time that this log asked. */
  endTick(): void {
    this.#isRegistered = false;
    this.writeStaged();
  }

  /**
   * Writes the stage and settles the group: at the end of the tick, or earlier for whoever will not wait
   * for that. The tail writer comes all the same: a thousand early writes in one tick ask it once.
   */
  writeStaged(): void {
    if (this.#isClosed) return;
    this.writeForRoll();
    const group = this.#written;
    if (group === null) return;
    this.#written = null;
    this.#lastWritten = null;
    if (this.#wantsSync) {
      group.endOffset = this.#commit.writtenOffset;
      this.#commit.wait(group, this.#pieces);
    } else {
      group.resolve();
    }
    if (this.#pieces.length > 0) this.#pieces = [];
  }

  /** Writes the stage. Its appends are settled at the end of the tick: more may go to the next segment. */
  writeForRoll(): DiskFault | null {
    return this.#segments.active?.hasStaged === true ? this.#write(NO_PIECES) : null;
  }

  /** Whether what is written must be synced before it is acknowledged. */
  get #wantsSync(): boolean {
    if (durabilityOf(this.#config).syncsBeforeAck) return true;
    const unsynced = this.#commit.writtenOffset - this.#commit.syncedOffset;
    return unsynced >= this.#config.flushMessages;
  }

  /** Writes the stage and `pieces`. On a fault everything unwritten is undone, and its group rejected. */
  #write(pieces: readonly Uint8Array[]): DiskFault | null {
    const active = this.#segments.active!;
    const from = active.readableBytes;
    try {
      active.write(pieces, this.#commit.isJournaled, this.#commit.isSyncingBelow(active.baseOffset));
    } catch (error) {
      this.#rollback(error);
      if (error instanceof DiskFault) return error;
      throw error;
    }
    // No later write of this tick takes them along when it fails.
    if (this.#group !== null) this.#addWritten(this.#group);
    this.#group = null;
    this.#producers.settle();
    this.#writtenEpochs = this.#epochs.entries;
    this.#commit.wrote(active.file, this.#endOffset, from, active.readableBytes);
    if (active.hasTxnIndex) this.#commit.touchDerived(active.files.txnIndex);
    if (this.#unrememberedBytes > this.#environment.unrememberedBytesMax) this.#remember();
    if (!durabilityOf(this.#config).syncsBeforeAck) {
      this.stableMayHaveMoved();
      this.#flushLater();
    } else {
      const mark = { offset: this.#endOffset, file: active.file, position: active.readableBytes };
      this.#marks.push(mark);
      if (this.#sharesCommits) this.#listener?.();
    }
    return null;
  }

  #addWritten(group: WriteGroup): void {
    if (this.#lastWritten === null) this.#written = group;
    else this.#lastWritten.next = group;
    this.#lastWritten = group;
  }

  /** Where the next start goes on, should this process be killed. */
  #remember(): void {
    this.#unrememberedBytes = 0;
    try {
      this.#beforeSnapshot();
      this.#segments.remember(this.#producers);
    } catch (error) {
      // The batches are written. Without room for more the next start scans them.
      if (!(error instanceof DiskFault)) throw error;
    }
  }

  /** Back to the last written byte (T3). */
  #rollback(cause: unknown): void {
    const group = this.#group;
    this.#group = null;
    this.#pieces = [];
    this.#endOffset = this.#commit.writtenOffset;
    this.#producers.rollback();
    this.#epochs.restore(this.#writtenEpochs);
    group?.reject(cause instanceof Error ? cause : new Error(String(cause)));
    const active = this.#segments.active!;
    // No journal tells of the cut: what a crash brought back could follow on the next batches.
    this.#commit.touchFile(active.file);
    const { hasTxnIndex } = active;
    try {
      active.rollback();
      // Nor of an aborted transaction whose marker is taken back: a crash could abort what followed. Its file
      // is there, or the rollback had failed.
      if (hasTxnIndex) this.#commit.touchFile(active.files.txnIndex);
    } catch (error) {
      // The cut itself failed: nothing is written before it succeeds.
      if (!(error instanceof DiskFault)) throw error;
    }
  }

  stableMayHaveMoved(): void {
    const stable = this.stableOffset;
    if (stable <= this.#lastStable) return;
    this.#lastStable = stable;
    if (!this.#sharesCommits) this.commitTo(stable);
    this.#listener?.();
  }

  /** Readers see all below: transactions that end there have ended for them. */
  commitTo(highWatermark: Offset): void {
    while (this.#marks.length > 0 && this.#marks[0]!.offset <= highWatermark) {
      this.#known = this.#marks.shift()!;
    }
    this.#producers.onHighWatermark(highWatermark);
  }

  /** The log's start moved: whoever reads may have to hear of it. */
  tellListener(): void {
    this.#listener?.();
  }

  /** The epochs that an undone write comes back to: those of now, as the log's start moved. */
  epochsMoved(): void {
    this.#writtenEpochs = this.#epochs.entries;
  }

  /** Rejects what waits for its write. The listener hears of it as of the last thing. */
  close(reason: Error): void {
    this.#isClosed = true;
    this.#flushTimer?.();
    this.#group?.reject(reason);
    this.#group = null;
    this.#written?.reject(reason);
    this.#written = null;
    this.#lastWritten = null;
    const listener = this.#listener;
    this.#listener = null;
    listener?.();
  }

  /** flush.ms: what mode "os" wrote is on the device at most so much later. */
  #flushLater(): void {
    const { flushMs } = this.#config;
    if (flushMs >= INT64_MAX || this.#flushTimer !== null) return;
    this.#flushTimer = this.#environment.clock.after(flushMs, () => {
      this.#flushTimer = null;
      if (!this.#isClosed) this.#commit.flush().catch(ignore);
    });
  }
}

/** A failed flush has latched the disk: everybody who appends hears of it. */
function ignore(): void {}
