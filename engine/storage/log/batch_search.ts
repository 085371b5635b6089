/** Finds the valid batches in a segment whose lengths cannot be trusted. */
import { ATTRIBUTES_AT, BATCH_HEADER_BYTES, CRC_AT, MAGIC_AT, MAGIC_V2 } from "../../core/model/record_batch.ts";
import { batchBytesOf, crcOf } from "../../core/model/record_batch.ts";
import type { FileReader } from "../../io/disk.ts";
import { scans } from "../../io/scans.ts";
import { SEGMENT_OFFSET_SPAN_MAX } from "../segment/active_segment.ts";
import { headerAt } from "./batch_header.ts";
import { hasValidChecksum } from "../segment/batch_checksum.ts";
import type { BatchHeader } from "./batch_header.ts";
import { isZeros } from "../../core/base/zeros.ts";

export interface FoundBatch extends BatchHeader {
  readonly position: number;
  readonly bytes: Uint8Array;
}

const SECTOR_BYTES = 512;
const WINDOW_BYTES = 64 * 1024;
/** A larger batch is verified in pieces first, so that a corrupt length cannot make the search allocate a gigabyte. */
const UNVERIFIED_BYTES_MAX = 8 << 20;
/** In a larger batch, a torn write too often has the checksum of a flipped bit. */
const FLIP_BYTES_MAX = 2 << 20;
/** The reflected polynomial of CRC-32C. */
const CASTAGNOLI = 0x82f63b78;

/** Reads one file, which must not change meanwhile. Errors: DiskFault. */
export class BatchSearch {
  readonly #file: FileReader;
  readonly #sizeBytes: number;
  #window: Buffer = Buffer.alloc(0);
  #windowStart = 0;

  constructor(file: FileReader) {
    this.#file = file;
    this.#sizeBytes = file.size();
  }

