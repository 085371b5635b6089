import { Codec, CompressionError } from "../../core/model/compression.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { packedLegacyOf, readLegacy, readWrapped } from "../../io/codecs/legacy_message.ts";
import type { LegacyRecord } from "../../io/codecs/legacy_message.ts";
import { NO_EPOCH, NO_TIMESTAMP } from "../../core/model/offsets.ts";
import type { LeaderEpoch, Offset, TimestampMs } from "../../core/model/offsets.ts";
import {
  BATCH_HEADER_BYTES,
  CODEC_MASK,
  MAGIC_V2,
  TIMESTAMP_TYPE_BIT,
  baseTimestampOf,
  magicOf,
} from "../../core/model/record_batch.ts";
import { RecordsError, readRecords } from "../../core/model/records.ts";
import type { Disk } from "../../io/disk.ts";
import { PendingRead, whenLoaded } from "../segment/pending_read.ts";
import type { HeaderScanner } from "../segment/header_scanner.ts";
import type { ReadableSegment } from "../segment/segment.ts";
import { intactBatch, nextInOrder, positionOf } from "../segment/segment_lookup.ts";
import { RecordHeaderParser } from "./record_headers.ts";
import { Semaphore } from "../../io/async/semaphore.ts";

/** A record found by its time. */
export interface TimestampHit {
  readonly offset: Offset;
  readonly timestamp: TimestampMs;
  /** -1 when unknown. */
  readonly leaderEpoch: LeaderEpoch;
}

/** Records of one batch that are looked at together, in memory; a batch with more comes in pieces. */
const UNPACKED_BYTES_MAX = 2 * 1024 * 1024;
/** A wrapper of format 0 or 1 can only be read whole. */
const LEGACY_BYTES_MAX = 128 * 1024 * 1024;
/** Lookups of the whole process that decompress at the same time. */
const LOOKUPS = new Semaphore(4);

export interface TimestampQuery {
  /** The segments of this moment, by offset: asked for again after every wait. */
  readonly segments: () => readonly ReadableSegment[];
  readonly scanner: HeaderScanner;
  readonly timestamp: TimestampMs;
  /** Records outside [from, upTo) do not count. */
  readonly from: Offset;
  readonly upTo: Offset;
  readonly codecs: Codecs;
  /** As in ReadRequest. A lookup that may not wait is tried again when the disk has delivered. */
  readonly mayWait: boolean;
  readonly opener?: Disk | undefined;
}

type Found = TimestampHit | null | Promise<TimestampHit | null>;

/** A walk verifies so much in one turn. It is long only where timestamps do not rise. */
const PASSED_BYTES_MAX = 1024 * 1024;

/**
 * The first record in [from, upTo) whose timestamp is at or after the one asked for. Batches are walked
 * from where the time index points; only the one that may hold it is decoded. A promise only when that
 * batch is compressed, or the walk is cold or long.
 */
export function findTimestamp(query: TimestampQuery): Found {
  return whenLoaded("a log by time", () => query.scanner.run(query.mayWait, () => walkToTimestamp(query)));
}

function walkToTimestamp(query: TimestampQuery): Found {
  const { scanner, from } = query;
  let passedBytes = 0;
  for (const segment of query.segments()) {
    if (segment.baseOffset >= query.upTo) return null;
    if (segment.readableEnd <= from) continue;
    if (segment.hasWrongLargest !== true && segment.largestTimestamp().timestamp < query.timestamp) continue;
    if (query.opener !== undefined) segment.requireOpen?.(query.opener, true);
    if (startBefore(segment, query) < 0) continue;
    let expected = scanner.baseOffset;
    do {
      const isLast = scanner.baseOffset >= query.upTo || scanner.maxTimestamp >= query.timestamp;
      // No checksum covers a base offset. This lookup fails unless compaction has left the gap.
      if (isLast && scanner.baseOffset > expected) positionOf(segment, expected, scanner);
      expected = (scanner.lastOffset + 1) as Offset;
      if (scanner.baseOffset >= query.upTo) return null;
      if (scanner.maxTimestamp < query.timestamp) {
        const { nextPosition, position } = scanner;
        if (segment.file.verified.covers(position, nextPosition)) continue;
        // A flipped bit in its timestamp would hide its records.
        passedBytes += intactBatch(segment, scanner).length;
        if (passedBytes < PASSED_BYTES_MAX) continue;
        const ahead = PendingRead.onPage(segment.file, nextPosition, PASSED_BYTES_MAX);
        return ahead.loadOrFail().then(() => findTimestamp({ ...query, from: expected }));
      }
      const found = findInBatch(readBatch(segment, scanner), query);
      if (found instanceof Promise) {
        // The header's largest timestamp is the producer's word: no record may live up to it.
        return found.then((hit) => hit ?? findTimestamp({ ...query, from: expected }));
      }
      if (found !== null) return found;
    } while (nextInOrder(segment, scanner));
  }
  return null;
}

