import type { BatchScan } from "../../../native/scan.ts";
import type { Disk, DiskFile } from "../../io/disk.ts";
import { DiskFault } from "../../core/model/errors.ts";
import * as batch from "../../core/model/record_batch.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { frameReason, walkBatches } from "./check_batches.ts";
import type { BatchTools, CheckedBatch, Damage } from "./check_batches.ts";
import type { CheckReport } from "./check_report.ts";
import { SegmentIndexes, hasPresizedIndex } from "./check_segment_indexes.ts";
import { LogContinuity } from "./check_state.ts";
import { isUnwritten } from "./unwritten.ts";
import { FileWindow } from "./check_window.ts";
import { endTransactionMarker } from "../../storage/segment/control_record.ts";
import {
  EPOCH_CHECKPOINT_FILE,
  formatEpochCheckpoint,
  parseEpochCheckpoint,
} from "../../storage/log/epoch_checkpoint.ts";
import type { EpochLine } from "../../storage/log/epoch_checkpoint.ts";
import { parseProducerSnapshot } from "../../storage/producers/producer_snapshot.ts";
import type { ProducerSnapshotEntry } from "../../storage/producers/producer_snapshot.ts";
import { LOG_SUFFIX, SNAPSHOT_SUFFIX, parseSegmentFileName, segmentPath } from "../../storage/segment/segment_names.ts";
import type { SegmentFileName } from "../../storage/segment/segment_names.ts";

export interface PartitionCheck {
  readonly disk: Disk;
  readonly dir: string;
  readonly tools: BatchTools;
  readonly report: CheckReport;
  /** The last stop was clean, and nothing has written since: then everything must be in its place. */
  readonly isClean: boolean;
  /** Everything below was synced: damage there is loss, damage beyond is what recovery cuts away. */
  readonly recoveryPoint: Offset;
  /** Of a Raft log, which has no recovery point: no write below this offset can be torn. */
  readonly fsyncedOffset?: number;
  /** Null: where the first segment starts. */
  readonly logStart: Offset | null;
  /** Its epochs also cover the remote segments. */
  readonly isTiered?: boolean;
  /** Appends need not wait for the device: a power cut may leave a segment and not the one before. */
  readonly mayLoseSegments: boolean;
  /** The log was compacted: batches and offsets may be missing between others. */
  readonly mayHaveGaps: boolean;
  /** A batch may lack erased records, but it keeps its offsets. */
  readonly mayBePurged?: boolean;
  /** Unless the stop was clean, its last epochs stand in its batches only. */
  readonly epochsMayLag: boolean;
  /** Even after a clean stop: Kafka 4.4 does not trim the last indexes of the metadata log. */
  readonly mayKeepPresizedIndexes?: boolean;
  /** Whether the sequences of producers must run on without gaps. */
  readonly checkSequences: boolean;
  /** Names of other files that belong there, checked by somebody else. */
  readonly isKnownFile: (name: string) => boolean;
}

/** What the partition turned out to hold, for the checkpoint files. */
export interface PartitionExtent {
  readonly firstBase: Offset;
  readonly logEnd: Offset;
}

/**
 * Checks one partition's directory. `sizes` of files are taken first and nothing beyond is looked at,
 * so that a log may be written to meanwhile. Null: it has no segments.
 */
export function checkPartitionFiles(check: PartitionCheck): PartitionExtent | null {
  return new PartitionChecker(check).run();
}

interface Snapshot {
  readonly path: string;
  readonly offset: Offset;
  readonly entries: readonly ProducerSnapshotEntry[];
}

class PartitionChecker {
  readonly #check: PartitionCheck;
  readonly #report: CheckReport;
  readonly #bases: Offset[] = [];
  readonly #sizes = new Map<Offset, number>();
  readonly #names: SegmentFileName[] = [];
  #snapshots: Snapshot[] = [];
  #epochs: readonly EpochLine[] | null = null;
  #continuity!: LogContinuity;
  /** The next snapshot that the walk has not reached. */
  #nextSnapshot = 0;
  /** The next start ends the log before its last segments: what they hold does not matter. */
  #isCut = false;
  #isSwapping = false;

  constructor(check: PartitionCheck) {
    this.#check = check;
    this.#report = check.report;
  }

