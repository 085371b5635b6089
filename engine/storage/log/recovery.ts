import { runNow } from "../../io/file_steps.ts";
import { RunScan } from "../../../native/scan.ts";
import { assert } from "../../core/base/assert.ts";
import { decide } from "../../core/base/decision_table.ts";
import { isZeros } from "../../core/base/zeros.ts";
import type { DiskFile } from "../../io/disk.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { BATCH_HEADER_BYTES } from "../../core/model/record_batch.ts";
import { scans } from "../../io/scans.ts";
import { ActiveSegment } from "../segment/active_segment.ts";
import type { SegmentSettings } from "../segment/active_segment.ts";
import { EPOCH_CHECKPOINT_FILE, parseEpochCheckpoint } from "./epoch_checkpoint.ts";
import { EpochHistory } from "./epoch_history.ts";
import type { EpochEntry } from "./epoch_history.ts";
import { EpochMender } from "./epoch_mender.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import type { ScanOutcome } from "./log_scan.ts";
import { OFFSET_ENTRY_BYTES, entryPosition } from "../segment/offset_index.ts";
import { replayProducers } from "../producers/producer_replay.ts";
import { ProducerSnapshots } from "../producers/producer_snapshots.ts";
import { ProducerState } from "../producers/producer_state.ts";
import { settleFiles } from "./recovery_files.ts";
import type { LogListing, SegmentListing } from "./recovery_files.ts";
import type { ReadableSegment } from "../segment/segment.ts";
import { SealedSegment } from "../segment/sealed_segment.ts";
import { SegmentFiles } from "../segment/segment_files.ts";
import { LOG_SUFFIX, segmentPath } from "../segment/segment_names.ts";
import { SEGMENT_OPENINGS } from "./segment_opening.ts";
import type { SegmentOpening } from "./segment_opening.ts";
import { rebuildSegment, startRebuild } from "./segment_recovery.ts";
import { MISSING_SEGMENT, missingParts, surveyBreak } from "./log_survey.ts";
import type { LogPreview, SegmentNames, Stop, SurveyedLog } from "./log_survey.ts";
import { unshare } from "./unshare.ts";
import { rewriteSegment } from "./unwritten_pages.ts";
import { LogDamaged, verdictOn } from "./verdict.ts";
import type { Evidence } from "./verdict.ts";
import type { RunEnd } from "./run_end.ts";

export interface RecoveryOptions {
  readonly environment: LogEnvironment;
  readonly dir: string;
  /** See LogPolicy. */
  readonly isRaft?: boolean;
  readonly settings: SegmentSettings;
  /** Compaction leaves gaps between offsets; elsewhere a gap is a loss. */
  readonly isCompacted: boolean;
  /** The log may start before its first segment. */
  readonly isTiered?: boolean;
  /** See LogOptions. */
  readonly isStartKnown?: boolean;
  /** See LogOptions. */
  readonly compactedBelow?: number;
  readonly runEnd: RunEnd;
  readonly recoveryPoint: Offset;
  readonly logStartOffset: Offset;
  /** See LogOptions. */
  readonly evidence?: Evidence;
  readonly fsyncedOffset?: number;
  readonly preview?: LogPreview | undefined;
}

/** What opening found and did; plain data for the log lines of the caller. */
export interface RecoveryReport {
  readonly scannedSegments: number;
  readonly scannedBytes: number;
  /** Bytes of batches cut off a torn tail; space reserved and never written does not count. */
  readonly truncatedBytes: number;
  readonly deletedSegments: number;
  /** Batches whose leader epoch was damaged, and is right again. */
  readonly mendedEpochs: number;
  readonly notes: readonly string[];
}

