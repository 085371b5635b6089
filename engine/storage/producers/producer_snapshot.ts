import {
  readInt16,
  readInt32,
  readInt64,
  readUint32,
  writeInt16,
  writeInt32,
  writeInt64,
} from "../../core/base/int64.ts";
import { assert } from "../../core/base/assert.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import type { Crc32c } from "../../core/model/records.ts";
import { malformed, parsed } from "../segment/parsed.ts";
import type { Parsed } from "../segment/parsed.ts";

/**
 * `<offset>.snapshot`: what a log knew about its producers up to that offset, exclusive.
 *
 *   version 2 (1) | crc 4 | count 4 | entry ...      the CRC-32C covers everything behind itself
 *   entry: producerId 8 | producerEpoch 2 | lastSequence 4 | lastOffset 8 | offsetDelta 4
 *     | timestamp 8 | coordinatorEpoch 4 | currentTxnFirstOffset 8
 *
 * Kafka reads no further than the last entry. Behind it, snapshots for a start after an unclean stop, and all
 * of a broker among others, have what Kafka forgets: the batches before each producer's last one, which its
 * client may send once more.
 *
 *   for each entry: count 1 | batch ...
 *   batch: lastSequence 4 | lastOffset 8 | offsetDelta 4 | timestamp 8
 */
const VERSION_AT = 0;
const CRC_AT = VERSION_AT + 2;
const COUNT_AT = CRC_AT + 4;
const ENTRIES_AT = COUNT_AT + 4;

const PRODUCER_ID_AT = 0;
const PRODUCER_EPOCH_AT = PRODUCER_ID_AT + 8;
const LAST_SEQUENCE_AT = PRODUCER_EPOCH_AT + 2;
const LAST_OFFSET_AT = LAST_SEQUENCE_AT + 4;
const OFFSET_DELTA_AT = LAST_OFFSET_AT + 8;
const TIMESTAMP_AT = OFFSET_DELTA_AT + 4;
const COORDINATOR_EPOCH_AT = TIMESTAMP_AT + 8;
const TXN_FIRST_OFFSET_AT = COORDINATOR_EPOCH_AT + 4;
const ENTRY_BYTES = TXN_FIRST_OFFSET_AT + 8;

assert(ENTRY_BYTES === 46, "a snapshot entry is 46 bytes", ENTRY_BYTES);

const BATCH_OFFSET_AT = 4;
const BATCH_DELTA_AT = BATCH_OFFSET_AT + 8;
const BATCH_TIMESTAMP_AT = BATCH_DELTA_AT + 4;
const BATCH_BYTES = BATCH_TIMESTAMP_AT + 8;

const VERSION = 1;

export interface StoredBatch {
  readonly lastSequence: number;
  readonly lastOffset: Offset;
  readonly offsetDelta: number;
  readonly timestamp: TimestampMs;
}

export interface ProducerSnapshotEntry {
  readonly producerId: number;
  readonly producerEpoch: number;
  /** Sequence of the last record of the producer's last batch; -1 when it has none. */
  readonly lastSequence: number;
  /** Offset of that record; -1 when there is none. */
  readonly lastOffset: Offset;
  /** Last minus first offset of that batch. */
  readonly offsetDelta: number;
  readonly timestamp: TimestampMs;
  /** Of the last transaction marker; -1 when there was none. */
  readonly coordinatorEpoch: number;
  /** First offset of the open transaction; -1 when none is open. */
  readonly currentTxnFirstOffset: Offset;
  /** Batches of the same epoch before the last one, oldest first. Absent: forgotten. */
  earlier?: readonly StoredBatch[];
}

export function encodeProducerSnapshot(
  entries: readonly ProducerSnapshotEntry[],
  crc32c: Crc32c,
): Uint8Array {
  const hasEarlier = entries.some(({ earlier }) => earlier !== undefined);
  const batches = entries.reduce((count, { earlier = [] }) => count + earlier.length, 0);
  const encoder = new SnapshotEncoder(entries.length, hasEarlier ? batches : null);
  for (const entry of entries) encoder.add(entry);
  return encoder.finish(crc32c);
}

/** Encodes a snapshot one entry at a time. */
export class SnapshotEncoder {
  readonly #bytes: Uint8Array;
  readonly #hasEarlier: boolean;
  #entryAt = ENTRIES_AT;
  #earlierAt: number;

