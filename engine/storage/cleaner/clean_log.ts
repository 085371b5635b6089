import { runSoon } from "../../io/file_steps.ts";
import { assert } from "../../core/base/assert.ts";
import { allOf } from "../../io/async/wait.ts";
import { Codec } from "../../core/model/compression.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import * as batch from "../../core/model/record_batch.ts";
import type { Crc32c } from "../../core/model/records.ts";
import { scans } from "../../io/scans.ts";
import { latin1Of } from "../../io/text_bytes.ts";
import { PARTIAL_ERASURE_KEY } from "../erasure/erasure_record.ts";
import { EXACT_TIMESTAMP_MAX, KeptRecords, emptiedBatch } from "./clean_batch.ts";
import { groupSegments } from "./clean_groups.ts";
import { OffsetMap } from "./clean_offset_map.ts";
import { CleanedOutput } from "./clean_output.ts";
import { CleaningAborted } from "./clean_pace.ts";
import type { CleaningPace } from "./clean_pace.ts";
import { BatchTooLarge, CleanReader } from "./clean_reader.ts";
import { RecordWalk } from "./clean_record.ts";
import { judgeBatch, keepsRecord } from "./clean_rules.ts";
import type { BatchFate, CleaningRules } from "./clean_rules.ts";
import type { DirtyRange } from "./clean_selection.ts";
import { CleanedTransactions } from "./clean_transactions.ts";
import type { Log } from "../log/log.ts";
import { whenLoaded } from "../segment/pending_read.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import type { SealedSegment } from "../segment/sealed_segment.ts";
import { positionOf } from "../segment/segment_lookup.ts";
import { SNAPSHOT_SUFFIX, parseSegmentFileName } from "../segment/segment_names.ts";
import { SpentMarkers } from "./spent_markers.ts";
import { confirmOutcomes } from "./confirm_outcomes.ts";

/** Kafka's log.cleaner.* configs, per cleaning. */
export interface CleaningSettings {
  readonly dedupeBufferBytes: number;
  readonly loadFactor: number;
  /** For reading and writing together. */
  readonly ioBufferBytes: number;
}

export interface CleaningTask {
  readonly log: Log;
  readonly environment: LogEnvironment;
  readonly range: DirtyRange;
  readonly settings: CleaningSettings;
  readonly pace: CleaningPace;
  /** Before the first segment is replaced: the log is known to have gaps once this has resolved. */
  readonly beforeFirstSwap: () => Promise<void>;
}

export interface CleaningResult {
  /** Everything below is clean. */
  readonly endOffset: Offset;
  readonly bytesRead: number;
  readonly bytesWritten: number;
  readonly recordsRead: number;
  readonly recordsKept: number;
  readonly keys: number;
}

/** Records that go by between two looks at the clock: some tens of microseconds. */
const RECORDS_PER_LOOK = 64;

/** Records that are packed on the loop: a thread costs more. */
const PACK_NOW_BYTES_MAX = 32 * 1024;

const EXPIRED_MARKER = { mayGo: true, horizonMs: 0 as TimestampMs };

/** A chunk smaller than this would make a lookup of every batch. */
const BUFFER_BYTES_MIN = 4 * 1024;

/**
 * Cleans one log once:
 *
 *   1  the last offset of each key in the dirty part is taken into a map, until that is full or the part ends
 *   2  segments from the log's start to the map's end are written anew, in groups, without what rules A to L
 *      of clean_rules drop; each group replaces its segments as soon as it is on the device
 *
 * What is appended meanwhile is not seen. Rejects with CleaningAborted when the log is closed, deleted or
 * loses a segment meanwhile; KafkaError for damage; DiskFault. Whenever it ends, the log is whole: what was
 * replaced stays replaced.
 */
export async function cleanLog(task: CleaningTask): Promise<CleaningResult> {
  return new LogCleaning(task).run();
}

class LogCleaning {
  readonly #task: CleaningTask;
  readonly #reader: CleanReader;
  readonly #walk = new RecordWalk();
  readonly #kept = new KeptRecords();
  readonly #map: OffsetMap;
  readonly #crc32c: Crc32c;
  /** What is found to be forgotten now may go from then on; null: never. */
  readonly #horizonMs: TimestampMs | null;
  readonly #rules: CleaningRules;
  readonly #bufferBytes: number;
  #bytesRead = 0;
  #bytesWritten = 0;
  #recordsRead = 0;
  #recordsKept = 0;
  #hasSwapped = false;
  #spentMarkers: SpentMarkers | null = null;
  /** Of the group that is being written. */
  #output: CleanedOutput | null = null;
  /** Of that group: see LogCompaction. */
  #purgeLimit = Infinity;
  #purgedBelow = 0 as Offset;

