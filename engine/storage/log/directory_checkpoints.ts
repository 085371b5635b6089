import { Turn } from "../../io/async/turn.ts";
import type { Clock } from "../../io/clock.ts";
import type { Disk, Soon } from "../../io/disk.ts";
import type { Logger } from "../../io/logger.ts";
import { withFile } from "../../io/with_file.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import type { Problem } from "../../core/model/problem.ts";
import type { CheckpointEntry } from "./checkpoint_file.ts";
import {
  CLEANER_FILE,
  FRONTS_FILE,
  LOG_START_FILE,
  OffsetCheckpoint,
  PURGED_FILE,
  RECOVERY_POINT_FILE,
  REPLICATION_FILE,
  formatOffsetCheckpoint,
  intactEntries,
  parseOffsetCheckpoint,
} from "./checkpoint_file.ts";
import { hasChecksums } from "./checkpoint_checksums.ts";
import { overwriteSector } from "./overwrite_sector.ts";

/** What the checkpoint files said of one partition at start. */
export interface CheckpointedOffsets {
  /** 0 when not known: scan everything. */
  readonly recoveryPoint: Offset;
  /** 0 when not known: the first segment's base offset decides. */
  readonly logStartOffset: Offset;
  /** Null when not known: the log start offset. */
  readonly highWatermark: Offset | null;
}

export interface Cut {
  readonly endOffset: Offset;
  /** The records below it stay throughout. Recovery takes a log that ends below its recovery point for damaged. */
  readonly keptOffset: Offset;
  readonly startsAnew: boolean;
}

/**
 * The checkpoint files of a data directory. An entry that is damaged counts as missing, so that it
 * deletes nothing; damage is reported.
 *
 * Partitions whose log was not opened in this run keep what was read. Owner: LogDirectory.
 */
export class DirectoryCheckpoints {
  readonly #disk: Disk;
  readonly #dir: string;
  readonly #logger: Logger;
  readonly #clock: Clock | null;
  readonly #recoveryPoints: CheckpointFile;
  readonly #logStarts: CheckpointFile;
  readonly #highWatermarks: CheckpointFile;
  readonly #cleaned: CheckpointFile;
  readonly #purged: CheckpointFile;
  readonly #fronts: CheckpointFile;
  /** The cleaner's file was there and readable: a log that it does not name was never compacted. */
  readonly #knowsCleaned: boolean;
  /** Counts lines and partitions forgotten; of the first `#settled` of them the files know, too. */
  #forgotten = 0;
  /** By topic, what `#forgotten` was at the last of its partitions, until the files know of it. */
  readonly #forgottenAt = new Map<string, number>();
  #settled = 0;

