import { assert } from "../../core/base/assert.ts";
import { writeInt16, writeInt32, writeInt64 } from "../../core/base/int64.ts";
import { sizeOfVarint, sizeOfVarlong, writeVarint, writeVarlong } from "../../core/base/varint.ts";
import { NO_TIMESTAMP } from "../../core/model/offsets.ts";
import type { TimestampMs } from "../../core/model/offsets.ts";
import * as batch from "../../core/model/record_batch.ts";
import type { Crc32c } from "../../core/model/records.ts";
import type { CleaningPace } from "./clean_pace.ts";
import type { RecordWalk } from "./clean_record.ts";

/** Numbers per kept record: its time, where it starts, where its part behind the time does, where it ends. */
const COLUMNS = 4;

/**
 * Times beyond are not calculated with: numbers of more bits are not exact. They are no milliseconds since
 * 1970 either (the year is past 70,000), but a topic may take nanoseconds, say.
 */
export const EXACT_TIMESTAMP_MAX = 2 ** 51;

/** How many go by between two looks at the clock: some tens of microseconds. */
const RECORDS_PER_LOOK = 128;

export interface KeptRegion {
  readonly bytes: Uint8Array;
  /** Null: as it was, and so is the largest timestamp. */
  readonly baseTimestamp: TimestampMs | null;
}

/**
 * KeptRecords: the records of one batch that survive it, taken down while it is walked; then the batch that
 * holds them alone.
 *
 * Base offset, last offset delta, sequence, producer and leader epoch stay what they were. The base
 * timestamp is the first kept record's or, once the batch holds a delete marker or an end of a transaction
 * that nobody needs, the time from when those may go (attribute bit 6).
 *
 * Owner: one cleaning; filled again for each batch.
 */
export class KeptRecords {
  readonly #kept: number[] = [];
  #unpacked: Uint8Array = new Uint8Array(0);
  /** One of them is a delete marker. */
  hasTombstone = false;
  #maxTimestamp: TimestampMs = NO_TIMESTAMP;
  #hasExactTimes = true;

  begin(): void {
    this.#kept.length = 0;
    this.hasTombstone = false;
    this.#maxTimestamp = NO_TIMESTAMP;
    this.#hasExactTimes = true;
  }

  get count(): number {
    return this.#kept.length / COLUMNS;
  }

