import { writeInt32, writeInt64 } from "../../core/base/int64.ts";
import { VarintCursor, sizeOfVarint, writeVarint } from "../../core/base/varint.ts";
import type { Codec, Codecs } from "../../core/model/compression.ts";
import { NO_TIMESTAMP } from "../../core/model/offsets.ts";
import * as batch from "../../core/model/record_batch.ts";
import { RecordsError } from "../../core/model/records.ts";
import type { Crc32c } from "../../core/model/records.ts";
import { joined } from "../segment/pieces.ts";
import { EXACT_TIMESTAMP_MAX, finish } from "./clean_batch.ts";
import { RecordHeaderParser, recordTooLarge } from "../log/record_headers.ts";

/** Target uncompressed size of a part; one record may exceed it. Compressing it blocks the event loop a few ms. */
export const PART_BYTES = 1024 * 1024;
/** Sequence numbers wrap to 0 after 2^31 - 1. */
const SEQUENCES = 2 ** 31;

/**
 * Splits a compressed batch as if its producer had sent smaller ones. A 1 MB batch may decompress to more than fits in
 * memory, so only one decompressed part is held at a time.
 *
 *   stored    | header | records ................................... |
 *   parts     | header | records | header | records | header | records |
 *
 * Offsets, sequence numbers and timestamps are preserved.
 * Throws RecordsError or CompressionError (TOO_LARGE for a record above `recordBytesMax`).
 */
export async function splitBatch(
  stored: Uint8Array,
  codecs: Codecs,
  crc32c: Crc32c,
  recordBytesMax = Infinity,
): Promise<Uint8Array> {
  const headers = new RecordHeaderParser();
  const splitting = new Splitting(stored, codecs, crc32c);
  const codec = (batch.attributesOf(stored, 0) & batch.CODEC_MASK) as Codec;
  // Nothing would catch an exception thrown inside the callback.
  let failure: unknown = null;
  await codecs.decompressInPieces(codec, stored.subarray(batch.RECORDS_AT), (piece) => {
    try {
      headers.take(piece);
      if (headers.largestRecordBytes > recordBytesMax) throw recordTooLarge(recordBytesMax);
      for (let at = 0; at < piece.length; at += PART_BYTES) {
        splitting.take(piece.subarray(at, at + PART_BYTES));
      }
    } catch (error) {
      failure = error;
    }
    return failure === null;
  });
  if (failure !== null) throw failure;
  return splitting.finish();
}

class Splitting {
  readonly #stored: Uint8Array;
  readonly #codecs: Codecs;
  readonly #crc32c: Crc32c;
  readonly #parts: Uint8Array[] = [];
  #partsBytes = 0;
  /** Decompressed bytes that belong to no part yet. They start at a record boundary. */
  #pieces: Uint8Array[] = [];
  #pieceBytes = 0;
  /** The number of buffered bytes needed to emit the next part. */
  #wanted = PART_BYTES;
  #recordCount = 0;

  constructor(stored: Uint8Array, codecs: Codecs, crc32c: Crc32c) {
    this.#stored = stored;
    this.#codecs = codecs;
    this.#crc32c = crc32c;
  }