  /** The batches with a valid checksum that start in [from, upTo), at `leastOffset` or later. */
  *batches(from: number, leastOffset: number, upTo = Infinity): Generator<FoundBatch, void, undefined> {
    const end = Math.min(upTo, this.#sizeBytes);
    let isBoundary = true;
    for (let position = from; position < end;) {
      const batch = this.batchAt(position, leastOffset);
      if (batch !== null) {
        yield batch;
        position += batch.sizeBytes;
      } else {
        position = this.#endOfInvalid(position, leastOffset, isBoundary) ?? this.#nextCandidate(position + 1, end);
      }
      isBoundary = batch !== null;
    }
  }

  batchAt(position: number, leastOffset: number): FoundBatch | null {
    const header = this.#plausibleAt(position, leastOffset);
    if (header === null || header.sizeBytes > this.#sizeBytes - position) return null;
    const { isLegacy, sizeBytes } = header;
    const isLarge = sizeBytes > UNVERIFIED_BYTES_MAX && !isLegacy;
    if (isLarge && this.#crc(position + ATTRIBUTES_AT, position + sizeBytes, 0) !== this.#storedCrc(position))
      return null;
    const bytes = this.#read(position, sizeBytes).subarray(0, sizeBytes);
    const isValid = bytes.length === sizeBytes && hasValidChecksum(scans(), bytes, 0, header);
    return isValid ? { ...header, position, bytes } : null;
  }

  headerAt(position: number): BatchHeader | null {
    return position >= this.#sizeBytes ? null : headerAt(this.#read(position, BATCH_HEADER_BYTES), 0);
  }

  hasFlippedBitAt(position: number): boolean {
    const sizeBytes = this.headerAt(position)?.sizeBytes ?? Infinity;
    if (sizeBytes > FLIP_BYTES_MAX) return false;
    const batch = this.#read(position, sizeBytes).subarray(0, sizeBytes);
    // An unwritten sector reads as zeros, and the bytes that it should have had may contain a single set bit.
    for (let at = position - (position % SECTOR_BYTES); at < position + sizeBytes; at += SECTOR_BYTES) {
      const sector = this.#read(at, SECTOR_BYTES).subarray(0, SECTOR_BYTES);
      if (isZeros(sector)) return false;
    }
    return hasOneFlippedBit(batch);
  }

  isBlankAt(position: number): boolean {
    return isZeros(this.#read(position, BATCH_HEADER_BYTES).subarray(0, BATCH_HEADER_BYTES));
  }

  #plausibleAt(position: number, leastOffset: number): BatchHeader | null {
    const header = this.headerAt(position);
    if (header === null || header.baseOffset < leastOffset) return null;
    return header.lastOffset - leastOffset > SEGMENT_OFFSET_SPAN_MAX ? null : header;
  }

  /**
   * A record's value can look like a batch, so the search skips the records of an invalid batch if it can tell where
   * they end. Only at a known batch boundary does it believe a header that the next batch does not confirm.
   */
  #endOfInvalid(position: number, leastOffset: number, isBoundary: boolean): number | null {
    const header = this.headerAt(position);
    if (header === null) return null;
    const next = this.batchAt(position + header.sizeBytes, leastOffset);
    if (next !== null && (next.isLegacy || next.baseOffset === header.lastOffset + 1)) return next.position;
    const isBelieved = isBoundary && !header.isLegacy && this.#plausibleAt(position, leastOffset) !== null;
    return isBelieved ? this.#trueEnd(position, header) : null;
  }

  /** No checksum covers the length. The batch ends earlier if its CRC matches there, or its successor starts there. */
  #trueEnd(position: number, { baseOffset, lastOffset, sizeBytes }: BatchHeader): number {
    const end = Math.min(position + sizeBytes, this.#sizeBytes);
    const storedCrc = this.#storedCrc(position);
    let crc = 0;
    let summed = position + ATTRIBUTES_AT;
    for (let at = position + BATCH_HEADER_BYTES; at < end; at = this.#nextCandidate(at + 1, end)) {
      const later = this.#plausibleAt(at, baseOffset + 1);
      if (later === null) continue;
      [crc, summed] = [this.#crc(summed, at, crc), at];
      if (crc === storedCrc || later.baseOffset === lastOffset + 1) return at;
    }
    return end;
  }

  #storedCrc(position: number): number {
    return crcOf(this.#read(position, BATCH_HEADER_BYTES), 0);
  }

  #crc(from: number, to: number, seed: number): number {
    let crc = seed;
    for (let at = from; at < to; at += WINDOW_BYTES) {
      const length = Math.min(WINDOW_BYTES, to - at);
      const bytes = this.#read(at, length);
      crc = scans().crc32c(bytes, 0, Math.min(length, bytes.length), crc);
    }
    return crc;
  }

  #nextCandidate(from: number, end: number): number {
    for (let position = from; position < end;) {
      const bytes = this.#read(position, BATCH_HEADER_BYTES);
      if (bytes.length < BATCH_HEADER_BYTES) break;
      const at = bytes.indexOf(MAGIC_V2, MAGIC_AT);
      if (at >= 0) return position + at - MAGIC_AT;
      position += bytes.length - MAGIC_AT;
    }
    return end;
  }

  /** At least `length` bytes, unless the file ends before. */
  #read(position: number, length: number): Buffer {
    if (position < this.#windowStart || position + length > this.#windowStart + this.#window.length) {
      const bytes = Buffer.allocUnsafe(
        Math.max(0, Math.min(Math.max(length, WINDOW_BYTES), this.#sizeBytes - position)),
      );
      this.#window = bytes.subarray(0, this.#file.read(bytes, 0, bytes.length, position));
      this.#windowStart = position;
    }
    return this.#window.subarray(position - this.#windowStart);
  }
}

/** A CRC is linear: a flipped bit changes it by a value that depends only on the distance from the end. */
export function hasOneFlippedBit(batch: Uint8Array): boolean {
  const size = batch.length < BATCH_HEADER_BYTES ? 0 : batchBytesOf(batch, 0);
  if (size < BATCH_HEADER_BYTES || size > batch.length) return false;
  const difference = scans().crc32c(batch, ATTRIBUTES_AT, size) ^ crcOf(batch, 0);
  // The first 32 values stand for the bits of the stored CRC itself.
  for (let bit = 0, change = 1 << 31; bit < (size - CRC_AT) * 8; bit++) {
    if (change === difference) return true;
    change = (change >>> 1) ^ (change & 1 ? CASTAGNOLI : 0);
  }
  return false;
}