  /** `earlierBatches`: of all entries together. Null: the snapshot has only what Kafka stores. */
  constructor(count: number, earlierBatches: number | null) {
    this.#hasEarlier = earlierBatches !== null;
    this.#earlierAt = ENTRIES_AT + count * ENTRY_BYTES;
    const earlierBytes = earlierBatches === null ? 0 : count + earlierBatches * BATCH_BYTES;
    this.#bytes = new Uint8Array(this.#earlierAt + earlierBytes);
    writeInt16(this.#bytes, VERSION_AT, VERSION);
    writeInt32(this.#bytes, COUNT_AT, count);
  }

  add(entry: ProducerSnapshotEntry): void {
    const bytes = this.#bytes;
    const at = this.#entryAt;
    writeInt64(bytes, at + PRODUCER_ID_AT, entry.producerId);
    writeInt16(bytes, at + PRODUCER_EPOCH_AT, entry.producerEpoch);
    writeInt32(bytes, at + LAST_SEQUENCE_AT, entry.lastSequence);
    writeInt64(bytes, at + LAST_OFFSET_AT, entry.lastOffset);
    writeInt32(bytes, at + OFFSET_DELTA_AT, entry.offsetDelta);
    writeInt64(bytes, at + TIMESTAMP_AT, entry.timestamp);
    writeInt32(bytes, at + COORDINATOR_EPOCH_AT, entry.coordinatorEpoch);
    writeInt64(bytes, at + TXN_FIRST_OFFSET_AT, entry.currentTxnFirstOffset);
    this.#entryAt += ENTRY_BYTES;
    if (this.#hasEarlier) this.#earlierAt = writeEarlier(bytes, this.#earlierAt, entry);
  }

  finish(crc32c: Crc32c): Uint8Array {
    const bytes = this.#bytes;
    const entriesEnd = ENTRIES_AT + readInt32(bytes, COUNT_AT) * ENTRY_BYTES;
    assert(this.#entryAt === entriesEnd && this.#earlierAt === bytes.length, "a snapshot has other entries");
    writeInt32(bytes, CRC_AT, crc32c(bytes, COUNT_AT, bytes.length));
    return bytes;
  }
}

/** Returns where they end. */
function writeEarlier(bytes: Uint8Array, start: number, { earlier = [] }: ProducerSnapshotEntry): number {
  let at = start;
  bytes[at++] = earlier.length;
  for (const batch of earlier) {
    writeInt32(bytes, at, batch.lastSequence);
    writeInt64(bytes, at + BATCH_OFFSET_AT, batch.lastOffset);
    writeInt32(bytes, at + BATCH_DELTA_AT, batch.offsetDelta);
    writeInt64(bytes, at + BATCH_TIMESTAMP_AT, batch.timestamp);
    at += BATCH_BYTES;
  }
  return at;
}

/** Whether the earlier batches of `count` entries fill the rest of the file. */
function fillsRest(bytes: Uint8Array, start: number, count: number): boolean {
  let [at, found] = [start, 0];
  for (; at < bytes.length && found < count; found++) at += 1 + bytes[at]! * BATCH_BYTES;
  return at === bytes.length && found === count;
}

/** Of the entry whose count is at `start`. */
function readEarlier(bytes: Uint8Array, start: number): StoredBatch[] {
  const batches: StoredBatch[] = [];
  for (let at = start + 1; batches.length < bytes[start]!; at += BATCH_BYTES) {
    batches.push({
      lastSequence: readInt32(bytes, at),
      lastOffset: readInt64(bytes, at + BATCH_OFFSET_AT) as Offset,
      offsetDelta: readInt32(bytes, at + BATCH_DELTA_AT),
      timestamp: readInt64(bytes, at + BATCH_TIMESTAMP_AT) as TimestampMs,
    });
  }
  return batches;
}

export interface SnapshotOutline {
  readonly count: number;
  /** No entry lacks its earlier batches. */
  readonly isWhole: boolean;
}

/** Validates a snapshot without decoding its entries. */
export function outlineProducerSnapshot(bytes: Uint8Array, crc32c: Crc32c): Parsed<SnapshotOutline> {
  if (bytes.length < ENTRIES_AT) return malformed("shorter than its header", 0, bytes.length);
  const version = readInt16(bytes, VERSION_AT);
  if (version !== VERSION) return malformed(`unknown version ${version}`, VERSION_AT, CRC_AT);
  if (readUint32(bytes, CRC_AT) !== crc32c(bytes, COUNT_AT, bytes.length)) {
    return malformed("CRC-32C does not match", CRC_AT, bytes.length);
  }
  const count = readInt32(bytes, COUNT_AT);
  const entriesEnd = ENTRIES_AT + count * ENTRY_BYTES;
  const hasEarlier = entriesEnd < bytes.length;
  if (count < 0 || entriesEnd > bytes.length || (hasEarlier && !fillsRest(bytes, entriesEnd, count))) {
    return malformed(`${count} entries do not fill the file`, COUNT_AT, ENTRIES_AT);
  }
  return parsed({ count, isWhole: hasEarlier || count === 0 });
}

export function parseProducerSnapshot(
  bytes: Uint8Array,
  crc32c: Crc32c,
): Parsed<ProducerSnapshotEntry[]> {
  const outline = outlineProducerSnapshot(bytes, crc32c);
  if (!outline.ok) return outline;
  const entriesEnd = ENTRIES_AT + outline.value.count * ENTRY_BYTES;
  const entries: ProducerSnapshotEntry[] = [];
  let earlierAt = entriesEnd;
  for (let at = ENTRIES_AT; at < entriesEnd; at += ENTRY_BYTES) {
    const entry: ProducerSnapshotEntry = {
      producerId: readInt64(bytes, at + PRODUCER_ID_AT),
      producerEpoch: readInt16(bytes, at + PRODUCER_EPOCH_AT),
      lastSequence: readInt32(bytes, at + LAST_SEQUENCE_AT),
      lastOffset: readInt64(bytes, at + LAST_OFFSET_AT) as Offset,
      offsetDelta: readInt32(bytes, at + OFFSET_DELTA_AT),
      timestamp: readInt64(bytes, at + TIMESTAMP_AT) as TimestampMs,
      coordinatorEpoch: readInt32(bytes, at + COORDINATOR_EPOCH_AT),
      currentTxnFirstOffset: readInt64(bytes, at + TXN_FIRST_OFFSET_AT) as Offset,
    };
    entries.push(entry);
    if (!outline.value.isWhole) continue;
    entry.earlier = readEarlier(bytes, earlierAt);
    earlierAt += 1 + entry.earlier.length * BATCH_BYTES;
  }
  return parsed(entries);
}
