import type { DiskLookup } from "../../io/disk.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import type { SegmentFile } from "./segment_file.ts";

/** A batch's largest timestamp and that batch's last offset. */
export interface TimestampOffset {
  readonly timestamp: TimestampMs;
  readonly offset: Offset;
}

/** What lookups need of a segment, whether it still grows or is sealed. */
export interface ReadableSegment {
  readonly baseOffset: Offset;
  /** One past the last offset that can be read here; for a sealed one, where the next one starts. */
  readonly readableEnd: Offset;
  /** Bytes of the log file that hold batches and are written. */
  readonly readableBytes: number;
  readonly file: SegmentFile;
  /** Throws PendingRead if a lookup would have to open its files first. `byTime`: its time index too. */
  requireOpen?(disk: DiskLookup, byTime?: boolean): void;
  /** Where a walk that looks for `offset` may start: a batch boundary at or before it. */
  positionBefore(offset: Offset): number;
  /** Where the batch with `offset` starts, among large ones; may be wrong. -1: the index cannot tell. */
  likelyPosition(offset: Offset): number;
  /** An offset above all that lie before `position`: of the next index entry, or `readableEnd`. */
  offsetBeyond(position: number): Offset;
  /** The last time index entry at or below `timestamp`, as an offset to start from. */
  offsetBefore(timestamp: TimestampMs): Offset;
  /** The largest timestamp; when there is none, -1 at the base offset. */
  largestTimestamp(): TimestampOffset;
  /** True: its batches have refuted `largestTimestamp`, so a lookup by time has to walk them. */
  readonly hasWrongLargest?: boolean | null;
  readonly hasTxnIndex?: boolean;
  /** The bytes of its transaction index. */
  abortedTransactions(): Uint8Array;
}
