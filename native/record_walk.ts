import { assert } from "../engine/core/base/assert.ts";
import {
  SCAN_BAD_HEADERS,
  SCAN_BAD_KEY,
  SCAN_BAD_OFFSET_DELTA,
  SCAN_BAD_RECORD_LENGTH,
  SCAN_BAD_TIMESTAMP,
  SCAN_BAD_VALUE,
  SCAN_BATCH_LEFT_OVER,
  SCAN_OK,
  SCAN_RECORD_LEFT_OVER,
} from "./scan.ts";

/** The size of the struct in record_walk.c: the doubles below, followed by its private fields. */
export const WALK_WORDS = 16;
const BASE_TIMESTAMP = 0;
const COUNT = 1;
const INDEX = 2;
const REASON = 3;
const UNEVEN = 4;
const MAX_TIMESTAMP = 5;
const MIN_TIMESTAMP = 6;
const FIRST_NULL_KEY = 7;

/**
 * RecordWalk: the validation state of one compressed batch. `Native.walkRecords` consumes each decompressed chunk,
 * which may end anywhere and is not retained. `finish` completes the walk.
 *
 * Offset deltas are not validated: see `firstUneven`.
 */
export class RecordWalk {
  /** Shared with native code. */
  readonly memory = new Float64Array(new ArrayBuffer(WALK_WORDS * 8));
  /** Only the TypeScript implementation uses this. Native code keeps its state in `memory`. */
  readonly partial = new PartialRecord();

  /** `count` is the record count from the batch header. */
  start(baseTimestamp: number, count: number): void {
    assert(count > 0, "a walk over no records", count);
    const { memory } = this;
    memory.fill(0);
    memory[BASE_TIMESTAMP] = baseTimestamp;
    memory[COUNT] = count;
    memory[MAX_TIMESTAMP] = memory[MIN_TIMESTAMP] = memory[FIRST_NULL_KEY] = -1;
    this.partial.clear();
  }

  /** Called after the last chunk. Returns SCAN_OK or the scan error. */
  finish(): number {
    if (this.memory[REASON] === SCAN_OK && this.index < this.memory[COUNT]!) {
      this.memory[REASON] = SCAN_BAD_RECORD_LENGTH;
    }
    return this.memory[REASON]!;
  }

  /** The number of complete records. After an error, this is the index of the invalid record. */
  get index(): number {
    return this.memory[INDEX]!;
  }

  /** Index of the invalid record; -1 if there is no error or it concerns the whole batch. */
  get badRecord(): number {
    const reason = this.memory[REASON]!;
    return reason === SCAN_OK || reason === SCAN_BATCH_LEFT_OVER ? -1 : this.index;
  }

  /** Index of the first record whose offset delta differs from its index; -1 when there is none. */
  get firstUneven(): number {
    return this.memory[UNEVEN]! - 1;
  }

  /** Largest and smallest of baseTimestamp + timestampDelta. */
  get maxTimestamp(): number {
    return this.memory[MAX_TIMESTAMP]!;
  }

  get minTimestamp(): number {
    return this.memory[MIN_TIMESTAMP]!;
  }

  /** Index of the first record without a key; -1 when there is none. */
  get firstNullKey(): number {
    return this.memory[FIRST_NULL_KEY]!;
  }
}

/** The field being parsed. */
const Field = {
  length: 0,
  attributes: 1,
  timestamp: 2,
  offset: 3,
  key: 4,
  value: 5,
  headers: 6,
  headerKey: 7,
  headerValue: 8,
} as const;

/** The scan error for each malformed field. */
const FIELD_REASONS = [
  SCAN_BAD_RECORD_LENGTH,
  SCAN_BAD_RECORD_LENGTH,
  SCAN_BAD_TIMESTAMP,
  SCAN_BAD_OFFSET_DELTA,
  SCAN_BAD_KEY,
  SCAN_BAD_VALUE,
  SCAN_BAD_HEADERS,
  SCAN_BAD_HEADERS,
  SCAN_BAD_HEADERS,
] as const;

const UNFINISHED = -1;

/** The parser state of a record that spans chunks. */
class PartialRecord {
  field: number = Field.length;
  /** The varint being read, split into its low 28 bits and the rest. */
  low = 0;
  high = 0;
  shift = 0;
  recordLeft = 0;
  skip = 0;
  headers = 0;
  timestamp = 0;
  delta = 0;

  clear(): void {
    this.field = Field.length;
    this.low = this.high = this.shift = 0;
    this.recordLeft = this.skip = this.headers = this.timestamp = this.delta = 0;
  }
}

