import type { OwnedPartitions } from "../consumer/partitions.ts";
import type { Topics } from "../consumer/topics.ts";
import type { ConfiguredTopology } from "./configure.ts";
import type { StreamsMember, UserEndpoint } from "./streams_member.ts";
import { inputsOf } from "./topology.ts";

export interface TopicPartitionsByName {
  readonly topic: string;
  readonly partitions: number[];
}

/** An interactive query endpoint and the partitions whose state it serves. */
export interface EndpointPartitions {
  readonly userEndpoint: UserEndpoint;
  readonly activePartitions: TopicPartitionsByName[];
  readonly standbyPartitions: TopicPartitionsByName[];
}

/** Skips members that have no endpoint. */
export function endpointPartitions(
  members: Iterable<StreamsMember>,
  configured: ConfiguredTopology,
  topics: Topics,
): EndpointPartitions[] {
  const found: EndpointPartitions[] = [];
  for (const { assigned, userEndpoint } of members) {
    if (userEndpoint === null) continue;
    const activePartitions = partitionsRead(assigned.active, configured, topics);
    // A client runs a warm-up task as a standby.
    const standbyPartitions = [assigned.standby, assigned.warmup].flatMap((tasks) =>
      partitionsRead(tasks, configured, topics),
    );
    found.push({ userEndpoint, activePartitions, standbyPartitions });
  }
  return found;
}

function partitionsRead(
  tasks: OwnedPartitions<string>,
  { subtopologies }: ConfiguredTopology,
  topics: Topics,
): TopicPartitionsByName[] {
  return [...tasks].flatMap(([subtopologyId, epochs]) => {
    const subtopology = subtopologies.get(subtopologyId);
    const inputs = subtopology === undefined ? [] : inputsOf(subtopology);
    return inputs.flatMap((topic) => {
      // The largest input determines the task count, so a smaller input has no partition for some tasks.
      const count = topics.topic(topic)?.partitions.length ?? 0;
      const partitions = [...epochs.keys()].filter((partition) => partition < count).sort((a, b) => a - b);
      return partitions.length === 0 ? [] : [{ topic, partitions }];
    });
  });
}
