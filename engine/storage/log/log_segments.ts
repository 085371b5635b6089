import { assert } from "../../core/base/assert.ts";
import { INT64_MAX } from "../../core/base/int64.ts";
import { durabilityOf } from "../../core/config/durability.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Cancel } from "../../io/clock.ts";
import type { DiskFile, Soon } from "../../io/disk.ts";
import * as step from "../../io/file_steps.ts";
import type { Steps } from "../../io/file_steps.ts";
import { isCompacted, isOffloaded } from "../../core/config/log_config.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { ActiveSegment, SEGMENT_OFFSET_SPAN_MAX } from "../segment/active_segment.ts";
import type { SegmentSettings } from "../segment/active_segment.ts";
import type { GroupCommit } from "./write/group_commit.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import type { FrozenProducers, ProducerSnapshots } from "../producers/producer_snapshots.ts";
import type { ProducerState } from "../producers/producer_state.ts";
import { countExpired } from "./retention.ts";
import type { RetainedSegment, RetentionBounds } from "./retention.ts";
import type { SealedSegment } from "../segment/sealed_segment.ts";
import type { ReadableSegment } from "../segment/segment.ts";
import { CLEANED_SUFFIX, SWAP_SUFFIX } from "../segment/segment_names.ts";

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
  /** An idle log has no group commit, and asking for it makes one. */
  readonly writing: { readonly commit: GroupCommit };
}

export interface Expired {
  readonly count: number;
  /** Unless the log changes, no further segment expires before this time. */
  readonly nextMs: number;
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

const NO_SEGMENTS: readonly never[] = [];

const SETTINGS = new WeakMap<LogConfig, SegmentSettings>();

/** What of a topic's configs a segment needs. */
export function segmentSettings(config: LogConfig): SegmentSettings {
  if (!SETTINGS.has(config)) SETTINGS.set(config, settingsOf(config));
  return SETTINGS.get(config)!;
}

function settingsOf(config: LogConfig): SegmentSettings {
  const { indexIntervalBytes, preallocate, segmentBytes, segmentIndexBytes } = config;
  const { reserve: growth, syncsBeforeAck } = durabilityOf(config);
  const reserve = preallocate ? "segment" : growth;
  return { indexIntervalBytes, segmentBytes, segmentIndexBytes, reserve, syncsBeforeAck };
}

/**
 * LogSegments: the files of one log, and the changes to their set: the first one, rolls, deletion,
 * compaction.
 *
 *   all   | sealed | sealed | sealed | active | planned | planned |
 *
 * A planned segment takes batches, but has no file until its roll has run.
 *
 * Invariants:
 *  G1  each segment starts where the one before ends
 *  G2  every file and name made or changed here is touched at the group commit, afterwards
 *
 * Owner: one Log, which decides when. Errors: DiskFault; a roll that fails leaves the active segment.
 */
export class LogSegments {
  readonly #environment: LogEnvironment;
  readonly #dir: string;
  readonly #writing: LogSegmentsOptions["writing"];
  readonly #snapshots: ProducerSnapshots;
  #sealed: readonly SealedSegment[];
  #active: ActiveSegment | null;
  /** For reading; replaced when the set changes. */
  #all: readonly ReadableSegment[];
  #rollJitterMs = 0;
  #planned: readonly ActiveSegment[] = NO_SEGMENTS;
  /** Of the retention that waits for the disk. */
  #retention: Promise<unknown> | null = null;
  /** Of the compaction that is putting its segment in place. */
  #swap: Promise<unknown> | null = null;
  /** It was begun, and is to be ended before anything else happens to sealed segments. */
  #halfSwapped: HalfSwap | null = null;
  #isClosed = false;
  /** Segments that have their `.deleted` names and wait to be removed. */
  #deletions: Map<SealedSegment, Deletion> | null = null;
  /** Sealed files that are being trimmed, deletions that are being synced. */
  #releases: Set<Promise<void>> | null = null;
  /** The last one that retention took: the device may not know yet that it is gone. */
  #lastDeleted: SealedSegment | null = null;
  #deletionSync: Promise<void> | null = null;

  constructor(options: LogSegmentsOptions) {
    this.#environment = options.environment;
    this.#dir = options.dir;
    this.#writing = options.writing;
    this.#snapshots = options.snapshots;
    this.#sealed = options.sealed.length > 0 ? options.sealed : NO_SEGMENTS;
    this.#active = options.active;
    this.#all = this.#list();
  }

  get #commit(): GroupCommit {
    return this.#writing.commit;
  }

  /** Null before the first append of a log that has no files yet. */
  get active(): ActiveSegment | null {
    return this.#active;
  }

