import { probe } from "../../../core/base/probes.ts";
import { assert } from "../../../core/base/assert.ts";
import { Turn } from "../../../io/async/turn.ts";
import type { Cancel } from "../../../io/clock.ts";
import type { Soon } from "../../../io/disk.ts";
import type { Logger } from "../../../io/logger.ts";
import { partitionDirectoryName } from "../../../storage/log/directory_names.ts";
import { EpochHistory } from "../../../storage/log/epoch_history.ts";
import type { EpochEnd } from "../../../storage/log/epoch_history.ts";
import type { Log } from "../../../storage/log/log.ts";
import type { LogEnvironment } from "../../../storage/segment/log_environment.ts";
import { LogCursor } from "../../../storage/read/log_cursor.ts";
import { localSource } from "../../../storage/read/log_source.ts";
import { removeSegments, truncateFiles } from "../../../storage/log/truncate_files.ts";
import { allOf } from "../../../io/async/wait.ts";
import { listLogFiles } from "../snapshots/find_snapshot.ts";
import { hasUnusedSeed, relate } from "../history/history.ts";
import type { History } from "../history/history.ts";
import { HistoryKeeper } from "../history/history_keeper.ts";
import { openMetadataFiles } from "./log_files.ts";
import type { MetadataLogSettings } from "./log_files.ts";
import { controlsOf } from "./log_outline.ts";
import { isOfVoters } from "./raft_batch.ts";
import type { ControlRecord } from "./raft_batch.ts";
import { recoverReplica } from "../replica_recovery.ts";
import type { Replica } from "../replica_recovery.ts";
import { recordFilesIn, setAside } from "./set_aside.ts";
import { snapshotFileName } from "../snapshots/snapshot_file.ts";
import type { SnapshotFile, SnapshotId } from "../snapshots/snapshot_file.ts";
import { SnapshotKeeper } from "../snapshots/snapshot_keeper.ts";
import type { SnapshotKeeperOptions } from "../snapshots/snapshot_keeper.ts";
import { batchesIn } from "../../../core/model/batch_run.ts";
import type { BatchSpan } from "../../../core/model/batch_run.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { DataDirectoryError, DiskFault, KafkaError } from "../../../core/model/errors.ts";
import type { LeaderEpoch, Offset } from "../../../core/model/offsets.ts";
import {
  baseOffsetOf,
  CONTROL_BIT,
  attributesOf,
  lastOffsetOf,
  leaderEpochOf,
} from "../../../core/model/record_batch.ts";
import type { Crc32c } from "../../../core/model/records.ts";
import { scans } from "../../../io/scans.ts";
import { METADATA_TOPIC_NAME } from "../../../core/model/topic_name.ts";
import { truncationOffset } from "./log_agreement.ts";
import type { ReplicatedState } from "../replicated_state.ts";
import { parseSegmentFileName } from "../../../storage/segment/segment_names.ts";
import type { RunEnd } from "../../../storage/log/run_end.ts";

export interface RaftLogOptions {
  readonly environment: LogEnvironment;
  readonly logger: Logger;
  /** The data directory. */
  readonly dir: string;
  readonly runEnd: RunEnd;
  readonly settings: MetadataLogSettings;
  /**
   * Set by voters, whose disks the quorum relies on: called once, on a fault. If absent, the log continues in memory.
   */
  readonly onFault?: (error: Error) => void;
  /** Absent for a broker, which never votes. */
  readonly replica?: Replica;
}

/** A part of a snapshot file. */
export interface SnapshotPiece {
  /** The size of the whole file. */
  readonly size: number;
  readonly bytes: Uint8Array;
}

/** A batch that is in the log but not known to be committed. */
interface Uncommitted {
  readonly bytes: Uint8Array;
  readonly span: BatchSpan;
  /** From `appendRevocably`. */
  isRevocable?: boolean;
}