export interface RecoveredLog {
  readonly sealed: SealedSegment[];
  /** Null: there is no segment; the first append makes one at `logEndOffset`. */
  readonly active: ActiveSegment | null;
  readonly logStartOffset: Offset;
  readonly logEndOffset: Offset;
  readonly producers: ProducerState;
  readonly snapshots: ProducerSnapshots;
  readonly epochs: EpochHistory;
  /** The epochs differ from their file. */
  readonly epochsChanged: boolean;
  /** Log files that were scanned: their end may not be on the device. */
  readonly scannedLogs: readonly DiskFile[];
  /** Sealed segments beyond the recovery point that were not scanned: the device may lack them. */
  readonly remembered: readonly SealedSegment[];
  /** Indexes of sealed segments and snapshots that recovery wrote. */
  readonly writtenFiles: readonly DiskFile[];
  /** Indexes beyond the recovery point, changed or not: whoever was killed may not have synced them. */
  readonly indexFiles: readonly DiskFile[];
  readonly namesChanged: boolean;
  readonly report: RecoveryReport;
}

/**
 * Opens the files of one log. After a clean stop nothing is read but the end of the last segment and the
 * newest snapshot. After any other stop:
 *
 *   segments   | 0 | 1 | 2 | 3 |
 *                     s ^ recovery point: 0 is taken as it is, 2 and 3 are scanned, and 1 from s on:
 *                     ` the newest snapshot within it, below which its indexes are on the device
 *
 * When only the process died, the scan starts at the newest whole snapshot, wherever that is: it was written
 * after what it vouches for (LogSegments.remember). Of sealed segments before it the end is looked at.
 *
 * A segment whose index is missing or not to be believed is scanned wholly, too. At the first batch that
 * is not whole, undamaged and in order, verdict.ts decides. Only at a torn tail does the log end: later
 * segments are removed, durably, and only then is the file cut, so that a crash in between leaves nothing
 * that looks whole with a hole in it. Every step may be repeated.
 *
 * Throws DiskFault, and LogDamaged before any record is removed.
 */
export function recoverLog(options: RecoveryOptions): RecoveredLog {
  return new LogRecovery(options).run();
}

const NOTHING_DONE: RecoveryReport = {
  scannedSegments: 0,
  scannedBytes: 0,
  truncatedBytes: 0,
  deletedSegments: 0,
  mendedEpochs: 0,
  notes: [],
};

/** Its rows are large, and one recovery runs at a time. */
let sharedScan: RunScan | null = null;

class LogRecovery {
  readonly #options: RecoveryOptions;
  readonly #listing: LogListing;
  readonly #producers: ProducerState;
  readonly #snapshots: ProducerSnapshots;
  readonly #epochs: EpochHistory;
  readonly #storedEpochs: EpochHistory["entries"];
  readonly #mender: EpochMender;
  readonly #notes: string[] = [];
  readonly #sealed: SealedSegment[] = [];
  #active: ActiveSegment | null = null;
  readonly #scannedLogs: DiskFile[] = [];
  readonly #remembered: SealedSegment[] = [];
  /** Only the process died, and from here on the log has to be scanned. */
  readonly #rememberedUpTo: Offset | null;
  /** Producer state has all below, up to where the last scanned segment gives way to the next. */
  #scannedUpTo: Offset = 0 as Offset;
  readonly #writtenFiles: DiskFile[] = [];
  readonly #indexFiles: DiskFile[] = [];
  #namesChanged: boolean;
  #isEpochFileDamaged = false;
  #scannedBytes = 0;
  /** The state began empty at the log start. */
  #lacksDeletedProducers = false;
  #truncatedBytes = 0;
  #deletedSegments = 0;
  /** Null: the log has no directory. */
  #surveyed: SurveyedLog | null = null;

