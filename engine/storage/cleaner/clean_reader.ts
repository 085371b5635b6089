import { readInt16 } from "../../core/base/int64.ts";
import { VarintCursor } from "../../core/base/varint.ts";
import { Codec, CompressionError, codecName } from "../../core/model/compression.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { legacyBytesOf } from "../../io/codecs/legacy_message.ts";
import { upgradedRun } from "../../io/codecs/legacy_upgrade.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import * as batch from "../../core/model/record_batch.ts";
import { RecordsError } from "../../core/model/records.ts";
import type { Scans } from "../../io/scans.ts";
import type { CleaningPace } from "./clean_pace.ts";
import type { ControlKind } from "./clean_transactions.ts";
import { CONTROL_ABORT, CONTROL_COMMIT } from "../segment/control_record.ts";
import type { SealedSegment } from "../segment/sealed_segment.ts";
import { joined } from "../segment/pieces.ts";
import { PART_BYTES, splitBatch } from "./split_batch.ts";

/**
 * Packed bytes that are unpacked on the loop: sending them to a thread would cost more. What grows beyond
 * the second number is a thread's work after all.
 */
const PACKED_NOW_BYTES_MAX = 16 * 1024;
const UNPACKED_NOW_BYTES_MAX = 256 * 1024;
/** A batch is split if it decompresses to more than this share of the limit for one record. */
const UNSPLIT_SHARE = 1 / 4;
/** Messages of earlier formats that are made batches of in one go: about a millisecond's work. */
const UPGRADED_BYTES_MAX = 32 * 1024;

/** What is thrown for a batch that must be `split` before its records can be looked at. */
export class BatchTooLarge extends Error {}

export type StoredBatches = Pick<SealedSegment, "baseOffset" | "file" | "nextOffset" | "readableBytes">;

export interface CleanReaderOptions<Segment> {
  readonly native: Scans;
  readonly codecs: Codecs;
  readonly pace: CleaningPace;
  /** The limit for one decompressed record. */
  readonly unpackedBytesMax: number;
  /** Read at a time; a larger batch makes the buffer grow to its size. */
  readonly chunkBytes: number;
  /** Throws CleaningAborted when the segment is not part of its log any more. */
  readonly guard: (segment: Segment) => void;
}

/**
 * CleanReader: the batches of sealed segments, one after the other, each with its CRC checked. A cleaning
 * writes batches anew, and must not give damage a CRC that is right. Messages of formats 0 and 1 come as
 * batches of format 2, a message or a wrapper each, as Kafka stores what it cleans of them.
 *
 *   reader.begin(segment, position);
 *   while (await reader.fill()) {
 *     while (reader.next()) { ... bytes [start, start + sizeBytes) ... }
 *   }
 *
 * Cold pages are read off the loop. Errors: KafkaError for damage, CleaningAborted, DiskFault.
 * Owner: one cleaning. The bytes of a batch are valid until the next `fill`.
 */
export class CleanReader<Segment extends StoredBatches = SealedSegment> {
  readonly #options: CleanReaderOptions<Segment>;
  /** What was read from the file. */
  #chunk: Uint8Array;
  /** Where the batches lie: the chunk, or what was made of earlier formats and of large batches. */
  bytes: Uint8Array;
  /** What is in `bytes` is not what is stored. */
  isUpgraded = false;
  /** Of the current batch in `bytes`. */
  start = 0;
  sizeBytes = 0;
  #filled = 0;
  #segment: Segment | null = null;
  /** In the file: of the byte after the current batch. */
  #position = 0;
  #nextOffset: Offset = 0 as Offset;

  constructor(options: CleanReaderOptions<Segment>) {
    this.#options = options;
    this.#chunk = new Uint8Array(options.chunkBytes);
    this.bytes = this.#chunk;
  }

  /** `position` is where a batch starts, or the end. */
  begin(segment: Segment, position: number): void {
    this.#segment = segment;
    this.#position = position;
    this.#nextOffset = segment.baseOffset;
    this.#filled = 0;
    this.start = 0;
    this.sizeBytes = 0;
  }