/** Mirrors record_walk.c. A property test checks that the two agree. */
export function walkRecords(walk: RecordWalk, bytes: Uint8Array, start: number, end: number): number {
  const { memory, partial } = walk;
  let at = start;
  while (memory[REASON] === SCAN_OK && at < end) {
    if (memory[INDEX] === memory[COUNT]) {
      memory[REASON] = SCAN_BATCH_LEFT_OVER;
      break;
    }
    let reason: number = SCAN_OK;
    if (partial.skip > 0) {
      const part = Math.min(partial.skip, end - at);
      at += part;
      partial.skip -= part;
      partial.recordLeft -= part;
      const isLast = partial.skip === 0 && partial.field === Field.headerValue && partial.headers === 0;
      if (isLast) reason = endRecord(memory, partial);
    } else {
      reason = takeByte(memory, partial, bytes[at++]!);
    }
    const isOver = partial.field !== Field.length && partial.skip === 0 && partial.recordLeft === 0;
    memory[REASON] = reason === SCAN_OK && isOver ? FIELD_REASONS[partial.field]! : reason;
  }
  return memory[REASON]!;
}

function takeByte(memory: Float64Array, partial: PartialRecord, byte: number): number {
  const { field } = partial;
  if (field !== Field.length) partial.recordLeft--;
  if (field === Field.attributes) {
    partial.field++;
    return SCAN_OK;
  }
  const reason = takeDigits(partial, byte, field === Field.timestamp ? 64 : 32);
  if (reason === UNFINISHED) return SCAN_OK;
  return reason === SCAN_OK ? takeNumber(memory, partial) : FIELD_REASONS[field]!;
}

/** Consumes one byte of a varint, and rejects a value wider than `bits` bits. */
function takeDigits(partial: PartialRecord, byte: number, bits: number): number {
  const { shift } = partial;
  if (shift + 7 > bits && byte >> (bits - shift) !== 0) return SCAN_BAD_RECORD_LENGTH;
  if (shift < 28) partial.low |= (byte & 0x7f) << shift;
  else partial.high += (byte & 0x7f) * 2 ** (shift - 28);
  if (byte >= 0x80) {
    partial.shift += 7;
    return UNFINISHED;
  }
  partial.shift = 0;
  return SCAN_OK;
}

function takeNumber(memory: Float64Array, partial: PartialRecord): number {
  const magnitude = partial.high * 0x0800_0000 + (partial.low >>> 1); // (high * 2^28 + low) / 2
  const value = (partial.low & 1) === 0 ? magnitude : -magnitude - 1;
  partial.low = partial.high = 0;
  const { field } = partial;
  switch (field) {
    case Field.length:
      if (value <= 0) return SCAN_BAD_RECORD_LENGTH;
      partial.recordLeft = value;
      break;
    case Field.timestamp:
      partial.timestamp = memory[BASE_TIMESTAMP]! + value;
      break;
    case Field.offset:
      partial.delta = value;
      break;
    case Field.headers:
      if (value < 0 || value > partial.recordLeft) return SCAN_BAD_HEADERS;
      partial.headers = value;
      if (value === 0) return endRecord(memory, partial);
      break;
    default: // the size of a key or value
      if (value < (field === Field.headerKey ? 0 : -1)) return FIELD_REASONS[field]!;
      if (value > partial.recordLeft) return FIELD_REASONS[field]!;
      if (value < 0 && field === Field.key && memory[FIRST_NULL_KEY]! < 0) {
        memory[FIRST_NULL_KEY] = memory[INDEX]!;
      }
      partial.skip = Math.max(0, value);
      if (field === Field.headerValue) {
        if (--partial.headers > 0) partial.field = Field.headerKey;
        else if (partial.skip === 0) return endRecord(memory, partial);
        return SCAN_OK;
      }
  }
  partial.field++;
  return SCAN_OK;
}

/** The record's last field was read. */
function endRecord(memory: Float64Array, partial: PartialRecord): number {
  if (partial.recordLeft !== 0) return SCAN_RECORD_LEFT_OVER;
  const index = memory[INDEX]!;
  if (index === 0 || partial.timestamp > memory[MAX_TIMESTAMP]!) memory[MAX_TIMESTAMP] = partial.timestamp;
  if (index === 0 || partial.timestamp < memory[MIN_TIMESTAMP]!) memory[MIN_TIMESTAMP] = partial.timestamp;
  if (partial.delta !== index && memory[UNEVEN] === 0) memory[UNEVEN] = index + 1;
  memory[INDEX] = index + 1;
  partial.field = Field.length;
  return SCAN_OK;
}
