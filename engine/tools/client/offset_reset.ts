/** Plans an offset reset, for `millrace groups --reset-offsets` and the web UI. */
import { UsageError } from "../../core/model/errors.ts";
import type { NewOffset } from "./group_commit.ts";
import { byTopicPartition } from "./groups.ts";
import type { TopicPartition } from "./groups.ts";
import { EARLIEST, LATEST } from "./offsets.ts";

const TOPICS_NAMED_MAX = 3;

export interface ResetTarget {
  readonly way: "earliest" | "latest" | "current" | "time" | "offset" | "shift";
  /** The timestamp, offset or distance. */
  readonly value: number;
}

export interface OffsetMove extends TopicPartition {
  /** Null if the group has no commit there. */
  readonly from: number | null;
  readonly to: number;
  readonly start: number;
  readonly end: number;
}

/** As `listOffset`, for each of the partitions. */
export type OffsetLookup = (places: readonly TopicPartition[], timestamp: number) => Promise<readonly number[]>;

/** Throws UsageError, and what `lookUp` throws. */
export async function planReset(
  named: readonly TopicPartition[],
  committed: readonly NewOffset[],
  { value, way }: ResetTarget,
  lookUp: OffsetLookup,
): Promise<OffsetMove[]> {
  const places = named.toSorted(byTopicPartition);
  const current = new Map(committed.map(({ offset, partition, topic }) => [`${topic} ${partition}`, offset]));
  const starts = await lookUp(places, EARLIEST);
  const ends = await lookUp(places, LATEST);
  // Negative timestamps name the ends of the log.
  const timed = way === "time" ? await lookUp(places, Math.max(0, value)) : ends;
  return places.map(({ partition, topic }, at) => {
    const from = current.get(`${topic} ${partition}`) ?? null;
    if (from === null && way === "shift") {
      throw new UsageError(`nothing is committed for ${topic} ${partition}, so there is no offset to shift`);
    }
    const start = starts[at]!;
    const end = ends[at]!;
    const inLog = (offset: number): number => Math.min(Math.max(offset, start), end);
    const targets = {
      earliest: start,
      latest: end,
      current: from ?? end,
      time: timed[at]! < 0 ? end : timed[at]!,
      offset: inLog(value),
      shift: inLog((from ?? 0) + value),
    };
    return { topic, partition, from, to: targets[way], start, end };
  });
}

/** A reset of all topics moves only the committed offsets, as in Kafka. Resolves to null if that is all partitions. */
export async function uncommittedWarning(
  committed: readonly TopicPartition[],
  partitionCountOf: (topic: string) => number | Promise<number>,
): Promise<string | null> {
  const parts: string[] = [];
  for (const [topic, { length }] of Map.groupBy(committed, (place) => place.topic)) {
    const count = await partitionCountOf(topic);
    if (length < count) parts.push(`${count - length} of ${count} in ${topic}`);
  }
  if (parts.length === 0) return null;
  const shown = [...parts.slice(0, TOPICS_NAMED_MAX), ...(parts.length > TOPICS_NAMED_MAX ? ["..."] : [])];
  const advice = "name the topic to reset all of its partitions";
  return `partitions without a commit are not reset (${shown.join(", ")}): ${advice}`;
}