/** Like `positionOf`, for the batch where the walk begins. The time index is believed only if that batch agrees. */
function startBefore(segment: ReadableSegment, { from, scanner, timestamp }: TimestampQuery): number {
  const front = Math.max(segment.baseOffset, from) as Offset;
  const near = segment.offsetBefore((timestamp - 1) as TimestampMs);
  if (near > front && near < segment.readableEnd) {
    const position = positionOf(segment, near, scanner);
    const { maxTimestamp } = scanner;
    if (position >= 0 && maxTimestamp < timestamp && segment.offsetBefore(maxTimestamp) === near) return position;
  }
  return positionOf(segment, front, scanner);
}

/**
 * The first of the records with the largest timestamp in [from, upTo). A promise when a batch that must
 * be looked into is compressed. `upTo` lies between batches, `from` may lie inside one.
 */
export function findMaxTimestamp(bounds: Omit<TimestampQuery, "timestamp">): Found {
  return whenLoaded("a log by time", () => bounds.scanner.run(bounds.mayWait, () => walkToMaxTimestamp(bounds)));
}

function walkToMaxTimestamp(bounds: Omit<TimestampQuery, "timestamp">): Found {
  const { scanner, from, upTo } = bounds;
  // The index knows it for a whole segment; at the bounds headers must be walked.
  const isIndexed = (segment: ReadableSegment): boolean =>
    segment.baseOffset >= from && segment.readableEnd <= upTo && segment.hasWrongLargest !== true &&
    segment.largestTimestamp().offset < segment.readableEnd;
  const least = bounds.segments().filter(isIndexed)
    .reduce((most, segment) => Math.max(most, segment.largestTimestamp().timestamp), -1);
  let timestamp = NO_TIMESTAMP;
  let best: readonly [ReadableSegment, Offset] | null = null;
  /** The batch that the log start cuts in two: its header tells of more than what is left of it. */
  let cut: BatchBytes | null = null;
  for (const segment of bounds.segments()) {
    if (segment.readableEnd <= from || segment.baseOffset >= upTo) continue;
    const largest = segment.largestTimestamp();
    if (segment.hasWrongLargest !== true && (largest.timestamp <= timestamp || largest.timestamp < least)) continue;
    if (bounds.opener !== undefined) segment.requireOpen?.(bounds.opener);
    const isWhole = isIndexed(segment);
    const start = isWhole ? largest.offset : Math.max(segment.baseOffset, from) as Offset;
    const position = positionOf(segment, start, scanner);
    if (position < 0) continue;
    do {
      if (scanner.baseOffset >= upTo) break;
      // Where the first records of a compressed message of an earlier format lie, its head does not tell.
      const mayBeCut = !isWhole && scanner.position === position && scanner.magic < MAGIC_V2;
      if (scanner.baseOffset < from || mayBeCut) {
        cut = readBatch(segment, scanner);
      } else if (scanner.maxTimestamp > timestamp) {
        timestamp = scanner.maxTimestamp;
        best = [segment, scanner.lastOffset];
      }
    } while (!isWhole && nextInOrder(segment, scanner));
  }
  const batch = best !== null && positionOf(...best, scanner) >= 0 ? readBatch(best[0], scanner) : null;
  const whole = batch === null ? null : findInBatch(batch, { ...bounds, timestamp });
  if (cut === null || cut.maxTimestamp < timestamp) return whole;
  return laterOf(largestInBatch(cut, bounds), whole);
}

/** The one with the larger timestamp; `one` when they are equal. */
function laterOf(
  one: TimestampHit | null | Promise<TimestampHit | null>,
  other: TimestampHit | null | Promise<TimestampHit | null>,
): TimestampHit | null | Promise<TimestampHit | null> {
  if (one instanceof Promise || other instanceof Promise) {
    return Promise.all([one, other]).then(([first, second]) => laterOf(first, second));
  }
  if (one === null || other === null) return one ?? other;
  return other.timestamp > one.timestamp ? other : one;
}

interface BatchBytes {
  /** A batch, or a message of an earlier format. */
  readonly bytes: Uint8Array;
  readonly attributes: number;
  readonly baseOffset: Offset;
  readonly maxTimestamp: TimestampMs;
  readonly leaderEpoch: LeaderEpoch;
}

function readBatch(segment: ReadableSegment, scanner: HeaderScanner): BatchBytes {
  return {
    bytes: intactBatch(segment, scanner),
    attributes: scanner.attributes,
    baseOffset: scanner.baseOffset,
    maxTimestamp: scanner.maxTimestamp,
    leaderEpoch: scanner.leaderEpoch,
  };
}

