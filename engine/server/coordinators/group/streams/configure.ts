import type { Topics } from "../consumer/topics.ts";
import { inJavaOrder } from "./java_order.ts";
import { inputsOf, invalidTopology } from "./topology.ts";
import type { Subtopology, Topology } from "./topology.ts";

/** The protocol's status codes for heartbeat responses. */
export const Status = {
  STALE_TOPOLOGY: 0,
  MISSING_SOURCE_TOPICS: 1,
  INCORRECTLY_PARTITIONED_TOPICS: 2,
  MISSING_INTERNAL_TOPICS: 3,
  SHUTDOWN_APPLICATION: 4,
  ASSIGNMENT_DELAYED: 5,
  MISSING_CLIENT_TAGS: 6,
} as const;

export interface HeartbeatStatus {
  readonly statusCode: number;
  readonly statusDetail: string;
}

export type InternalTopic = Subtopology["stateChangelogTopics"][number];

/** A subtopology whose topics all have a partition count. */
export interface ConfiguredSubtopology extends Subtopology {
  readonly taskCount: number;
}

/** A topology resolved against the existing topics. */
export interface ConfiguredTopology {
  /** Null if tasks can be assigned. */
  readonly problem: HeartbeatStatus | null;
  /** Sorted by id. Empty if the partition counts could not be derived. */
  readonly subtopologies: ReadonlyMap<string, ConfiguredSubtopology>;
  /** Internal topics that must be created. */
  readonly missing: readonly InternalTopic[];
}

/** Returns undefined if the topic does not exist. */
type PartitionCountOf = (topic: string) => number | undefined;

/** Calls `configureTopology` with the topics of a metadata image. */
export function configuredTopology(topology: Topology, topics: Topics): ConfiguredTopology {
  return configureTopology(topology, (name) => topics.topic(name)?.partitions.length);
}

/** A status message names at most this many topics and counts the rest. */
const NAMED_MAX = 3;

/**
 * Derives the partition counts of a topology's internal topics, and validates them against the existing topics.
 *
 *   1. External topics must exist.
 *   2. A repartition topic has as many partitions as the largest input of the subtopology that writes it,
 *      unless the application sets the count.
 *   3. Copartitioned topics have equal partition counts.
 *   4. A changelog has as many partitions as its subtopology has tasks.
 *   5. Existing internal topics must have the derived count; the others are reported as missing.
 *
 * Throws KafkaError STREAMS_INVALID_TOPOLOGY if a count cannot be derived.
 */
export function configureTopology(topology: Topology, existing: PartitionCountOf): ConfiguredTopology {
  const subtopologies = inJavaOrder(topology.subtopologies, ({ subtopologyId }) => subtopologyId);
  const external = new Set(subtopologies.flatMap(({ sourceTopics }) => sourceTopics));
  const absent = [...external].filter((topic) => existing(topic) === undefined).sort();
  if (absent.length > 0) {
    // 1
    return failed(Status.MISSING_SOURCE_TOPICS, `Source topics ${namesText(absent)} are missing.`);
  }
  const counts = repartitionCounts(subtopologies, existing); // 2
  const countOf = (topic: string): number => existing(topic) ?? counts.get(topic)!;
  const conflict = copartition(subtopologies, counts, countOf); // 3
  if (conflict !== null) return failed(Status.INCORRECTLY_PARTITIONED_TOPICS, conflict);
  const configured = subtopologies.map((subtopology) => withCounts(subtopology, counts, countOf)); // 4
  return compared(configured, existing); // 5
}

function failed(statusCode: number, statusDetail: string): ConfiguredTopology {
  return { problem: { statusCode, statusDetail }, subtopologies: new Map(), missing: [] };
}

function repartitionCounts(subtopologies: readonly Subtopology[], existing: PartitionCountOf): Map<string, number> {
  const counts = new Map<string, number>();
  const read = subtopologies.flatMap(({ repartitionSourceTopics }) => repartitionSourceTopics);
  for (const { name, partitions } of read) if (partitions !== 0) counts.set(name, partitions);
  // Counts depend on each other, so the loop runs until all are resolved.
  for (let isOver = false; !isOver;) {
    const known = counts.size;
    isOver = true;
    for (const { repartitionSinkTopics, repartitionSourceTopics, sourceTopics } of subtopologies) {
      for (const sink of repartitionSinkTopics) {
        if (counts.has(sink)) continue;
        const inputs = [
          ...repartitionSourceTopics.map(({ name }) => counts.get(name)),
          ...sourceTopics.map(existing),
        ].filter((count) => count !== undefined);
        if (inputs.length === 0) isOver = false;
        else counts.set(sink, largest(inputs));
      }
    }
    if (!isOver && counts.size === known) {
      invalidTopology("The partition counts of repartition topics depend on each other in a circle.");
    }
  }
  const unwritten = read.find(({ name }) => !counts.has(name));
  if (unwritten !== undefined) {
    invalidTopology(`No subtopology writes repartition topic ${unwritten.name}, so its partition count is unknown.`);
  }
  return counts;
}

