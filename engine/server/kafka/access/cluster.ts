/** Authorization for the cluster, broker and config APIs. */
import { hidesTopics } from "../../security/hidden_topics.ts";
import { ConfigResourceType } from "../../../cluster/metadata/image.ts";
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import { CLUSTER_NAME, ResourceType } from "../../../core/model/acl.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import type { describeAclsRequest, describeAclsResponse } from "../../../core/wire/api/29_describe_acls.ts";
import type { createAclsRequest, createAclsResponse } from "../../../core/wire/api/30_create_acls.ts";
import type { deleteAclsRequest, deleteAclsResponse } from "../../../core/wire/api/31_delete_acls.ts";
import type { describeConfigsRequest, describeConfigsResponse } from "../../../core/wire/api/32_describe_configs.ts";
import type { alterConfigsRequest, alterConfigsResponse } from "../../../core/wire/api/33_alter_configs.ts";
import type {
  alterReplicaLogDirsRequest,
  alterReplicaLogDirsResponse,
} from "../../../core/wire/api/34_alter_replica_log_dirs.ts";
import type { describeLogDirsRequest, describeLogDirsResponse } from "../../../core/wire/api/35_describe_log_dirs.ts";
import type { electLeadersRequest, electLeadersResponse } from "../../../core/wire/api/43_elect_leaders.ts";
import type {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../../core/wire/api/44_incremental_alter_configs.ts";
import type {
  alterPartitionReassignmentsRequest,
  alterPartitionReassignmentsResponse,
} from "../../../core/wire/api/45_alter_partition_reassignments.ts";
import type {
  listPartitionReassignmentsRequest,
  listPartitionReassignmentsResponse,
} from "../../../core/wire/api/46_list_partition_reassignments.ts";
import type {
  describeClientQuotasRequest,
  describeClientQuotasResponse,
} from "../../../core/wire/api/48_describe_client_quotas.ts";
import type {
  alterClientQuotasRequest,
  alterClientQuotasResponse,
} from "../../../core/wire/api/49_alter_client_quotas.ts";
import type {
  describeUserScramCredentialsRequest,
  describeUserScramCredentialsResponse,
} from "../../../core/wire/api/50_describe_user_scram_credentials.ts";
import type {
  alterUserScramCredentialsRequest,
  alterUserScramCredentialsResponse,
} from "../../../core/wire/api/51_alter_user_scram_credentials.ts";
import type { describeQuorumRequest, describeQuorumResponse } from "../../../core/wire/api/55_describe_quorum.ts";
import type { updateFeaturesRequest, updateFeaturesResponse } from "../../../core/wire/api/57_update_features.ts";
import type { describeClusterRequest, describeClusterResponse } from "../../../core/wire/api/60_describe_cluster.ts";
import type { unregisterBrokerRequest, unregisterBrokerResponse } from "../../../core/wire/api/64_unregister_broker.ts";
import type {
  unregisterControllerRequest,
  unregisterControllerResponse,
} from "../../../core/wire/api/94_unregister_controller.ts";
import type {
  listConfigResourcesRequest,
  listConfigResourcesResponse,
} from "../../../core/wire/api/74_list_config_resources.ts";
import type { addRaftVoterRequest, addRaftVoterResponse } from "../../../core/wire/api/80_add_raft_voter.ts";
import type { removeRaftVoterRequest, removeRaftVoterResponse } from "../../../core/wire/api/81_remove_raft_voter.ts";
import type { Need, Permissions } from "../../security/authorizer.ts";
import {
  ACT_IN_CLUSTER,
  ALTER_CLUSTER,
  ALTER_CLUSTER_CONFIGS,
  ALTER_GROUP_CONFIGS,
  ALTER_TOPIC_CONFIGS,
  DESCRIBE_CLUSTER,
  DESCRIBE_CLUSTER_CONFIGS,
  DESCRIBE_GROUP_CONFIGS,
  DESCRIBE_TOPIC_CONFIGS,
} from "../../security/needs.ts";
import { CLUSTER_DENIED, GROUP_DENIED, TOPIC_DENIED, guard } from "./guard.ts";
import { narrowed } from "./operations.ts";
import { onCluster, onEach } from "./rows.ts";

const { errorCode: DENIED } = CLUSTER_DENIED;

const describeAcls = onCluster<typeof describeAclsRequest, typeof describeAclsResponse>(DESCRIBE_CLUSTER, () => ({
  ...CLUSTER_DENIED,
  resources: [],
}));

const createAcls = onCluster<typeof createAclsRequest, typeof createAclsResponse>(ALTER_CLUSTER, (request) => ({
  results: request.creations.map(() => CLUSTER_DENIED),
}));

const deleteAcls = onCluster<typeof deleteAclsRequest, typeof deleteAclsResponse>(ALTER_CLUSTER, (request) => ({
  filterResults: request.filters.map(() => ({ ...CLUSTER_DENIED, matchingAcls: [] })),
}));

interface ConfigNeeds {
  readonly topic: Need;
  readonly group: Need;
  readonly cluster: Need;
}

const DESCRIBE_CONFIGS = {
  topic: DESCRIBE_TOPIC_CONFIGS,
  group: DESCRIBE_GROUP_CONFIGS,
  cluster: DESCRIBE_CLUSTER_CONFIGS,
} as const;
const ALTER_CONFIGS = {
  topic: ALTER_TOPIC_CONFIGS,
  group: ALTER_GROUP_CONFIGS,
  cluster: ALTER_CLUSTER_CONFIGS,
} as const;

interface ConfigResource {
  readonly resourceType: number;
  readonly resourceName: string;
}

/** Authorization precedes any lookup or validation of the resource, which could reveal config values. */
function mayUse({ cluster, group, topic }: ConfigNeeds) {
  return ({ resourceName, resourceType }: ConfigResource, permissions: Permissions): boolean => {
    if (resourceType === ConfigResourceType.TOPIC) return permissions.allow(topic, resourceName);
    if (resourceType === ConfigResourceType.GROUP) return permissions.allow(group, resourceName);
    return permissions.allow(cluster);
  };
}

function refusalOf({ resourceName, resourceType }: ConfigResource) {
  const resource = { resourceName, resourceType };
  if (resourceType === ConfigResourceType.TOPIC) return { ...resource, ...TOPIC_DENIED };
  return { ...resource, ...(resourceType === ConfigResourceType.GROUP ? GROUP_DENIED : CLUSTER_DENIED) };
}

const describeConfigs = onEach<typeof describeConfigsRequest, typeof describeConfigsResponse>()(
  "resources",
  "results",
  { isAllowed: mayUse(DESCRIBE_CONFIGS), refuse: (resource) => ({ ...refusalOf(resource), configs: [] }) },
);

const alterConfigs = onEach<
  typeof alterConfigsRequest | typeof incrementalAlterConfigsRequest,
  typeof alterConfigsResponse | typeof incrementalAlterConfigsResponse
>()("resources", "responses", { isAllowed: mayUse(ALTER_CONFIGS), refuse: refusalOf });

const alterReplicaLogDirs = guard<typeof alterReplicaLogDirsRequest, typeof alterReplicaLogDirsResponse>(
  (request, { go, permissions }) => {
    if (permissions.allow(ALTER_CLUSTER)) return go(request);
    const results = request.dirs.flatMap(({ topics }) =>
      topics.map(({ name: topicName, partitions }) => ({
        topicName,
        partitions: partitions.map((partitionIndex) => ({ partitionIndex, errorCode: DENIED })),
      })),
    );
    return { results };
  },
);

const describeLogDirs = onCluster<typeof describeLogDirsRequest, typeof describeLogDirsResponse>(
  DESCRIBE_CLUSTER,
  () => ({ errorCode: DENIED, results: [] }),
);

const electLeaders = guard<typeof electLeadersRequest, typeof electLeadersResponse>(
  (request, { call, go, permissions }) => {
    if (permissions.allow(ALTER_CLUSTER)) return go(request);
    const replicaElectionResults = (request.topicPartitions ?? []).map(({ partitions, topic }) => ({
      topic,
      partitionResult: partitions.map((partitionId) => ({ partitionId, ...CLUSTER_DENIED })),
    }));
    // Version 0 has only per-partition error codes.
    return call.version === 0 ? { replicaElectionResults } : { errorCode: DENIED, replicaElectionResults };
  },
);

const alterPartitionReassignments = onCluster<
  typeof alterPartitionReassignmentsRequest,
  typeof alterPartitionReassignmentsResponse
>(ALTER_CLUSTER, (request) => ({
  ...CLUSTER_DENIED,
  responses: request.topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({ ...CLUSTER_DENIED, partitionIndex })),
  })),
}));

