import { printable } from "../../../core/base/printable.ts";
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { describeConfigsRequest, describeConfigsResponse } from "../../../core/wire/api/32_describe_configs.ts";
import { listPartitionReassignmentsRequest } from "../../../core/wire/api/46_list_partition_reassignments.ts";
import { allBrokers } from "../../client/brokers.ts";
import type { Flag, Flags, Terminal } from "../../shell/command.ts";
import { CONFIG_RESOURCES } from "../configs/config_entities.ts";
import { eligibleLeaders } from "../replicas/eligible_leaders.ts";
import type { EligibleLeaders } from "../replicas/eligible_leaders.ts";
import { nameOf } from "../replicas/reassignment_file.ts";
import type { Reassignment } from "../replicas/reassignments.ts";
import { currentReassignments } from "../replicas/reassignments.ts";
import { batches } from "./topic_requests.ts";

/** Kafka's config source code for topic-level overrides. */
const TOPIC_CONFIG_SOURCE = 1;
const DEFAULT_CONFIG_SOURCE = 5;
const MIN_IN_SYNC = "min.insync.replicas";

export interface DescribedTopic {
  readonly name: string;
  readonly topicId: string;
  readonly isInternal: boolean;
  readonly partitions: readonly DescribedPartition[];
}

interface DescribedPartition {
  readonly partitionIndex: number;
  readonly leaderId: number;
  readonly replicaNodes: readonly number[];
  readonly isrNodes: readonly number[];
}

/** The inputs to the partition health filters. */
interface State extends DescribedPartition {
  /** The replica count, excluding replicas that a reassignment is adding. */
  readonly wantedReplicas: number;
  readonly minInSync: number;
  readonly hasLiveLeader: boolean;
}

/** Filters for `--describe`. A partition is shown if it matches any selected filter. */
const REPORTS: Readonly<Record<string, { readonly help: string; holds(state: State): boolean }>> = {
  "under-replicated-partitions": {
    help: "only under-replicated partitions",
    holds: ({ isrNodes, wantedReplicas }) => isrNodes.length < wantedReplicas,
  },
  "unavailable-partitions": {
    help: "only partitions without an available leader",
    holds: ({ hasLiveLeader }) => !hasLiveLeader,
  },
  "under-min-isr-partitions": {
    help: `only partitions with an ISR smaller than ${MIN_IN_SYNC}`,
    holds: ({ isrNodes, leaderId, minInSync }) => leaderId < 0 || isrNodes.length < minInSync,
  },
  "at-min-isr-partitions": {
    help: `only partitions with an ISR size equal to ${MIN_IN_SYNC}`,
    holds: ({ isrNodes, minInSync }) => isrNodes.length === minInSync,
  },
};
const OVERRIDES = "topics-with-overrides";

export const DESCRIPTION_FLAGS: Readonly<Record<string, Flag>> = {
  ...Object.fromEntries(
    Object.entries(REPORTS).map(([name, { help }]): [string, Flag] => [
      name,
      { kind: "switch", help: `with --describe: ${help}` },
    ]),
  ),
  [OVERRIDES]: { kind: "switch", help: "with --describe: only topics with config overrides" },
};

export async function describeTopics(
  cluster: Cluster,
  topics: readonly DescribedTopic[],
  flags: Flags,
  terminal: Terminal,
): Promise<number> {
  const reports = Object.entries(REPORTS).filter(([name]) => flags.switch(name));
  const onlyOverrides = flags.switch(OVERRIDES);
  if (onlyOverrides && reports.length > 0) {
    const [[report]] = reports as [[string, unknown]];
    throw new UsageError(`--${OVERRIDES} lists topics, --${report} of partitions: give one of them`);
  }
  const configs = await configsOf(
    cluster,
    topics.map(({ name }) => name),
  );
  const isOld = cluster.versionOf(listPartitionReassignmentsRequest) < 0;
  const reassignments = isOld ? [] : await currentReassignments(cluster);
  const underWay = new Map(reassignments.map((each) => [nameOf(each), each]));
  const live = reports.length === 0 ? [] : (await allBrokers(cluster)).map(({ id }) => id);
  const described = topics.flatMap((topic) => {
    const { minInSync, nonDefault, own: overrides } = configs.get(topic.name)!;
    // kafka-topics also lists what a topic inherits from the broker's settings.
    const own = flags.script === null ? overrides : nonDefault;
    const isWanted = (partition: DescribedPartition) => {
      const move = underWay.get(nameOf({ topic: topic.name, partition: partition.partitionIndex }));
      const state = {
        ...partition,
        minInSync,
        wantedReplicas: partition.replicaNodes.length - (move?.addingReplicas.length ?? 0),
        hasLiveLeader: live.includes(partition.leaderId),
      };
      return reports.length === 0 || reports.some(([, { holds }]) => holds(state));
    };
    const partitions = topic.partitions
      .filter(isWanted)
      .sort((one, other) => one.partitionIndex - other.partitionIndex);
    const isLeftOut = onlyOverrides ? Object.keys(own).length === 0 : partitions.length === 0;
    return isLeftOut ? [] : [{ ...topic, partitions, configs: own }];
  });
  if (flags.switch("json")) {
    terminal.out(`${JSON.stringify(described, null, 2)}\n`);
    return 0;
  }
  const eligible = await eligibleLeaders(cluster, onlyOverrides ? [] : described.map(({ name }) => name));
  for (const topic of described) {
    if (reports.length === 0) terminal.out(topicText(topic, underWay));
    if (onlyOverrides) continue;
    for (const partition of topic.partitions) {
      const name = nameOf({ topic: topic.name, partition: partition.partitionIndex });
      terminal.out(partitionText(topic.name, partition, underWay.get(name), eligible.get(name)));
    }
  }
  return 0;
}