/**
 * RaftLog: the log of a quorum, as one of several replicas keeps it.
 *
 *   offsets   0 ... snapshot | applied to the state  | uncommitted |
 *                                     high watermark ^       end   ^
 *
 * Invariants:
 *  O1  the state holds committed records only, and never goes back
 *  O2  batches are stored unchanged, so that Apache Kafka can take over the directory
 *  O3  an observer's files may lag behind, or fail: what is missing at the next start is fetched again
 *  O4  no record that was known to be committed is truncated or replaced, even after a restart
 *  O5  no replica reads a revocable batch before it is durable, since its offsets may be used again in the same epoch
 *
 * Owner: one QuorumObserver or RaftVoter. Concurrency: one call at a time; `truncateAt`, `beginWith` and `close` are
 * awaited.
 * Errors: DataDirectoryError for unreadable metadata; a disk fault is reported, and the log continues in memory.
 */
export class RaftLog {
  readonly history: HistoryKeeper;
  readonly #dir: string;
  readonly #options: RaftLogOptions;
  readonly #crc32c: Crc32c;
  readonly #state: ReplicatedState;
  #log: Log;
  #keeper: SnapshotKeeper;
  #storing: Promise<void> = Promise.resolve();
  #cancelWatch: Cancel;
  #uncommitted: Uncommitted[] = [];
  #endOffset: Offset;
  #lastEpoch: LeaderEpoch;
  /** A cache; null when invalidated. */
  #controls: readonly ControlRecord[] | null = null;
  /** The first disk fault. Nothing is written after it. */
  #fault: Error | null = null;