  constructor(task: CleaningTask) {
    this.#task = task;
    const { environment, log, pace, range, settings } = task;
    const native = scans();
    this.#bufferBytes = Math.max(BUFFER_BYTES_MIN, Math.floor(settings.ioBufferBytes / 2));
    this.#reader = new CleanReader({
      native,
      codecs: environment.codecs,
      pace,
      unpackedBytesMax: environment.unpackedBytesMax,
      chunkBytes: this.#bufferBytes,
      guard: (segment) => this.#guard([segment]),
    });
    this.#crc32c = native.crc32c;
    let keysMax = 0;
    for (const { baseOffset, nextOffset } of this.#dirty()) {
      keysMax += nextOffset - Math.max(baseOffset, range.firstDirtyOffset);
    }
    this.#map = new OffsetMap({
      bytesMax: settings.dedupeBufferBytes,
      loadFactor: settings.loadFactor,
      keysMax,
      random: environment.random,
    });
    const untilMs = environment.expiry.latestMs() + log.config.deleteRetentionMs;
    this.#horizonMs = untilMs <= EXACT_TIMESTAMP_MAX ? untilMs as TimestampMs : null;
    this.#rules = {
      nowMs: environment.expiry.earliestMs(),
      // A later batch makes the last cleaned one dispensable only if it survives a crash.
      endOffset: Math.max(range.endOffset, Math.min(range.stableOffset, log.syncedOffset)) as Offset,
      lastOfProducer: (producerId) => log.producers.lastOf(producerId),
    };
  }

  async run(): Promise<CleaningResult> {
    await this.#task.log.compaction.resumeSwap();
    await this.#fillMap();
    const endOffset = (this.#map.latestOffset + 1) as Offset;
    assert(endOffset > this.#task.range.firstDirtyOffset, "a cleaning gets on", endOffset);
    const segments = await this.#withIndexSizes(endOffset);
    this.#spentMarkers = spentMarkersOf(this.#task.log);
    // Across all groups: a marker that stays goes into the index of the group's segment.
    const transactions = new CleanedTransactions((aborted) => this.#output!.addAborted(aborted));
    for (const group of groupSegments(segments, this.#task.log.config)) {
      await this.#cleanGroup(group.map((each) => each.segment), transactions);
    }
    return {
      endOffset,
      bytesRead: this.#bytesRead,
      bytesWritten: this.#bytesWritten,
      recordsRead: this.#recordsRead,
      recordsKept: this.#recordsKept,
      keys: this.#map.size,
    };
  }

  /** The segments of the dirty part. */
  #dirty(): SealedSegment[] {
    const { log, range } = this.#task;
    return log.sealedSegments.filter((segment) =>
      segment.nextOffset > range.firstDirtyOffset && segment.baseOffset < range.endOffset
    );
  }

  /** Throws CleaningAborted when some of them are not part of the log any more. */
  #guard(segments: readonly SealedSegment[]): void {
    const { log, pace } = this.#task;
    pace.check();
    const at = log.sealedSegments.indexOf(segments[0]!);
    const isWhole = log.isOpen && at >= 0 &&
      segments.every((segment, index) => log.sealedSegments[at + index] === segment);
    if (!isWhole) throw new CleaningAborted("the log changed during compaction");
  }

  // Step 1

  async #fillMap(): Promise<void> {
    const { log, range } = this.#task;
    const { firstDirtyOffset } = range;
    const map = this.#map;
    const transactions = new CleanedTransactions();
    transactions.expect(log.abortedTransactions(firstDirtyOffset, range.endOffset));
    const confirm = () => confirmOutcomes(log, transactions, (map.latestOffset + 1) as Offset, this.#task.pace);
    for (const segment of this.#dirty()) {
      const position = await this.#positionIn(segment, firstDirtyOffset);
      this.#reader.begin(segment, position < 0 ? segment.readableBytes : position);
      if (!await this.#mapSegment(transactions)) return confirm();
      map.advanceTo((segment.nextOffset - 1) as Offset);
    }
    // On a follower the range may end in a gap that its leader's compaction has left.
    if (map.latestOffset < firstDirtyOffset) map.advanceTo((range.endOffset - 1) as Offset);
    await confirm();
  }

  #isAborted(transactions: CleanedTransactions): boolean {
    const { bytes, isTransactional, lastOffset, producerId, start } = this.#reader;
    const hasRecords = isTransactional && batch.recordsCountOf(bytes, start) > 0;
    return transactions.onData(producerId, lastOffset, isTransactional, hasRecords);
  }

  /** False: the map is full. */
  async #mapSegment(transactions: CleanedTransactions): Promise<boolean> {
    const reader = this.#reader;
    const { pace } = this.#task;
    while (await reader.fill()) {
      while (reader.next()) {
        this.#bytesRead += reader.sizeBytes;
        const { lastOffset, producerId } = reader;
        if (reader.isControl) {
          transactions.onControl(reader.controlKind, producerId, lastOffset);
        } else if (!this.#isAborted(transactions)) {
          try {
            if (!await this.#mapBatch()) return false;
          } catch (error) {
            await this.#split(error);
            continue;
          }
        }
        this.#map.advanceTo(lastOffset);
        if (pace.isOver) await pace.rest();
      }
    }
    return true;
  }

  async #mapBatch(): Promise<boolean> {
    const walk = this.#walk;
    const { baseOffset } = this.#reader;
    const { firstDirtyOffset } = this.#task.range;
    await this.#beginWalk();
    for (let count = 1; walk.next(); count++) {
      if (count % RECORDS_PER_LOOK === 0 && this.#task.pace.isOver) await this.#task.pace.rest();
      const offset = (baseOffset + walk.offsetDelta) as Offset;
      if (!walk.hasKey || offset < firstDirtyOffset) continue;
      if (this.#map.isFull) {
        // A batch may hold more keys than fit: each pass gets on by some of them.
        this.#map.advanceTo((offset - 1) as Offset);
        return false;
      }
      this.#map.put(walk.bytes, walk.keyStart, walk.keyEnd, offset);
    }
    if (walk.isDamaged) throw this.#reader.damaged("a record is malformed");
    return true;
  }

  /** A batch too large to be unpacked as one comes again, in parts. Nothing was done with it so far. */
  async #split(error: unknown): Promise<void> {
    if (!(error instanceof BatchTooLarge)) throw error;
    await this.#reader.split();
  }

  async #beginWalk(): Promise<void> {
    const unpacked = this.#reader.unpacked();
    const bytes = unpacked instanceof Uint8Array ? unpacked : await unpacked;
    this.#walk.begin(bytes, batch.recordsCountOf(this.#reader.bytes, this.#reader.start));
  }

  // Step 2

  /** The segments below `endOffset`, as grouping sees them: asking for sizes takes its time. */
  async #withIndexSizes(endOffset: Offset): Promise<IndexedSegment[]> {
    const { environment, log, pace } = this.#task;
    const found: IndexedSegment[] = [];
    for (const segment of log.sealedSegments) {
      if (segment.baseOffset >= endOffset) break;
      if (pace.isOver) await pace.rest();
      this.#guard([segment]);
      await runSoon(segment.open(environment.disk));
      this.#guard([segment]);
      const { baseOffset, nextOffset, offsetIndexBytes, readableBytes, timeIndexBytes } = segment;
      const sizeBytes = readableBytes;
      found.push({ segment, baseOffset, nextOffset, sizeBytes, offsetIndexBytes, timeIndexBytes });
    }
    return found;
  }

  async #positionIn(segment: SealedSegment, offset: Offset): Promise<number> {
    const { environment: { disk, scanner }, pace } = this.#task;
    this.#guard([segment]);
    await runSoon(segment.open(disk));
    const found = whenLoaded(segment.file.path, () => {
      this.#guard([segment]);
      return scanner.run(false, () => positionOf(segment, offset, scanner));
    });
    return found instanceof Promise ? pace.during(found) : found;
  }

  async #cleanGroup(group: readonly SealedSegment[], transactions: CleanedTransactions): Promise<void> {
    const { environment, log } = this.#task;
    this.#guard(group);
    const first = group[0]!;
    const last = group.at(-1)!;
    const bytes = group.reduce((sum, segment) => sum + segment.readableBytes, 0);
    if (await environment.disk.freeBytesSoon(log.dir) < bytes) {
      throw new CleaningAborted(`no space for ${bytes} bytes beside the segments that they replace`);
    }
    const output = new CleanedOutput({
      environment,
      dir: log.dir,
      baseOffset: first.baseOffset,
      config: log.config,
      bufferBytes: this.#bufferBytes,
    });
    this.#output = output;
    this.#purgeLimit = log.compaction.purgeLimit();
    this.#purgedBelow = 0 as Offset;
    let sealed: SealedSegment | null = null;
    try {
      await output.begin();
      let isChanged = group.length > 1;
      for (const segment of group) {
        this.#guard(group);
        const aborted = log.abortedTransactions(segment.baseOffset, segment.nextOffset);
        transactions.expect(aborted);
        if (await this.#cleanSegment(segment, output, transactions)) isChanged = true;
      }
      this.#bytesWritten += output.sizeBytes;
      if (!isChanged) return;
      await confirmOutcomes(log, transactions, last.nextOffset, this.#task.pace);
      sealed = await output.seal(last.nextOffset, last.file);
      const { pace } = this.#task;
      await pace.during(allOf(output.writtenFiles.map((file) => file.sync())));
      this.#guard(group);
      if (!this.#hasSwapped) await pace.during(this.#task.beforeFirstSwap());
      this.#hasSwapped = true;
      this.#guard(group);
      if (!await log.compaction.swap(group, sealed, output.endOffset, this.#purgedBelow)) {
        throw new CleaningAborted("the log changed during compaction");
      }
      pace.check();
    } finally {
      // Once it is part of the log it must not go, whatever went wrong afterwards.
      if (sealed === null || !log.sealedSegments.includes(sealed)) await output.discard();
    }
  }

  /** Whether anything of the segment is not as it was. */
  async #cleanSegment(
    segment: SealedSegment,
    output: CleanedOutput,
    transactions: CleanedTransactions,
  ): Promise<boolean> {
    const reader = this.#reader;
    const { pace } = this.#task;
    let isChanged = false;
    reader.begin(segment, 0);
    while (await reader.fill()) {
      const before = output.sizeBytes;
      while (reader.next()) {
        this.#bytesRead += reader.sizeBytes;
        try {
          const { sizeBytes } = output;
          if (await this.#cleanBatch(output, transactions)) isChanged = true;
          const keepsData = output.sizeBytes > sizeBytes && reader.isTransactional && !reader.isControl;
          if (keepsData) this.#spentMarkers?.kept(reader.producerId);
        } catch (error) {
          await this.#split(error);
        }
        if (output.isFull) await output.flushAt(pace);
        if (pace.isOver) await pace.rest();
      }
      pace.spend(output.sizeBytes - before);
    }
    return isChanged;
  }

  /** Whether the batch goes, or goes on as another. */
  async #cleanBatch(output: CleanedOutput, transactions: CleanedTransactions): Promise<boolean> {
    const reader = this.#reader;
    const { isControl, horizonMs, lastOffset, producerEpoch, producerId } = reader;
    const mayGo = isControl
      ? transactions.onControl(reader.controlKind, producerId, lastOffset)
      : this.#isAborted(transactions);
    const judged = { lastOffset, producerId, producerEpoch, isControl, horizonMs, mayGo };
    const rules = lastOffset < this.#purgeLimit ? this.#rules : { ...this.#rules, nowMs: -Infinity as TimestampMs };
    const kind = isControl && this.#spentMarkers !== null ? reader.controlKind : null;
    const isSpent = (kind === "commit" || kind === "abort") && this.#spentMarkers!.ends(producerId, lastOffset);
    const fate = judgeBatch(isSpent && kind === "commit" ? { ...judged, ...EXPIRED_MARKER } : judged, rules);
    const count = batch.recordsCountOf(reader.bytes, reader.start);
    this.#kept.begin();
    if (fate.records !== "none" && count > 0) await this.#sift(fate, rules.nowMs);
    this.#recordsRead += count;
    const keptCount = this.#kept.count;
    this.#recordsKept += keptCount;
    if (keptCount < count && (horizonMs ?? Infinity) <= rules.nowMs) this.#purgedBelow = (lastOffset + 1) as Offset;
    if (keptCount > 0) {
      const canHaveHorizon = horizonMs === null && this.#horizonMs !== null && this.#kept.hasExactTimes;
      const needsHorizon = canHaveHorizon && (this.#kept.hasTombstone || fate.getsHorizon);
      if (keptCount < count || needsHorizon) {
        await this.#writeAnew(output, needsHorizon);
        return true;
      }
    } else if (!fate.isKeptEmpty) {
      return true;
    } else if (count > 0) {
      const emptied = emptiedBatch(reader.bytes, reader.start, this.#crc32c);
      output.add(emptied, 0, emptied.length, lastOffset, batch.maxTimestampOf(emptied, 0));
      return true;
    }
    const maxTimestamp = batch.maxTimestampOf(reader.bytes, reader.start);
    output.add(reader.bytes, reader.start, reader.sizeBytes, lastOffset, maxTimestamp);
    return reader.isUpgraded;
  }

  /** Takes down which records stay. */
  async #sift(fate: BatchFate, nowMs: TimestampMs): Promise<void> {
    const reader = this.#reader;
    const walk = this.#walk;
    const map = this.#map;
    const { bytes, start, horizonMs, baseOffset } = reader;
    const isOfBroker = (reader.attributes & batch.TIMESTAMP_TYPE_BIT) !== 0;
    const baseTimestamp = batch.baseTimestampOf(bytes, start);
    const maxTimestamp = batch.maxTimestampOf(bytes, start);
    await this.#beginWalk();
    for (let count = 1; walk.next(); count++) {
      if (count % RECORDS_PER_LOOK === 0 && this.#task.pace.isOver) await this.#task.pace.rest();
      const offset = (baseOffset + walk.offsetDelta) as Offset;
      const isNeeded = walk.isErasure && this.#needsErasure();
      if (fate.records === "judged" && !isNeeded) {
        const { hasKey, hasValue } = walk;
        const isKnown = hasKey && offset <= map.latestOffset;
        const lastOffsetOfKey = isKnown ? map.get(walk.bytes, walk.keyStart, walk.keyEnd) : (-1 as Offset);
        const record = { offset, hasKey, hasValue, lastOffsetOfKey };
        if (!keepsRecord(record, map.latestOffset, horizonMs, nowMs)) continue;
      }
      const timestamp = isOfBroker ? maxTimestamp : baseTimestamp + walk.timestampDelta;
      this.#kept.keep(walk, timestamp as TimestampMs, !walk.hasValue && !isNeeded);
    }
    if (walk.isDamaged) throw reader.damaged("a record is malformed");
  }

  /** A replica that was away learns from it what to erase. In another topic, that of a whole key is a tombstone. */
  #needsErasure(): boolean {
    const { bytes, hasKey, keyEnd, keyStart } = this.#walk;
    if (!hasKey || this.#task.log.compaction.keepsErasures) return true;
    return latin1Of(bytes, keyStart, keyEnd) === PARTIAL_ERASURE_KEY;
  }

  /** Writes the batch with the kept records only. */
  async #writeAnew(output: CleanedOutput, needsHorizon: boolean): Promise<void> {
    const reader = this.#reader;
    const { environment, pace } = this.#task;
    const horizonMs = needsHorizon ? this.#horizonMs : reader.horizonMs;
    const { bytes: region, baseTimestamp } = await this.#kept.region(horizonMs, pace);
    const codec = (reader.attributes & batch.CODEC_MASK) as Codec;
    const isSmall = codec === Codec.none || region.length <= PACK_NOW_BYTES_MAX;
    const packed = isSmall
      ? environment.codecs.compressNow(codec, region)
      : await pace.during(environment.codecs.compress(codec, region));
    const { bytes, start } = reader;
    const hasHorizon = horizonMs !== null;
    const sealed = this.#kept.seal(bytes, start, packed, baseTimestamp, hasHorizon, this.#crc32c);
    output.add(sealed, 0, sealed.length, reader.lastOffset, batch.maxTimestampOf(sealed, 0));
  }
}

function spentMarkersOf({ compaction, dir, disk }: Log): SpentMarkers | null {
  if (!compaction.dropsSpentMarkers) return null;
  const files = disk.list(dir).flatMap((name) => parseSegmentFileName(name) ?? []);
  return new SpentMarkers(files.filter(({ kind }) => kind === SNAPSHOT_SUFFIX).map(({ baseOffset }) => baseOffset));
}

interface IndexedSegment {
  readonly segment: SealedSegment;
  readonly baseOffset: Offset;
  readonly nextOffset: Offset;
  readonly sizeBytes: number;
  readonly offsetIndexBytes: number;
  readonly timeIndexBytes: number;
}
