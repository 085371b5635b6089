import type { Cancel } from "../../../io/clock.ts";
import { sleep } from "../../../io/async/wait.ts";
import type { Disk, Soon } from "../../../io/disk.ts";
import { andThen } from "../../../io/file_steps.ts";
import type { Logger } from "../../../io/logger.ts";
import type { Log } from "../../../storage/log/log.ts";
import type { LogEnvironment } from "../../../storage/segment/log_environment.ts";
import { SLICE_MS, Turn } from "../../../io/async/turn.ts";
import { DataDirectoryError, DiskFault } from "../../../core/model/errors.ts";
import type { Offset, TimestampMs } from "../../../core/model/offsets.ts";
import { batchBytesOf } from "../../../core/model/record_batch.ts";
import type { Crc32c } from "../../../core/model/records.ts";
import { decode } from "../../../core/wire/codec.ts";
import { snapshotHeaderRecord } from "../../../core/wire/records/control_records.ts";
import type { SnapshotListing } from "./find_snapshot.ts";
import { ControlType, readRawBatches } from "../log/raft_batch.ts";
import { batchesOfSource, snapshotFileName } from "./snapshot_file.ts";
import type { SnapshotFile, SnapshotSource } from "./snapshot_file.ts";

export interface SnapshotSettings {
  /** metadata.log.max.record.bytes.between.snapshots */
  readonly snapshotBytes: number;
  /** metadata.log.max.snapshot.interval.ms; 0 never. */
  readonly snapshotIntervalMs: number;
  /** metadata.max.retention.bytes and .ms; negative for ever. */
  readonly retentionBytes: number;
  readonly retentionMs: number;
  /** The log also has to outgrow the last snapshot, so that a large state is not written again and again. */
  readonly waitsForOwnSize?: boolean;
  /** A snapshot is written slowly during a large change, for which clients may be waiting. */
  readonly yieldsToLargeChanges?: boolean;
}

export interface SnapshotKeeperOptions {
  readonly environment: LogEnvironment;
  readonly logger: Logger;
  readonly log: Log;
  readonly loaded: Omit<SnapshotListing, "notes"> & { readonly bytesSinceSnapshot: number };
  readonly settings: SnapshotSettings;
  readonly crc32c: Crc32c;
  /** All that is applied now. */
  readonly source: () => SnapshotSource;
  /** Runs after each snapshot, before any of the log is deleted. */
  readonly written?: () => Promise<void>;
}

/** How often the age of changes is looked at: a small part of the hour that they may wait. */
const AGE_CHECK_MS = 60_000;

/**
 * A clean stop leaves a snapshot when more than this would have to be replayed at the next start, which takes
 * 1 ms (40 KiB: 6); or more than the last snapshot has, so that large metadata is not written for a few
 * changes; at the latest when the replay would be long.
 */
const STOP_SNAPSHOT_BYTES_MIN = 4 * 1024;
const STOP_SNAPSHOT_BYTES_MAX = 1024 * 1024;

/** After this many committed bytes, a snapshot that yields to them pauses before its next batch. */
const LARGE_CHANGE_BYTES = 16 * 1024;
const YIELD_MS = 100;

/** Room for the header of a snapshot, which is its first batch. */
const HEADER_BYTES = 4096;

/**
 * SnapshotKeeper: writes snapshots of the image when the log has grown or its changes have aged, and
 * deletes old ones together with the log below them, as Kafka does (KIP-630).
 *
 * A snapshot is written in slices off the path of requests: the image that it is made of cannot change
 * meanwhile. Failing to write one costs nothing but a longer replay, and is told.
 *
 * Owner: one MetadataLog or RaftLog. Concurrency: one snapshot at a time.
 */
export class SnapshotKeeper {
  readonly #options: SnapshotKeeperOptions;
  readonly #disk: Disk;
  readonly #dir: string;
  #snapshots: readonly SnapshotFile[];
  #bytesSince: number;
  /** Of the last snapshot that this keeper wrote. */
  #newestBytes = 0;
  #changedAtMs: number | null = null;
  #running: Promise<void> | null = null;
  /** When the log was last written below each snapshot, by file name. */
  readonly #timestamps = new Map<string, TimestampMs>();