function findInBatch(
  batch: BatchBytes,
  query: TimestampQuery,
): TimestampHit | null | Promise<TimestampHit | null> {
  return inBatch(batch, query, (records) => {
    for (const hit of records) if (hit.timestamp >= query.timestamp) return hit;
    return null;
  });
}

function largestInBatch(
  batch: BatchBytes,
  bounds: Omit<TimestampQuery, "timestamp">,
): TimestampHit | null | Promise<TimestampHit | null> {
  return inBatch(batch, bounds, (records) => {
    let largest: TimestampHit | null = null;
    for (const hit of records) {
      if (largest === null || hit.timestamp > largest.timestamp) largest = hit;
    }
    return largest;
  });
}

/** Looks through the batch's records within the bounds, unpacking them off the loop when need be. */
function inBatch(
  batch: BatchBytes,
  bounds: Omit<TimestampQuery, "timestamp">,
  look: (records: Iterable<TimestampHit>) => TimestampHit | null,
): TimestampHit | null | Promise<TimestampHit | null> {
  if (magicOf(batch.bytes, 0) < MAGIC_V2) return inLegacy(batch, bounds, look);
  // Stamped by the broker: all records carry the batch's time.
  if ((batch.attributes & TIMESTAMP_TYPE_BIT) !== 0) {
    const offset = Math.max(batch.baseOffset, bounds.from) as Offset;
    if (offset >= bounds.upTo) return null;
    return look([{ offset, timestamp: batch.maxTimestamp, leaderEpoch: batch.leaderEpoch }]);
  }
  const packed = batch.bytes.subarray(BATCH_HEADER_BYTES);
  const codec = (batch.attributes & CODEC_MASK) as Codec;
  if (codec === Codec.none) return look(hitsIn(batch, packed, bounds));
  return LOOKUPS.run(() => bounds.codecs.decompress(codec, packed, UNPACKED_BYTES_MAX).then(
    (unpacked) => look(hitsIn(batch, unpacked, bounds)),
    (error: unknown) => {
      const isTooLarge = error instanceof CompressionError && error.code === "TOO_LARGE";
      if (isTooLarge) return inPieces(batch, bounds, look);
      throw error;
    },
  ));
}

/** `look` chooses among the records of each piece and its earlier choice. */
async function inPieces(
  { attributes, baseOffset, bytes, leaderEpoch }: BatchBytes,
  { codecs, from, upTo }: Omit<TimestampQuery, "timestamp">,
  look: (records: Iterable<TimestampHit>) => TimestampHit | null,
): Promise<TimestampHit | null> {
  const heads = new RecordHeaderParser();
  const baseTimestamp = baseTimestampOf(bytes, 0);
  const codec = (attributes & CODEC_MASK) as Codec;
  let found: TimestampHit | null = null;
  await codecs.decompressInPieces(codec, bytes.subarray(BATCH_HEADER_BYTES), (piece) => {
    const hits = found === null ? [] : [found];
    heads.take(piece, (offsetDelta, timestampDelta) => {
      const offset = (baseOffset + offsetDelta) as Offset;
      const timestamp = (baseTimestamp + timestampDelta) as TimestampMs;
      if (offset >= from && offset < upTo) hits.push({ offset, timestamp, leaderEpoch });
    });
    found = look(hits);
    return !heads.isDamaged;
  });
  if (!heads.isComplete) throw new RecordsError("a record is malformed");
  return found;
}

function inLegacy(
  { bytes }: BatchBytes,
  bounds: Omit<TimestampQuery, "timestamp">,
  look: (records: Iterable<TimestampHit>) => TimestampHit | null,
): TimestampHit | null | Promise<TimestampHit | null> {
  const within = (records: readonly LegacyRecord[]) =>
    look(records.filter(({ offset }) => offset >= bounds.from && offset < bounds.upTo)
      .map(({ offset, timestamp }) => ({ offset, timestamp, leaderEpoch: NO_EPOCH })));
  const packed = packedLegacyOf(bytes, 0, bytes.length);
  if (packed === null) return within([readLegacy(bytes, 0, bytes.length)]);
  return LOOKUPS.run(() => bounds.codecs.decompress(packed.codec, packed.bytes, LEGACY_BYTES_MAX))
    .then((unpacked) => within(readWrapped(bytes, 0, unpacked)));
}

function* hitsIn(
  batch: BatchBytes,
  unpacked: Uint8Array,
  bounds: Omit<TimestampQuery, "timestamp">,
): Generator<TimestampHit, void, undefined> {
  const { leaderEpoch } = batch;
  for (const { offset, timestamp } of readRecords(batch.bytes, 0, unpacked)) {
    if (offset >= bounds.upTo) return;
    if (offset >= bounds.from) yield { offset, timestamp, leaderEpoch };
  }
}
