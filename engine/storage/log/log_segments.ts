import { assert } from "../../core/base/assert.ts";
import { INT64_MAX } from "../../core/base/int64.ts";
import { durabilityOf } from "../../core/config/durability.ts";
import type { Cancel } from "../../io/clock.ts";
import type { DiskFile } from "../../io/disk.ts";
import { isCompacted } from "../../core/config/log_config.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { ActiveSegment, SEGMENT_OFFSET_SPAN_MAX } from "../segment/active_segment.ts";
import type { SegmentSettings } from "../segment/active_segment.ts";
import type { GroupCommit } from "./group_commit.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import type { ProducerSnapshots } from "../producers/producer_snapshots.ts";
import type { ProducerState } from "../producers/producer_state.ts";
import type { RetainedSegment } from "./retention.ts";
import type { SealedSegment } from "../segment/sealed_segment.ts";
import type { ReadableSegment } from "../segment/segment.ts";
import { CLEANED_SUFFIX, SWAP_SUFFIX } from "../segment/segment_names.ts";
import { synced } from "../segment/syncer.ts";

export interface SegmentView {
  readonly baseOffset: Offset;
  readonly sizeBytes: number;
  readonly isActive: boolean;
  readonly logPath: string;
}

export interface LogSegmentsOptions {
  readonly environment: LogEnvironment;
  readonly dir: string;
  readonly sealed: readonly SealedSegment[];
  readonly active: ActiveSegment | null;
  readonly snapshots: ProducerSnapshots;
  readonly commit: GroupCommit;
}

/** Of one segment, which is due when `remove` is called. */
interface Deletion {
  readonly snapshot: DiskFile | null;
  readonly remove: () => void;
  readonly cancel: Cancel;
}

/** A compaction whose segment is read already. */
interface HalfSwap {
  readonly cleaned: SealedSegment;
  /** Those that it replaces and that still have their names, all or some. */
  readonly old: SealedSegment[];
  readonly contentEnd: Offset;
  readonly delayMs: number;
}

/** What of a topic's configs a segment needs. */
export function segmentSettings(config: LogConfig): SegmentSettings {
  const { indexIntervalBytes, preallocate, segmentBytes, segmentIndexBytes } = config;
  const { reserve: growth, zeroesAhead } = durabilityOf(config);
  const reserve = preallocate ? "segment" : growth;
  return { indexIntervalBytes, segmentBytes, segmentIndexBytes, reserve, zeroesAhead };
}

/**
 * LogSegments: the files of one log, and the changes to their set: the first one, rolls, deletion,
 * compaction.
 *
 *   all   | sealed | sealed | sealed | active |
 *
 * Invariants:
 *  G1  each segment starts where the one before ends
 *  G2  every file and name made or changed here is touched at the group commit
 *
 * Owner: one Log, which decides when. Errors: DiskFault; a roll that fails leaves the active segment.
 */
export class LogSegments {
  readonly #environment: LogEnvironment;
  readonly #dir: string;
  readonly #commit: GroupCommit;
  readonly #snapshots: ProducerSnapshots;
  #sealed: readonly SealedSegment[];
  #active: ActiveSegment | null;
  /** For reading; replaced when the set changes. */
  #all: readonly ReadableSegment[];
  #rollJitterMs = 0;
  #isCheckpointing = false;
  /** Of the compaction that is putting its segment in place. */
  #swap: Promise<unknown> | null = null;
  /** It was begun, and is to be ended before anything else happens to sealed segments. */
  #halfSwapped: HalfSwap | null = null;
  #isClosed = false;
  /** Segments that have their `.deleted` names and wait to be removed. */
  readonly #deletions = new Map<SealedSegment, Deletion>();
  /** Sealed files that are being trimmed, deletions that are being synced. */
  readonly #releases = new Set<Promise<void>>();
  /** The last one that retention took: the device may not know yet that it is gone. */
  #lastDeleted: SealedSegment | null = null;
  /** The second segment, whose name `prepareDeletion` has set out to sync. */
  #successor: { readonly segment: ReadableSegment; isSynced: boolean } | null = null;
  #deletionSync: Promise<void> | null = null;

