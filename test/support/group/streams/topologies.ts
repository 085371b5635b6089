/** Builds Kafka Streams topologies from a shorthand of each subtopology's source, sink and changelog topics. */
import type { Subtopology, Topology } from "../../../../engine/server/coordinators/group/streams/topology.ts";

interface Sketch {
  /** External topics. */
  readonly reads?: readonly string[];
  /** Repartition topics and their partition counts. 0 lets the coordinator derive the count. */
  readonly shuffled?: Readonly<Record<string, number>>;
  readonly writes?: readonly string[];
  /** Changelog topics. */
  readonly keeps?: readonly string[];
  /** Groups of copartitioned topics. */
  readonly together?: readonly (readonly string[])[];
}

const internal = (name: string, partitions: number) => ({ name, partitions, replicationFactor: 0, topicConfigs: [] });

/** The subtopologies get the IDs "0", "1" and so on. */
export function topologyOf(...sketches: readonly Sketch[]): Topology {
  return { epoch: 0, subtopologies: sketches.map((sketch, index) => subtopologyOf(String(index), sketch)) };
}

function subtopologyOf(
  subtopologyId: string,
  { keeps = [], reads = [], shuffled = {}, together = [], writes = [] }: Sketch,
): Subtopology {
  const repartition = Object.keys(shuffled);
  const indexes = (topics: readonly string[], all: readonly string[]) =>
    topics.map((topic) => all.indexOf(topic)).filter((index) => index >= 0);
  return {
    subtopologyId,
    sourceTopics: [...reads],
    sourceTopicRegex: [],
    stateChangelogTopics: keeps.map((name) => internal(name, 0)),
    repartitionSinkTopics: [...writes],
    repartitionSourceTopics: repartition.map((name) => internal(name, shuffled[name]!)),
    copartitionGroups: together.map((topics) => ({
      sourceTopics: indexes(topics, reads),
      sourceTopicRegex: [],
      repartitionSourceTopics: indexes(topics, repartition),
    })),
  };
}

/** Lines are read and split, words are shuffled and counted. */
export const WORD_COUNT = topologyOf(
  { reads: ["lines"], writes: ["words"] },
  { shuffled: { words: 0 }, keeps: ["word-counts"] },
);