  constructor(options: SnapshotKeeperOptions) {
    this.#options = options;
    this.#disk = options.environment.disk;
    this.#dir = options.log.dir;
    this.#snapshots = options.loaded.snapshots;
    this.#bytesSince = options.loaded.bytesSinceSnapshot;
  }

  /**
   * Whole ones, oldest first. Without those below the log that the disk would not remove yet: a leader takes
   * the epoch of the first for that at the start of its log.
   */
  get snapshots(): readonly SnapshotFile[] {
    return this.#snapshots.filter(({ endOffset }) => endOffset >= this.#options.log.logStartOffset);
  }

  /** Begins to watch the age of changes, and clears away what a crash left. */
  watch(): Cancel {
    const { clock } = this.#options.environment;
    const { snapshotIntervalMs } = this.#options.settings;
    this.#removeRests();
    if (snapshotIntervalMs <= 0) return () => {};
    return clock.every(Math.min(AGE_CHECK_MS, snapshotIntervalMs), () => {
      if (this.#changedAtMs === null) return;
      if (clock.monotonicMs() - this.#changedAtMs < snapshotIntervalMs) return;
      this.#begin();
    });
  }

  /** So many bytes were committed and applied. */
  grow(bytes: number): void {
    this.#bytesSince += bytes;
    this.#changedAtMs ??= this.#options.environment.clock.monotonicMs();
    const { snapshotBytes, waitsForOwnSize = false } = this.#options.settings;
    if (this.#bytesSince >= Math.max(snapshotBytes, waitsForOwnSize ? this.#newestBytes : 0)) this.#begin();
  }

  /** Resolves when no snapshot is being written: nothing touches the log or its folder then. */
  async settled(): Promise<void> {
    await this.#running;
  }

  async close(): Promise<void> {
    await this.#running;
    const newest = this.#snapshots.at(-1);
    const newestBytes = newest === undefined ? 0 : this.#disk.fileSize(`${this.#dir}/${newest.name}`);
    const worthIt = Math.min(Math.max(newestBytes, STOP_SNAPSHOT_BYTES_MIN), STOP_SNAPSHOT_BYTES_MAX);
    if (this.#bytesSince < worthIt) return;
    this.#begin();
    await this.#running;
  }

  #begin(): void {
    const source = this.#options.source();
    if (this.#running !== null || source.position.offset < 0) return;
    this.#bytesSince = 0;
    this.#changedAtMs = null;
    this.#running = this.#write(source).catch((error: unknown) => {
      if (!(error instanceof DiskFault)) throw error;
      this.#options.logger.warn("metadata snapshot was not written", { reason: error.message });
    }).finally(() => {
      this.#running = null;
    });
  }

  async #write(source: SnapshotSource): Promise<void> {
    const { epoch, offset, timestamp } = source.position;
    const id = { endOffset: (offset + 1) as Offset, epoch };
    const name = snapshotFileName(id);
    if (this.#snapshots.some((snapshot) => snapshot.name === name)) return;
    const batches = batchesOfSource(source, this.#options.environment.clock.wallMs(), this.#options.crc32c);
    this.#newestBytes = await this.#writeFile(`${this.#dir}/${name}`, batches);
    this.#snapshots = [...this.#snapshots, { ...id, name, isRest: false }];
    this.#timestamps.set(name, timestamp);
    await this.#options.written?.();
    await this.#clean();
  }

  /** As Disk.replaceFileLater, without holding the whole file in memory. Resolves to its size. */
  async #writeFile(path: string, batches: Iterable<Uint8Array>): Promise<number> {
    const file = this.#disk.file(`${path}.tmp`);
    const { environment: { clock }, settings } = this.#options;
    let size = 0;
    let seenBytes = this.#bytesSince;
    const yieldToChanges = (): Soon<void> => {
      if (settings.yieldsToLargeChanges !== true || this.#bytesSince - seenBytes < LARGE_CHANGE_BYTES) return;
      seenBytes = this.#bytesSince;
      return sleep(clock, YIELD_MS);
    };
    try {
      await file.createSoon("keep");
      await file.truncateSoon(0);
      await new Turn(clock, SLICE_MS, { pause: () => sleep(clock, 0) }).each(batches, (batch) => {
        size += batch.length;
        return andThen(file.writeSoon([batch], size - batch.length), yieldToChanges);
      });
      await file.sync();
      await file.renameToSoon(path);
    } catch (error) {
      await file.removeLater().catch(() => {}); // or the next start removes it
      throw error;
    }
    file.close();
    await this.#disk.syncDirectoryLater(this.#dir);
    return size;
  }

  /** Drops the oldest snapshot, and the log below the next one, while there is too much or too old. */
  async #clean(): Promise<void> {
    const { clock } = this.#options.environment;
    while (this.#snapshots.length >= 2 && await this.#isTooMuch(clock.wallMs())) {
      const [oldest, next] = this.#snapshots as [SnapshotFile, SnapshotFile];
      const { log } = this.#options;
      if (next.endOffset > log.stableOffset) return; // a broker sees records before it has written them
      log.deleteRecordsBefore(next.endOffset);
      await log.retention.enforce(clock.wallMs(), log.stableOffset);
      await this.#disk.file(`${this.#dir}/${oldest.name}`).removeSoon();
      this.#snapshots = this.#snapshots.slice(1);
    }
  }

  async #isTooMuch(nowMs: TimestampMs): Promise<boolean> {
    const { retentionBytes, retentionMs } = this.#options.settings;
    if (retentionBytes >= 0) {
      let total = this.#options.log.sizeBytes;
      for (const { name } of this.#snapshots) {
        total += (await this.#disk.statSoon(`${this.#dir}/${name}`))?.sizeBytes ?? 0;
      }
      if (total > retentionBytes) return true;
    }
    return retentionMs >= 0 && nowMs - this.#timestampOf(this.#snapshots[0]!) > retentionMs;
  }

  #timestampOf(snapshot: SnapshotFile): TimestampMs {
    const known = this.#timestamps.get(snapshot.name);
    if (known !== undefined) return known;
    const timestamp = this.#readTimestamp(snapshot);
    this.#timestamps.set(snapshot.name, timestamp);
    return timestamp;
  }

  /** From the header. A snapshot that cannot be read counts as new: it is deleted for its size alone. */
  #readTimestamp(snapshot: SnapshotFile): TimestampMs {
    const file = this.#disk.file(`${this.#dir}/${snapshot.name}`);
    const bytes = new Uint8Array(HEADER_BYTES);
    try {
      const length = file.read(bytes, 0, bytes.length, 0);
      const end = Math.min(length, batchBytesOf(bytes, 0));
      for (const { controls } of readRawBatches(bytes, this.#options.crc32c, { end })) {
        const header = controls.find((control) => control.type === ControlType.SNAPSHOT_HEADER);
        if (header === undefined) continue;
        return decode(snapshotHeaderRecord, 0, header.value).lastContainedLogTimestamp as TimestampMs;
      }
    } catch (error) {
      if (!(error instanceof DataDirectoryError || error instanceof DiskFault)) throw error;
    } finally {
      file.close();
    }
    return this.#options.environment.clock.wallMs();
  }

  #removeRests(): void {
    for (const name of this.#options.loaded.rests) this.#disk.remove(`${this.#dir}/${name}`);
    const start = this.#options.log.logStartOffset;
    for (const { name } of this.#snapshots.filter((snapshot) => snapshot.endOffset < start)) {
      this.#disk.remove(`${this.#dir}/${name}`);
    }
    this.#snapshots = this.#snapshots.filter((snapshot) => snapshot.endOffset >= start);
  }
}