const listPartitionReassignments = onCluster<
  typeof listPartitionReassignmentsRequest,
  typeof listPartitionReassignmentsResponse
>(DESCRIBE_CLUSTER, () => ({ ...CLUSTER_DENIED, topics: [] }));

const describeClientQuotas = onCluster<typeof describeClientQuotasRequest, typeof describeClientQuotasResponse>(
  DESCRIBE_CLUSTER_CONFIGS,
  () => ({ ...CLUSTER_DENIED, entries: null }),
);

const alterClientQuotas = onCluster<typeof alterClientQuotasRequest, typeof alterClientQuotasResponse>(
  ALTER_CLUSTER_CONFIGS,
  (request) => ({ entries: request.entries.map(({ entity }) => ({ ...CLUSTER_DENIED, entity })) }),
);

const describeUserScramCredentials = onCluster<
  typeof describeUserScramCredentialsRequest,
  typeof describeUserScramCredentialsResponse
>(DESCRIBE_CLUSTER, (request) => ({
  ...CLUSTER_DENIED,
  results: (request.users ?? []).map(({ name: user }) => ({ user, ...CLUSTER_DENIED, credentialInfos: [] })),
}));

const alterUserScramCredentials = guard<
  typeof alterUserScramCredentialsRequest,
  typeof alterUserScramCredentialsResponse