  take(piece: Uint8Array): void {
    this.#pieces.push(piece.slice());
    this.#pieceBytes += piece.length;
    if (this.#pieceBytes >= this.#wanted) this.#emitPart();
  }

  finish(): Uint8Array {
    this.#emitPart();
    if (this.#pieceBytes > 0 || this.#recordCount !== batch.recordsCountOf(this.#stored, 0)) {
      throw new RecordsError("the records of a batch do not end where its header says");
    }
    return joined(this.#parts, this.#partsBytes);
  }

  /** Emits the complete buffered records as one part. */
  #emitPart(): void {
    const bytes = joined(this.#pieces, this.#pieceBytes);
    const part = new Part(bytes);
    while (part.next());
    this.#recordCount += part.count;
    const rest = bytes.subarray(part.end);
    this.#pieces = [rest];
    this.#pieceBytes = rest.length;
    this.#wanted = Math.max(PART_BYTES, part.nextBytes);
    const isLast = this.#recordCount === batch.recordsCountOf(this.#stored, 0);
    if (part.count > 0) this.#add(this.#sealed(part, isLast));
  }

  #add(part: Uint8Array): void {
    this.#parts.push(part);
    this.#partsBytes += part.length;
  }

  #sealed(part: Part, isLast: boolean): Uint8Array {
    const stored = this.#stored;
    // The parts must span the batch's offset range, even if compaction removed its first or last records.
    const first = this.#parts.length === 0 ? 0 : part.firstDelta;
    const last = isLast ? batch.lastOffsetDeltaOf(stored, 0) : part.lastDelta;
    const attributes = batch.attributesOf(stored, 0);
    const compressed = this.#codecs.compressNow((attributes & batch.CODEC_MASK) as Codec, part.rebased(first));
    const sealed = new Uint8Array(batch.BATCH_HEADER_BYTES + compressed.length);
    sealed.set(stored.subarray(0, batch.BATCH_HEADER_BYTES));
    sealed.set(compressed, batch.RECORDS_AT);
    writeInt64(sealed, batch.BASE_OFFSET_AT, batch.baseOffsetOf(stored, 0) + first);
    writeInt32(sealed, batch.LAST_OFFSET_DELTA_AT, last - first);
    writeInt32(sealed, batch.RECORDS_COUNT_AT, part.count);
    const sequence = batch.baseSequenceOf(stored, 0);
    if (sequence !== batch.NO_SEQUENCE) {
      writeInt32(sealed, batch.BASE_SEQUENCE_AT, (sequence + first) % SEQUENCES);
    }
    const baseTimestamp = batch.baseTimestampOf(stored, 0);
    const maxTimestamp = baseTimestamp + part.maxTimestampDelta;
    const isOfBroker = (attributes & batch.TIMESTAMP_TYPE_BIT) !== 0;
    const isExact = baseTimestamp !== NO_TIMESTAMP && Math.abs(maxTimestamp) <= EXACT_TIMESTAMP_MAX;
    if (!isOfBroker && isExact) writeInt64(sealed, batch.MAX_TIMESTAMP_AT, maxTimestamp);
    return finish(sealed, this.#crc32c);
  }
}

/** Numbers per record: its end, where its offset delta lies, where that ends, its offset delta. */
const COLUMNS = 4;

/** The whole records at the start of `bytes`. */
class Part {
  readonly #bytes: Uint8Array;
  readonly #cursor: VarintCursor;
  readonly #records: number[] = [];
  maxTimestampDelta = -Infinity;
  /** The end of the last complete record. */
  end = 0;
  /** The size of the incomplete record that follows; 0 if its length prefix is incomplete too. */
  nextBytes = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#cursor = new VarintCursor(bytes, 0, bytes.length);
  }

  get count(): number {
    return this.#records.length / COLUMNS;
  }

  get firstDelta(): number {
    return this.#records[COLUMNS - 1]!;
  }

  get lastDelta(): number {
    return this.#records.at(-1)!;
  }

  next(): boolean {
    const cursor = this.#cursor;
    cursor.at = this.end;
    const length = cursor.readVarint();
    if (cursor.bad) return false;
    const start = cursor.at;
    const end = start + length;
    if (length < 1) throw new RecordsError(`a record of ${length} bytes`);
    if (end > this.#bytes.length) {
      this.nextBytes = end - this.end;
      return false;
    }
    cursor.at = start + 1; // attributes
    const timestampDelta = cursor.readVarlong();
    const deltaAt = cursor.at;
    const delta = cursor.readVarint();
    if (cursor.bad || cursor.at > end || (this.count > 0 && delta <= this.lastDelta)) {
      throw new RecordsError("a record is malformed");
    }
    if (timestampDelta > this.maxTimestampDelta) this.maxTimestampDelta = timestampDelta;
    this.#records.push(end, deltaAt, cursor.at, delta);
    this.end = end;
    return true;
  }

  /** Re-encodes the records with offset deltas relative to `first`, which never makes one longer. */
  rebased(first: number): Uint8Array {
    const bytes = this.#bytes;
    const rebased = new Uint8Array(this.end);
    const cursor = new VarintCursor(bytes, 0, this.end);
    let to = 0;
    for (let at = 0, start = 0; at < this.#records.length; at += COLUMNS) {
      const end = this.#records[at]!;
      const deltaAt = this.#records[at + 1]!;
      const deltaEnd = this.#records[at + 2]!;
      const delta = this.#records[at + 3]! - first;
      cursor.at = start;
      cursor.readVarint(); // the record's length
      const headerBytes = deltaAt - cursor.at;
      const tailBytes = end - deltaEnd;
      to = writeVarint(rebased, to, headerBytes + sizeOfVarint(delta) + tailBytes);
      rebased.set(bytes.subarray(cursor.at, deltaAt), to);
      to = writeVarint(rebased, to + headerBytes, delta);
      rebased.set(bytes.subarray(deltaEnd, end), to);
      to += tailBytes;
      start = end;
    }
    return rebased.subarray(0, to);
  }
}
