/** Topologies as tests say them: what a subtopology reads, writes and keeps. */
import type { Subtopology, Topology } from "../../../../engine/server/coordinators/group/streams/topology.ts";

interface Sketch {
  /** External topics. */
  readonly reads?: readonly string[];
  /** Repartition topics, with their partitions; 0: to be worked out. */
  readonly shuffled?: Readonly<Record<string, number>>;
  readonly writes?: readonly string[];
  /** Changelog topics. */
  readonly keeps?: readonly string[];
  /** Topics that are read together. */
  readonly together?: readonly (readonly string[])[];
}

const internal = (name: string, partitions: number) => ({ name, partitions, replicationFactor: 0, topicConfigs: [] });

/** Subtopologies "0", "1" ... */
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
