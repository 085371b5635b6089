import { assert } from "../../../core/base/assert.ts";
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import type { Cancel } from "../../../io/clock.ts";
import type { Disk } from "../../../io/disk.ts";
import type { Logger } from "../../../io/logger.ts";
import {
  COMMIT_MARK_FILE,
  METADATA_LOG_DIRECTORY,
  RAFT_HISTORY_FILE,
} from "../../../storage/log/directory_names.ts";
import type { Log } from "../../../storage/log/log.ts";
import type { LogEnvironment } from "../../../storage/segment/log_environment.ts";
import { DataDirectoryError, KafkaError } from "../../../core/model/errors.ts";
import type { LeaderEpoch, Offset } from "../../../core/model/offsets.ts";
import type { Crc32c } from "../../../core/model/records.ts";
import { decode } from "../../../core/wire/codec.ts";
import { kRaftVersionRecord, votersRecord } from "../../../core/wire/records/control_records.ts";
import { scans } from "../../../io/scans.ts";
import { CommitMark, readCommitMark } from "../../raft/log/commit_mark.ts";
import { storeBeginning } from "../../raft/history/history_file.ts";
import { lossIn, scanSegments } from "../../raft/log/log_damage.ts";
import { truncateAtBreak } from "../../raft/log/set_aside.ts";
import type { MetadataImage } from "../image.ts";
import type { ImageDelta } from "../image_delta.ts";
import { LedMetadata } from "../led_metadata.ts";
import type { Change } from "../led_metadata.ts";
import { openMetadataFiles } from "../../raft/log/log_files.ts";
import type { MetadataLogSettings } from "../../raft/log/log_files.ts";
import type { LoadedMetadata } from "./metadata_reader.ts";
import { loadMetadata } from "./metadata_reader.ts";
import type { QuorumState } from "../../raft/election/quorum_state.ts";
import { QUORUM_STATE_FILE, formatQuorumState, parseQuorumState } from "../../raft/election/quorum_state.ts";
import type { ControlRecord } from "../../raft/log/raft_batch.ts";
import { ControlType, RaftBatchError, encodeControlBatch, leaderChange } from "../../raft/log/raft_batch.ts";
import type { MetadataRecord } from "../records.ts";
import { imageSource } from "./snapshot.ts";
import { SnapshotKeeper } from "../../raft/snapshots/snapshot_keeper.ts";
import type { RunEnd } from "../../../storage/log/run_end.ts";

export interface MetadataLogOptions {
  readonly environment: LogEnvironment;
  readonly logger: Logger;
  /** The data directory. */
  readonly dir: string;
  readonly nodeId: number;
  readonly runEnd: RunEnd;
  /** The operator has chosen to go on with what precedes any damage. */
  readonly acceptsLoss?: boolean;
  /** Throws DataDirectoryError when this metadata cannot be served. */
  readonly check: (image: MetadataImage) => void;
  readonly settings: MetadataLogSettings;
}

export type CommitListener = (image: MetadataImage, delta: ImageDelta) => void;

/** First the answers to those who were waiting for the broker. */
const QUORUM_AFTER_MS = 100;

/**
 * MetadataLog: `__cluster_metadata-0`, led by this node, the only voter.
 *
 *   offsets   0 ... snapshot | committed (on the device)   | pending  |
 *                            `image`, what everybody sees ^  `latest` ^ what the next plan builds on
 *
 * Invariants:
 *  Q1  one operation is one batch: it is there as a whole or not at all
 *  Q2  `image` never runs ahead of what is synced; operations are committed in the order of `append`
 *  Q3  an operation that fails takes all later ones with it: their plans were made on top of it
 *  Q4  the epoch rises at each start, and every batch carries it
 *
 * Owner: the Store. Concurrency: `append` is synchronous up to the sync; what it returns settles in
 * order. Errors: KafkaError from `append`, DataDirectoryError from `open`.
 */
export class MetadataLog {
  readonly #options: MetadataLogOptions;
  readonly #log: Log;
  readonly #crc32c: Crc32c;
  readonly #controls: readonly ControlRecord[];
  readonly #keeper: SnapshotKeeper;
  readonly #mark: CommitMark;
  readonly #epoch: LeaderEpoch;
  readonly #quorum: QuorumState;
  readonly #led: LedMetadata;
  #image: MetadataImage;
  #listener: CommitListener | null = null;
  /** Null: not before the first clients were answered, or the stop. */
  #quorumStored: Promise<void> | null = null;
  #quorumTimer: Cancel | null = null;
  #snapshotTimer: Cancel | null = null;
  /** The log ends inside a metadata transaction that nobody will finish. */
  readonly #isInTransaction: boolean;

