import { NO_TIMESTAMP } from "../../../core/model/offsets.ts";
import type { Offset, TimestampMs } from "../../../core/model/offsets.ts";
import type { DiskFile } from "../../../io/disk.ts";
import { TailedFile } from "../../../storage/segment/segment_file.ts";
import type { SegmentFile } from "../../../storage/segment/segment_file.ts";
import type { VerifiedBatch } from "../../../storage/log/verify_batches.ts";
import type { ReadableSegment, TimestampOffset } from "../../../storage/segment/segment.ts";
import { countWhile } from "../catalog/remote_segment.ts";

const MARK_BYTES = 4096;

export interface ChunkIndex {
  /** The base offsets and positions of the first batch and of one every MARK_BYTES. */
  readonly offsets: Offset[];
  readonly positions: number[];
  nextOffset: Offset;
  largest: TimestampOffset;
}

export function newChunkIndex(): ChunkIndex {
  const largest = { timestamp: NO_TIMESTAMP, offset: 0 as Offset };
  return { offsets: [], positions: [], nextOffset: 0 as Offset, largest };
}

/** Must be called for each batch, in order. */
export function noteBatch(index: ChunkIndex, batch: VerifiedBatch): void {
  const { baseOffset, lastOffset, maxTimestamp, position } = batch;
  if (position === 0 || position - index.positions.at(-1)! >= MARK_BYTES) {
    index.offsets.push(baseOffset as Offset);
    index.positions.push(position);
  }
  index.nextOffset = (lastOffset + 1) as Offset;
  if (maxTimestamp <= index.largest.timestamp) return;
  index.largest = { timestamp: maxTimestamp as TimestampMs, offset: lastOffset as Offset };
}

/** Whole batches of a remote segment in a local file. Readers take it for a small segment of its own. */
export class CachedChunk implements ReadableSegment {
  readonly stored: DiskFile;
  readonly file: SegmentFile;
  readonly readableBytes: number;
  readonly baseOffset: Offset;
  readonly readableEnd: Offset;
  readonly #index: ChunkIndex;

  constructor(file: DiskFile, sizeBytes: number, index: ChunkIndex) {
    this.stored = file;
    this.file = new TailedFile(file);
    this.readableBytes = sizeBytes;
    this.baseOffset = index.offsets[0]!;
    this.readableEnd = index.nextOffset;
    this.#index = index;
  }

  positionBefore(offset: Offset): number {
    const { offsets, positions } = this.#index;
    return positions[countWhile(offsets, (each) => each <= offset) - 1] ?? 0;
  }

  likelyPosition(): number {
    return -1;
  }

  offsetBeyond(position: number): Offset {
    const { offsets, positions } = this.#index;
    return offsets[countWhile(positions, (each) => each < position)] ?? this.readableEnd;
  }

  offsetBefore(): Offset {
    return this.baseOffset;
  }

  largestTimestamp(): TimestampOffset {
    return this.#index.largest;
  }

  /** The segment's outline holds the aborted transactions. */
  abortedTransactions(): Uint8Array {
    return new Uint8Array(0);
  }
}