  /** Keeps the record at which `walk` stands. */
  keep(walk: RecordWalk, timestamp: TimestampMs, isTombstone = !walk.hasValue): void {
    this.#unpacked = walk.bytes;
    this.#kept.push(timestamp, walk.start, walk.tailStart, walk.end);
    if (Math.abs(timestamp) > EXACT_TIMESTAMP_MAX) this.#hasExactTimes = false;
    if (isTombstone) this.hasTombstone = true;
    if (timestamp > this.#maxTimestamp) this.#maxTimestamp = timestamp;
  }

  /** Whether times can be calculated with; else the records stay as they are, and get no horizon. */
  get hasExactTimes(): boolean {
    return this.#hasExactTimes;
  }

  /** The records region before compression, and its base timestamp; gives way in between. */
  async region(horizonMs: TimestampMs | null, pace: CleaningPace): Promise<KeptRegion> {
    assert(this.count > 0, "a records region of nothing");
    if (!this.#hasExactTimes) return this.#verbatim(pace);
    const kept = this.#kept;
    const baseTimestamp = horizonMs ?? kept[0] as TimestampMs;
    let size = 0;
    for (let at = 0; at < kept.length; at += COLUMNS) {
      const body = bodyBytes(kept[at]! - baseTimestamp, kept[at + 3]! - kept[at + 2]!);
      size += sizeOfVarint(body) + body;
    }
    const bytes = new Uint8Array(size);
    let to = 0;
    for (let at = 0; at < kept.length; at += COLUMNS) {
      if (at % RECORDS_PER_LOOK === 0 && pace.isOver) await pace.rest();
      const delta = kept[at]! - baseTimestamp;
      const tail = this.#unpacked.subarray(kept[at + 2]!, kept[at + 3]!);
      to = writeVarint(bytes, to, bodyBytes(delta, tail.length));
      bytes[to++] = 0;
      to = writeVarlong(bytes, to, delta);
      bytes.set(tail, to);
      to += tail.length;
    }
    assert(to === size, "records of another size than planned", to, size);
    return { bytes, baseTimestamp };
  }

  async #verbatim(pace: CleaningPace): Promise<KeptRegion> {
    const kept = this.#kept;
    let size = 0;
    for (let at = 0; at < kept.length; at += COLUMNS) size += kept[at + 3]! - kept[at + 1]!;
    const bytes = new Uint8Array(size);
    let to = 0;
    for (let at = 0; at < kept.length; at += COLUMNS) {
      if (at % RECORDS_PER_LOOK === 0 && pace.isOver) await pace.rest();
      const record = this.#unpacked.subarray(kept[at + 1]!, kept[at + 3]!);
      bytes.set(record, to);
      to += record.length;
    }
    return { bytes, baseTimestamp: null };
  }

  /** The batch whose header stands at `start` of `bytes`, with `packed` for its records. */
  seal(
    bytes: Uint8Array,
    start: number,
    packed: Uint8Array,
    baseTimestamp: TimestampMs | null,
    hasHorizon: boolean,
    crc32c: Crc32c,
  ): Uint8Array {
    const sealed = new Uint8Array(batch.BATCH_HEADER_BYTES + packed.length);
    sealed.set(bytes.subarray(start, start + batch.BATCH_HEADER_BYTES));
    sealed.set(packed, batch.RECORDS_AT);
    const attributes = batch.attributesOf(bytes, start) & ~batch.DELETE_HORIZON_BIT;
    writeInt16(sealed, batch.ATTRIBUTES_AT, hasHorizon ? attributes | batch.DELETE_HORIZON_BIT : attributes);
    if (baseTimestamp !== null) {
      writeInt64(sealed, batch.BASE_TIMESTAMP_AT, baseTimestamp);
      // The broker's time is the header's, and stays.
      const isOfBroker = (attributes & batch.TIMESTAMP_TYPE_BIT) !== 0;
      if (!isOfBroker) writeInt64(sealed, batch.MAX_TIMESTAMP_AT, this.#maxTimestamp);
    }
    writeInt32(sealed, batch.RECORDS_COUNT_AT, this.count);
    return finish(sealed, crc32c);
  }
}

function bodyBytes(timestampDelta: number, tailBytes: number): number {
  return 1 + sizeOfVarlong(timestampDelta) + tailBytes;
}

/** The batch at `start` of `bytes` without records: its offsets and sequences are what it is kept for. */
export function emptiedBatch(bytes: Uint8Array, start: number, crc32c: Crc32c): Uint8Array {
  const emptied = bytes.slice(start, start + batch.BATCH_HEADER_BYTES);
  const kept = batch.TIMESTAMP_TYPE_BIT | batch.TRANSACTIONAL_BIT | batch.CONTROL_BIT;
  writeInt16(emptied, batch.ATTRIBUTES_AT, batch.attributesOf(bytes, start) & kept);
  writeInt64(emptied, batch.BASE_TIMESTAMP_AT, NO_TIMESTAMP);
  writeInt32(emptied, batch.RECORDS_COUNT_AT, 0);
  return finish(emptied, crc32c);
}

/** Writes the length and the CRC of a batch that is complete otherwise. */
export function finish(bytes: Uint8Array, crc32c: Crc32c): Uint8Array {
  writeInt32(bytes, batch.BATCH_LENGTH_AT, bytes.length - batch.LOG_OVERHEAD_BYTES);
  writeInt32(bytes, batch.CRC_AT, crc32c(bytes, batch.ATTRIBUTES_AT, bytes.length));
  return bytes;
}
