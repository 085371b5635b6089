import { assert } from "../../core/base/assert.ts";
import { APIS, OWN_APIS } from "../../core/wire/apis.ts";
import type { ApiWithAccess } from "./access/table.ts";
import type { NodeServices, ServedApi, Services } from "./call.ts";
import { apiVersions } from "./handlers/api_versions.ts";
import { fetch } from "./handlers/fetch.ts";
import { metadata } from "./handlers/metadata.ts";
import { produce } from "./handlers/produce.ts";

const API_BY_NAME = new Map([...APIS, ...OWN_APIS].map((api) => [api.name, api]));

/** What brokers and controllers serve with one handler. */
export const SHARED_APIS: readonly ServedApi<NodeServices>[] = [
  apiVersions,
  forwarded(shared("CreateTopics", () => require("./handlers/create_topics.ts"))),
  forwarded(shared("DeleteTopics", () => require("./handlers/delete_topics.ts"))),
  shared("DescribeAcls", () => require("./handlers/acls.ts")),
  forwarded(shared("CreateAcls", () => require("./handlers/acls.ts"))),
  forwarded(shared("DeleteAcls", () => require("./handlers/acls.ts"))),
  shared("DescribeConfigs", () => require("./handlers/describe_configs.ts")),
  forwarded(shared("AlterConfigs", () => require("./handlers/alter_configs.ts"))),
  forwarded(shared("CreatePartitions", () => require("./handlers/create_partitions.ts"))),
  forwarded(shared("IncrementalAlterConfigs", () => require("./handlers/incremental_alter_configs.ts"))),
  shared("SaslHandshake", () => require("./handlers/sasl.ts")),
  shared("SaslAuthenticate", () => require("./handlers/sasl.ts")),
  forwarded(shared("CreateDelegationToken", () => require("./handlers/delegation_tokens.ts"))),
  forwarded(shared("RenewDelegationToken", () => require("./handlers/delegation_tokens.ts"))),
  forwarded(shared("ExpireDelegationToken", () => require("./handlers/delegation_tokens.ts"))),
  shared("DescribeDelegationToken", () => require("./handlers/delegation_tokens.ts")),
  forwarded(shared("ElectLeaders", () => require("./handlers/elect_leaders.ts"))),
  forwarded(shared("AlterPartitionReassignments", () => require("./handlers/partition_reassignments.ts"))),
  forwarded(shared("ListPartitionReassignments", () => require("./handlers/partition_reassignments.ts"))),
  forwarded(shared("AlterClientQuotas", () => require("./handlers/client_quotas.ts"))),
  shared("DescribeUserScramCredentials", () => require("./handlers/scram_credentials.ts")),
  forwarded(shared("AlterUserScramCredentials", () => require("./handlers/scram_credentials.ts"))),
  forwarded(shared("UpdateFeatures", () => require("./handlers/update_features.ts"))),
  forwarded(shared("UnregisterBroker", () => require("./handlers/unregister_broker.ts"))),
  forwarded(shared("UnregisterController", () => require("./handlers/unregister_controller.ts"))),
];

/**
 * Every API that this broker serves, and so advertises.
 *
 * Most handlers are loaded by the first request for them: a start then costs no more than what its clients
 * use. The loader names the handler by the API, `listGroups` for ListGroups. What answers a client's
 * first requests is there from the start. What an API needs of whoever asks is said in
 * access/table.ts, where each must have its row.
 */
