import { NO_TIMESTAMP } from "../../core/model/offsets.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import type { DiskFile } from "../../io/disk.ts";
import type { VerifiedBatch } from "../../storage/log/verify_batches.ts";
import type { ReadableSegment, TimestampOffset } from "../../storage/segment/segment.ts";
import { countWhile } from "./remote_segment.ts";

const MARK_BYTES = 4096;

/** Whole batches of a remote segment in a local file. Readers take it for a small segment of its own. */
export class CachedChunk implements ReadableSegment {
  readonly file: DiskFile;
  readonly readableBytes: number;
  baseOffset = 0 as Offset;
  readableEnd = 0 as Offset;
  /** A sparse index. */
  readonly #offsets: Offset[] = [];
  readonly #positions: number[] = [];
  #largest: TimestampOffset = { timestamp: NO_TIMESTAMP, offset: 0 as Offset };

  constructor(file: DiskFile, sizeBytes: number) {
    this.file = file;
    this.readableBytes = sizeBytes;
  }

  /** Each batch, in order, before anybody reads. */
  note({ baseOffset, lastOffset, maxTimestamp, position }: VerifiedBatch): void {
    if (position === 0) this.baseOffset = baseOffset as Offset;
    if (position === 0 || position - this.#positions.at(-1)! >= MARK_BYTES) {
      this.#offsets.push(baseOffset as Offset);
      this.#positions.push(position);
    }
    this.readableEnd = (lastOffset + 1) as Offset;
    if (maxTimestamp <= this.#largest.timestamp) return;
    this.#largest = { timestamp: maxTimestamp as TimestampMs, offset: lastOffset as Offset };
  }

  positionBefore(offset: Offset): number {
    return this.#positions[countWhile(this.#offsets, (each) => each <= offset) - 1] ?? 0;
  }

  likelyPosition(): number {
    return -1;
  }

  offsetBeyond(position: number): Offset {
    return this.#offsets[countWhile(this.#positions, (each) => each < position)] ?? this.readableEnd;
  }

  offsetBefore(): Offset {
    return this.baseOffset;
  }

  largestTimestamp(): TimestampOffset {
    return this.#largest;
  }

  /** They are in the segment's outline. */
  abortedTransactions(): Uint8Array {
    return new Uint8Array(0);
  }
}