  /**
   * Reads what there is, lets `check` see it, and only then recovers, which may write. Throws
   * DataDirectoryError, DiskFault.
   */
  static open(options: MetadataLogOptions): MetadataLog {
    const { disk } = options.environment;
    const dir = `${options.dir}/${METADATA_LOG_DIRECTORY}`;
    const loaded = loadMetadata(disk, dir, null);
    const stored = disk.readAll(`${dir}/${QUORUM_STATE_FILE}`);
    const quorum = stored === null ? null : parseQuorumState(stored);
    checkVoters(options.nodeId, quorum, loaded.controls);
    options.check(loaded.image);
    const isTruncated = recoverOnlyCopy(options, dir, loaded.snapshotEndOffset);
    const runEnd = isTruncated ? "unknown" : options.runEnd;
    const files = { ...options, dir, runEnd, flushMode: "commit" } as const;
    let log = openMetadataFiles(files, 0 as Offset);
    if (loaded.snapshotEndOffset > log.logEndOffset) {
      // The snapshot reaches beyond the log: it says all that the log did, and more.
      log.discard();
      log = openMetadataFiles(files, loaded.snapshotEndOffset);
    }
    try {
      return new MetadataLog(options, log, loadedUpTo(log.logEndOffset, disk, dir, loaded), quorum);
    } catch (error) {
      log.discard();
      throw error;
    }
  }

  private constructor(
    options: MetadataLogOptions,
    log: Log,
    loaded: LoadedMetadata,
    before: QuorumState | null,
  ) {
    this.#options = options;
    this.#log = log;
    this.#mark = new CommitMark(options.environment.disk, log.dir);
    this.#crc32c = scans().crc32c;
    this.#controls = loaded.controls;
    this.#image = loaded.image;
    this.#isInTransaction = loaded.isInTransaction;
    for (const note of loaded.notes) options.logger.warn("metadata snapshot skipped", { note });
    const newest = Math.max(before?.leaderEpoch ?? 0, loaded.epoch, log.epochs.latestEpoch, 0);
    this.#epoch = (newest + 1) as LeaderEpoch;
    this.#quorum = {
      leaderId: options.nodeId,
      leaderEpoch: this.#epoch,
      votedId: -1,
      votedDirectoryId: before?.votedDirectoryId ?? ZERO_UUID,
      currentVoters: [options.nodeId],
      version: hasChangeableVoters(loaded.controls) ? 1 : 0,
    };
    const source = () => imageSource({ image: this.#image, controls: this.#controls });
    const written = (): Promise<void> => storeBeginning(options.environment.disk, log.dir, options.nodeId);
    this.#keeper = new SnapshotKeeper({ ...options, log, loaded, source, written, crc32c: this.#crc32c });
    this.#led = new LedMetadata({
      clock: options.environment.clock,
      crc32c: this.#crc32c,
      log: this,
      epoch: this.#epoch,
      write: (batch) => this.#write(batch),
    });
  }

  /** Everything up to here is on the device. */
  get image(): MetadataImage {
    return this.#image;
  }

  /** What the next operation must be planned on: `image`, and the operations that are being synced. */
  get latest(): MetadataImage {
    return this.#led.latest;
  }

  /** Whether the topic of this name, which is there, is gone once all operations are committed. */
  isDeleting(name: string): boolean {
    const topic = this.#image.topic(name);
    return topic !== undefined && this.latest.topic(name)?.id !== topic.id;
  }

  /** Resolves when the operations of now are committed, or have failed. */
  async drained(): Promise<void> {
    await this.#led.drained().catch(() => {});
  }

  get epoch(): LeaderEpoch {
    return this.#epoch;
  }

  /** The offset that the next record will have. */
  get nextOffset(): Offset {
    return this.#led.nextOffset;
  }

  get endOffset(): Offset {
    return this.#log.logEndOffset;
  }

  get sizeBytes(): number {
    return this.#log.sizeBytes;
  }

  /** Called after every commit. One listener. */
  onCommit(listener: CommitListener): void {
    assert(this.#listener === null, "the metadata log has one listener");
    this.#listener = listener;
  }

  /**
   * Opens this node's epoch; the records of the start go into the same write. The vote is stored a little
   * later: should it be lost, the log itself tells the epoch.
   */
  lead(): void {
    const { clock } = this.#options.environment;
    const control = leaderChange(this.#options.nodeId, [this.#options.nodeId]);
    this.#appendBatch(encodeControlBatch([control], clock.wallMs(), this.#crc32c));
    this.#quorumTimer = clock.after(QUORUM_AFTER_MS, () => void this.#storeQuorum());
    this.#snapshotTimer = this.#keeper.watch();
  }

  #storeQuorum(): Promise<void> {
    const path = `${this.#log.dir}/${QUORUM_STATE_FILE}`;
    const bytes = formatQuorumState(this.#quorum);
    const { disk } = this.#options.environment;
    this.#quorumStored ??= disk.replaceFileLater(path, bytes).catch((error) => {
      this.#options.logger.warn("quorum-state could not be written", { reason: String(error) });
    });
    return this.#quorumStored;
  }

  /** The record that ends what a crash of another controller left unfinished, if it did. */
  leftovers(): MetadataRecord[] {
    if (!this.#isInTransaction) return [];
    const value = { reason: "the controller was stopped" };
    return [{ kind: "abortTransaction", version: 0, value }];
  }

  /**
   * Appends an operation's records, at least one, as one batch. Resolves to the image with them once they
   * are on the device. Rejects with a KafkaError when they are too large or the disk refuses, and then
   * nothing of them stays.
   */
  append(records: readonly MetadataRecord[]): Promise<MetadataImage> {
    return this.#led.append(records);
  }

  /** Writes a snapshot when much would have to be replayed, then closes the log. */
  async close(): Promise<void> {
    this.#snapshotTimer?.();
    this.#quorumTimer?.();
    await this.#storeQuorum();
    await this.#keeper.close();
    await this.#log.close();
    await this.#mark.close();
  }

  /** For a directory that is let go without a word: nothing is written any more. */
  discard(): void {
    this.#snapshotTimer?.();
    this.#quorumTimer?.();
    this.#log.discard();
    void this.#mark.close();
  }

  #appendBatch(batch: Uint8Array) {
    const result = this.#log.appender.appendAsLeader([batch], this.#epoch, "raft");
    if (result.ok) return result;
    throw new KafkaError(result.errorCode, `metadata was not written: ${result.message}`);
  }

  /** The only voter's device is a majority. Nobody else has seen what it refuses, so the node goes on. */
  #write(batch: Uint8Array): Offset {
    const { lastOffset, settled } = this.#appendBatch(batch);
    settled.then(
      () => this.#led.committed(lastOffset, (change) => this.#apply(change)),
      (error: unknown) => this.#led.takeBack(lastOffset, error), // Q3
    );
    return lastOffset;
  }

  #apply({ bytes, delta, image }: Change): void {
    this.#image = image;
    this.#listener?.(image, delta);
    this.#mark.advance(image.position.offset + 1);
    this.#keeper.grow(bytes);
  }
}