export const SERVED_APIS: readonly ServedApi[] = [
  ...SHARED_APIS,
  produce,
  fetch,
  lazy("ListOffsets", () => require("./handlers/list_offsets.ts")),
  metadata,
  lazy("OffsetCommit", () => require("./handlers/offset_commit.ts")),
  lazy("OffsetFetch", () => require("./handlers/offset_fetch.ts")),
  lazy("FindCoordinator", () => require("./handlers/find_coordinator.ts")),
  lazy("DescribeGroups", () => require("./handlers/describe_groups.ts")),
  lazy("ListGroups", () => require("./handlers/list_groups.ts")),
  lazy("JoinGroup", () => require("./handlers/join_group.ts")),
  lazy("Heartbeat", () => require("./handlers/heartbeat.ts")),
  lazy("LeaveGroup", () => require("./handlers/leave_group.ts")),
  lazy("SyncGroup", () => require("./handlers/sync_group.ts")),
  lazy("DeleteRecords", () => require("./handlers/delete_records.ts")),
  lazy("InitProducerId", () => require("./handlers/init_producer_id.ts")),
  lazy("OffsetForLeaderEpoch", () => require("./handlers/offset_for_leader_epoch.ts")),
  { ...lazy("AddPartitionsToTxn", () => require("./handlers/add_partitions_to_txn.ts")), isPipelined: true },
  lazy("AddOffsetsToTxn", () => require("./handlers/add_offsets_to_txn.ts")),
  lazy("EndTxn", () => require("./handlers/end_txn.ts")),
  { ...lazy("WriteTxnMarkers", () => require("./handlers/write_txn_markers.ts")), isPipelined: true },
  lazy("DescribeLogDirs", () => require("./handlers/describe_log_dirs.ts")),
  lazy("DeleteGroups", () => require("./handlers/delete_groups.ts")),
  lazy("DescribeCluster", () => require("./handlers/describe_cluster.ts")),
  lazy("TxnOffsetCommit", () => require("./handlers/txn_offset_commit.ts")),
  lazy("OffsetDelete", () => require("./handlers/offset_delete.ts")),
  lazy("DescribeProducers", () => require("./handlers/describe_producers.ts")),
  lazy("DescribeTransactions", () => require("./handlers/describe_transactions.ts")),
  lazy("ListTransactions", () => require("./handlers/list_transactions.ts")),
  lazy("ConsumerGroupHeartbeat", () => require("./handlers/consumer_group_heartbeat.ts")),
  lazy("ConsumerGroupDescribe", () => require("./handlers/consumer_group_describe.ts")),
  lazy("DescribeTopicPartitions", () => require("./handlers/describe_topic_partitions.ts")),
  lazy("AlterReplicaLogDirs", () => require("./handlers/alter_replica_log_dirs.ts")),
  lazy("DescribeClientQuotas", () => require("./handlers/client_quotas.ts")),
  forwarded(lazy("DescribeQuorum", () => require("./handlers/describe_quorum.ts"))),
  unadvertised("GetTelemetrySubscriptions", () => require("./handlers/telemetry.ts")),
  unadvertised("PushTelemetry", () => require("./handlers/telemetry.ts")),
  lazy("ListConfigResources", () => require("./handlers/list_config_resources.ts")),
  forwarded(lazy("AddRaftVoter", () => require("./handlers/raft_voters.ts"))),
  forwarded(lazy("RemoveRaftVoter", () => require("./handlers/raft_voters.ts"))),
  lazy("ShareGroupHeartbeat", () => require("./handlers/share_group_heartbeat.ts")),
  lazy("ShareGroupDescribe", () => require("./handlers/share_group_describe.ts")),
  lazy("ShareFetch", () => require("./handlers/share_fetch.ts")),
  lazy("ShareAcknowledge", () => require("./handlers/share_acknowledge.ts")),
  lazy("InitializeShareGroupState", () => require("./handlers/share_group_state.ts")),
  lazy("ReadShareGroupState", () => require("./handlers/share_group_state.ts")),
  lazy("WriteShareGroupState", () => require("./handlers/share_group_state.ts")),
  lazy("DeleteShareGroupState", () => require("./handlers/share_group_state.ts")),
  lazy("ReadShareGroupStateSummary", () => require("./handlers/share_group_state.ts")),
  lazy("StreamsGroupHeartbeat", () => require("./handlers/streams_group_heartbeat.ts")),
  lazy("StreamsGroupDescribe", () => require("./handlers/streams_group_describe.ts")),
  lazy("DescribeShareGroupOffsets", () => require("./handlers/share_group_offsets.ts")),
  lazy("AlterShareGroupOffsets", () => require("./handlers/share_group_offsets.ts")),
  lazy("DeleteShareGroupOffsets", () => require("./handlers/share_group_offsets.ts")),
  lazy("StreamsGroupTopologyDescriptionUpdate", () =>
    require("./handlers/streams_group_topology_description_update.ts")),
];

/** What Millrace's brokers serve to each other, its commands and its library. No Kafka client is told of it. */
export const OWN_SERVED_APIS: readonly ServedApi[] = [
  { ...lazy("RegistryForward", () => require("./handlers/registry_forward.ts")), isPipelined: true },
  lazy("ReplicaDigests", () => require("./handlers/replica_digests.ts")),
  { ...lazy("ReplicaStream", () => require("./handlers/replica_stream.ts")), isPipelined: true },
  lazy("SealedSegments", () => require("./handlers/sealed_segments.ts")),
  { ...lazy("KeyLookup", () => require("./handlers/database.ts")), isPipelined: true },
  { ...lazy("DatabaseWrite", () => require("./handlers/database.ts")), isPipelined: true },
  lazy("MaintainPartition", () => require("./handlers/database.ts")),
  lazy("DescribeQueue", () => require("./handlers/describe_queue.ts")),
];

/** `load` gives the module that exports the handler. */
function lazy(name: ApiWithAccess, load: () => unknown): ServedApi {
  return loadedLater<Services>(name, load, false);
}

function shared(name: ApiWithAccess, load: () => unknown): ServedApi<NodeServices> {
  return loadedLater(name, load, true);
}

function forwarded<S extends NodeServices>(served: ServedApi<S>): ServedApi<S> {
  return { ...served, isForwarded: true };
}

function unadvertised(name: ApiWithAccess, load: () => unknown): ServedApi {
  return { ...lazy(name, load), isAdvertised: false };
}

function loadedLater<S extends NodeServices>(name: string, load: () => unknown, isShared: boolean) {
  const api = API_BY_NAME.get(name);
  assert(api !== undefined, "an API that is not declared", name);
  let loaded: ServedApi<S> | null = null;
  const serve: ServedApi<S>["serve"] = (call, frame, bodyAt) => {
    loaded ??= handlerOf<S>(name, load(), isShared);
    loaded.serve(call, frame, bodyAt);
  };
  return { api, isPipelined: false, isShared, serve };
}

function handlerOf<S extends NodeServices>(name: string, module: unknown, isShared: boolean): ServedApi<S> {
  const handlers = module as Readonly<Record<string, ServedApi<S> | undefined>>;
  const handler = handlers[`${name[0]!.toLowerCase()}${name.slice(1)}`];
  assert(handler !== undefined && handler.api.name === name, "an API without its handler", name);
  assert(!handler.isPipelined, "a handler that is loaded late is not pipelined", name);
  assert(!isShared || handler.isShared === true, "a broker's handler among the shared ones", name);
  return handler;
}