  constructor(options: LogSegmentsOptions) {
    this.#environment = options.environment;
    this.#dir = options.dir;
    this.#commit = options.commit;
    this.#snapshots = options.snapshots;
    this.#sealed = options.sealed;
    this.#active = options.active;
    this.#all = this.#list();
  }

  /** Null before the first append of a log that has no files yet. */
  get active(): ActiveSegment | null {
    return this.#active;
  }

  get all(): readonly ReadableSegment[] {
    return this.#all;
  }

  /** Ascending; replaced when the set changes. */
  get sealed(): readonly SealedSegment[] {
    return this.#sealed;
  }

  get snapshotOffsets(): readonly Offset[] {
    return this.#snapshots.offsets;
  }

  /** With what is staged. */
  get sizeBytes(): number {
    let bytes = this.#active?.sizeBytes ?? 0;
    for (const segment of this.#sealed) bytes += segment.readableBytes;
    return bytes;
  }

  get views(): SegmentView[] {
    return this.#all.map((segment) => ({
      baseOffset: segment.baseOffset,
      sizeBytes: segment.readableBytes,
      isActive: segment === this.#active,
      logPath: segment.file.path,
    }));
  }

  configure(config: LogConfig): void {
    this.#active?.configure(segmentSettings(config));
  }

  start(baseOffset: Offset, config: LogConfig): void {
    const { clock, disk, random, stagePool } = this.#environment;
    this.#active = ActiveSegment.create(
      disk,
      this.#dir,
      baseOffset,
      segmentSettings(config),
      stagePool,
      clock.wallMs(),
    );
    this.#all = this.#list();
    const jitter = Math.min(config.segmentJitterMs, config.segmentMs);
    this.#rollJitterMs = jitter > 0 ? random.below(jitter) : 0;
    this.#commit.touchFile(this.#active.file);
    this.#commit.touchDirectory(this.#dir);
  }

  /** The next sync covers a file that the next write makes. */
  touchNames(): void {
    this.#commit.touchDirectory(this.#dir);
  }

  /** Kafka's rules, judged only when something is appended. */
  mustRoll(
    batchBytes: number,
    lastOffset: Offset,
    maxTimestamp: TimestampMs,
    config: LogConfig,
    nowMs: TimestampMs,
  ): boolean {
    const active = this.#active!;
    if (lastOffset - active.baseOffset > SEGMENT_OFFSET_SPAN_MAX) return true;
    if (active.sizeBytes === 0) return false;
    if (active.sizeBytes > config.segmentBytes - batchBytes) return true;
    if (active.indexesAreFull) return true;
    const limitMs = isCompacted(config)
      ? Math.min(config.segmentMs, config.maxCompactionLagMs)
      : config.segmentMs;
    if (limitMs >= INT64_MAX) return false;
    return active.timeWaitedMs(nowMs, maxTimestamp) > limitMs - this.#rollJitterMs;
  }

  /**
   * Seals the active segment and starts one at `baseOffset`. Until the next sync covers both files and
   * the directory, nothing appended from here on is acknowledged in mode "commit".
   */
  roll(baseOffset: Offset, config: LogConfig, producers: ProducerState): void {
    const active = this.#active!;
    assert(!active.hasStaged, "rolled with staged batches", this.#dir);
    if (active.sizeBytes === 0) {
      this.#replaceEmpty(active, baseOffset, config);
      return;
    }
    this.#keepFirstName(active);
    const { hasRoomAhead } = active;
    const sealed = active.seal(this.#environment.indexCache);
    const snapshot = this.#snapshots.take(producers);
    const before = this.#sealed;
    this.#sealed = [...before, sealed];
    try {
      this.start(baseOffset, config);
    } catch (error) {
      this.#sealed = before;
      throw error;
    }
    this.#commit.touchFile(sealed.files.log);
    this.#commit.touchFile(sealed.files.offsetIndex);
    this.#commit.touchFile(sealed.files.timeIndex);
    if (snapshot !== null) this.#commit.touchFile(snapshot);
    if (hasRoomAhead) this.#giveBackRoom(sealed);
  }

  /**
   * Recovery sees that a segment is missing between two others, but takes a missing first one for deleted. A
   * replica would then be in sync without its records.
   */
  #keepFirstName(active: ActiveSegment): void {
    const { disk, hasPeers } = this.#environment;
    const isNew = this.#sealed.length === 0 && this.#commit.syncedOffset <= active.baseOffset;
    if (hasPeers && isNew && this.#commit.hasUnsyncedNames) disk.syncDirectory(this.#dir);
  }

  /** A help, too: a grave error has latched the disk, after any other the blocks go with the file. */
  #giveBackRoom(sealed: SealedSegment): void {
    this.#goOnBeside(sealed.file.release(sealed.readableBytes));
  }

  #goOnBeside(work: Promise<void>): void {
    const release = work.catch((error: unknown) => {
      if (!(error instanceof DiskFault)) throw error;
    });
    this.#releases.add(release);
    void release.finally(() => this.#releases.delete(release));
  }

  /** Replaces the empty active segment by one with a lower base, for a batch that spans the log start. */
  rebase(baseOffset: Offset, config: LogConfig): void {
    assert(this.sizeBytes === 0, "a log with batches is rebased", this.#dir);
    this.#replaceEmpty(this.#active!, baseOffset, config);
    // Recovery would take the old name for the log's end if it outlived the batch that follows.
    this.#environment.disk.syncDirectory(this.#dir);
  }

  /** An empty segment gives way to one with another base. */
  #replaceEmpty(active: ActiveSegment, baseOffset: Offset, config: LogConfig): void {
    if (active.baseOffset === baseOffset) return;
    this.start(baseOffset, config);
    for (const file of active.files) {
      this.#commit.forgetFile(file);
      file.remove();
    }
    active.close();
  }

  /**
   * Writes index entries, syncs them off the loop, and only then the producers: a snapshot within the
   * active segment says that the entries below it are on the device.
   */
  checkpoint(producers: ProducerState, logStartOffset: Offset): void {
    const active = this.#active;
    if (active === null || active.hasStaged || this.#isCheckpointing) return;
    const snapshot = this.#snapshots.encode(producers, true);
    if (snapshot === null || snapshot.offset <= Math.max(logStartOffset, active.baseOffset)) return;
    active.persistIndexes();
    this.#isCheckpointing = true;
    const { offsetIndex, timeIndex } = active.files;
    const job = { files: new Set([offsetIndex, timeIndex]), directories: [this.#dir], tail: null };
    synced(this.#environment.syncer, job).then(() => {
      this.#isCheckpointing = false;
      if (this.#active === active && !this.#isClosed) this.#snapshots.checkpoint(snapshot);
    }).catch((error: unknown) => {
      this.#isCheckpointing = false;
      // A failed sync has latched the disk, and a full one does without: the next scan is longer.
      if (!(error instanceof DiskFault)) throw error;
    });
  }

  /**
   * The same without a sync, for a start after this process was killed. It is called between a write and the
   * sync of that write, which so covers the index entries, too: no recovery point passes the snapshot before
   * they are on the device.
   */
  remember(producers: ProducerState): void {
    const active = this.#active!;
    assert(this.#commit.isDirty, "remembered with nothing left to sync", this.#dir);
    const snapshot = this.#snapshots.encode(producers, true);
    if (snapshot === null || snapshot.offset <= active.baseOffset) return;
    active.persistIndexes();
    this.#commit.touchDerived(active.files.offsetIndex);
    this.#commit.touchDerived(active.files.timeIndex);
    this.#snapshots.checkpoint(snapshot);
  }

  /**
   * The files as a clean stop leaves them, once what goes on beside the loop has `ended`; but for
   * `finishProducers`, which comes when they are synced.
   */
  finish(): void {
    this.trim();
    for (const { remove, cancel } of [...this.#deletions.values()]) {
      cancel();
      remove();
    }
  }

  /** Log and indexes as a stop leaves them; more may be appended all the same. */
  trim(): void {
    const active = this.#active!;
    active.finish();
    this.#commit.touchFile(active.file);
    this.#commit.touchFile(active.files.offsetIndex);
    this.#commit.touchFile(active.files.timeIndex);
    this.#commit.touchDirectory(this.#dir);
  }

  /** Like `finishProducers`, but the next snapshot of its kind takes the place of this one. */
  keepProducers(producers: ProducerState, logStartOffset: Offset): void {
    if (producers.endOffset <= logStartOffset || this.#isSoonReplayed(producers)) return;
    const snapshot = this.#snapshots.encode(producers, false);
    if (snapshot !== null) this.#snapshots.checkpoint(snapshot);
    const file = this.#snapshots.writtenFile(producers.endOffset);
    if (file === undefined) return;
    this.#commit.touchFile(file);
    this.#commit.touchDirectory(this.#dir);
  }

  finishProducers(producers: ProducerState, logStartOffset: Offset): void {
    if (producers.endOffset <= logStartOffset || this.#isSoonReplayed(producers)) return;
    const snapshot = this.#snapshots.take(producers);
    if (snapshot === null) return;
    this.#commit.touchFile(snapshot);
    this.#commit.touchDirectory(this.#dir);
  }

  /**
   * Most logs of a large directory are short and know no producer: to read their batches again takes as
   * long as to read that there is nobody. Kafka, too, takes a log without any snapshot for one.
   */
  #isSoonReplayed(producers: ProducerState): boolean {
    const isShort = this.#sealed.length === 0 && this.#active!.readableBytes <= REPLAY_BYTES_MAX;
    return isShort && producers.size === 0 && this.#snapshots.latestOffset === undefined;
  }

  retained(logEndOffset: Offset): RetainedSegment[] {
    const { disk } = this.#environment;
    return this.#all.map((segment, index) => {
      const isLast = segment === this.#active;
      return {
        // Not its own end, which recovery puts behind the last batch that compaction has left.
        endOffset: isLast ? logEndOffset : this.#all[index + 1]!.baseOffset,
        sizeBytes: isLast ? this.#active!.sizeBytes : segment.readableBytes,
        isLast,
        newestMs: () => {
          const { timestamp } = segment.largestTimestamp();
          return timestamp >= 0 ? timestamp : disk.modifiedMs(segment.file.path) as TimestampMs;
        },
      };
    });
  }

  /**
   * Takes the `count` oldest sealed segments out; their files are renamed now and removed after
   * `delayMs`. Oldest first, each durably before the next, so that no crash leaves a gap.
   */
  deleteOldest(count: number, delayMs: number): void {
    assert(count <= this.#sealed.length, "the active segment deleted", count);
    assert(!this.isSwapping, "segments deleted during a swap", this.#dir);
    const { disk } = this.#environment;
    if (this.#mayLackSuccessor) disk.syncDirectory(this.#dir);
    this.#commit.touchDirectory(this.#dir);
    for (let gone = 0; gone < count; gone++) {
      if (this.#lastDeleted !== null) disk.syncDirectory(this.#dir);
      const segment = this.#sealed[0]!;
      // Part of the log until its files have their other names: one that went before it would leave a gap.
      this.#takeAway(segment, true, delayMs);
      this.#lastDeleted = segment;
      this.#sealed = this.#sealed.slice(1);
      this.#all = this.#list();
    }
    // The next one may be due long after, with no append between them. If this fails, it syncs first.
    const last = this.#lastDeleted;
    this.#syncForDeletion(() => {
      if (this.#lastDeleted === last) this.#lastDeleted = null;
    });
  }

  /**
   * Starts the sync for which `deleteOldest` would hold up the loop; see `deletionSync`. False: none is
   * needed, or this has been tried.
   */
  prepareDeletion(): boolean {
    const segment = this.#all[1]!;
    if (!this.#mayLackSuccessor || this.#successor?.segment === segment) return false;
    const successor = this.#successor = { segment, isSynced: false as boolean };
    this.#syncForDeletion(() => (successor.isSynced = true));
    return true;
  }

  /** A power cut that kept a segment's deletion, but not the next one's name, would reset the offsets. */
  get #mayLackSuccessor(): boolean {
    const segment = this.#all[1]!;
    if (this.#successor?.segment === segment && this.#successor.isSynced) return false;
    return segment.baseOffset >= this.#commit.syncedOffset && this.#commit.hasUnsyncedNames;
  }

  #syncForDeletion(onSynced: () => void): void {
    const sync = this.#environment.disk.syncDirectoryLater(this.#dir).then(onSynced, ignore).then(() => {
      if (this.#deletionSync === sync) this.#deletionSync = null;
    });
    this.#deletionSync = sync;
    this.#goOnBeside(sync);
  }

  /** While the device is told of what must precede the next deletion, which would hold up the loop. */
  get deletionSync(): Promise<void> | null {
    return this.#deletionSync;
  }

  /** Its files are renamed now and removed after `delayMs`. May be repeated after a DiskFault. */
  #takeAway(segment: SealedSegment, withSnapshot: boolean, delayMs: number): void {
    const { clock, disk } = this.#environment;
    segment.markDeleted(disk);
    const snapshot = withSnapshot ? this.#snapshots.markDeleted(segment.baseOffset) : null;
    // Not earlier: files that the disk did not rename are still needed, and so are their syncs.
    for (const file of segment.files) this.#commit.forgetFile(file);
    if (snapshot !== null) this.#commit.forgetFile(snapshot);
    const remove = () => {
      this.#deletions.delete(segment);
      // The next start removes it, as it does what a fault leaves.
      if (disk.fault === null) this.#goOnBeside(removeFiles(segment, snapshot));
    };
    this.#deletions.set(segment, { snapshot, remove, cancel: clock.after(delayMs, remove) });
  }

  // Compaction

  /** Until then no other change of the sealed segments but a roll. */
  get isSwapping(): boolean {
    return this.#swap !== null || this.#halfSwapped !== null;
  }

  /** Resolves when what goes on beside the loop has ended, however it did: a swap, files being trimmed. */
  async ended(): Promise<void> {
    await this.#swap;
    await Promise.all(this.#releases);
  }

  /**
   * Puts `cleaned`, whose files are synced under `.cleaned` names, in the place of `old`. Every step is
   * on the device before the next, so that a crash leaves either the old segments or all that is needed to
   * go on (settleFiles):
   *
   *   1  `.cleaned`            nobody needs it
   *   2  `.swap`               a start completes the swap
   *   3  old ones `.deleted`   from here on `cleaned` is read; who reads the old ones may do so for `delayMs`
   *   4  final names
   *
   * `contentEnd`: behind the last batch of `cleaned`. A start that completes the swap takes the old segments
   * for what they were from there on. So they go one after the other: else a delete marker could be gone,
   * and what it deleted be back.
   *
   * Resolves to false when `old` is not part of the log any more: nothing was changed. Rejects with a
   * DiskFault; `sealed` then tells whether step 3 was reached.
   */
  swap(
    old: readonly SealedSegment[],
    cleaned: SealedSegment,
    contentEnd: Offset,
    delayMs: number,
  ): Promise<boolean> {
    const at = this.#sealed.indexOf(old[0]!);
    const isWhole = at >= 0 && old.every((segment, index) => this.#sealed[at + index] === segment);
    if (this.#isClosed || this.isSwapping || !isWhole) return Promise.resolve(false);
    assert(cleaned.baseOffset === old[0]!.baseOffset, "swapped for another range", cleaned.baseOffset);
    assert(cleaned.nextOffset === old.at(-1)!.nextOffset, "swapped for another range", cleaned.nextOffset);
    return this.#follow(this.#swapNow(old, cleaned, contentEnd, delayMs));
  }

  async #swapNow(
    old: readonly SealedSegment[],
    cleaned: SealedSegment,
    contentEnd: Offset,
    delayMs: number,
  ): Promise<boolean> {
    const { disk } = this.#environment;
    // Else a crash could leave some of its names and not the others.
    await disk.syncDirectoryLater(this.#dir);
    // Else a crash could write what a journal has of the old files into the new one.
    await this.#environment.syncer.retire();
    if (this.#isClosed) return false;
    cleaned.moveOn(disk, CLEANED_SUFFIX, SWAP_SUFFIX);
    await disk.syncDirectoryLater(this.#dir);
    if (this.#isClosed) return false;
    this.#sealed = this.#sealed.toSpliced(this.#sealed.indexOf(old[0]!), old.length, cleaned);
    this.#all = this.#list();
    this.#halfSwapped = { old: [...old], cleaned, contentEnd, delayMs };
    await this.#endSwap(this.#halfSwapped);
    return true;
  }

  /** Steps 3 and 4, or what a DiskFault left of them. */
  async #endSwap({ cleaned, contentEnd, delayMs, old }: HalfSwap): Promise<void> {
    const { disk } = this.#environment;
    for (let count = 1; old.length > 0; count++) {
      const segment = old[0]!;
      const isFirst = segment.baseOffset === cleaned.baseOffset;
      const isBeyond = !isFirst && segment.baseOffset >= contentEnd;
      // Many small ones are no reason to hold up the loop, either.
      if (isBeyond || count % RENAMES_AT_ONCE === 0) {
        await disk.syncDirectoryLater(this.#dir);
        if (this.#isClosed) return;
      }
      this.#takeAway(segment, !isFirst, delayMs);
      old.shift();
    }
    await disk.syncDirectoryLater(this.#dir);
    if (this.#isClosed) return;
    cleaned.moveOn(disk, SWAP_SUFFIX, "");
    await disk.syncDirectoryLater(this.#dir);
    this.#halfSwapped = null;
  }

  /**
   * Goes on with a swap that a DiskFault ended after step 2: a full disk refused a name, say. Until that is
   * done the log reads `cleaned` under a name that the next compaction would take. Rejects with a DiskFault.
   */
  async resumeSwap(): Promise<void> {
    if (this.#swap !== null || this.#halfSwapped === null || this.#isClosed) return;
    await this.#follow(this.#endSwap(this.#halfSwapped));
  }

  #follow<Result>(swapping: Promise<Result>): Promise<Result> {
    this.#swap = swapping.catch(ignore).finally(() => {
      this.#swap = null;
    });
    return swapping;
  }

  /** Nothing changes any more; what waits to be removed is left to the next start. Files stay readable. */
  stop(): void {
    this.#isClosed = true;
    for (const { cancel } of this.#deletions.values()) cancel();
    for (const segment of this.#sealed) segment.unmap();
  }

  /** The directory has another name now. */
  movedTo(dir: string): void {
    const replaced = this.#halfSwapped?.old ?? [];
    for (const segment of [...this.#deletions.keys(), ...replaced, ...this.#sealed, this.#active]) {
      for (const file of segment?.files ?? []) file.moved(dir + file.path.slice(this.#dir.length));
    }
  }

  /** Lets go of the descriptors. */
  close(): void {
    assert(this.#isClosed, "files closed that may still change", this.#dir);
    for (const [segment, { snapshot }] of this.#deletions) {
      segment.close();
      snapshot?.close();
    }
    this.#deletions.clear();
    for (const segment of this.#halfSwapped?.old ?? []) segment.close();
    for (const segment of this.#sealed) segment.close();
    this.#active?.close();
    this.#snapshots.close();
  }

  #list(): readonly ReadableSegment[] {
    return this.#active === null ? this.#sealed : [...this.#sealed, this.#active];
  }
}

async function removeFiles(segment: SealedSegment, snapshot: DiskFile | null): Promise<void> {
  await segment.removeLater();
  await snapshot?.removeLater();
}

/** Of a log that is closed without a snapshot of its producers. */
const REPLAY_BYTES_MAX = 16 * 1024;

/** Segments whose files are renamed before others have a turn: four files each. */
const RENAMES_AT_ONCE = 32;

/** Whoever asked for the swap hears of it, and whoever appends of a disk that has latched. */
function ignore(): void {}