  run(): PartitionExtent | null {
    this.#readNames();
    this.#checkOrphans();
    this.#readEpochs();
    this.#readSnapshots();
    const firstBase = this.#bases[0];
    if (firstBase === undefined) return null;
    const { mayBePurged = false, mayHaveGaps } = this.#check;
    const start = this.#logStart(firstBase);
    this.#continuity = new LogContinuity({ epochs: this.#epochs, mayBePurged, mayHaveGaps, logStart: start });
    let end = firstBase;
    let before: Offset | null = null;
    for (const [index, base] of this.#bases.entries()) {
      if (before !== null && before < base && !this.#isCut) this.#checkHole(base, before);
      if (this.#isCut) {
        this.#report.advance(segmentPath(this.#check.dir, base, LOG_SUFFIX), this.#sizes.get(base)!);
        continue;
      }
      before = this.#readSegment(base, index === this.#bases.length - 1, before);
      end = before ?? end;
    }
    this.#passSnapshots(end);
    this.#checkEnd(start, end);
    return { firstBase, logEnd: end };
  }

  #logStart(firstBase: Offset): Offset {
    const { logStart, isClean } = this.#check;
    const known = Math.max(firstBase, logStart ?? 0) as Offset;
    // The file of epochs may be trimmed before the log start is in a checkpoint.
    const firstEpochStart = this.#epochs?.[0]?.startOffset ?? known;
    return isClean || firstEpochStart < known ? known : firstEpochStart;
  }