>((request, { go, permissions }) => {
  if (permissions.allow(ALTER_CLUSTER)) return go(request);
  const users = new Set([...request.deletions, ...request.upsertions].map(({ name }) => name));
  return { results: [...users].map((user) => ({ user, ...CLUSTER_DENIED })) };
});

const describeQuorum = onCluster<typeof describeQuorumRequest, typeof describeQuorumResponse>(DESCRIBE_CLUSTER, () => ({
  ...CLUSTER_DENIED,
  topics: [],
  nodes: [],
}));

const updateFeatures = onCluster<typeof updateFeaturesRequest, typeof updateFeaturesResponse>(ALTER_CLUSTER, () => ({
  ...CLUSTER_DENIED,
  results: [],
}));

/** Any client may list the brokers. Its authorized operations and Millrace's tags need a permission on the cluster. */
const describeCluster = guard<typeof describeClusterRequest, typeof describeClusterResponse>(
  async (request, { call, go, permissions }) => {
    // Only a health check asks for fenced brokers, and other callers need not pay for a pass over the topics.
    const hasHiddenTopics = request.includeFencedBrokers && hidesTopics(permissions, call.services.store.image);
    const whole = { ...(await go(request)), hasHiddenTopics };
    const seesTags = permissions.has(DESCRIBE_CLUSTER) || permissions.has(ACT_IN_CLUSTER);
    const response = seesTags ? whole : { ...whole, storeId: ZERO_UUID, machines: [], furtherBrokers: [] };
    if (!request.includeClusterAuthorizedOperations || response.errorCode !== ErrorCode.NONE) return response;
    const clusterAuthorizedOperations = permissions.has(DESCRIBE_CLUSTER)
      ? narrowed(response.clusterAuthorizedOperations, permissions, ResourceType.CLUSTER, CLUSTER_NAME)
      : 0;
    return { ...response, clusterAuthorizedOperations };
  },
);

const unregisterBroker = onCluster<typeof unregisterBrokerRequest, typeof unregisterBrokerResponse>(
  ALTER_CLUSTER,
  () => CLUSTER_DENIED,
);

const unregisterController = onCluster<typeof unregisterControllerRequest, typeof unregisterControllerResponse>(
  ALTER_CLUSTER,
  () => CLUSTER_DENIED,
);

const listConfigResources = onCluster<typeof listConfigResourcesRequest, typeof listConfigResourcesResponse>(
  DESCRIBE_CLUSTER_CONFIGS,
  () => ({ errorCode: DENIED, configResources: [] }),
);

const addRaftVoter = onCluster<typeof addRaftVoterRequest, typeof addRaftVoterResponse>(
  ALTER_CLUSTER,
  () => CLUSTER_DENIED,
);

const removeRaftVoter = onCluster<typeof removeRaftVoterRequest, typeof removeRaftVoterResponse>(
  ALTER_CLUSTER,
  () => CLUSTER_DENIED,
);

export const CLUSTER_ACCESS = {
  DescribeAcls: describeAcls,
  CreateAcls: createAcls,
  DeleteAcls: deleteAcls,
  DescribeConfigs: describeConfigs,
  AlterConfigs: alterConfigs,
  AlterReplicaLogDirs: alterReplicaLogDirs,
  DescribeLogDirs: describeLogDirs,
  ElectLeaders: electLeaders,
  IncrementalAlterConfigs: alterConfigs,
  AlterPartitionReassignments: alterPartitionReassignments,
  ListPartitionReassignments: listPartitionReassignments,
  DescribeClientQuotas: describeClientQuotas,
  AlterClientQuotas: alterClientQuotas,
  DescribeUserScramCredentials: describeUserScramCredentials,
  AlterUserScramCredentials: alterUserScramCredentials,
  DescribeQuorum: describeQuorum,
  UpdateFeatures: updateFeatures,
  DescribeCluster: describeCluster,
  UnregisterBroker: unregisterBroker,
  UnregisterController: unregisterController,
  ListConfigResources: listConfigResources,
  AddRaftVoter: addRaftVoter,
  RemoveRaftVoter: removeRaftVoter,
} as const;