  /** Reads on. False: the segment has no more batches. */
  async fill(): Promise<boolean> {
    const segment = this.#segment!;
    const { chunkBytes, guard, pace } = this.#options;
    if (pace.isOver) await pace.rest();
    const left = segment.readableBytes - this.#position;
    if (left === 0) return false;
    guard(segment);
    if (this.#chunk.length > chunkBytes) this.#chunk = new Uint8Array(chunkBytes);
    await this.#read(Math.min(left, this.#chunk.length));
    const needed = this.#neededBytes();
    if (needed > this.#chunk.length) {
      this.#chunk = new Uint8Array(needed);
      await this.#read(needed);
    }
    this.start = 0;
    this.sizeBytes = 0;
    this.bytes = this.#chunk;
    this.isUpgraded = batch.magicOf(this.#chunk, 0) < batch.MAGIC_V2;
    if (this.isUpgraded) await this.#upgrade(needed);
    return true;
  }

  /** Makes batches of the messages at the start of the chunk: a part of them, so as not to hold the loop. */
  async #upgrade(needed: number): Promise<void> {
    const { codecs, native, pace, unpackedBytesMax } = this.#options;
    const source = this.#chunk.subarray(0, Math.min(this.#filled, Math.max(needed, UPGRADED_BYTES_MAX)));
    const { crc32c } = native;
    const tools = { codecs, crc32c, unpackedBytesMax, keepsCodec: true };
    try {
      const run = await pace.during(upgradedRun(source, tools));
      this.bytes = run.bytes;
      this.#filled = run.bytes.length;
      this.#position += run.sourceBytes;
    } catch (error) {
      if (!(error instanceof CompressionError || error instanceof RecordsError)) throw error;
      throw this.#damaged(error.message, error);
    }
  }

  async #read(length: number): Promise<void> {
    const { guard, pace } = this.#options;
    const segment = this.#segment!;
    // First, because a failed `readCached` starts the read.
    if (pace.yieldsToAcks) {
      await pace.warm(segment, this.#position, length);
      guard(segment);
    }
    this.#filled = segment.file.readCached(this.#chunk, 0, length, this.#position);
    if (this.#filled < length) {
      if (!segment.file.isResident(this.#position, length)) {
        await pace.during(segment.file.warm(this.#position, length));
        guard(segment);
      }
      this.#filled = segment.file.read(this.#chunk, 0, length, this.#position);
    }
    pace.spend(this.#filled);
    if (this.#filled < length) throw this.#damaged("the file became shorter");
  }

  /** Bytes of the batch at the start of the buffer; throws when there can be none. */
  #neededBytes(): number {
    const left = this.#segment!.readableBytes - this.#position;
    const legacyBytes = legacyBytesOf(this.#chunk, 0, this.#filled);
    if (legacyBytes > 0 && legacyBytes <= left) return legacyBytes;
    if (left < batch.BATCH_HEADER_BYTES) throw this.#damaged(`${left} bytes are too few for a batch`);
    const size = batch.batchBytesOf(this.#chunk, 0);
    const magic = batch.magicOf(this.#chunk, 0);
    if (magic !== batch.MAGIC_V2) throw this.#damaged(`magic is ${magic}, not 2`);
    if (size < batch.BATCH_HEADER_BYTES || size > left) throw this.#damaged(`a batch of ${size} bytes`);
    return size;
  }

  /** Goes to the next whole batch in the buffer. False: `fill` it again. */
  next(): boolean {
    const at = this.start + this.sizeBytes;
    if (this.#filled - at < batch.BATCH_HEADER_BYTES) return false;
    const size = batch.batchBytesOf(this.bytes, at);
    if (size < batch.BATCH_HEADER_BYTES || this.#filled - at < size) return false;
    // Messages of an earlier format follow: `fill` knows what to do.
    if (batch.magicOf(this.bytes, at) < batch.MAGIC_V2) return false;
    this.start = at;
    this.sizeBytes = size;
    const { bytes } = this;
    const crc = this.#options.native.crc32c(bytes, at + batch.ATTRIBUTES_AT, at + size);
    if (batch.magicOf(bytes, at) !== batch.MAGIC_V2) throw this.#damaged("magic is not 2");
    if (crc !== batch.crcOf(bytes, at)) throw this.#damaged("CRC-32C does not match");
    const isBeyond = this.lastOffset >= this.#segment!.nextOffset;
    if (this.baseOffset < this.#nextOffset || this.lastOffset < this.baseOffset || isBeyond) {
      throw this.#damaged(`offsets ${this.baseOffset} to ${this.lastOffset} after ${this.#nextOffset}`);
    }
    this.#nextOffset = (this.lastOffset + 1) as Offset;
    if (!this.isUpgraded) this.#position += size;
    return true;
  }

  /** Of the current batch in its file, unless it `isUpgraded`. */
  get position(): number {
    return this.#position - this.sizeBytes;
  }

  get baseOffset(): Offset {
    return batch.baseOffsetOf(this.bytes, this.start);
  }

  get lastOffset(): Offset {
    return batch.lastOffsetOf(this.bytes, this.start);
  }

  get producerId(): number {
    return batch.producerIdOf(this.bytes, this.start);
  }

  get producerEpoch(): number {
    return batch.producerEpochOf(this.bytes, this.start);
  }

  get attributes(): number {
    return batch.attributesOf(this.bytes, this.start);
  }

  get isControl(): boolean {
    return (this.attributes & batch.CONTROL_BIT) !== 0;
  }

  get isTransactional(): boolean {
    return (this.attributes & batch.TRANSACTIONAL_BIT) !== 0;
  }

  /** When what waits to be forgotten in it may go; null: nobody has said. */
  get horizonMs(): TimestampMs | null {
    if ((this.attributes & batch.DELETE_HORIZON_BIT) === 0) return null;
    return batch.baseTimestampOf(this.bytes, this.start);
  }

  get controlKind(): ControlKind {
    const { bytes, start, sizeBytes } = this;
    if (batch.recordsCountOf(bytes, start) === 0) return "empty";
    const cursor = new VarintCursor(bytes, start + batch.RECORDS_AT, start + sizeBytes);
    cursor.readVarint(); // length of the record
    cursor.at += 1; // attributes
    cursor.readVarlong(); // timestamp delta
    cursor.readVarint(); // offset delta
    const keyBytes = cursor.readVarint();
    if (cursor.bad || keyBytes < 4 || cursor.at + keyBytes > cursor.end) return "other";
    const type = readInt16(bytes, cursor.at + 2);
    return type === CONTROL_ABORT ? "abort" : type === CONTROL_COMMIT ? "commit" : "other";
  }

  /** The records of the current batch, unpacked; a promise when that is done off the loop. BatchTooLarge. */
  unpacked(): Uint8Array | Promise<Uint8Array> {
    const { codecs } = this.#options;
    const codec = this.attributes & batch.CODEC_MASK;
    const packed = this.bytes.subarray(this.start + batch.RECORDS_AT, this.start + this.sizeBytes);
    if (codec === Codec.none) return packed;
    if (codecName(codec) === null) throw this.#damaged(`codec ${codec} does not exist`);
    // An empty batch has no records to unpack, whatever codec it names.
    if (packed.length === 0 && batch.recordsCountOf(this.bytes, this.start) === 0) return packed;
    if (packed.length <= PACKED_NOW_BYTES_MAX) {
      try {
        return codecs.decompressNow(codec as Codec, packed, UNPACKED_NOW_BYTES_MAX);
      } catch (error) {
        if (!(error instanceof CompressionError)) throw error;
        if (error.code !== "TOO_LARGE") throw this.#damaged(error.message, error);
      }
    }
    return this.#unpackLater(codec as Codec, packed);
  }

  async #unpackLater(codec: Codec, packed: Uint8Array): Promise<Uint8Array> {
    const { codecs, pace, unpackedBytesMax } = this.#options;
    // A part has at most one large record, and some small ones around it.
    const partBytesMax = unpackedBytesMax + 2 * PART_BYTES;
    const isPart = this.isUpgraded || batch.recordsCountOf(this.bytes, this.start) === 1;
    const batchBytesMax = Math.max(Math.floor(unpackedBytesMax * UNSPLIT_SHARE), 2 * PART_BYTES);
    try {
      return await pace.during(codecs.decompress(codec, packed, isPart ? partBytesMax : batchBytesMax));
    } catch (error) {
      if (!(error instanceof CompressionError)) throw error;
      if (error.code === "TOO_LARGE") throw new BatchTooLarge(error.message);
      throw this.#damaged(error.message, error);
    }
  }

  /** Puts several smaller batches in the place of the current one; `next` goes to the first of them. */
  async split(): Promise<void> {
    const { codecs, native, pace, unpackedBytesMax } = this.#options;
    const { baseOffset, bytes, sizeBytes, start } = this;
    const { crc32c } = native;
    // What follows in a chunk is read again, but what was made of earlier formats is only here.
    const rest = this.isUpgraded ? bytes.subarray(start + sizeBytes, this.#filled) : new Uint8Array(0);
    try {
      const stored = bytes.subarray(start, start + sizeBytes);
      const parts = await pace.during(splitBatch(stored, codecs, crc32c, unpackedBytesMax));
      this.bytes = joined([parts, rest], parts.length + rest.length);
    } catch (error) {
      if (!(error instanceof CompressionError || error instanceof RecordsError)) throw error;
      throw this.#damaged(error.message, error);
    }
    this.#filled = this.bytes.length;
    this.#nextOffset = baseOffset;
    this.start = 0;
    this.sizeBytes = 0;
    this.isUpgraded = true;
  }

  /** The error for damage in the current batch. */
  damaged(what: string): KafkaError {
    return this.#damaged(what);
  }

  #damaged(what: string, cause?: unknown): KafkaError {
    const path = this.#segment?.file.path;
    if (cause instanceof CompressionError && cause.code === "TOO_LARGE") {
      return new KafkaError(ErrorCode.MESSAGE_TOO_LARGE, `${path}, near byte ${this.#position}: ${what}`);
    }
    return new KafkaError(
      ErrorCode.CORRUPT_MESSAGE,
      `${path} is damaged near byte ${this.#position}: ${what}`,
      cause,
    );
  }
}