  constructor(options: RecoveryOptions) {
    this.#options = options;
    const { disk, producerExpirationMs } = options.environment;
    this.#listing = settleFiles(disk, options.dir, (names) => this.#requireSegments(names), options.preview?.files);
    this.#notes.push(...this.#listing.notes);
    this.#namesChanged = this.#listing.changed;
    this.#producers = new ProducerState(producerExpirationMs);
    this.#snapshots = new ProducerSnapshots(
      options.environment,
      options.dir,
      this.#listing.snapshotOffsets,
      scans().crc32c,
    );
    this.#rememberedUpTo = options.runEnd === "killed" ? this.#snapshots.newestWhole() : null;
    this.#epochs = this.#loadEpochs();
    this.#storedEpochs = this.#epochs.entries;
    this.#mender = new EpochMender({
      environment: options.environment,
      stored: new EpochHistory(this.#storedEpochs),
      isMetadata: options.isRaft === true,
    });
  }

  run(): RecoveredLog {
    try {
      this.#loadSegments();
      this.#requireUndamaged(this.#active?.nextOffset ?? this.#options.logStartOffset, null);
    } catch (error) {
      for (const each of [...this.#sealed, this.#active, this.#snapshots, ...this.#scannedLogs]) each?.close();
      throw error;
    }
    const { logStartOffset, logEndOffset } = this.#settleBounds();
    this.#settleProducers(logStartOffset, logEndOffset);
    this.#epochs.truncateFromEnd(logEndOffset);
    this.#epochs.truncateFromStart(logStartOffset);
    const localStart = Math.max(logStartOffset, this.#firstBase) as Offset;
    if (this.#epochs.entries.length > 0) this.#reachBack(localStart);
    else this.#readEpochs(localStart);
    const notes = [...this.#notes, ...this.#mender.notes];
    return {
      sealed: this.#sealed,
      active: this.#active,
      logStartOffset,
      logEndOffset,
      producers: this.#producers,
      snapshots: this.#snapshots,
      epochs: this.#epochs,
      epochsChanged: this.#isEpochFileDamaged || this.#epochs.entries !== this.#storedEpochs,
      scannedLogs: this.#scannedLogs,
      remembered: this.#remembered,
      writtenFiles: this.#writtenFiles,
      indexFiles: this.#indexFiles,
      namesChanged: this.#namesChanged,
      report: this.#scannedLogs.length + notes.length === 0 ? NOTHING_DONE : {
        scannedSegments: this.#scannedLogs.length,
        scannedBytes: this.#scannedBytes,
        truncatedBytes: this.#truncatedBytes,
        deletedSegments: this.#deletedSegments,
        mendedEpochs: this.#mender.notes.length,
        notes,
      },
    };
  }

  #requireSegments(names: SegmentNames): void {
    const { dir, environment: { disk, scanner }, evidence, isCompacted, preview } = this.#options;
    this.#surveyed = { ...names, disk, scanner, dir, isCompacted, preview };
    const [stop] = evidence === undefined ? [] : missingParts(this.#surveyed, evidence);
    if (stop !== undefined) this.#requireUndamaged(stop.endOffset, stop);
  }

  #requireUndamaged(endOffset: number, stop: Stop | null): void {
    const { dir, evidence } = this.#options;
    if (evidence === undefined || this.#surveyed === null) return;
    const scanned = stop === null ? { endOffset, broken: null } : surveyBreak(this.#surveyed, stop);
    const verdict = verdictOn(scanned, evidence);
    if (verdict.kind === "damaged") throw new LogDamaged(dir, verdict);
  }

  /** A history that begins after the log does is led back to its first batch. */
  #reachBack(logStartOffset: Offset): void {
    const first = this.#epochs.entries[0];
    if (first === undefined || first.startOffset <= logStartOffset) return;
    for (const { epoch, startOffset } of this.#epochsBefore(first, logStartOffset).reverse()) {
      this.#epochs.reachBack(epoch, startOffset);
    }
  }

  /** Reads headers up to the first of that epoch. */
  #epochsBefore(first: EpochEntry, logStartOffset: Offset): EpochEntry[] {
    const { scanner } = this.#options.environment;
    const found: EpochEntry[] = [];
    for (const { file } of this.#kept()) {
      scanner.start(file, 0, file.size());
      while (scanner.next()) {
        const { baseOffset, lastOffset, leaderEpoch: epoch } = scanner;
        if (lastOffset < logStartOffset) continue;
        const last = found.at(-1);
        if (last === undefined) found.push({ epoch, startOffset: logStartOffset });
        else if (epoch > last.epoch) found.push({ epoch, startOffset: baseOffset });
        if (epoch < 0 || epoch >= first.epoch || lastOffset >= first.startOffset) return found;
      }
    }
    return found;
  }

  /**
   * The history began where the log started by then, beyond all that is left of it: what was deleted is back,
   * and what followed is lost. Or its file is damaged or missing.
   */
  #readEpochs(logStartOffset: Offset): void {
    const { scanner } = this.#options.environment;
    for (const { file } of this.#kept()) {
      scanner.start(file, 0, file.size());
      while (scanner.next()) {
        const { baseOffset, lastOffset, leaderEpoch } = scanner;
        if (lastOffset < logStartOffset || leaderEpoch <= this.#epochs.latestEpoch) continue;
        this.#epochs.assign(leaderEpoch, Math.max(baseOffset, logStartOffset) as Offset);
      }
    }
  }

  get #firstBase(): Offset {
    return this.#listing.segments[0]?.baseOffset ?? this.#options.logStartOffset;
  }

  #loadSegments(): void {
    const { segments } = this.#listing;
    const scanFrom = this.#options.runEnd === "clean" ? Infinity : this.#floorIndex();
    for (let index = 0; index < segments.length; index++) {
      const listing = segments[index]!;
      const hasIndexes = listing.hasOffsetIndex && listing.hasTimeIndex;
      if (!hasIndexes) this.#notes.push(`${this.#logPath(listing)}: an index was missing`);
      const nextBase = segments[index + 1]?.baseOffset ?? null;
      const opening = decide(SEGMENT_OPENINGS, {
        hasIndexes,
        isDurable: index < scanFrom,
        isLast: nextBase === null,
        isRemembered: nextBase !== null && nextBase <= (this.#rememberedUpTo ?? 0),
      });
      if (this.#takeUnscanned(opening, listing, nextBase) || this.#rebuild(listing, nextBase)) continue;
      this.#deletedSegments = segments.length - index - 1;
      return;
    }
  }

  /** False: the segment has to be scanned. */
  #takeUnscanned(opening: SegmentOpening, listing: SegmentListing, nextBase: Offset | null): boolean {
    switch (opening) {
      case "scan": return false;
      case "reopen": return (this.#active = this.#takeActive(listing)) !== null;
      case "check end": return this.#takeRemembered(listing, nextBase!);
      case "trust":
        this.#sealed.push(this.#takeSealed(listing, nextBase!));
        return true;
    }
  }

  #takeRemembered(listing: SegmentListing, nextBase: Offset): boolean {
    const segment = this.#takeSealed(listing, nextBase);
    if (this.#readEnd(segment.files, segment.readableBytes) !== nextBase) {
      segment.close();
      return false;
    }
    this.#sealed.push(segment);
    this.#remembered.push(segment);
    this.#noteIndexes(segment.files, listing.hasTxnIndex);
    return true;
  }

  /**
   * The segment that holds the last offset below the recovery point. One that ends there may have been sealed
   * after the point was noted: not cut yet on the device, its indexes unfinished.
   */
  #floorIndex(): number {
    const { segments } = this.#listing;
    let index = segments.length - 1;
    while (index > 0 && segments[index]!.baseOffset >= this.#options.recoveryPoint) index--;
    return index;
  }

  #takeSealed(listing: SegmentListing, nextOffset: Offset): SealedSegment {
    const { disk, indexCache } = this.#options.environment;
    const files = new SegmentFiles(disk, this.#options.dir, listing.baseOffset);
    const end = this.#options.preview?.ends.get(listing.baseOffset);
    return new SealedSegment({
      files,
      cache: indexCache,
      nextOffset,
      sizeBytes: end?.sizeBytes ?? disk.fileSize(this.#logPath(listing)),
      hasTxnIndex: listing.hasTxnIndex,
    });
  }

  /** The last segment after a clean stop; null when its end is not what a clean stop leaves. */
  #takeActive(listing: SegmentListing): ActiveSegment | null {
    const { environment, dir, settings } = this.#options;
    const files = new SegmentFiles(environment.disk, dir, listing.baseOffset);
    const sizeBytes = files.log.size();
    const nextOffset = this.#readEnd(files, sizeBytes);
    // A clean stop leaves the recovery point at the end, and no checksum covers the offset that says otherwise.
    const durableOffset = this.#options.evidence?.durableOffset ?? 0;
    if (nextOffset === null || (durableOffset > listing.baseOffset && nextOffset > durableOffset)) {
      this.#notes.push(`${files.log.path}: does not end as a clean stop leaves it, so it is scanned`);
      return null;
    }
    const stored = { sizeBytes, nextOffset, hasTxnIndex: listing.hasTxnIndex };
    const nowMs = environment.clock.wallMs();
    return ActiveSegment.reopen(files, settings, nowMs, stored);
  }

  /** The offset after the last batch, found from the last index entry on; null when that is damaged. */
  #readEnd(files: SegmentFiles, sizeBytes: number): Offset | null {
    if (sizeBytes === 0) return files.baseOffset;
    const indexBytes = files.offsetIndex.size();
    if (indexBytes % OFFSET_ENTRY_BYTES !== 0) return null;
    let position = 0;
    if (indexBytes > 0) {
      const entry = new Uint8Array(OFFSET_ENTRY_BYTES);
      files.offsetIndex.read(entry, 0, entry.length, indexBytes - entry.length);
      position = entryPosition(entry, 0);
      if (position <= 0 || position >= sizeBytes) return null;
    }
    const { scanner } = this.#options.environment;
    scanner.start(files.log, position, sizeBytes);
    let nextOffset: Offset | null = null;
    while (scanner.next()) nextOffset = (scanner.lastOffset + 1) as Offset;
    return scanner.ended === "end" && nextOffset !== null && nextOffset > files.baseOffset
      ? nextOffset
      : null;
  }

  /**
   * Scans a segment and builds everything anew. False: the log ends here, because its bytes do or, where
   * offsets may not be missing, because the next segment (null: none) does not follow on.
   */
  #rebuild(listing: SegmentListing, nextBase: Offset | null): boolean {
    const { dir, environment, fsyncedOffset, isCompacted, recoveryPoint, runEnd, settings } = this.#options;
    sharedScan ??= new RunScan();
    const context = {
      environment,
      dir,
      settings,
      producers: this.#producers,
      epochs: this.#epochs,
      mender: this.#mender,
      scan: sharedScan,
      nowMs: environment.clock.wallMs(),
      isRemembered: this.#rememberedUpTo !== null,
      nextBase,
      durableOffset: this.#options.evidence?.durableOffset ?? 0,
      // A replica fetches a batch again that it has cut off, but never those in a gap.
      gapsBelow: environment.hasPeers && !isCompacted ? recoveryPoint : Infinity,
    };
    const isFirst = runEnd !== "clean" && this.#scannedLogs.length === 0;
    const resumeAt = isFirst ? this.#resumeWithin(listing.baseOffset, nextBase) : null;
    let segment = startRebuild(context, listing, resumeAt);
    if (!this.#placeProducers(segment)) {
      segment = startRebuild(context, listing, null);
      this.#placeProducers(segment);
    }
    const from = segment.sizeBytes;
    const nextPath = nextBase === null ? null : segmentPath(dir, nextBase, LOG_SUFFIX);
    this.#mender.begin(segment.files.log, segment.nextOffset, nextPath);
    const { outcome, isDense } = rebuildSegment(context, segment);
    this.#scannedLogs.push(segment.files.log);
    this.#scannedUpTo = nextBase ?? segment.nextOffset;
    this.#scannedBytes += outcome.validBytes - from;
    let endsHere = outcome.reason !== null;
    const truncatedBefore = this.#truncatedBytes;
    if (outcome.reason !== null) {
      this.#noteTruncation(segment, outcome, outcome.reason, nextBase === null);
    } else if (nextBase !== null && this.#isLoss(segment.nextOffset, nextBase, isDense)) {
      endsHere = true;
      this.#notes.push(`${segment.file.path}: offsets ${segment.nextOffset} to ${nextBase} are lost`);
    }
    if (endsHere || nextBase === null) {
      this.#active = segment;
      const { baseOffset, nextOffset: endOffset } = segment;
      const stop = { baseOffset, endOffset, position: outcome.validBytes, reason: outcome.reason ?? MISSING_SEGMENT };
      this.#requireUndamaged(endOffset, nextBase !== null || this.#truncatedBytes > truncatedBefore ? stop : null);
      if (unshare(environment.disk, dir, this.#logPath(listing))) environment.disk.closeIdle();
    }
    if (endsHere) this.#removeSegmentsAfter(listing.baseOffset);
    if (fsyncedOffset !== undefined) rewriteSegment(segment, outcome.validBytes, { fsyncedOffset, runEnd });
    if (this.#truncatedBytes > truncatedBefore) {
      // Durably, too: or another loss of power brings single batches back among those that are written there.
      segment.files.log.truncate(outcome.validBytes);
      segment.files.log.syncNow();
    }
    const changed = segment.assumeWritten(outcome.fileBytes, listing.hasTxnIndex);
    this.#namesChanged ||= changed.length > 0;
    const indexes = this.#noteIndexes(segment.files, listing.hasTxnIndex || segment.hasTxnIndex);
    if (segment !== this.#active) {
      this.#writtenFiles.push(...changed);
      this.#sealed.push(runNow(segment.seal(environment.indexCache, nextBase!)));
      // The next start trusts these indexes as soon as they have their names, also after a power cut.
      if (runEnd === "clean" || nextBase! <= recoveryPoint) for (const file of indexes) file.syncNow();
    }
    return !endsHere;
  }

  #noteIndexes({ offsetIndex, timeIndex, txnIndex }: SegmentFiles, hasTxnIndex: boolean): DiskFile[] {
    const files = hasTxnIndex ? [offsetIndex, timeIndex, txnIndex] : [offsetIndex, timeIndex];
    this.#indexFiles.push(...files);
    return files;
  }

  /** The snapshot within a segment below which nothing need be scanned. */
  #resumeWithin(baseOffset: Offset, nextBase: Offset | null): Offset | null {
    const known = this.#rememberedUpTo;
    if (known !== null) return known > baseOffset && known < (nextBase ?? Infinity) ? known : null;
    // The snapshot of a roll does not vouch for the indexes that were finished beside it.
    const vouchedUpTo = Math.min(this.#options.recoveryPoint, (nextBase ?? Infinity) - 1) as Offset;
    return this.#snapshots.newestReadable(baseOffset, vouchedUpTo);
  }

  /**
   * A hole above the recovery point: a file reached the device, and the one before it did not. A replica
   * compacts only below that point, and would never fetch what is missing in a hole.
   */
  #isLoss(endOffset: Offset, nextBase: Offset, isDense: boolean): boolean {
    const { compactedBelow = Infinity, isCompacted, recoveryPoint, runEnd } = this.#options;
    if (endOffset >= nextBase || endOffset < recoveryPoint) return false;
    return isCompacted ? runEnd !== "clean" && runEnd !== "killed" && endOffset >= compactedBelow : isDense;
  }

  /** Producer state as it was where the scan of `segment` goes on. False: its kept part is damaged. */
  #placeProducers(segment: ActiveSegment): boolean {
    const logStart = this.#startOffset();
    const upTo = segment.nextOffset;
    let isWhole = true;
    if (this.#scannedLogs.length > 0 && this.#scannedUpTo === upTo) {
      this.#producers.advanceTo(upTo);
    } else {
      // What a crash left above may tell of batches that are gone.
      if (this.#options.runEnd !== "clean") this.#snapshots.doubtAbove(upTo);
      isWhole = this.#loadProducers(logStart, upTo, [...this.#sealed, segment]);
    }
    if (segment.baseOffset === upTo && upTo > logStart) this.#takeSnapshot();
    return isWhole || upTo === segment.baseOffset;
  }

  /** False: damage hid some batches from the state. */
  #loadProducers(from: Offset, upTo: Offset, segments: readonly ReadableSegment[]): boolean {
    const { expiry, scanner } = this.#options.environment;
    this.#notes.push(...this.#snapshots.load(this.#producers, from, upTo, expiry.earliestMs()));
    this.#lacksDeletedProducers = from > 0 && this.#producers.endOffset === from;
    const isWhole = replayProducers(this.#producers, segments, scanner, upTo);
    if (!isWhole) this.#notes.push(`${this.#options.dir}: damage hid batches from producer state`);
    return isWhole;
  }

  #kept(): ReadableSegment[] {
    return this.#active === null ? this.#sealed : [...this.#sealed, this.#active];
  }

  #takeSnapshot(): void {
    const file = runNow(this.#snapshots.take(this.#snapshots.freezeFinal(this.#producers)));
    if (file === null) return;
    this.#writtenFiles.push(file);
    this.#namesChanged = true;
  }

  #noteTruncation(
    segment: ActiveSegment,
    outcome: ScanOutcome,
    reason: string,
    isLast: boolean,
  ): void {
    const { path } = segment.file;
    const { validBytes, fileBytes } = outcome;
    const writtenBytes = isLast ? endOfWritten(segment.files.log, validBytes, fileBytes) : fileBytes;
    if (isLast && writtenBytes === validBytes) {
      this.#notes.push(`${path}: ${fileBytes - validBytes} preallocated bytes truncated, never written`);
      return;
    }
    // A batch may end with a few zeros of its own.
    const tornEnd = fileBytes - writtenBytes < BATCH_HEADER_BYTES ? fileBytes : writtenBytes;
    this.#truncatedBytes += tornEnd - validBytes;
    this.#notes.push(
      `${path}: truncated at byte ${validBytes} of ${fileBytes}, ` +
        `next offset ${segment.nextOffset}: ${reason}`,
    );
  }

  /** Durably, before the caller cuts the file that they would no longer follow on. */
  #removeSegmentsAfter(baseOffset: Offset): void {
    const { environment, dir } = this.#options;
    const later = this.#listing.segments.filter((each) => each.baseOffset > baseOffset);
    if (later.length === 0) return;
    for (const listing of later) {
      for (const file of new SegmentFiles(environment.disk, dir, listing.baseOffset)) file.remove();
      this.#notes.push(`${this.#logPath(listing)} removed: the log ends before it`);
    }
    environment.disk.syncDirectory(dir);
  }

  #startOffset(): Offset {
    const { isStartKnown = false, isTiered = false, logStartOffset } = this.#options;
    return isTiered || isStartKnown ? logStartOffset : Math.max(logStartOffset, this.#firstBase) as Offset;
  }

  /** A log that ends below its start holds nothing that may be read: it starts over, empty. */
  #settleBounds(): { logStartOffset: Offset; logEndOffset: Offset } {
    const logStartOffset = this.#startOffset();
    const logEndOffset = this.#active?.nextOffset ?? logStartOffset;
    if (logEndOffset >= logStartOffset) return { logStartOffset, logEndOffset };
    this.#notes.push(
      `${this.#options.dir}: ends at ${logEndOffset}, below its start ${logStartOffset}: emptied`,
    );
    const segments = [...this.#sealed, this.#active!];
    this.#deletedSegments += segments.length;
    for (const segment of segments.toReversed()) {
      segment.close();
      for (const file of new SegmentFiles(
        this.#options.environment.disk,
        this.#options.dir,
        segment.baseOffset,
      )) file.remove();
    }
    this.#sealed.length = 0;
    this.#active = null;
    this.#scannedLogs.length = 0;
    this.#remembered.length = 0;
    this.#writtenFiles.length = 0;
    this.#indexFiles.length = 0;
    this.#namesChanged = true;
    this.#snapshots.removeAbove(0 as Offset);
    return { logStartOffset, logEndOffset: logStartOffset };
  }

  #settleProducers(logStartOffset: Offset, logEndOffset: Offset): void {
    this.#snapshots.removeAbove(logEndOffset);
    const storedFrom = Math.min(logStartOffset, this.#kept()[0]?.baseOffset ?? logStartOffset) as Offset;
    this.#snapshots.removeUpTo((storedFrom - 1) as Offset);
    const bases = this.#kept().map((segment) => segment.baseOffset);
    this.#snapshots.removeStrays(new Set(bases), bases.at(-1) ?? logStartOffset);
    const scannedToEnd = this.#scannedLogs.length > 0 && this.#producers.endOffset === logEndOffset;
    if (!scannedToEnd) this.#loadProducers(logStartOffset, logEndOffset, this.#kept());
    assert(this.#producers.endOffset === logEndOffset, "producer state of another end");
    if (this.#lacksDeletedProducers) this.#producers.adopt(this.#producersAt(storedFrom, logStartOffset));
    // None at the end: within the active segment a snapshot vouches for the index, which is not synced.
    this.#snapshots.removeDoubted();
  }

  /** A client may still repeat a batch that has been read and deleted. */
  #producersAt(storedFrom: Offset, logStartOffset: Offset): ProducerState {
    const { expiry, producerExpirationMs, scanner } = this.#options.environment;
    const producers = new ProducerState(producerExpirationMs);
    this.#snapshots.load(producers, (storedFrom - 1) as Offset, logStartOffset, expiry.earliestMs());
    producers.advanceTo(Math.max(producers.endOffset, storedFrom) as Offset);
    replayProducers(producers, this.#kept(), scanner, logStartOffset);
    return producers;
  }

  #loadEpochs(): EpochHistory {
    if (!this.#listing.isThere) return new EpochHistory([]);
    const path = `${this.#options.dir}/${EPOCH_CHECKPOINT_FILE}`;
    const bytes = this.#options.environment.disk.readAll(path);
    if (bytes === null) return new EpochHistory([]);
    const stored = parseEpochCheckpoint(bytes);
    // A file that was cut inside its last number still parses.
    if (stored.ok && (bytes.at(-1) ?? NEWLINE) === NEWLINE) return new EpochHistory(stored.value);
    this.#notes.push(`${path} ignored: ${stored.ok ? "its last line is cut" : stored.reason}`);
    // Even when no record is left to name an epoch: Kafka would not start on such a file.
    this.#isEpochFileDamaged = true;
    return new EpochHistory([]);
  }

  #logPath(listing: SegmentListing): string {
    return segmentPath(this.#options.dir, listing.baseOffset, LOG_SUFFIX);
  }
}

const NEWLINE = 0x0a;
const ZERO_CHUNK_BYTES = 64 * 1024;

/** Where the zeros at the end of [start, end) begin: that space was reserved and never written. */
function endOfWritten(file: DiskFile, start: number, end: number): number {
  const chunk = new Uint8Array(Math.min(ZERO_CHUNK_BYTES, end - start));
  for (let to = end; to > start; to -= chunk.length) {
    const from = Math.max(start, to - chunk.length);
    let count = file.read(chunk, 0, to - from, from);
    if (isZeros(chunk.subarray(0, count))) continue;
    while (count > 0 && chunk[count - 1] === 0) count--;
    if (count > 0) return from + count;
  }
  return start;
}