const DAMAGE_ADVICE =
  "restore it and meta.properties from a backup, or keep what is intact with `millrace serve --adopt`";

/** Sets a torn tail aside, and returns whether there was one. Throws DataDirectoryError for lost records. */
function recoverOnlyCopy(options: MetadataLogOptions, dir: string, snapshotOffset: Offset): boolean {
  const { acceptsLoss = false, environment: { disk }, logger, runEnd } = options;
  const scanned = scanSegments(disk, dir);
  const loss = lossIn(scanned, { runEnd, snapshotOffset, committedOffset: readCommitMark(disk, dir) });
  if (loss !== null) {
    if (!acceptsLoss) throw new DataDirectoryError("DAMAGED", `${dir}: ${loss}: ${DAMAGE_ADVICE}`);
    for (const name of [COMMIT_MARK_FILE, RAFT_HISTORY_FILE]) disk.remove(`${dir}/${name}`);
    disk.syncDirectory(dir);
  }
  if (scanned.broken !== null) truncateAtBreak(disk, dir, scanned.broken, logger);
  return scanned.broken !== null;
}

/**
 * What stands behind the last batch that could be read is damage, unless recovery took it away. Throws
 * DataDirectoryError.
 */
function loadedUpTo(endOffset: Offset, disk: Disk, dir: string, first: LoadedMetadata): LoadedMetadata {
  if (first.endOffset === endOffset) return first;
  let damage: RaftBatchError | null = null;
  try {
    const again = loadMetadata(disk, dir, endOffset);
    if (again.endOffset === endOffset) return again;
  } catch (error) {
    if (!(error instanceof RaftBatchError)) throw error;
    damage = error;
  }
  const what = damage === null ? "" : ` (${damage.message})`;
  const where = `${dir} ends at ${endOffset}, but is damaged at ${first.endOffset}${what}`;
  throw new DataDirectoryError("DAMAGED", `${where}: ${DAMAGE_ADVICE}`, damage);
}

/** kraft.version 1: the voters stand in the log, and quorum-state has its second format. */
export function hasChangeableVoters(controls: readonly ControlRecord[]): boolean {
  const version = controls.findLast((control) => control.type === ControlType.KRAFT_VERSION);
  return version !== undefined && decode(kRaftVersionRecord, 0, version.value).kRaftVersion >= 1;
}

/** Throws DataDirectoryError FOREIGN unless this node is the whole quorum. */
function checkVoters(nodeId: number, stored: QuorumState | null, controls: readonly ControlRecord[]): void {
  const voters = controls.findLast((control) => control.type === ControlType.KRAFT_VOTERS);
  const ids = voters === undefined
    ? stored?.currentVoters ?? []
    : decode(votersRecord, 0, voters.value).voters.map((voter) => voter.voterId);
  if (ids.every((id) => id === nodeId)) return;
  throw new DataDirectoryError(
    "FOREIGN",
    `the data directory belongs to a quorum of controllers ${ids.join(", ")}: ` +
      "start it as before, with --join, --controller-port, or its server.properties",
  );
}
