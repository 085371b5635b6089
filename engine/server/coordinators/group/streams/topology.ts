import { ErrorCode } from "../../../../core/model/error_code.ts";
import { KafkaError } from "../../../../core/model/errors.ts";
import { encode } from "../../../../core/wire/codec.ts";
import { streamsGroupTopologyValue } from "../../../../core/wire/records/streams_group_records.ts";
import type { GroupRecordValue } from "../group_records.ts";

/**
 * An application's processing graph, as supplied by its first member:
 *
 *   source topics, repartition topics -> subtopology -> repartition topics of others, output topics
 *                                                    -> changelog topics: the state that it keeps
 *
 * A subtopology has one task per partition of its largest input. A partition count of 0 must be derived.
 */
export type Topology = GroupRecordValue<"streamsTopology">;
export type Subtopology = Topology["subtopologies"][number];

/** Bounds the derivation of partition counts, which is quadratic. Real applications have far fewer. */
export const SUBTOPOLOGIES_MAX = 1000;

/** Returns the external and repartition topics that the subtopology reads. */
export function inputsOf({ repartitionSourceTopics, sourceTopics }: Subtopology): string[] {
  return [...sourceTopics, ...repartitionSourceTopics.map(({ name }) => name)];
}

/** Topics on which the assignment depends. */
export function topicsOf({ subtopologies }: Topology): Set<string> {
  return new Set(
    subtopologies.flatMap((subtopology) => [
      ...inputsOf(subtopology),
      ...subtopology.stateChangelogTopics.map(({ name }) => name),
    ]),
  );
}

/** Throws KafkaError for a structurally invalid topology. */
export function checkTopology({ epoch, subtopologies }: Topology): void {
  if (epoch < 0) invalidTopology(`The epoch ${epoch} of the topology must not be negative.`);
  if (subtopologies.length > SUBTOPOLOGIES_MAX) {
    invalidTopology(`${subtopologies.length} subtopologies are more than the ${SUBTOPOLOGIES_MAX} served.`);
  }
  const ids = new Set<string>();
  for (const subtopology of subtopologies) {
    const { copartitionGroups, repartitionSourceTopics, sourceTopics, stateChangelogTopics } = subtopology;
    const { subtopologyId: id } = subtopology;
    if (ids.has(id)) invalidTopology(`There are two subtopologies ${id}.`);
    ids.add(id);
    if (inputsOf(subtopology).length === 0) invalidTopology(`Subtopology ${id} has no source topics.`);
    const fixed = stateChangelogTopics.find(({ partitions }) => partitions !== 0);
    if (fixed !== undefined) {
      const { name, partitions } = fixed;
      invalidTopology(`Changelog topic ${name} must not have a partition count, and has ${partitions}.`);
    }
    const negative = repartitionSourceTopics.find(({ partitions }) => partitions < 0);
    if (negative !== undefined) invalidTopology(`Topic ${negative.name} has a negative partition count.`);
    const isKnown = copartitionGroups.every(
      (group) =>
        group.sourceTopics.every((index) => sourceTopics[index] !== undefined) &&
        group.repartitionSourceTopics.every((index) => repartitionSourceTopics[index] !== undefined),
    );
    if (!isKnown) invalidTopology(`Copartition groups of subtopology ${id} name topics that are not there.`);
  }
}

export function invalidTopology(message: string): never {
  throw new KafkaError(ErrorCode.STREAMS_INVALID_TOPOLOGY, message);
}

/** Compares two topologies, ignoring the order of subtopologies. */
export function sameTopology(one: Topology, other: Topology): boolean {
  return one === other || Buffer.compare(bytesOf(one), bytesOf(other)) === 0;
}

function bytesOf({ epoch, subtopologies }: Topology): Uint8Array {
  const ordered = [...subtopologies].sort((one, other) => (one.subtopologyId < other.subtopologyId ? -1 : 1));
  return encode(streamsGroupTopologyValue, 0, { epoch, subtopologies: ordered });
}