  /** The one that takes the next batch. */
  get newest(): ActiveSegment | null {
    return this.#planned.length === 0 ? this.#active : this.#planned.at(-1)!;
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
    for (const segment of this.#planned) bytes += segment.sizeBytes;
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
    for (const segment of [this.#active, ...this.#planned]) segment?.configure(segmentSettings(config));
  }

  /** Batches go to a new segment from now on. `start` or `roll` has to follow. */
  plan(baseOffset: Offset, config: LogConfig): void {
    const { clock, disk, random } = this.#environment;
    const settings = segmentSettings(config);
    this.#planned = [...this.#planned, ActiveSegment.plan(disk, this.#dir, baseOffset, settings, clock.wallMs())];
    const jitter = Math.min(config.segmentJitterMs, config.segmentMs);
    this.#rollJitterMs = jitter > 0 ? random.below(jitter) : 0;
  }

  /** Forgets the planned segments, and the batches that are not written. */
  forgetUnwritten(): void {
    for (const segment of this.#planned) segment.close();
    this.#planned = NO_SEGMENTS;
    this.#active?.forgetUnwritten();
  }

  /** The first planned segment gets its file and is the active one, behind `sealed`. */
  *start(sealed: SealedSegment | null = null): Steps {
    yield* this.#planned[0]!.createFile(this.#environment.disk);
    this.#active = this.#planned[0]!;
    this.#planned = this.#planned.length > 1 ? this.#planned.slice(1) : NO_SEGMENTS;
    if (sealed !== null) this.#sealed = [...this.#sealed, sealed];
    this.#all = this.#list();
    this.#commit.touchFile(this.#active.files.log);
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
    const active = this.newest!;
    if (lastOffset - active.baseOffset > SEGMENT_OFFSET_SPAN_MAX) return true;
    if (active.sizeBytes === 0) return false;
    if (active.sizeBytes > config.segmentBytes - batchBytes) return true;
    if (active.indexesAreFull) return true;
    const { maxCompactionLagMs, segmentMs } = config;
    const limitMs = maxCompactionLagMs < segmentMs && isCompacted(config) ? maxCompactionLagMs : segmentMs;
    if (limitMs >= INT64_MAX) return false;
    return active.timeWaitedMs(nowMs, maxTimestamp) > limitMs - this.#rollJitterMs;
  }

  /**
   * Seals the active segment and starts the planned one; `producers` count as they are at this call. Until
   * the next sync covers both files and the directory, nothing in it is acknowledged in mode "commit".
   */
  roll(producers: ProducerState): Steps {
    return this.#roll(this.#snapshots.freezeFinal(producers));
  }

  *#roll(producers: FrozenProducers): Steps {
    const active = this.#active!;
    if (active.sizeBytes === 0) return yield* this.#replaceEmpty(active);
    yield* this.#keepFirstName(active);
    const { hasRoomAhead } = active;
    const sealed = yield* active.seal(this.#environment.indexCache);
    const snapshot = yield* this.#snapshots.take(producers);
    yield* this.start(sealed);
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
  *#keepFirstName(active: ActiveSegment): Steps {
    const { disk, hasPeers } = this.#environment;
    const isNew = this.#sealed.length === 0 && this.#commit.syncedOffset <= active.baseOffset;
    if (hasPeers && isNew && this.#commit.hasUnsyncedNames) yield* step.syncDirectory(disk, this.#dir);
  }

  /** A help, too: a grave error has latched the disk, after any other the blocks go with the file. */
  #giveBackRoom(sealed: SealedSegment): void {
    this.#goOnBeside(sealed.files.log.release(sealed.readableBytes));
  }

  #goOnBeside(work: Promise<void>): void {
    const release = work.catch((error: unknown) => {
      if (!(error instanceof DiskFault)) throw error;
    });
    const releases = (this.#releases ??= new Set()).add(release);
    void release.finally(() => releases.delete(release));
  }

  /** Replaces the empty active segment by the planned one, for a batch that spans the log start. */
  *rebase(): Steps {
    assert(this.#active!.sizeBytes === 0, "a log with batches is rebased", this.#dir);
    yield* this.#replaceEmpty(this.#active!);
    // Recovery would take the old name for the log's end if it outlived the batch that follows.
    yield* step.syncDirectory(this.#environment.disk, this.#dir);
  }

  /** An empty segment gives way to one with another base. */
  *#replaceEmpty(active: ActiveSegment): Steps {
    yield* this.start();
    for (const file of active.files) {
      this.#commit.forgetFile(file);
      yield* step.remove(file);
    }
    this.#commit.touchDirectory(this.#dir);
    active.close();
  }

  /** Removes now what waits for its delay. */
  hurryDeletions(): void {
    for (const { remove, cancel } of [...this.#deletions?.values() ?? []]) {
      cancel();
      remove();
    }
  }

  // Retention

  /** No swap and no other retention begins until it is over. */
  retain<Result>(steps: Steps<Result>): Soon<Result> {
    const running = step.runSoon(steps);
    if (!(running instanceof Promise)) return running;
    const ended = running.finally(() => (this.#retention = null));
    this.#retention = ended.catch(ignore);
    return ended;
  }

  /** Resolves when the retention that runs is over. */
  get retention(): Promise<unknown> | null {
    return this.#retention;
  }

  /** How many of the oldest segments may go, as of the moment when the steps end. */
  *countExpired(boundsNow: () => RetentionBounds & { readonly logEndOffset: Offset }): Steps<Expired> {
    const { disk } = this.#environment;
    const modifiedMs = new Map<ReadableSegment, number>();
    // Each count walks all segments, so each is followed by twice as many loads as the one before.
    for (let loads = 1; !this.#isClosed; loads *= 2) {
      const unknown: ReadableSegment[] = [];
      let lastAskedMs = Infinity;
      const bounds = boundsNow();
      const newestMs = (segment: ReadableSegment): TimestampMs => {
        const isLoaded = segment === this.#active || (segment as SealedSegment).knowsLargest;
        const timestamp = isLoaded ? segment.largestTimestamp().timestamp : -1;
        // The store keeps the records, so a timestamp in the future need not keep them on this disk.
        const isStored = timestamp > bounds.nowMs && isOffloaded(bounds.config);
        // Nor need the stamp of a broker whose clock was wrong, which would keep all later segments too.
        const isStamped = bounds.config.messageTimestampType === "LogAppendTime";
        const isAhead = isStored || (isStamped && timestamp > bounds.nowMs + STAMP_AHEAD_MS_MAX);
        const known = timestamp >= 0 && !isAhead ? timestamp : modifiedMs.get(segment);
        if (known === undefined) unknown.push(segment);
        // Time alone can change which of the two counts.
        lastAskedMs = isAhead ? -Infinity : known ?? Infinity;
        return (known ?? Infinity) as TimestampMs;
      };
      const count = countExpired(this.#retained(bounds.logEndOffset, newestMs), bounds);
      const [segment] = unknown;
      if (segment === undefined) return { count, nextMs: lastAskedMs + bounds.config.retentionMs + 1 };
      const at = this.#all.indexOf(segment);
      if (this.#sealed[at]?.knowsLargest === false) {
        for (const each of this.#sealed.slice(at, at + loads)) {
          if (this.#isClosed || each.knowsLargest) continue;
          // A fault in a later one is told only when retention gets that far.
          yield* each === segment ? each.loadLargest(disk) : step.unlessDiskFault(each.loadLargest(disk));
        }
      } else {
        for (const each of new Set([segment, ...this.#sealed.slice(at, at + loads)])) {
          modifiedMs.set(each, (yield* step.stat(disk, each.file.path))?.modifiedMs ?? Infinity);
        }
      }
    }
    return { count: 0, nextMs: 0 };
  }

  #retained(logEndOffset: Offset, newestMs: (segment: ReadableSegment) => TimestampMs): RetainedSegment[] {
    return this.#all.map((segment, index) => {
      const isLast = segment === this.#active;
      return {
        // Not its own end, which recovery puts behind the last batch that compaction has left.
        endOffset: isLast ? logEndOffset : this.#all[index + 1]!.baseOffset,
        sizeBytes: isLast ? this.#active!.sizeBytes : segment.readableBytes,
        isLast,
        newestMs: () => newestMs(segment),
      };
    });
  }

  /**
   * Takes the `count` oldest sealed segments out; their files are renamed now and removed after
   * `delayMs`. Oldest first, each durably before the next, so that no crash leaves a gap.
   */
  *deleteOldest(count: number, delayMs: number, onDeleted: () => void): Steps {
    assert(count <= this.#sealed.length, "the active segment deleted", count);
    assert(!this.isSwapping, "segments deleted during a swap", this.#dir);
    const { disk } = this.#environment;
    for (let gone = 0; gone < count; gone++) {
      const mustSync = this.#lastDeleted !== null || this.#mayLackSuccessor;
      if (mustSync) yield* step.syncDirectoryLater(disk, this.#dir);
      if (this.#isClosed) return;
      const segment = this.#sealed[0]!;
      // Part of the log until its files have their other names: one that went before it would leave a gap.
      yield* this.#takeAway(segment, true, delayMs);
      this.#lastDeleted = segment;
      this.#sealed = this.#sealed.slice(1);
      this.#all = this.#list();
      if (this.#isClosed) return;
      onDeleted();
    }
    this.#syncDeletion();
  }

  /** A power cut that kept a segment's deletion, but not the next one's name, would reset the offsets. */
  get #mayLackSuccessor(): boolean {
    return this.#all[1]!.baseOffset >= this.#commit.syncedOffset && this.#commit.hasUnsyncedNames;
  }

  /**
   * The next deletion may be due long after, with no append between them. If this fails, that syncs first.
   */
  #syncDeletion(): void {
    const last = this.#lastDeleted;
    const onSynced = (): void => {
      if (this.#lastDeleted === last) this.#lastDeleted = null;
    };
    const sync = this.#environment.disk.syncDirectoryLater(this.#dir).then(onSynced, ignore).then(() => {
      if (this.#deletionSync === sync) this.#deletionSync = null;
    });
    this.#deletionSync = sync;
    this.#goOnBeside(sync);
  }

  /** While the device is told of the last deletion: the next one would begin with an fsync of its own. */
  get deletionSync(): Promise<void> | null {
    return this.#deletionSync;
  }

  /** Its files are renamed now and removed after `delayMs`. May be repeated after a DiskFault. */
  *#takeAway(segment: SealedSegment, withSnapshot: boolean, delayMs: number): Steps {
    const { clock, disk } = this.#environment;
    let snapshot: DiskFile | null = null;
    try {
      yield* segment.markDeleted(disk);
      if (withSnapshot) snapshot = yield* this.#snapshots.markDeleted(segment.baseOffset);
    } finally {
      if (!this.#isClosed) this.#commit.touchDirectory(this.#dir);
    }
    // Not earlier: files that the disk did not rename are still needed, and so are their syncs.
    for (const file of segment.files) this.#commit.forgetFile(file);
    if (snapshot !== null) this.#commit.forgetFile(snapshot);
    const remove = () => {
      this.#deletions?.delete(segment);
      // The next start removes it, as it does what a fault leaves.
      if (disk.fault === null) this.#goOnBeside(removeFiles(segment, snapshot));
    };
    const cancel = this.#isClosed ? ignore : clock.after(delayMs, remove);
    (this.#deletions ??= new Map()).set(segment, { snapshot, remove, cancel });
  }

  // Compaction

  /** Until then no other change of the sealed segments but a roll. */
  get isSwapping(): boolean {
    return this.#swap !== null || this.#halfSwapped !== null;
  }

  /** `ended` has nothing to wait for, and no swap is half done. */
  get isQuiet(): boolean {
    return this.#retention === null && !this.isSwapping && (this.#releases?.size ?? 0) === 0;
  }

  /** For a log whose files are all fsynced, and that has no write path. Readers keep the handles that they hold. */
  closeIdleFiles(): void {
    this.#snapshots.close();
    this.#active?.shrink();
    for (const segment of this.#sealed) segment.files.closeIdle();
  }

  /** Resolves when what goes on beside the loop has ended, however it did: a swap, files being trimmed. */
  async ended(): Promise<void> {
    await this.#swap;
    if (this.#retention !== null) await this.#retention;
    await Promise.all(this.#releases ?? []);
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
    await step.runSoon(cleaned.moveOn(disk, CLEANED_SUFFIX, SWAP_SUFFIX));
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
      await step.runSoon(this.#takeAway(segment, !isFirst, delayMs));
      old.shift();
      if (this.#isClosed) return;
    }
    await disk.syncDirectoryLater(this.#dir);
    if (this.#isClosed) return;
    await step.runSoon(cleaned.moveOn(disk, SWAP_SUFFIX, ""));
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
    for (const { cancel } of this.#deletions?.values() ?? []) cancel();
    for (const segment of this.#sealed) segment.unmap();
  }

  /** The directory has another name now. */
  movedTo(dir: string): void {
    const replaced = this.#halfSwapped?.old ?? [];
    for (const segment of [...this.#deletions?.keys() ?? [], ...replaced, ...this.#sealed, this.#active]) {
      for (const file of segment?.files ?? []) file.moved(dir + file.path.slice(this.#dir.length));
    }
  }

  /** Lets go of the descriptors. */
  close(): void {
    assert(this.#isClosed, "files closed that may still change", this.#dir);
    for (const [segment, { snapshot }] of this.#deletions ?? []) {
      segment.close();
      snapshot?.close();
    }
    this.#deletions = null;
    for (const segment of this.#halfSwapped?.old ?? []) segment.close();
    for (const segment of this.#sealed) segment.close();
    for (const segment of [this.#active, ...this.#planned]) segment?.close();
    this.#snapshots.close();
  }

  #list(): readonly ReadableSegment[] {
    return this.#active === null ? this.#sealed : (this.#sealed as readonly ReadableSegment[]).concat(this.#active);
  }
}

async function removeFiles(segment: SealedSegment, snapshot: DiskFile | null): Promise<void> {
  await segment.removeLater();
  await snapshot?.removeLater();
}

/** The clocks of healthy nodes differ by less. */
const STAMP_AHEAD_MS_MAX = 3_600_000;

/** Segments whose files are renamed before others have a turn: four files each. */
const RENAMES_AT_ONCE = 32;
