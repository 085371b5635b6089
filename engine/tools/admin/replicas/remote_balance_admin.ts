import { storedReplicas } from "../../../cluster/balance/balance_admin.ts";
import type { BalanceAdmin, BrokerConnection } from "../../../cluster/balance/balance_admin.ts";
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import { ConfigResourceType } from "../../../cluster/metadata/image.ts";
import { ConfigSource } from "../../../core/config/config_definition.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { describeConfigsRequest, describeConfigsResponse } from "../../../core/wire/api/32_describe_configs.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../../core/wire/api/44_incremental_alter_configs.ts";
import { alterPartitionReassignmentsRequest } from "../../../core/wire/api/45_alter_partition_reassignments.ts";
import { describeClusterRequest } from "../../../core/wire/api/60_describe_cluster.ts";
import { allBrokers } from "../../client/brokers.ts";
import { storedOrNothing } from "../cluster/stored_replicas.ts";
import { batches } from "../topics/topic_requests.ts";
import { allPartitions, currentReassignments, electLeaders, reassign } from "./reassignments.ts";

const DESCRIBE = { request: describeConfigsRequest, response: describeConfigsResponse } as const;
const ALTER = { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse } as const;
const SET = 0;
const DELETE = 1;
/** The first version of DescribeCluster that can list fenced brokers. */
const FENCED_SINCE = 2;

type Changes = Readonly<Record<string, string | null>>;

/** Gives a rebalance access to a cluster through Kafka's admin API. */
export function remoteBalanceAdmin(cluster: Cluster): BalanceAdmin {
  const anyBroker: BrokerConnection = { call: (call, value) => cluster.any(call, value) };
  return {
    async brokers() {
      const brokers = await allBrokers(cluster, cluster.versionOf(describeClusterRequest) >= FENCED_SINCE);
      return brokers.map(({ id, isFenced, machine, rack }) => ({ id, rack, machine, isFenced, isCordoned: false }));
    },
    partitions: (topics) => allPartitions(cluster, topics),
    reassignments: () => currentReassignments(cluster),
    stored: async (id, wanted) => storedReplicas(await cluster.broker(id), wanted),
    reassign(moves) {
      // Version 0 cannot ask the controller to reject a change of the replication factor.
      const allowsOtherFactor = cluster.versionOf(alterPartitionReassignmentsRequest) === 0;
      return reassign(
        cluster,
        moves.map((move) => ({ ...move, replicas: move.to })),
        allowsOtherFactor,
      );
    },
    electPreferred: (partitions) => electLeaders(cluster, "preferred", partitions),
    async topicConfig(name, topics) {
      const values = new Map<string, string>();
      for (const some of batches(topics)) {
        const resources = some.map((resourceName) => ({
          resourceType: ConfigResourceType.TOPIC,
          resourceName,
          configurationKeys: [name],
        }));
        for (const { configs, errorCode, errorMessage, resourceName } of (await cluster.any(DESCRIBE, { resources }))
          .results) {
          if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) continue;
          refuseError(errorCode, `configs of ${resourceName}`, errorMessage);
          values.set(resourceName, configs[0]?.value ?? "");
        }
      }
      return values;
    },
    async setTopicConfig(name, values) {
      for (const some of batches([...values])) {
        await alter(
          anyBroker,
          ConfigResourceType.TOPIC,
          some.map(([topic, value]) => [topic, { [name]: value === "" ? null : value }]),
        );
      }
    },
    async brokerConfigNames(id) {
      const configs = await describeBrokerConfigs(cluster, id, null);
      return new Set(
        configs.filter(({ configSource }) => configSource === ConfigSource.DYNAMIC_BROKER).map(({ name }) => name),
      );
    },
    // A broker alters only its own configs.
    setBrokerConfigs: async (id, values) =>
      alter(await cluster.broker(id), ConfigResourceType.BROKER, [[String(id), values]]),
  };
}

/** Null selects all configs. */
export async function describeBrokerConfigs(
  cluster: Cluster,
  id: number,
  configurationKeys: readonly string[] | null,
): Promise<readonly { readonly name: string; readonly value: string | null; readonly configSource: number }[]> {
  const resources = [{ resourceType: ConfigResourceType.BROKER, resourceName: String(id), configurationKeys }];
  const { results } = await (await cluster.broker(id)).call(DESCRIBE, { resources });
  const { configs, errorCode, errorMessage } = results[0]!;
  refuseError(errorCode, `configs of broker ${id}`, errorMessage);
  return configs;
}

async function alter(
  broker: BrokerConnection,
  resourceType: ConfigResourceType,
  changes: readonly (readonly [name: string, changes: Changes])[],
): Promise<void> {
  const resources = changes.map(([resourceName, values]) => ({
    resourceType,
    resourceName,
    configs: Object.entries(values).map(([name, value]) => ({
      name,
      configOperation: value === null ? DELETE : SET,
      value,
    })),
  }));
  const { responses } = await broker.call(ALTER, { resources, validateOnly: false });
  const kind = resourceType === ConfigResourceType.TOPIC ? "topic" : "broker";
  for (const { errorCode, errorMessage, resourceName } of responses) {
    if (errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      refuseError(errorCode, `configs of ${kind} ${resourceName}`, errorMessage);
  }
}

/** A broker that does not respond, or refuses, reports no replicas and no disks. */
export function tolerantAdmin(cluster: Cluster): BalanceAdmin {
  return { ...remoteBalanceAdmin(cluster), stored: (id, wanted) => storedOrNothing(cluster, id, wanted) };
}