  /** Without a clock, a file is formatted in one go. */
  constructor(disk: Disk, dir: string, logger: Logger, clock: Clock | null = null, hasPeers = false) {
    this.#clock = clock;
    this.#disk = disk;
    this.#dir = dir;
    this.#logger = logger;
    this.#recoveryPoints = this.#open(RECOVERY_POINT_FILE);
    // `overwriteLogStarts` needs an entry and its checksum in one sector.
    this.#logStarts = this.#open(LOG_START_FILE, hasPeers ? undefined : 1);
    this.#highWatermarks = this.#open(REPLICATION_FILE);
    // The entry also says that the log may have gaps.
    this.#cleaned = this.#open(CLEANER_FILE, undefined, 0 as Offset);
    this.#knowsCleaned = !this.#cleaned.isStale;
    this.#purged = this.#open(PURGED_FILE);
    this.#purged.isStale &&= this.#purged.mayExist; // a single node never has it
    // Kafka, an earlier release and a cluster member delete segments without updating this file.
    const isOutdated = hasPeers || this.#recoveryPoints.isForeign || this.#highWatermarks.isForeign;
    this.#fronts = isOutdated ? emptyFile(`${dir}/${FRONTS_FILE}`) : this.#open(FRONTS_FILE);
    this.#fronts.isStale &&= this.#fronts.mayExist;
    for (const file of this.#files()) file.isStale ||= file.isForeign && file.content.size > 0;
  }

  /** For the owner, before it writes any file. Throws DiskFault. */
  removeOutdatedFronts(): void {
    const { mayExist, path } = this.#fronts;
    if (!mayExist && this.#disk.exists(path)) this.#removeFronts();
  }

  #removeFronts(): void {
    if (this.#disk.remove(this.#fronts.path)) this.#disk.syncDirectory(this.#dir);
  }

  /** The log had segments from this offset on, and has deleted none of them. Null: not known. */
  frontOf(topic: string, partition: number): Offset | null {
    return this.#fronts.content.get(topic, partition) ?? null;
  }

  /** It never lowers an entry, which is ahead of the segments while they are being deleted. */
  raiseFront(topic: string, partition: number, offset: Offset): void {
    if (offset > (this.frontOf(topic, partition) ?? -1)) put(this.#fronts, topic, partition, offset);
  }

  /** No earlier entry is on the device when this resolves, even if the disk is full. Rejects with the DiskFault. */
  async persistFronts(): Promise<void> {
    try {
      await this.#persist(this.#fronts);
    } catch (error) {
      if (!(error instanceof DiskFault) || this.#disk.fault !== null) throw error;
      this.#removeFronts();
    }
  }

  /** For a log that starts anew. The next write restores the other entries. Throws DiskFault. */
  dropFront(topic: string, partition: number): void {
    if (this.frontOf(topic, partition) === null) return;
    put(this.#fronts, topic, partition, null);
    this.#removeFronts();
  }

  writeFronts(): Promise<void> {
    return this.#writeLater(this.#fronts);
  }

  of(topic: string, partition: number): CheckpointedOffsets {
    return {
      recoveryPoint: this.#recoveryPoints.content.get(topic, partition) ?? (0 as Offset),
      logStartOffset: this.#logStarts.content.get(topic, partition) ?? (0 as Offset),
      highWatermark: this.#highWatermarks.content.get(topic, partition) ?? null,
    };
  }

  hasLogStart(topic: string, partition: number): boolean {
    return this.#logStarts.content.get(topic, partition) !== undefined;
  }

  /** Without an entry, another release or a single node may have purged all that it has compacted. */
  purgedBelow(topic: string, partition: number): Offset {
    return this.#purged.content.get(topic, partition) ?? this.cleanedUpTo(topic, partition) ?? (0 as Offset);
  }

  setPurgedBelow(topic: string, partition: number, offset: Offset): void {
    put(this.#purged, topic, partition, offset);
  }

  /** Only raises the entry, which is on the device when this resolves. Rejects with the DiskFault. */
  persistPurgedBelow(topic: string, partition: number, offset: Offset): Promise<void> {
    if (offset > (this.#purged.content.get(topic, partition) ?? -1)) this.setPurgedBelow(topic, partition, offset);
    return this.#persist(this.#purged);
  }

  /** Null: no compaction ever went over the log. */
  cleanedUpTo(topic: string, partition: number): Offset | null {
    return this.#cleaned.content.get(topic, partition) ?? null;
  }

  /** From where on no compaction is known to have gone over the log. */
  compactedBelow(topic: string, partition: number): number {
    return this.#knowsCleaned ? this.cleanedUpTo(topic, partition) ?? 0 : Infinity;
  }

  /** On the device when this resolves. Rejects with the DiskFault. */
  persistRecoveryPoint(topic: string, partition: number, offset: Offset): Promise<void> {
    this.setRecoveryPoint(topic, partition, offset);
    return this.#persist(this.#recoveryPoints);
  }

  setCleanedUpTo(topic: string, partition: number, offset: Offset): void {
    put(this.#cleaned, topic, partition, offset);
  }

  setRecoveryPoint(topic: string, partition: number, offset: Offset): void {
    put(this.#recoveryPoints, topic, partition, offset);
  }

  /** Null: the log starts where its first segment does. */
  setLogStart(topic: string, partition: number, offset: Offset | null): void {
    put(this.#logStarts, topic, partition, offset);
  }

  setHighWatermark(topic: string, partition: number, offset: Offset): void {
    put(this.#highWatermarks, topic, partition, offset);
  }

  /** The partitions that had records, by the files, and are not there. One may be listed twice. */
  missing(isThere: (topic: string, partition: number) => boolean): CheckpointEntry[] {
    return [this.#recoveryPoints, this.#highWatermarks].flatMap(({ content }) =>
      content.filter(({ offset, partition, topic }) => offset > 0 && !isThere(topic, partition)));
  }

  /**
   * Drops lines of partitions that are not there: deleted just before a crash, say. A topic of the same
   * name must not inherit them. Returns whether there were any.
   */
  keepOnly(isThere: (topic: string, partition: number) => boolean): boolean {
    const before = this.#forgotten;
    for (const file of this.#files()) {
      const isGone = ({ topic, partition }: CheckpointEntry) => !isThere(topic, partition);
      for (const { topic, partition } of file.content.filter(isGone)) {
        put(file, topic, partition, null);
        this.#forgottenAt.set(topic, ++this.#forgotten);
      }
    }
    return this.#forgotten > before;
  }

  forget(topic: string, partition: number): void {
    for (const file of this.#files()) put(file, topic, partition, null);
    this.#forgottenAt.set(topic, ++this.#forgotten);
  }

  /** `forget`, durably, while no write is under way. Throws DiskFault. */
  forgetNow(topic: string, partition: number): void {
    const naming = this.#files().filter(({ content }) => content.get(topic, partition) !== undefined);
    this.forget(topic, partition);
    for (const { content, path } of naming) this.#disk.replaceFile(path, formatOffsetCheckpoint(content));
  }

  /**
   * Of a log that is about to end at `endOffset`, and maybe to start elsewhere, the files say no more than
   * that when this resolves: what they said of records that go would be taken for true of those that follow.
   * Rejects with the DiskFault.
   */
  async persistCut(topic: string, partition: number, { endOffset, keptOffset, startsAnew }: Cut): Promise<void> {
    for (const [file, most] of [[this.#recoveryPoints, keptOffset], [this.#highWatermarks, endOffset]] as const) {
      const known = file.content.get(topic, partition) ?? 0;
      if (known > most) put(file, topic, partition, most);
      await this.#persist(file);
    }
    // The records that are copied next may be less compacted than those that go.
    if (keptOffset === 0 && this.cleanedUpTo(topic, partition) !== null) {
      await this.persistPurgedBelow(topic, partition, this.purgedBelow(topic, partition));
      this.setCleanedUpTo(topic, partition, keptOffset);
      await this.persistCleaned();
    }
    if (!startsAnew) return;
    this.dropFront(topic, partition);
    put(this.#logStarts, topic, partition, null);
    await this.#persist(this.#logStarts);
  }

  /** Whether the files may still name partitions of this topic that were forgotten. */
  isForgetting(topic: string): boolean {
    return this.#forgottenAt.has(topic);
  }

  /** No file names what was forgotten before this call when it resolves. Rejects with the DiskFault. */
  async persistForgotten(): Promise<void> {
    const forgotten = this.#forgotten;
    if (forgotten === this.#settled) return;
    for (const file of this.#files()) await this.#persist(file);
    this.#settled = Math.max(this.#settled, forgotten);
    for (const [topic, at] of this.#forgottenAt) if (at <= this.#settled) this.#forgottenAt.delete(topic);
  }

  /** All files say what is known now when this resolves. Rejects with the DiskFault. */
  async persistAll(): Promise<void> {
    for (const file of this.#files()) await this.#persist(file);
  }

  /** Off the loop; a file whose content did not change is left alone. Never rejects. */
  writeRecoveryPoints(): Promise<void> {
    return this.#writeLater(this.#recoveryPoints);
  }

  writeLogStarts(): Promise<void> {
    return this.#writeLater(this.#logStarts);
  }

  /**
   * The log starts as they are now are on the device when this resolves. Rejects with the DiskFault. High
   * watermarks go first: one below its log's start is an oddity that Kafka complains of.
   */
  async persistLogStarts(): Promise<void> {
    await this.#persist(this.#highWatermarks);
    await this.#persist(this.#logStarts);
  }

  /** As `persistLogStarts`, for one log. It writes nothing if the file has this start already. */
  async persistLogStart(topic: string, partition: number, offset: Offset): Promise<void> {
    this.setLogStart(topic, partition, offset);
    if (!this.#logStarts.isStale && this.#logStarts.writing === null) return;
    if ((this.of(topic, partition).highWatermark ?? 0) < offset) this.setHighWatermark(topic, partition, offset);
    await this.persistLogStarts();
  }

  /**
   * As `persistLogStarts`, usually with one fsync, for a node without peers. Its high watermark is the end of its log,
   * so that checkpoint can wait. Other processes read the file with `readUntorn`, because it changes in place.
   */
  overwriteLogStarts(): Promise<void> {
    return this.#persist(this.#logStarts, true);
  }

  /** A clean stop writes the file, so somebody has removed it. */
  warnIfLogStartsMissing(): void {
    const { mayExist, path } = this.#logStarts;
    if (mayExist || this.#recoveryPoints.content.size === 0) return;
    this.#logger.warn("checkpoint file is missing: deleted records that are still on disk are served again", { path });
  }

  /** A run that was killed may have overwritten the file without an fsync. Throws DiskFault. */
  syncLogStarts(): void {
    if (this.#logStarts.content.size > 0) withFile(this.#disk, this.#logStarts.path, (file) => file.syncNow());
  }

  /** What was cleaned is on the device when this resolves. Rejects with the DiskFault. */
  async persistCleaned(): Promise<void> {
    await this.#persist(this.#cleaned);
  }

  async #persist(file: CheckpointFile, mayOverwrite = false): Promise<void> {
    await file.writing; // it may lack the caller's change
    // Another caller may have begun the next write by now, and this one then waits for that.
    await this.#writeLater(file, mayOverwrite);
    if (file.failure !== null) throw file.failure;
  }

  writeHighWatermarks(): Promise<void> {
    return this.#writeLater(this.#highWatermarks);
  }

  writeCleaned(): Promise<void> {
    const { content, mayExist } = this.#cleaned;
    // A file without lines can wait for the clean stop.
    if (content.size === 0 && !mayExist) return Promise.resolve();
    return this.#writeLater(this.#cleaned);
  }

  /** For the clean stop: waits for writes under way, then writes what is missing, on the caller's time. */
  async writeAllNow(): Promise<void> {
    for (const file of this.#files()) {
      await file.writing;
      if (!file.isStale) continue;
      await this.#formatChanged(file);
      await file.writing;
      file.stored = null;
      this.#disk.replaceFile(file.path, formatOffsetCheckpoint(file.content));
      file.isStale = false;
    }
  }

  /** Files that are older than they should be. */
  *problems(): Generator<Problem, void, undefined> {
    for (const { failure, path } of this.#files()) {
      if (failure !== null) yield { kind: "checkpoint_not_written", reason: failure.message, path };
    }
  }

  #files(): readonly CheckpointFile[] {
    return [this.#recoveryPoints, this.#logStarts, this.#highWatermarks, this.#cleaned, this.#purged, this.#fronts];
  }

  #open(name: string, pageLines?: number, doubtedOffset?: Offset): CheckpointFile {
    const path = `${this.#dir}/${name}`;
    const bytes = this.#disk.readAll(path);
    if (bytes === null) return emptyFile(path, pageLines);
    const found = { ...emptyFile(path), mayExist: true };
    const parsed = parseOffsetCheckpoint(bytes, pageLines);
    if (parsed.ok) return { ...found, content: parsed.value, isForeign: !hasChecksums(bytes), isStale: false };
    this.#logger.warn("checkpoint file is damaged and ignored", { path, reason: parsed.reason });
    return { ...found, content: intactEntries(bytes, pageLines, doubtedOffset) };
  }

  /** One write at a time per file: what changes meanwhile is left to the next tick. */
  #writeLater(file: CheckpointFile, mayOverwrite = false): Promise<void> {
    if (file.writing !== null) return file.writing;
    if (!file.isStale) return Promise.resolve();
    file.isStale = false;
    file.mayExist = true;
    file.writing = this.#write(file, mayOverwrite).finally(() => {
      file.writing = null;
    });
    return file.writing;
  }

  #formatChanged({ content }: CheckpointFile): Soon<void> {
    if (this.#clock === null) return;
    const [turn, pages] = [new Turn(this.#clock), content.formatChanged()];
    const goOn = (): Soon<void> => {
      while (pages.next().done !== true) if (turn.isOver) return turn.next().then(goOn);
    };
    return goOn();
  }

  async #write(file: CheckpointFile, mayOverwrite: boolean): Promise<void> {
    const { path, stored } = file;
    const formatting = this.#formatChanged(file);
    if (formatting !== undefined) await formatting;
    const bytes = formatOffsetCheckpoint(file.content);
    file.stored = null;
    try {
      const isOverwritten = mayOverwrite && stored !== null && (await overwriteSector(this.#disk, path, stored, bytes));
      if (!isOverwritten) await this.#disk.replaceFileLater(path, bytes);
      if (file === this.#logStarts) file.stored = bytes;
      file.failure = null;
    } catch (error) {
      file.isStale = true;
      if (!(error instanceof DiskFault)) throw error;
      file.failure = error;
      // The older file is still in place and still true. A latched fault is told about where it latched.
      if (this.#disk.fault === null) {
        this.#logger.warn("checkpoint file not written", { path: file.path, reason: error.message });
      }
    }
  }
}

interface CheckpointFile {
  readonly path: string;
  readonly content: OffsetCheckpoint;
  /** As it was read, it had no checksum, so Kafka or an earlier release wrote it. */
  readonly isForeign: boolean;
  mayExist: boolean;
  /** The file does not say what `content` says. */
  isStale: boolean;
  /** The bytes that this run has made durable in the file of the log starts. Null: not known. */
  stored: Uint8Array | null;
  writing: Promise<void> | null;
  /** Why the last write did not succeed. */
  failure: DiskFault | null;
}

function emptyFile(path: string, pageLines?: number): CheckpointFile {
  const state = { isForeign: false, mayExist: false, isStale: true, stored: null, writing: null, failure: null };
  return { path, content: new OffsetCheckpoint(pageLines), ...state };
}

function put(file: CheckpointFile, topic: string, partition: number, offset: Offset | null): void {
  if (file.content.get(topic, partition) === (offset ?? undefined)) return;
  if (offset === null) file.content.delete(topic, partition);
  else file.content.set(topic, partition, offset);
  file.isStale = true;
}