/** Gives copartitioned repartition topics the same count. Returns an error message on conflict, otherwise null. */
function copartition(
  subtopologies: readonly Subtopology[],
  counts: Map<string, number>,
  countOf: (topic: string) => number,
): string | null {
  const repartition = subtopologies.flatMap(({ repartitionSourceTopics }) => repartitionSourceTopics);
  const all = new Set(repartition.map(({ name }) => name));
  const fixed = new Set(repartition.filter(({ partitions }) => partitions !== 0).map(({ name }) => name));
  for (const { copartitionGroups, repartitionSourceTopics, sourceTopics } of subtopologies) {
    for (const group of copartitionGroups) {
      const topics = new Set([
        ...group.sourceTopics.map((index) => sourceTopics[index]!),
        ...group.repartitionSourceTopics.map((index) => repartitionSourceTopics[index]!.name),
      ]);
      if (topics.size === 0) continue;
      const external = [...topics].filter((topic) => !all.has(topic));
      // External topics determine the count. Without them, counts that the application fixed anywhere in the topology
      // do, as in Kafka. Otherwise the largest count wins.
      const deciding = external.length > 0 ? external : [...fixed];
      const wanted = [...(deciding.length > 0 ? deciding : topics)].map(countOf);
      const count = largest(wanted);
      if (deciding.length > 0 && wanted.some((other) => other !== count)) {
        return `These topics must have the same number of partitions: ${countsText(deciding, countOf)}.`;
      }
      for (const topic of topics) {
        if (!all.has(topic)) continue;
        if (fixed.has(topic) && countOf(topic) !== count) {
          return (
            `Repartition topic ${topic} has ${countOf(topic)} partitions, but what it is read together ` +
            `with has ${count}.`
          );
        }
        counts.set(topic, count);
      }
    }
  }
  return null;
}

function withCounts(
  subtopology: Subtopology,
  counts: ReadonlyMap<string, number>,
  countOf: (topic: string) => number,
): ConfiguredSubtopology {
  const taskCount = largest(inputsOf(subtopology).map(countOf));
  const { stateChangelogTopics } = subtopology;
  return {
    ...subtopology,
    taskCount,
    repartitionSourceTopics: subtopology.repartitionSourceTopics.map((topic) =>
      topic.partitions === 0 ? { ...topic, partitions: counts.get(topic.name)! } : topic,
    ),
    stateChangelogTopics: stateChangelogTopics.map((topic) => ({ ...topic, partitions: taskCount })),
  };
}

function compared(configured: readonly ConfiguredSubtopology[], existing: PartitionCountOf): ConfiguredTopology {
  const wanted = new Map(
    configured.flatMap(({ repartitionSourceTopics, stateChangelogTopics }) =>
      [...repartitionSourceTopics, ...stateChangelogTopics].map((topic): [string, InternalTopic] => [
        topic.name,
        topic,
      ]),
    ),
  );
  const missing: InternalTopic[] = [];
  for (const topic of wanted.values()) {
    const count = existing(topic.name);
    if (count === undefined) missing.push(topic);
    else if (count !== topic.partitions) {
      return failed(
        Status.INCORRECTLY_PARTITIONED_TOPICS,
        `Internal topic ${topic.name} has ${count} partitions instead of ${topic.partitions}.`,
      );
    }
  }
  const ordered = [...configured].sort((one, other) => (one.subtopologyId < other.subtopologyId ? -1 : 1));
  const names = missing.map(({ name }) => name).sort();
  const statusDetail = `Internal topics are missing: ${namesText(names)}`;
  return {
    problem: missing.length === 0 ? null : { statusCode: Status.MISSING_INTERNAL_TOPICS, statusDetail },
    subtopologies: new Map(ordered.map((subtopology) => [subtopology.subtopologyId, subtopology])),
    missing,
  };
}

function largest(counts: readonly number[]): number {
  return counts.reduce((one, other) => Math.max(one, other));
}

function namesText(names: readonly string[]): string {
  const named = names.slice(0, NAMED_MAX).join(", ");
  return names.length > NAMED_MAX ? `${named} and ${names.length - NAMED_MAX} more` : named;
}

function countsText(topics: readonly string[], countOf: (topic: string) => number): string {
  return [...topics]
    .sort()
    .map((topic) => `${topic} has ${countOf(topic)}`)
    .join(", ");
}
