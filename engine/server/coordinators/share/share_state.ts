import type { Uuid } from "../../../core/base/uuid.ts";
import type { Offset, TimestampMs } from "../../../core/model/offsets.ts";
import type { StoredSpan } from "./in_flight.ts";

/** One partition as one share group reads it. */
export interface ShareKey {
  readonly groupId: string;
  readonly topicId: Uuid;
  readonly partition: number;
}

/** "Nobody has begun", "nothing is known", "unchanged", by where it stands. */
export const UNINITIALIZED = -1;

/** What is stored of a share partition (`__share_group_state`). */
export interface ShareState {
  /** Counts the snapshots. */
  readonly snapshotEpoch: number;
  /** Goes up when somebody moves the start: who works with an older one is fenced. */
  readonly stateEpoch: number;
  readonly leaderEpoch: number;
  /** UNINITIALIZED: the group's `share.auto.offset.reset` decides when somebody reads. */
  readonly startOffset: Offset;
  /** Records at or above the start that are done; UNINITIALIZED where that is not known. */
  readonly deliveryCompleteCount: number;
  readonly createdMs: TimestampMs;
  readonly writtenMs: TimestampMs;
  /** Ordered and apart. What no span covers has not been delivered. */
  readonly spans: readonly StoredSpan[];
}

/** The name that decides the partition of the topic (and what FindCoordinator is asked for). */
export function shareKeyText({ groupId, partition, topicId }: ShareKey): string {
  return `${groupId}:${topicId}:${partition}`;
}

/**
 * What is stored once `changes` have happened, from `startOffset` on. Where two spans overlap the one that is
 * further counts: with more deliveries, then with the later state. So the order in which they come is
 * without effect, and repeating them, too. Neighbours that are alike become one.
 */
export function combineSpans(
  known: readonly StoredSpan[],
  changes: readonly StoredSpan[],
  startOffset: Offset,
): StoredSpan[] {
  const ordered = [...changes].sort((one, other) => one.first - other.first);
  const isApart = ordered.every((span, index) => index === 0 || span.first > ordered[index - 1]!.last);
  const merged = isApart
    ? mergeApart(known, ordered)
    : ordered.reduce<readonly StoredSpan[]>((spans, span) => mergeApart(spans, [span]), known);
  return tidied(merged, startOffset);
}

/** Both ordered and without overlaps within. */
function mergeApart(one: readonly StoredSpan[], other: readonly StoredSpan[]): StoredSpan[] {
  const merged: StoredSpan[] = [];
  let [left, right] = [0, 0];
  let a: StoredSpan | undefined = one[left++];
  let b: StoredSpan | undefined = other[right++];
  while (a !== undefined && b !== undefined) {
    if (a.last < b.first) {
      merged.push(a);
      a = one[left++];
    } else if (b.last < a.first) {
      merged.push(b);
      b = other[right++];
    } else if (a.first < b.first) {
      merged.push({ ...a, last: (b.first - 1) as Offset });
      a = { ...a, first: b.first };
    } else if (b.first < a.first) {
      merged.push({ ...b, last: (a.first - 1) as Offset });
      b = { ...b, first: a.first };
    } else {
      const last = Math.min(a.last, b.last) as Offset;
      merged.push({ ...(isFurther(a, b) ? a : b), last });
      a = a.last > last ? { ...a, first: (last + 1) as Offset } : one[left++];
      b = b.last > last ? { ...b, first: (last + 1) as Offset } : other[right++];
    }
  }
  if (a !== undefined) merged.push(a, ...one.slice(left));
  if (b !== undefined) merged.push(b, ...other.slice(right));
  return merged;
}

function isFurther(one: StoredSpan, other: StoredSpan): boolean {
  if (one.deliveryCount !== other.deliveryCount) return one.deliveryCount > other.deliveryCount;
  return one.state > other.state;
}

function tidied(spans: readonly StoredSpan[], startOffset: Offset): StoredSpan[] {
  const tidy: StoredSpan[] = [];
  for (const span of spans) {
    if (span.last < startOffset) continue;
    const first = Math.max(span.first, startOffset) as Offset;
    const previous = tidy.at(-1);
    const isAlike = previous !== undefined && previous.last + 1 === first &&
      previous.state === span.state && previous.deliveryCount === span.deliveryCount;
    if (isAlike) tidy[tidy.length - 1] = { ...previous, last: span.last };
    else tidy.push({ ...span, first });
  }
  return tidy;
}