type UnderWay = ReadonlyMap<string, Reassignment>;

function topicText(
  topic: DescribedTopic & { readonly configs: Readonly<Record<string, string>> },
  underWay: UnderWay,
): string {
  const { configs, name, partitions, topicId } = topic;
  const adding = underWay.get(nameOf({ topic: name, partition: 0 }))?.addingReplicas.length ?? 0;
  const own = Object.entries(configs).map(([key, value]) => printable(`${key}=${value}`));
  return (
    `Topic: ${name}\tTopicId: ${topicId}\tPartitionCount: ${partitions.length}\t` +
    `ReplicationFactor: ${(partitions[0]?.replicaNodes.length ?? 0) - adding}\tConfigs: ${own.join(",")}\n`
  );
}

function partitionText(
  topic: string,
  partition: DescribedPartition,
  move: Reassignment | undefined,
  eligible: EligibleLeaders | undefined,
): string {
  const { isrNodes, leaderId, partitionIndex, replicaNodes } = partition;
  const moving =
    move === undefined
      ? ""
      : `\tAdding Replicas: ${move.addingReplicas.join()}\tRemoving Replicas: ${move.removingReplicas.join()}`;
  const leaders =
    eligible === undefined ? "" : `\tElr: ${eligible.elr.join()}\tLastKnownElr: ${eligible.lastKnown.join()}`;
  return (
    `\tTopic: ${topic}\tPartition: ${partitionIndex}\tLeader: ${leaderId < 0 ? "none" : leaderId}\t` +
    `Replicas: ${replicaNodes.join(",")}\tIsr: ${isrNodes.join(",")}${moving}${leaders}\n`
  );
}

interface TopicConfigs {
  /** Topic-level overrides. */
  readonly own: Readonly<Record<string, string>>;
  readonly nonDefault: Readonly<Record<string, string>>;
  readonly minInSync: number;
}

/** Returns the configs by topic name. */
export async function configsOf(cluster: Cluster, names: readonly string[]): Promise<Map<string, TopicConfigs>> {
  const byTopic = new Map<string, TopicConfigs>();
  for (const some of batches(names)) await addConfigs(byTopic, cluster, some);
  return byTopic;
}

async function addConfigs(
  byTopic: Map<string, TopicConfigs>,
  cluster: Cluster,
  names: readonly string[],
): Promise<void> {
  const response = await cluster.any(
    { request: describeConfigsRequest, response: describeConfigsResponse },
    {
      resources: names.map((resourceName) => ({
        resourceType: CONFIG_RESOURCES.get("topics")!,
        resourceName,
        configurationKeys: null,
      })),
    },
  );
  for (const { configs, errorCode, errorMessage, resourceName } of response.results) {
    refuseError(errorCode, `configs of ${resourceName}`, errorMessage);
    const own = configs.filter(({ configSource }) => configSource === TOPIC_CONFIG_SOURCE);
    const nonDefault = configs.filter(({ configSource }) => configSource !== DEFAULT_CONFIG_SOURCE);
    byTopic.set(resourceName, {
      nonDefault: Object.fromEntries(nonDefault.map(({ name, value }) => [name, value ?? ""])),
      own: Object.fromEntries(own.map(({ name, value }) => [name, value ?? ""])),
      minInSync: Number(configs.find(({ name }) => name === MIN_IN_SYNC)?.value ?? 1),
    });
  }
}