  constructor(options: RaftLogOptions, state: ReplicatedState) {
    const { disk } = options.environment;
    this.#options = options;
    this.#state = state;
    this.#dir = raftLogDirectory(options.dir, state.partition);
    this.#crc32c = scans().crc32c;
    if (!disk.exists(this.#dir)) {
      disk.makeDirectory(this.#dir);
      disk.syncDirectory(options.dir);
    }
    const recovered = recoverReplica({
      ...options,
      disk,
      state,
      folder: this.#dir,
      replica: options.replica ?? null,
      mendEpochs: () => this.#openLog(0 as Offset, "unknown").discard(),
    });
    this.history = new HistoryKeeper(disk, this.#dir, recovered, (error) => this.#failed(error));
    const endOffset = this.appliedOffset;
    this.#log = this.#openLog(0 as Offset, recovered.isChanged ? "unknown" : options.runEnd);
    this.#dropOtherHistory(state.position.epoch);
    if (endOffset > this.#log.logEndOffset) {
      // The snapshot extends beyond the log and supersedes it.
      this.#log.discard();
      this.#log = this.#openLog(endOffset, options.runEnd);
    }
    this.#endOffset = endOffset;
    this.#lastEpoch = Math.max(state.position.epoch, 0) as LeaderEpoch;
    const files = listLogFiles(disk, this.#dir);
    let bytesSinceSnapshot = 0;
    const isPast = (name: string): boolean => parseSegmentFileName(name)!.baseOffset <= endOffset;
    for (const name of files.logs.slice(Math.max(0, files.logs.findLastIndex(isPast)))) {
      const bytes = disk.readAll(`${this.#dir}/${name}`);
      if (bytes !== null) bytesSinceSnapshot += this.#remember(bytes, this.#log.logEndOffset);
    }
    this.#keeper = this.#newKeeper({ ...files, bytesSinceSnapshot });
    this.#cancelWatch = this.#keeper.watch();
  }

  get folder(): string {
    return this.#dir;
  }

  get rescueCommand(): string {
    return this.#state.rescueCommand;
  }

  /** Everything below is known to be committed, and is in the state. */
  get appliedOffset(): Offset {
    return (this.#state.position.offset + 1) as Offset;
  }

  /** The next offset to fetch. */
  get endOffset(): Offset {
    return this.#endOffset;
  }

  /** The epoch of the last batch; 0 if there is none. */
  get lastEpoch(): LeaderEpoch {
    return this.#lastEpoch;
  }

  get sizeBytes(): number {
    return this.#log.sizeBytes;
  }

  get startOffset(): Offset {
    return this.#log.logStartOffset;
  }

  /** Everything below is durable. */
  get syncedOffset(): Offset {
    return this.#log.syncedOffset;
  }

  get epochs(): EpochHistory {
    return this.#log.epochs;
  }

  /** The complete snapshots, oldest first. */
  get snapshots(): readonly SnapshotFile[] {
    return this.#keeper.snapshots;
  }

  /**
   * Raft's kraft.version and voters: the latest of each that are known to be committed, then all that follow. The array
   * keeps its identity until they change.
   */
  get controls(): readonly ControlRecord[] {
    return (this.#controls ??= [...this.#state.controls, ...this.#uncommittedControls()]);
  }

  get committedControls(): readonly ControlRecord[] {
    return this.#state.controls;
  }

  /** Whole batches from `from` on; at least one, if there is any. Committed ones come from the files. */
  read(from: Offset, maxBytes: number): Soon<Uint8Array> {
    // An I/O thread may still be writing the newest ones, and followers should not wait for that.
    if (from >= this.appliedOffset) return this.readUncommitted(from, maxBytes);
    const { codecs } = this.#options.environment;
    // Records beyond `end` may be truncated during the read.
    return new LogCursor(localSource(this.#log), from, "written", "replica")
      .read({ codecs, maxBytes, end: this.appliedOffset, onOutOfRange: "end" })
      .then((run) => run?.bytes.subarray(0, run.spans.at(-1)?.end ?? 0) ?? new Uint8Array(0));
  }

  /** At most `maxBytes` of a snapshot file from `position` on, and its size; null: there is none. */
  async readSnapshot(id: SnapshotId, position: number, maxBytes: number): Promise<SnapshotPiece | null> {
    const { disk } = this.#options.environment;
    const file = disk.file(`${this.#dir}/${snapshotFileName(id)}`);
    try {
      const size = (await disk.statSoon(file.path))?.sizeBytes;
      if (size === undefined) return null;
      const length = position < 0 ? 0 : Math.min(maxBytes, size - position);
      let bytes = new Uint8Array(0);
      if (length > 0) await file.readLater(position, length, (piece) => (bytes = new Uint8Array(piece)));
      return { size, bytes };
    } catch (error) {
      // A newer snapshot may have replaced it meanwhile.
      if (error instanceof DiskFault && error.systemCode === "ENOENT") return null;
      throw error;
    } finally {
      file.close();
    }
  }

  /** Resolves when everything appended so far is durable. Rejects with the disk fault. */
  async flush(): Promise<void> {
    if (this.#fault === null) await this.#log.flush().catch((error: unknown) => this.#failed(error));
    if (this.#fault !== null) throw this.#fault;
  }

  /** Appends the whole batches in `bytes` and takes ownership of the array. */
  append(bytes: Uint8Array): void {
    for (const { end, start } of batchesIn(bytes, 0, bytes.length)) {
      this.#store(bytes.subarray(start, end));
      this.history.appended(bytes, start);
    }
    this.#remember(bytes, Infinity as Offset);
  }

  /**
   * Appends one batch that a full disk may refuse without ending this voter, for a leader that nobody could replace.
   * Throws KafkaError, or calls `revoked` once the batch and all later ones have left the log again.
   */
  appendRevocably(batch: Uint8Array, revoked: (error: unknown) => void): void {
    const baseOffset = this.#endOffset;
    const { disk } = this.#options.environment;
    // The files give up a refused batch a moment before its `revoked` is called.
    const hasGap = this.#log.logEndOffset !== baseOffset;
    if (this.#fault !== null || hasGap) throw notWritten("an earlier change was refused");
    const appended = this.#log.appender.appendAsFollower([batch]);
    if (!appended.ok) {
      const error = notWritten(appended.message);
      if (disk.fault !== null) this.#failed(error);
      throw error;
    }
    this.history.appended(batch, 0);
    this.#remember(batch, Infinity as Offset);
    const entry = Object.assign(this.#uncommitted.at(-1)!, { isRevocable: true });
    appended.settled.catch((error: unknown) => {
      const at = this.#uncommitted.indexOf(entry);
      if (at < 0) return;
      const isUndone = disk.fault === null && this.#log.logEndOffset === baseOffset;
      if (!isUndone || !this.#uncommitted.slice(at).every((each) => each.isRevocable)) return this.#failed(error);
      this.#uncommitted.length = at;
      this.#endOffset = baseOffset;
      this.history.truncated(baseOffset);
      revoked(error);
    });
  }

  /** Applies a slice of the local batches below `highWatermark` to the state. True: more are left. */
  commitTo(highWatermark: Offset): boolean {
    const { applyBytes = Infinity } = this.#options.settings;
    const batches: Uint8Array[] = [];
    let bytes = 0;
    let hasMore = false;
    for (const each of this.#uncommitted) {
      if (lastOffsetIn(each) >= highWatermark) break;
      const size = each.span.end - each.span.start;
      hasMore = bytes > 0 && bytes + size > applyBytes;
      if (hasMore) break;
      batches.push(each.bytes.subarray(each.span.start, each.span.end));
      bytes += size;
    }
    if (bytes === 0) return false;
    if (hasMore) probe("committed metadata is applied in slices");
    // The state's listeners may ask for the voters while a control batch is in neither list.
    this.#controls = this.controls;
    const committed = this.#uncommitted.splice(0, batches.length);
    const before = this.appliedOffset;
    this.#state.apply(batches);
    const hasControls = committed.some((each) => isControlBatch(each.bytes, each.span));
    if (hasControls) this.#controls = null;
    const after = this.appliedOffset;
    assert(after <= highWatermark, "uncommitted records are applied", after, highWatermark); // O1
    assert(after >= before, "the state goes back", after, before); // O1
    if (this.#fault !== null) return hasMore;
    // A voter's mark also vouches for the fsync. A broker fetches again whatever it has lost (O3).
    const marked = this.#options.replica === undefined ? after : Math.min(after, this.syncedOffset);
    this.history.committed(marked, this.controls);
    this.#keeper.grow(bytes);
    return hasMore;
  }

  /** Persists a state change that is in no record, so that it survives a restart. */
  protected snapshotSoon(): void {
    if (this.#fault === null && this.#log.isOpen) this.#keeper.grow(this.#options.settings.snapshotBytes);
  }

  /** Replaces a file in the log's directory. False: there is no log yet, or the disk has failed. */
  protected storeFile(name: string, bytes: Uint8Array): boolean {
    if (this.#endOffset === 0 || this.#fault !== null) return false;
    const stored = this.#options.environment.disk.replaceFileLater(`${this.#dir}/${name}`, bytes);
    this.#storing = allOf([this.#storing, stored]).catch((error: unknown) => this.#failed(error));
    return true;
  }

  /**
   * Truncates a diverged log. `theirs` is the leader's last epoch at or below the local one, with its end offset.
   * Rejects with DataDirectoryError if committed records would be lost.
   */
  async truncateAt(theirs: EpochEnd): Promise<void> {
    const epochs = this.#fault === null ? this.#log.epochs : this.#epochsInMemory();
    const offset = truncationOffset(epochs, this.#endOffset, theirs);
    this.#requireCommittedBelow(offset);
    this.history.truncated(offset);
    this.#uncommitted = this.#uncommitted.filter((each) => lastOffsetIn(each) < offset);
    this.#controls = null;
    this.#endOffset = offset;
    // Update this before any await, because a vote request may read the log's end meanwhile.
    const lastEpoch = offset > 0 ? epochs.epochAt((offset - 1) as Offset) : 0;
    this.#lastEpoch = Math.max(lastEpoch, this.#state.position.epoch, 0) as LeaderEpoch;
    const { disk, scanner } = this.#options.environment;
    await this.#reopen(() => truncateFiles(disk, scanner, this.#dir, offset), this.#log.logStartOffset);
  }

  /** From the last applied record on. After a disk fault, the log's own history lacks every later epoch. */
  #epochsInMemory(): EpochHistory {
    const epochs = new EpochHistory([]);
    const { appliedOffset } = this;
    const appliedEpoch = Math.max(this.#state.position.epoch, 0) as LeaderEpoch;
    if (appliedOffset > 0) epochs.assign(appliedEpoch, (appliedOffset - 1) as Offset);
    for (const { bytes, span } of this.#uncommitted) {
      epochs.assign(leaderEpochOf(bytes, span.start), baseOffsetOf(bytes, span.start));
    }
    return epochs;
  }

  /**
   * Restarts from a snapshot of the leader, whose history is `theirs` if it has sent one. Throws DataDirectoryError
   * when the snapshot is incomplete, or would undo committed records.
   */
  async beginWith(id: SnapshotId, bytes: Uint8Array, theirs: History | null = null): Promise<void> {
    const replaceState = await new Turn(this.#options.environment.clock).finish(this.#state.prepare(bytes, id));
    const own = this.history.current;
    const replacesSeed = theirs !== null && hasUnusedSeed(own) && relate(own, theirs) === "other seed";
    if (!replacesSeed) this.#requireCommittedBelow(id.endOffset);
    const { disk } = this.#options.environment;
    const path = `${this.#dir}/${snapshotFileName(id)}`;
    await this.#reopen(async () => {
      if (replacesSeed) await this.#setSeedAside(theirs);
      await disk.replaceFileLater(path, bytes);
      await removeSegments(disk, this.#dir);
    }, id.endOffset);
    this.#uncommitted = [];
    this.#endOffset = id.endOffset;
    this.#lastEpoch = id.epoch;
    this.#controls = null;
    this.history.restarted(id, theirs);
    replaceState(false);
  }

  /** O4 */
  #requireCommittedBelow(offset: Offset): void {
    const committed = Math.max(this.appliedOffset, Math.min(this.history.committedOffset, this.#endOffset));
    if (offset >= committed) return;
    throw foreignHistory(this.#dir, `the leader lacks the committed offsets ${offset} to ${committed - 1}`);
  }

  async #setSeedAside(chosen: History): Promise<void> {
    const {
      environment: { disk },
      logger,
    } = this.#options;
    this.history.setVoterStatus("copying");
    await this.history.persisted();
    const ownOffset = this.history.committedOffset;
    const chosenOffset = chosen.committed[0]!.endOffset;
    const keptIn = setAside(disk, this.#dir, recordFilesIn(disk, this.#dir));
    const text = "the quorum began with the data that another node imported or restored: copying that";
    logger[ownOffset > chosenOffset ? "warn" : "info"](text, { ownOffset, chosenOffset, keptIn });
    this.history.forget();
    await this.history.persisted();
  }

  /** Resolves to false if the files need a recovery. An observer's that only lag behind do not (O3). */
  async close(): Promise<boolean> {
    this.#cancelWatch();
    const { environment, onFault } = this.#options;
    let isFlushed = false;
    try {
      await this.#storing;
      if (this.#fault === null) await this.#keeper.close();
      // A failed truncation leaves it closed.
      if (this.#log.isOpen) isFlushed = await this.#log.close().then(() => true);
      await this.history.close();
    } catch (error) {
      this.#failed(error);
    }
    return this.#fault === null || (onFault === undefined && isFlushed && environment.disk.fault === null);
  }

  /** A crash in `beginWith` leaves both the leader's snapshot and the records that it replaces. */
  #dropOtherHistory(snapshotEpoch: LeaderEpoch): void {
    const {
      epochs: { latestEpoch },
      logEndOffset,
      logStartOffset,
    } = this.#log;
    if (logEndOffset === logStartOffset || latestEpoch < 0 || latestEpoch >= snapshotEpoch) return;
    this.#log.discard();
    // A log that ends below its start is emptied.
    this.#openLog((logEndOffset + 1) as Offset, "unknown").discard();
    this.#options.environment.disk.syncDirectory(this.#dir);
    this.#log = this.#openLog(this.appliedOffset, "unknown");
  }

  #openLog(logStartOffset: Offset, runEnd: RunEnd): Log {
    const { environment, onFault, settings } = this.#options;
    const flushMode = onFault === undefined ? "os" : "commit"; // O3
    const files = { environment, dir: this.#dir, partition: this.#state.partition, settings };
    // Neither an observer's commit mark nor its snapshot vouches for an fsync of its log.
    const fsyncedOffsetMax = this.#options.replica === undefined ? 0 : Infinity;
    return openMetadataFiles({ ...files, flushMode, runEnd, fsyncedOffsetMax }, logStartOffset);
  }

  protected readUncommitted(from: Offset, maxBytes: number): Uint8Array {
    const batches: Uint8Array[] = [];
    let byteCount = 0;
    for (const each of this.#uncommitted) {
      if (lastOffsetIn(each) < from) continue;
      if (each.isRevocable === true && lastOffsetIn(each) >= this.syncedOffset) break; // O5
      byteCount += each.span.end - each.span.start;
      if (byteCount > maxBytes && batches.length > 0) break;
      batches.push(each.bytes.subarray(each.span.start, each.span.end));
    }
    return Buffer.concat(batches);
  }

  #newKeeper(loaded: SnapshotKeeperOptions["loaded"]): SnapshotKeeper {
    const source = () => this.#state.source();
    return new SnapshotKeeper({ ...this.#options, log: this.#log, loaded, source, crc32c: this.#crc32c });
  }

  #uncommittedControls(): readonly ControlRecord[] {
    return this.#uncommitted.flatMap(({ bytes, span }) => controlsOf(bytes, span.start).filter(isOfVoters));
  }

  /** Buffers batches until they are committed. Returns their size in bytes. */
  #remember(bytes: Uint8Array, upTo: Offset): number {
    let count = 0;
    for (const span of batchesIn(bytes, 0, bytes.length)) {
      const lastOffset = lastOffsetOf(bytes, span.start);
      if (lastOffset < this.#endOffset) continue;
      if (lastOffset >= upTo) break;
      this.#uncommitted.push({ bytes, span });
      if (isControlBatch(bytes, span)) this.#controls = null;
      this.#endOffset = (lastOffset + 1) as Offset;
      this.#lastEpoch = leaderEpochOf(bytes, span.start);
      count += span.end - span.start;
    }
    return count;
  }

  #store(batch: Uint8Array): void {
    if (this.#fault !== null) return;
    const appended = this.#log.appender.appendAsFollower([batch]);
    if (appended.ok) appended.settled.catch((error: unknown) => this.#failed(error));
    else this.#failed(new KafkaError(appended.errorCode, appended.message));
  }

  async #reopen(change: () => Promise<void>, logStartOffset: Offset): Promise<void> {
    if (this.#fault !== null) return;
    this.#cancelWatch();
    try {
      await this.#keeper.settled();
      await this.#log.close();
      await change();
      probe("Raft log truncated or replaced");
      this.#log = this.#openLog(logStartOffset, "unknown");
      const files = listLogFiles(this.#options.environment.disk, this.#dir);
      this.#keeper = this.#newKeeper({ ...files, bytesSinceSnapshot: this.#log.sizeBytes });
      this.#cancelWatch = this.#keeper.watch();
    } catch (error) {
      this.#failed(error);
    }
  }

  /** O3 */
  #failed(error: unknown): void {
    if (!(error instanceof DiskFault || error instanceof KafkaError || error instanceof DataDirectoryError)) {
      throw error;
    }
    if (this.#fault !== null) return;
    this.#fault = error;
    this.history.stopWriting(error);
    if (this.#options.onFault !== undefined) return this.#options.onFault(error);
    this.#options.logger.error("metadata is kept in memory only", { reason: error.message });
  }
}

export function foreignHistory(folder: string, evidence: string): DataDirectoryError {
  return new DataDirectoryError(
    "FOREIGN",
    `${folder} has a different history than its quorum: ${evidence}. Its records are unchanged. ` +
      "If the voters have the wrong disks or this node the wrong configuration, correct that. If they are " +
      "new, empty them and start this node first. To accept their history, move only that folder away",
  );
}

function notWritten(reason: string): KafkaError {
  return new KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, `metadata was not written: ${reason}`);
}

export function raftLogDirectory(dataDir: string, partition: number): string {
  return `${dataDir}/${partitionDirectoryName(METADATA_TOPIC_NAME, partition)}`;
}

function isControlBatch(bytes: Uint8Array, { start }: BatchSpan): boolean {
  return (attributesOf(bytes, start) & CONTROL_BIT) !== 0;
}

function lastOffsetIn({ bytes, span }: Uncommitted): Offset {
  return lastOffsetOf(bytes, span.start);
}