  #readNames(): void {
    const { disk, dir, isKnownFile } = this.#check;
    for (const name of disk.list(dir)) {
      const path = `${dir}/${name}`;
      const file = parseSegmentFileName(name);
      if (file === null) {
        if (!isKnownFile(name) && name !== EPOCH_CHECKPOINT_FILE) {
          this.#report.warning(path, "no file of this name belongs here");
        }
      } else if (file.state !== "") {
        this.#isSwapping ||= file.state === ".swap";
        this.#checkLeftover(path, file);
      } else {
        this.#names.push(file);
        if (file.kind !== LOG_SUFFIX) continue;
        this.#bases.push(file.baseOffset);
        this.#sizes.set(file.baseOffset, Math.max(0, disk.fileSize(path)));
      }
    }
  }

  /** `.deleted` is ordinary: its removal is delayed. The others are halves of a compaction. */
  #checkLeftover(path: string, file: SegmentFileName): void {
    if (file.state === ".deleted" && !this.#check.isClean) return;
    this.#report.warning(path, `left over: ${file.state.slice(1)} files are cleaned up by the next start`);
  }

  #checkOrphans(): void {
    for (const { kind, baseOffset } of this.#names) {
      if (kind === LOG_SUFFIX || kind === SNAPSHOT_SUFFIX || this.#sizes.has(baseOffset)) continue;
      const path = segmentPath(this.#check.dir, baseOffset, kind);
      if (this.#check.disk.exists(path)) this.#report.warning(path, "index without its log");
    }
  }

  #readEpochs(): void {
    const path = `${this.#check.dir}/${EPOCH_CHECKPOINT_FILE}`;
    const bytes = this.#check.disk.readAll(path);
    if (bytes === null) {
      const hasData = [...this.#sizes.values()].some((size) => size > 0);
      if (hasData) this.#report.warning(path, "missing: leader epochs cannot be checked");
      return;
    }
    // Perhaps never synced: the next start makes it anew.
    if (isUnwritten(bytes) && !this.#check.isClean) return;
    const parsed = parseEpochCheckpoint(bytes);
    if (!parsed.ok) {
      this.#report.error(path, parsed.reason, parsed.start, parsed.end);
      return;
    }
    this.#epochs = parsed.value;
    if (bytes.length === 0) return; // holds no lines, as Kafka reads it
    const at = firstDifference(bytes, formatEpochCheckpoint(parsed.value));
    if (at >= 0) this.#report.warning(path, "not written the way Kafka does", at, at + 1);
  }

  #readSnapshots(): void {
    const { disk, dir, tools } = this.#check;
    for (const { kind, baseOffset } of this.#names) {
      if (kind !== SNAPSHOT_SUFFIX) continue;
      const path = segmentPath(dir, baseOffset, SNAPSHOT_SUFFIX);
      const bytes = disk.readAll(path);
      if (bytes === null) continue; // gone since it was listed
      const { crc32c } = tools.native;
      const parsed = parseProducerSnapshot(bytes, crc32c);
      // One beyond the recovery point of an unclean stop was perhaps never synced: the next start removes it.
      // Nor does the recovery point wait for the fsync of one within a segment.
      const isUnsynced = baseOffset > this.#check.recoveryPoint || !this.#sizes.has(baseOffset);
      const isDoubted = !this.#check.isClean && isUnsynced;
      const severity = isDoubted ? "warning" : "error";
      if (!parsed.ok) this.#report.add(severity, path, parsed.reason, parsed.start, parsed.end);
      else this.#snapshots.push({ path, offset: baseOffset, entries: parsed.value });
    }
    this.#snapshots.sort((one, other) => one.offset - other.offset);
  }

  /**
   * Offsets are missing between two segments. Beyond the recovery point of an unclean stop that is what a
   * power cut leaves when a file reached the device and the one before it did not.
   */
  #checkHole(base: Offset, before: Offset): void {
    if (this.#check.mayHaveGaps) return;
    const path = segmentPath(this.#check.dir, base, LOG_SUFFIX);
    const message = `segment starts at ${base}, the one before ends at ${before}`;
    this.#isCut = this.#check.mayLoseSegments && this.#isUnpromised(before);
    if (!this.#isCut) this.#report.error(path, message);
    else this.#report.warning(path, `${message}: removed by the next start, with all that follow`);
  }

  /** The same, when only the front of a file reached the device that others follow. */
  #cutAt(path: string, damage: Damage): void {
    this.#isCut = true;
    const message = "unfinished, truncated by the next start with all segments that follow";
    this.#report.warning(path, `${message} (${damage.message})`, damage.start, damage.end);
  }

  /** Sectors reach the device in any order, so a power cut can leave zeros before whole batches. */
  #isTorn(window: FileWindow, { end, start }: Damage, offset: Offset): boolean {
    if (end === window.size || !this.#isUnpromised(offset)) return false;
    if (offset < (this.#check.fsyncedOffset ?? 0)) return false;
    const limit = Math.min(end + BASE_OFFSET_BYTES, window.size);
    for (let sector = start - start % SECTOR_BYTES; sector + SECTOR_BYTES <= limit; sector += SECTOR_BYTES) {
      const from = Math.max(sector, start);
      const length = sector + SECTOR_BYTES - from;
      // The base offset of an intact batch begins with zeros, too.
      if (length <= BASE_OFFSET_BYTES || !window.load(from, length)) continue;
      if (isUnwritten(window.bytes.subarray(window.at, window.at + length))) return true;
    }
    return false;
  }

  /** Nothing from `offset` on was promised to survive an unclean stop. */
  #isUnpromised(offset: Offset): boolean {
    return !this.#check.isClean && offset >= this.#check.recoveryPoint;
  }

  /** The offset after the segment; null when that cannot be told. */
  #readSegment(base: Offset, isLast: boolean, before: Offset | null): Offset | null {
    try {
      return this.#checkSegment(base, isLast, before);
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error;
      // Retention may delete a segment under the eyes of a check.
      const isGone = error.systemCode === "ENOENT" && !this.#check.disk.exists(error.path);
      if (!isGone) this.#report.error(error.path, `cannot be read: ${error.systemCode}`);
      this.#continuity.skipDamage();
      return null;
    }
  }

  /** `before`: where the segment before ended, if that is known. */
  #checkSegment(base: Offset, isLast: boolean, before: Offset | null): Offset | null {
    const { disk, dir, tools } = this.#check;
    const path = segmentPath(dir, base, LOG_SUFFIX);
    if (before !== null && before > base) {
      this.#report.error(path, `segment starts at ${base}, the one before ends at ${before}`);
    }
    this.#continuity.begin(base);
    const mayHaveTail = isLast && !this.#check.isClean;
    const isRebuilt = !this.#check.isClean && (isLast || this.#baseAfter(base) > this.#check.recoveryPoint);
    const source = { ...this.#check, isSwapping: this.#isSwapping };
    const isPresized = isLast && this.#check.mayKeepPresizedIndexes === true && hasPresizedIndex(source, base);
    const indexes = new SegmentIndexes(source, base, mayHaveTail || isPresized, isRebuilt);
    const file = disk.file(path);
    let end = base;
    let isEndKnown = true;
    try {
      const window = new FileWindow(file, this.#sizes.get(base)!);
      const damages: Damage[] = [];
      walkBatches(window, window.size, tools,
        (checked) => {
          if (!this.#isCut) end = this.#checkBatch(path, base, checked, indexes);
          this.#report.advance(path, checked.size);
        },
        (damage) => {
          const isFirst = damages.length === 0 && !this.#isCut;
          if (isFirst && this.#isTorn(window, damage, end)) this.#cutAt(path, damage);
          if (!this.#isCut) damages.push(damage);
          this.#continuity.skipDamage();
          indexes.stop();
          this.#report.advance(path, damage.end - damage.start);
        },
      );
      this.#checkFirstOffset(path, isLast ? null : this.#baseAfter(base));
      isEndKnown = damages.at(-1)?.end !== window.size;
      for (const damage of damages) {
        const isAtEnd = damage.end === window.size;
        if (isAtEnd && mayHaveTail) this.#checkTail(file, window, damage, end);
        else if (isAtEnd && this.#check.mayLoseSegments && this.#isUnpromised(end)) this.#cutAt(path, damage);
        else this.#report.error(path, damage.message, damage.start, damage.end);
      }
    } finally {
      file.close();
    }
    indexes.end();
    return isEndKnown || isLast || this.#isCut ? end : null;
  }

  #baseAfter(base: Offset): Offset {
    return this.#bases[this.#bases.indexOf(base) + 1]!;
  }

  /** What stands behind the last whole batch of a log that may be written to, or was when it died. */
  #checkTail(file: DiskFile, window: FileWindow, damage: Damage, end: Offset): void {
    const { path } = file;
    if (this.#isUnwritten(window, damage.start)) return;
    // A batch that was being written when we came by is whole by now, wherever it ends.
    const sizeNow = Math.max(window.size, file.size());
    const again = new FileWindow(file, sizeNow);
    if (frameReason(again, damage.start, sizeNow, this.#check.tools.native) === null) return;
    if (!this.#isUnpromised(end)) {
      this.#report.error(path, damage.message, damage.start, damage.end);
      return;
    }
    const message = `unfinished tail, truncated by the next start (${damage.message})`;
    this.#report.warning(path, message, damage.start, damage.end);
  }

  /** Zeros to the end: space that was reserved and not used. */
  #isUnwritten(window: FileWindow, from: number): boolean {
    window.forget();
    const step = 1 << 16;
    for (let at = from; at < window.size; at += step) {
      const length = Math.min(step, window.size - at);
      if (!window.load(at, length)) return true; // trimmed meanwhile
      for (let byte = window.at; byte < window.at + length; byte++) {
        if (window.bytes[byte] !== 0) return false;
      }
    }
    return true;
  }

  /** The offset after the batch. */
  #checkBatch(
    path: string,
    base: Offset,
    checked: CheckedBatch,
    indexes: SegmentIndexes,
  ): Offset {
    const { scan, position, size } = checked;
    this.#passSnapshots(scan.baseOffset as Offset);
    if (checked.wrong !== null) this.#report.error(path, checked.wrong, position, position + size);
    this.#checkFirstOffset(path, scan.baseOffset);
    // A replica may begin inside a compressed message of an old format, which tells only its last offset.
    const straddles = position === 0 && base === this.#bases[0] && scan.baseOffset < base &&
      scan.baseOffset + scan.lastOffsetDelta >= base;
    if (straddles && batch.magicOf(checked.bytes, checked.start) < batch.MAGIC_V2) {
      this.#continuity.begin(scan.baseOffset as Offset);
    }
    const offsets = this.#continuity.offsetReason(scan);
    if (offsets !== null) this.#report.error(path, offsets, position, position + 8);
    const last = (scan.baseOffset + scan.lastOffsetDelta) as Offset;
    if (last - base > OFFSETS_PER_SEGMENT_MAX) {
      const message = `offset ${last} is too far from the segment's base`;
      this.#report.error(path, message, position, position + 8);
    }
    const epoch = this.#epochReason(scan);
    if (epoch !== null) {
      const at = position + batch.LEADER_EPOCH_AT;
      this.#report.error(path, epoch, at, at + 4);
    }
    for (const line of this.#continuity.misplacedLines(scan)) {
      const epochPath = `${this.#check.dir}/${EPOCH_CHECKPOINT_FILE}`;
      this.#report.error(epochPath, `epoch ${line.epoch} starts at ${line.startOffset}, inside a batch`);
    }
    this.#checkProducer(path, checked, indexes);
    const maxTimestamp = scan.maxTimestamp;
    indexes.see({ position, lastOffset: last, maxTimestamp });
    return this.#continuity.expected ?? ((last + 1) as Offset);
  }

  #checkFirstOffset(path: string, following: number | null): void {
    const reason = this.#continuity.firstOffsetReason(following);
    if (reason !== null) this.#report.error(path, reason, 0, 8);
  }

  #epochReason(scan: BatchScan): string | null {
    const reason = this.#continuity.epochReason(scan);
    if (reason === null || this.#check.isClean) return reason;
    // The file is written before a snapshot that lets a recovery start later.
    const isScanned = (this.#snapshots[this.#nextSnapshot]?.offset ?? Infinity) > this.#check.recoveryPoint;
    if (this.#check.epochsMayLag && isScanned && this.#continuity.isNewEpoch(scan)) return null;
    // Perhaps the batch is younger than our copy of the epochs, or its line is gone by now.
    const bytes = this.#check.disk.readAll(`${this.#check.dir}/${EPOCH_CHECKPOINT_FILE}`);
    const parsed = bytes === null ? null : parseEpochCheckpoint(bytes);
    if (parsed === null || !parsed.ok) return reason;
    this.#continuity.renewEpochs(parsed.value);
    return this.#continuity.epochReason(scan);
  }

  #checkProducer(path: string, checked: CheckedBatch, indexes: SegmentIndexes): void {
    const { scan, position, size, bytes, start } = checked;
    if ((scan.attributes & batch.CONTROL_BIT) === 0) {
      const odd = this.#continuity.sequenceReason(scan);
      if (odd === null || !this.#check.checkSequences) return;
      this.#report.warning(path, odd, position, position + size);
      return;
    }
    if ((scan.attributes & batch.TRANSACTIONAL_BIT) === 0 || scan.recordsCount === 0) return;
    const marker = endTransactionMarker(bytes, start, start + size);
    if (marker === null) {
      this.#report.error(path, "control batch without a readable marker", position, position + size);
      return;
    }
    const aborted = this.#continuity.endTransaction(scan, marker.isAbort);
    if (aborted !== null) indexes.seeAborted(aborted);
  }

  /** Compares the snapshots up to `offset` with what the log has shown until there. */
  #passSnapshots(offset: Offset): void {
    for (; this.#nextSnapshot < this.#snapshots.length; this.#nextSnapshot++) {
      const snapshot = this.#snapshots[this.#nextSnapshot]!;
      if (snapshot.offset > offset) return;
      for (const entry of snapshot.entries) {
        const beyond = entry.lastOffset >= snapshot.offset
          ? `producer ${entry.producerId} has written ${entry.lastOffset} already`
          : null;
        const reason = beyond ?? this.#continuity.snapshotReason(entry);
        if (reason !== null) this.#report.error(snapshot.path, reason);
      }
    }
  }

  #checkEnd(start: Offset, end: Offset): void {
    const { dir, isClean, disk } = this.#check;
    for (const snapshot of this.#snapshots.slice(this.#nextSnapshot)) {
      if (isClean) this.#report.error(snapshot.path, `the log ends before it, at ${end}`);
    }
    const last = this.#epochs?.at(-1);
    if (isClean && last !== undefined && last.startOffset > end) {
      const path = `${dir}/${EPOCH_CHECKPOINT_FILE}`;
      const message = `epoch ${last.epoch} starts at ${last.startOffset}, the log ends at ${end}`;
      this.#report.error(path, message);
    }
    const first = this.#check.isTiered === true ? undefined : this.#epochs?.[0];
    // Retention leaves the file to the next checkpoint.
    if (isClean && first !== undefined && first.startOffset < start && !this.#check.mayHaveGaps) {
      const path = `${dir}/${EPOCH_CHECKPOINT_FILE}`;
      const message = `epoch ${first.epoch} starts at ${first.startOffset}, the log at ${start}`;
      this.#report.warning(path, message);
    }
    if (!isClean || end <= start) return;
    const path = segmentPath(dir, end, SNAPSHOT_SUFFIX);
    // A log that never knew a producer has none to forget.
    if (!disk.exists(path) && this.#continuity.hasProducers) {
      this.#report.warning(path, "missing after a clean stop: Kafka would forget all producers");
    }
  }
}

const SECTOR_BYTES = 512;
const BASE_OFFSET_BYTES = 8;

/** Relative offsets are 32-bit, signed. */
const OFFSETS_PER_SEGMENT_MAX = 2 ** 31 - 1;

/** Where two byte strings part; -1 when they are equal. */
export function firstDifference(one: Uint8Array, other: Uint8Array): number {
  const length = Math.max(one.length, other.length);
  for (let at = 0; at < length; at++) if (one[at] !== other[at]) return at;
  return -1;
}
