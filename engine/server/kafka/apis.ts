import { assert } from "../../core/base/assert.ts";
import { APIS } from "../../core/wire/apis.ts";
import type { ApiWithAccess } from "./access/table.ts";
import type { ServedApi } from "./call.ts";
import { apiVersions } from "./handlers/api_versions.ts";
import { fetch } from "./handlers/fetch.ts";
import { metadata } from "./handlers/metadata.ts";
import { produce } from "./handlers/produce.ts";

const API_BY_NAME = new Map(APIS.map((api) => [api.name, api]));

/**
 * Every API that this broker serves, and so advertises.
 *
 * Most handlers are loaded by the first request for them: a start then costs no more than what its clients
 * use. The loader names the handler by the API, `listGroups` for ListGroups. What answers a client's
 * first requests, or is pipelined, is there from the start. What an API needs of whoever asks is said in
 * access/table.ts, where each must have its row.
 */
export const SERVED_APIS: readonly ServedApi[] = [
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
  apiVersions,
  lazy("CreateTopics", () => require("./handlers/create_topics.ts")),
  lazy("DeleteTopics", () => require("./handlers/delete_topics.ts")),
  lazy("DeleteRecords", () => require("./handlers/delete_records.ts")),
  lazy("InitProducerId", () => require("./handlers/init_producer_id.ts")),
  lazy("OffsetForLeaderEpoch", () => require("./handlers/offset_for_leader_epoch.ts")),
  lazy("AddPartitionsToTxn", () => require("./handlers/add_partitions_to_txn.ts")),
  lazy("AddOffsetsToTxn", () => require("./handlers/add_offsets_to_txn.ts")),
  lazy("EndTxn", () => require("./handlers/end_txn.ts")),
  { ...lazy("WriteTxnMarkers", () => require("./handlers/write_txn_markers.ts")), isPipelined: true },
  lazy("DescribeAcls", () => require("./handlers/acls.ts")),
  lazy("CreateAcls", () => require("./handlers/acls.ts")),
  lazy("DeleteAcls", () => require("./handlers/acls.ts")),
  lazy("DescribeConfigs", () => require("./handlers/describe_configs.ts")),
  lazy("AlterConfigs", () => require("./handlers/alter_configs.ts")),
  lazy("DescribeLogDirs", () => require("./handlers/describe_log_dirs.ts")),
  lazy("CreatePartitions", () => require("./handlers/create_partitions.ts")),
  lazy("DeleteGroups", () => require("./handlers/delete_groups.ts")),
  lazy("IncrementalAlterConfigs", () => require("./handlers/incremental_alter_configs.ts")),
  lazy("DescribeCluster", () => require("./handlers/describe_cluster.ts")),
  lazy("TxnOffsetCommit", () => require("./handlers/txn_offset_commit.ts")),
  lazy("OffsetDelete", () => require("./handlers/offset_delete.ts")),
  lazy("DescribeProducers", () => require("./handlers/describe_producers.ts")),
  lazy("DescribeTransactions", () => require("./handlers/describe_transactions.ts")),
  lazy("ListTransactions", () => require("./handlers/list_transactions.ts")),
  lazy("ConsumerGroupHeartbeat", () => require("./handlers/consumer_group_heartbeat.ts")),
  lazy("ConsumerGroupDescribe", () => require("./handlers/consumer_group_describe.ts")),
  lazy("DescribeTopicPartitions", () => require("./handlers/describe_topic_partitions.ts")),
  lazy("SaslHandshake", () => require("./handlers/sasl.ts")),
  lazy("AlterReplicaLogDirs", () => require("./handlers/alter_replica_log_dirs.ts")),
  lazy("SaslAuthenticate", () => require("./handlers/sasl.ts")),
  lazy("CreateDelegationToken", () => require("./handlers/delegation_tokens.ts")),
  lazy("RenewDelegationToken", () => require("./handlers/delegation_tokens.ts")),
  lazy("ExpireDelegationToken", () => require("./handlers/delegation_tokens.ts")),
  lazy("DescribeDelegationToken", () => require("./handlers/delegation_tokens.ts")),
  lazy("ElectLeaders", () => require("./handlers/elect_leaders.ts")),
  lazy("AlterPartitionReassignments", () => require("./handlers/partition_reassignments.ts")),
  lazy("ListPartitionReassignments", () => require("./handlers/partition_reassignments.ts")),
  lazy("DescribeClientQuotas", () => require("./handlers/client_quotas.ts")),
  lazy("AlterClientQuotas", () => require("./handlers/client_quotas.ts")),
  lazy("DescribeUserScramCredentials", () => require("./handlers/scram_credentials.ts")),
  lazy("AlterUserScramCredentials", () => require("./handlers/scram_credentials.ts")),
  lazy("DescribeQuorum", () => require("./handlers/describe_quorum.ts")),
  lazy("UpdateFeatures", () => require("./handlers/update_features.ts")),
  lazy("UnregisterBroker", () => require("./handlers/unregister_broker.ts")),
  unadvertised("GetTelemetrySubscriptions", () => require("./handlers/telemetry.ts")),
  unadvertised("PushTelemetry", () => require("./handlers/telemetry.ts")),
  lazy("ListConfigResources", () => require("./handlers/list_config_resources.ts")),
  lazy("AddRaftVoter", () => require("./handlers/raft_voters.ts")),
  lazy("RemoveRaftVoter", () => require("./handlers/raft_voters.ts")),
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
];

/** `load` gives the module that exports the handler. */
function lazy(name: ApiWithAccess, load: () => unknown): ServedApi {
  const api = API_BY_NAME.get(name);
  assert(api !== undefined, "an API that is not declared", name);
  let loaded: ServedApi | null = null;
  return {
    api,
    isPipelined: false,
    serve(call, frame, bodyAt) {
      loaded ??= handlerOf(name, load());
      loaded.serve(call, frame, bodyAt);
    },
  };
}

function unadvertised(name: ApiWithAccess, load: () => unknown): ServedApi {
  return { ...lazy(name, load), isAdvertised: false };
}

function handlerOf(name: string, module: unknown): ServedApi {
  const handlers = module as Readonly<Record<string, ServedApi | undefined>>;
  const handler = handlers[`${name[0]!.toLowerCase()}${name.slice(1)}`];
  assert(handler !== undefined && handler.api.name === name, "an API without its handler", name);
  assert(!handler.isPipelined, "a handler that is loaded late is not pipelined", name);
  return handler;
}
