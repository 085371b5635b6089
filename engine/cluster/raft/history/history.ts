/**
 * The identity of a Raft log. Raft assumes that an epoch and an offset identify a record, which holds only
 * within one history: two clusters both begin at epoch 1. So replicas also compare a checksum of each epoch's
 * first batch, and where each epoch lies. Both derive from the log, whichever program wrote it.
 */
import type { SnapshotId } from "../snapshots/snapshot_file.ts";

/** The records of one epoch, as far as a replica knows them. */
export interface EpochSpan {
  readonly epoch: number;
  readonly startOffset: number;
  /** Exclusive. The epoch may continue beyond it. */
  readonly endOffset: number;
  /** The CRC of the epoch's LeaderChange batch, which covers its leader and its time; or NO_STAMP. */
  readonly stamp: number;
  /** The voters that the LeaderChange record names. Empty if they are unknown. */
  readonly voterIds: readonly number[];
}

export interface History {
  /** Oldest first. They outlive the log's segments, but there can be gaps. */
  readonly committed: readonly EpochSpan[];
  /** The rest of the log, which a leader may still replace. */
  readonly uncommitted: readonly EpochSpan[];
  /**
   * A seed is a snapshot that begins a history: an import, a restore or a rescue. It is the first committed
   * span. Seeds made from the same source have the same number here. Without a seed it is NO_SEED.
   */
  readonly seedSource: number;
  /** The voters at the latest commit that this replica has seen. */
  readonly voterIds: readonly number[];
}

export const NO_STAMP = 0;
export const NO_SEED = 0;
export const EMPTY_HISTORY: History = { committed: [], uncommitted: [], seedSource: NO_SEED, voterIds: [] };

/** A history keeps its first epoch and the latest ones, so that it fits in every vote request. */
export const SPANS_MAX = 256;

/** "other seed": both began from the same source, and one whose seed is unused may copy the other's. */
export type Relation = "same" | "other seed" | "foreign";

export function relate(one: History, other: History): Relation {
  const hasSameSource = one.seedSource !== NO_SEED && one.seedSource === other.seedSource;
  if (hasSameSource && one.committed[0]?.stamp !== other.committed[0]?.stamp) {
    return hasUnusedSeed(one) || hasUnusedSeed(other) ? "other seed" : "foreign";
  }
  const isForeign =
    contradict(one.committed, other.committed) ||
    haveTwoLeaders(spansOf(one), spansOf(other)) ||
    ranApart(one.committed, other.committed) ||
    ranApart(other.committed, one.committed);
  return isForeign ? "foreign" : "same";
}

/** Whether both may stem from one log. Unlike `relate`, this also holds after they have forked. */
export function haveSameOrigin(one: History, other: History): boolean {
  const [first] = spansOf(one);
  const [otherFirst] = spansOf(other);
  const beginAlike = first !== undefined && isStamped(first) && first.stamp === otherFirst?.stamp;
  return beginAlike || relate(one, other) !== "foreign";
}

/** A rescue skips at least this many epochs, which the lost voters may have begun without the rescued one. */
export const RESCUE_EPOCHS = 100;

/** Whether a rescue has left the history with one voter since `epoch`. Half the skip allows for unknown elections. */
export function isRescuedSince({ committed, voterIds }: History, epoch: number): boolean {
  const later = committed.filter((span) => span.epoch >= epoch + RESCUE_EPOCHS / 2);
  return later.some((span) => span.voterIds.length === 1 || voterIds.length === 1);
}

/** Whether `rescued` has gone on alone without records that `former` has committed. A rescue of znodes is a seed. */
export function hasLeftBehind(rescued: History, former: History): boolean {
  return (
    isRescuedSince(rescued, spansOf(former).at(-1)?.epoch ?? 0) &&
    relate(rescued, former) === "foreign" &&
    (rescued.seedSource !== NO_SEED || haveSameOrigin(rescued, former))
  );
}

/** Nothing is known to be committed on top of the seed. */
export function hasUnusedSeed({ committed, seedSource }: History): boolean {
  return seedSource !== NO_SEED && committed.length === 1;
}

export function spansOf({ committed, uncommitted }: History): EpochSpan[] {
  return [...committed, ...uncommitted];
}

export function endOf(spans: readonly EpochSpan[]): number {
  return spans.at(-1)?.endOffset ?? 0;
}

/** Whether no single log could contain the spans of both lists. */
export function contradict(ones: readonly EpochSpan[], others: readonly EpochSpan[]): boolean {
  const merged = mergeSpans(ones, others);
  const overlap = merged.some((span, at) => at > 0 && span.startOffset < merged[at - 1]!.endOffset);
  return overlap || haveTwoLeaders(ones, others);
}

/** An epoch begins once, so this is evidence even for uncommitted records. */
function haveTwoLeaders(ones: readonly EpochSpan[], others: readonly EpochSpan[]): boolean {
  const stamps = new Map(ones.filter(isStamped).map(({ epoch, stamp }) => [epoch, stamp]));
  return others.filter(isStamped).some(({ epoch, stamp }) => (stamps.get(epoch) ?? stamp) !== stamp);
}

function isStamped({ stamp }: EpochSpan): boolean {
  return stamp !== NO_STAMP;
}

/** A single node may have deleted all offsets that a younger quorum has. Only the voters tell them apart. */
function ranApart(earlier: readonly EpochSpan[], later: readonly EpochSpan[]): boolean {
  if ((later[0]?.startOffset ?? 0) < endOf(earlier)) return false;
  const wasAlone = latestVoterIds(later) !== null && later.every(({ voterIds }) => voterIds.length <= 1);
  return wasAlone && (latestVoterIds(earlier) ?? []).length > 1;
}

export function latestVoterIds(spans: readonly EpochSpan[]): readonly number[] | null {
  return spans.findLast(({ voterIds }) => voterIds.length > 0)?.voterIds ?? null;
}

/** The union of both lists: one span for each epoch, oldest first. */
export function mergeSpans(ones: readonly EpochSpan[], others: readonly EpochSpan[]): EpochSpan[] {
  const byEpoch = new Map<number, EpochSpan>();
  for (const span of [...ones, ...others]) {
    const known = byEpoch.get(span.epoch) ?? span;
    byEpoch.set(span.epoch, {
      ...(isStamped(span) ? span : known),
      startOffset: Math.min(known.startOffset, span.startOffset),
      endOffset: Math.max(known.endOffset, span.endOffset),
    });
  }
  return [...byEpoch.values()].sort((one, other) => one.epoch - other.epoch);
}

export function spansBelow(spans: readonly EpochSpan[], offset: number): EpochSpan[] {
  return spans
    .filter(({ startOffset }) => startOffset < offset)
    .map((span) => ({ ...span, endOffset: Math.min(span.endOffset, offset) }));
}

export function boundSpans(spans: readonly EpochSpan[]): readonly EpochSpan[] {
  return spans.length <= SPANS_MAX ? spans : [spans[0]!, ...spans.slice(1 - SPANS_MAX)];
}

/** The name of a snapshot tells the epoch of one record. */
export function spansOfSnapshot(id: SnapshotId, voterIds: readonly number[] = []): EpochSpan[] {
  const { endOffset, epoch } = id;
  return endOffset === 0 ? [] : [{ epoch, startOffset: endOffset - 1, endOffset, stamp: NO_STAMP, voterIds }];
}
