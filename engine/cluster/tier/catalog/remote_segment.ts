/** A copy of a segment in remote storage, and how it relates to a replica's history. Pure. */
import type { Uuid } from "../../../core/base/uuid.ts";
import { NO_EPOCH } from "../../../core/model/offsets.ts";
import type { LeaderEpoch, Offset, TimestampMs } from "../../../core/model/offsets.ts";
import type { EpochEntry } from "../../../storage/log/epoch_history.ts";

export interface PartitionId {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly index: number;
}

export const SegmentState = { COPY_STARTED: 0, COPY_FINISHED: 1, DELETE_STARTED: 2, DELETE_FINISHED: 3 } as const;
export type SegmentState = (typeof SegmentState)[keyof typeof SegmentState];

export interface RemoteSegment {
  /** New for each attempt, so no object is ever overwritten. */
  readonly id: Uuid;
  readonly baseOffset: Offset;
  /** Exclusive. */
  readonly nextOffset: Offset;
  readonly maxTimestamp: TimestampMs;
  readonly sizeBytes: number;
  /** The broker that uploaded the segment. */
  readonly brokerId: number;
  /** When the copy began, by that broker's clock. */
  readonly copiedAtMs: number;
  readonly hasAborted: boolean;
  readonly epochs: readonly EpochEntry[];
}

/** What a replica knows of its partition's past. */
export interface Lineage {
  readonly epochs: readonly EpochEntry[];
  readonly logEndOffset: Offset;
}

/** How many leading items satisfy `isBefore`, which holds for a prefix. */
export function countWhile<Item>(items: readonly Item[], isBefore: (item: Item) => boolean): number {
  if (items.length === 0 || isBefore(items.at(-1)!)) return items.length; // most searches are for the end
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(items[middle]!)) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function epochAt(epochs: readonly EpochEntry[], offset: number): LeaderEpoch {
  return epochs[countWhile(epochs, ({ startOffset }) => startOffset <= offset) - 1]?.epoch ?? NO_EPOCH;
}

export function lastEpochOf({ epochs }: RemoteSegment): LeaderEpoch {
  return epochs.at(-1)?.epoch ?? NO_EPOCH;
}

/** Returns the epochs that cover [from, upTo). */
export function epochsWithin(epochs: readonly EpochEntry[], from: Offset, upTo: Offset): EpochEntry[] {
  const first = Math.max(0, countWhile(epochs, ({ startOffset }) => startOffset <= from) - 1);
  return epochs
    .slice(
      first,
      countWhile(epochs, ({ startOffset }) => startOffset < upTo),
    )
    .map(({ epoch, startOffset }) => ({ epoch, startOffset: Math.max(startOffset, from) as Offset }));
}

/**
 * The offset up to which the segment matches this replica's log; its base offset if nothing matches. Logs with the same
 * epoch at an offset are identical up to there, so the match is a prefix. The rest came from a leader whose records
 * were lost in an unclean election or a power failure.
 */
export function agreedEnd(segment: RemoteSegment, { epochs, logEndOffset }: Lineage): Offset {
  const end = Math.min(segment.nextOffset, logEndOffset) as Offset;
  const [own] = segment.epochs;
  if (own === undefined) return end; // messages of the formats without epochs
  const from = Math.max(own.startOffset, epochs[0]?.startOffset ?? Infinity) as Offset;
  if (from >= end) return segment.baseOffset;
  const isOfOneEpoch = segment.epochs.length === 1 && epochAt(epochs, from) === own.epoch;
  if (isOfOneEpoch && epochAt(epochs, end - 1) === own.epoch) return end;
  const differsAt = [...epochsWithin(segment.epochs, from, end), ...epochsWithin(epochs, from, end)]
    .map(({ startOffset }) => startOffset)
    .filter((offset) => epochAt(segment.epochs, offset) !== epochAt(epochs, offset));
  const agreed = differsAt.reduce((least, offset) => Math.min(least, offset) as Offset, end);
  return agreed === from ? segment.baseOffset : agreed;
}
