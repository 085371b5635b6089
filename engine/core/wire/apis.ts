import { assert } from "../base/assert.ts";
import type { Listener, Message } from "./schema.ts";
import type { VersionRange } from "./version_range.ts";
import { includesVersion, parseVersions } from "./version_range.ts";

/** One API key: what is asked, what is answered, in which versions. */
export interface Api {
  readonly key: number;
  readonly name: string;
  /** Loaded when first asked for, and `response` with it. */
  readonly request: Message;
  readonly response: Message;
  /** What is decoded and answered. */
  readonly versions: VersionRange;
  /** What ApiVersions tells: differs for Produce, and where the newest version is unstable. */
  readonly advertisedVersions: VersionRange;
  readonly flexible: VersionRange;
  /** Where Kafka serves it. */
  readonly listeners: readonly Listener[];
}

const PRODUCE = 0;
const API_VERSIONS = 18;
const INIT_PRODUCER_ID = 22;

/**
 * Produce is advertised from version 0, though only 3 and above are served: librdkafka before 2.15
 * switches compression off when the old versions are missing (KAFKA-18659).
 */
const PRODUCE_ADVERTISED_FIRST = 0;

const BROKER: readonly Listener[] = ["broker"];
const CONTROLLER: readonly Listener[] = ["controller"];
const BOTH: readonly Listener[] = ["broker", "controller"];

/**
 * Every API key of Kafka 4.4, in the order of the keys. 4 to 7 were removed in 4.0.
 *
 * A row repeats what its declarations say, so that a start need not load ninety of them: a broker meets a
 * few. The loader names them by the API: `listGroupsRequest` and `listGroupsResponse` of ListGroups.
 */
export const APIS: readonly Api[] = [
  api(0, "Produce", "3-13", "9+", BROKER, () => require("./api/00_produce.ts")),
  api(1, "Fetch", "4-18", "12+", BOTH, () => require("./api/01_fetch.ts")),
  api(2, "ListOffsets", "1-11", "6+", BROKER, () => require("./api/02_list_offsets.ts")),
  api(3, "Metadata", "0-13", "9+", BROKER, () => require("./api/03_metadata.ts")),
  api(8, "OffsetCommit", "2-10", "8+", BROKER, () => require("./api/08_offset_commit.ts")),
  api(9, "OffsetFetch", "1-10", "6+", BROKER, () => require("./api/09_offset_fetch.ts")),
  api(10, "FindCoordinator", "0-6", "3+", BROKER, () => require("./api/10_find_coordinator.ts")),
  api(11, "JoinGroup", "0-9", "6+", BROKER, () => require("./api/11_join_group.ts")),
  api(12, "Heartbeat", "0-4", "4+", BROKER, () => require("./api/12_heartbeat.ts")),
  api(13, "LeaveGroup", "0-5", "4+", BROKER, () => require("./api/13_leave_group.ts")),
  api(14, "SyncGroup", "0-5", "4+", BROKER, () => require("./api/14_sync_group.ts")),
  api(15, "DescribeGroups", "0-6", "5+", BROKER, () => require("./api/15_describe_groups.ts")),
  api(16, "ListGroups", "0-5", "3+", BROKER, () => require("./api/16_list_groups.ts")),
  api(17, "SaslHandshake", "0-1", "none", BOTH, () => require("./api/17_sasl_handshake.ts")),
  api(18, "ApiVersions", "0-5", "3+", BOTH, () => require("./api/18_api_versions.ts")),
  api(19, "CreateTopics", "2-7", "5+", BOTH, () => require("./api/19_create_topics.ts")),
  api(20, "DeleteTopics", "1-6", "4+", BOTH, () => require("./api/20_delete_topics.ts")),
  api(21, "DeleteRecords", "0-2", "2+", BROKER, () => require("./api/21_delete_records.ts")),
  api(22, "InitProducerId", "0-6", "2+", BROKER, () => require("./api/22_init_producer_id.ts")),
  api(23, "OffsetForLeaderEpoch", "2-4", "4+", BROKER, () => require("./api/23_offset_for_leader_epoch.ts")),
  api(24, "AddPartitionsToTxn", "0-5", "3+", BROKER, () => require("./api/24_add_partitions_to_txn.ts")),
  api(25, "AddOffsetsToTxn", "0-4", "3+", BROKER, () => require("./api/25_add_offsets_to_txn.ts")),
  api(26, "EndTxn", "0-5", "3+", BROKER, () => require("./api/26_end_txn.ts")),
  api(27, "WriteTxnMarkers", "1-2", "1+", BROKER, () => require("./api/27_write_txn_markers.ts")),
  api(28, "TxnOffsetCommit", "0-6", "3+", BROKER, () => require("./api/28_txn_offset_commit.ts")),
  api(29, "DescribeAcls", "1-3", "2+", BOTH, () => require("./api/29_describe_acls.ts")),
  api(30, "CreateAcls", "1-3", "2+", BOTH, () => require("./api/30_create_acls.ts")),
  api(31, "DeleteAcls", "1-3", "2+", BOTH, () => require("./api/31_delete_acls.ts")),
  api(32, "DescribeConfigs", "1-4", "4+", BOTH, () => require("./api/32_describe_configs.ts")),
  api(33, "AlterConfigs", "0-2", "2+", BOTH, () => require("./api/33_alter_configs.ts")),
  api(34, "AlterReplicaLogDirs", "1-2", "2+", BROKER, () => require("./api/34_alter_replica_log_dirs.ts")),
  api(35, "DescribeLogDirs", "1-5", "2+", BROKER, () => require("./api/35_describe_log_dirs.ts")),
  api(36, "SaslAuthenticate", "0-2", "2+", BOTH, () => require("./api/36_sasl_authenticate.ts")),
  api(37, "CreatePartitions", "0-3", "2+", BOTH, () => require("./api/37_create_partitions.ts")),
  api(38, "CreateDelegationToken", "1-3", "2+", BOTH, () => require("./api/38_create_delegation_token.ts")),
  api(39, "RenewDelegationToken", "1-2", "2+", BOTH, () => require("./api/39_renew_delegation_token.ts")),
  api(40, "ExpireDelegationToken", "1-2", "2+", BOTH, () => require("./api/40_expire_delegation_token.ts")),
  api(41, "DescribeDelegationToken", "1-3", "2+", BOTH, () => require("./api/41_describe_delegation_token.ts")),
  api(42, "DeleteGroups", "0-3", "2+", BROKER, () => require("./api/42_delete_groups.ts")),
  api(43, "ElectLeaders", "0-2", "2+", BOTH, () => require("./api/43_elect_leaders.ts")),
  api(44, "IncrementalAlterConfigs", "0-1", "1+", BOTH, () => require("./api/44_incremental_alter_configs.ts")),
  api(45, "AlterPartitionReassignments", "0-1", "0+", BOTH, () => require("./api/45_alter_partition_reassignments.ts")),
  api(46, "ListPartitionReassignments", "0", "0+", BOTH, () => require("./api/46_list_partition_reassignments.ts")),
  api(47, "OffsetDelete", "0", "none", BROKER, () => require("./api/47_offset_delete.ts")),
  api(48, "DescribeClientQuotas", "0-1", "1+", BROKER, () => require("./api/48_describe_client_quotas.ts")),
  api(49, "AlterClientQuotas", "0-1", "1+", BOTH, () => require("./api/49_alter_client_quotas.ts")),
  api(50, "DescribeUserScramCredentials", "0", "0+", BOTH, () => require("./api/50_describe_user_scram_credentials.ts")),
  api(51, "AlterUserScramCredentials", "0", "0+", BOTH, () => require("./api/51_alter_user_scram_credentials.ts")),
  api(52, "Vote", "0-2", "0+", CONTROLLER, () => require("./api/52_vote.ts")),
  api(53, "BeginQuorumEpoch", "0-1", "1+", CONTROLLER, () => require("./api/53_begin_quorum_epoch.ts")),
  api(54, "EndQuorumEpoch", "0-1", "1+", CONTROLLER, () => require("./api/54_end_quorum_epoch.ts")),
  api(55, "DescribeQuorum", "0-2", "0+", BOTH, () => require("./api/55_describe_quorum.ts")),
  api(56, "AlterPartition", "2-3", "0+", CONTROLLER, () => require("./api/56_alter_partition.ts")),
  api(57, "UpdateFeatures", "0-2", "0+", BOTH, () => require("./api/57_update_features.ts")),
  api(58, "Envelope", "0", "0+", CONTROLLER, () => require("./api/58_envelope.ts")),
  api(59, "FetchSnapshot", "0-1", "0+", CONTROLLER, () => require("./api/59_fetch_snapshot.ts")),
  api(60, "DescribeCluster", "0-2", "0+", BOTH, () => require("./api/60_describe_cluster.ts")),
  api(61, "DescribeProducers", "0", "0+", BROKER, () => require("./api/61_describe_producers.ts")),
  api(62, "BrokerRegistration", "0-4", "0+", CONTROLLER, () => require("./api/62_broker_registration.ts")),
  api(63, "BrokerHeartbeat", "0-2", "0+", CONTROLLER, () => require("./api/63_broker_heartbeat.ts")),
  api(64, "UnregisterBroker", "0", "0+", BOTH, () => require("./api/64_unregister_broker.ts")),
  api(65, "DescribeTransactions", "0", "0+", BROKER, () => require("./api/65_describe_transactions.ts")),
  api(66, "ListTransactions", "0-2", "0+", BROKER, () => require("./api/66_list_transactions.ts")),
  api(67, "AllocateProducerIds", "0", "0+", CONTROLLER, () => require("./api/67_allocate_producer_ids.ts")),
  api(68, "ConsumerGroupHeartbeat", "0-1", "0+", BROKER, () => require("./api/68_consumer_group_heartbeat.ts")),
  api(69, "ConsumerGroupDescribe", "0-1", "0+", BROKER, () => require("./api/69_consumer_group_describe.ts")),
  api(70, "ControllerRegistration", "0", "0+", CONTROLLER, () => require("./api/70_controller_registration.ts")),
  api(71, "GetTelemetrySubscriptions", "0", "0+", BROKER, () => require("./api/71_get_telemetry_subscriptions.ts")),
  api(72, "PushTelemetry", "0", "0+", BROKER, () => require("./api/72_push_telemetry.ts")),
  api(73, "AssignReplicasToDirs", "0", "0+", CONTROLLER, () => require("./api/73_assign_replicas_to_dirs.ts")),
  api(74, "ListConfigResources", "0-1", "0+", BROKER, () => require("./api/74_list_config_resources.ts")),
  api(75, "DescribeTopicPartitions", "0", "0+", BROKER, () => require("./api/75_describe_topic_partitions.ts")),
  api(76, "ShareGroupHeartbeat", "1", "0+", BROKER, () => require("./api/76_share_group_heartbeat.ts")),
  api(77, "ShareGroupDescribe", "1", "0+", BROKER, () => require("./api/77_share_group_describe.ts")),
  api(78, "ShareFetch", "1-2", "0+", BROKER, () => require("./api/78_share_fetch.ts")),
  api(79, "ShareAcknowledge", "1-2", "0+", BROKER, () => require("./api/79_share_acknowledge.ts")),
  api(80, "AddRaftVoter", "0-1", "0+", BOTH, () => require("./api/80_add_raft_voter.ts")),
  api(81, "RemoveRaftVoter", "0", "0+", BOTH, () => require("./api/81_remove_raft_voter.ts")),
  api(82, "UpdateRaftVoter", "0", "0+", CONTROLLER, () => require("./api/82_update_raft_voter.ts")),
  api(83, "InitializeShareGroupState", "0", "0+", BROKER, () => require("./api/83_initialize_share_group_state.ts")),
  api(84, "ReadShareGroupState", "0", "0+", BROKER, () => require("./api/84_read_share_group_state.ts")),
  api(85, "WriteShareGroupState", "0-1", "0+", BROKER, () => require("./api/85_write_share_group_state.ts")),
  api(86, "DeleteShareGroupState", "0", "0+", BROKER, () => require("./api/86_delete_share_group_state.ts")),
  api(87, "ReadShareGroupStateSummary", "0-1", "0+", BROKER, () => require("./api/87_read_share_group_state_summary.ts")),
  api(88, "StreamsGroupHeartbeat", "0-1", "0+", BROKER, () => require("./api/88_streams_group_heartbeat.ts")),
  api(89, "StreamsGroupDescribe", "0-1", "0+", BROKER, () => require("./api/89_streams_group_describe.ts")),
  api(90, "DescribeShareGroupOffsets", "0-1", "0+", BROKER, () => require("./api/90_describe_share_group_offsets.ts")),
  api(91, "AlterShareGroupOffsets", "0", "0+", BROKER, () => require("./api/91_alter_share_group_offsets.ts")),
  api(92, "DeleteShareGroupOffsets", "0", "0+", BROKER, () => require("./api/92_delete_share_group_offsets.ts")),
  api(93, "StreamsGroupTopologyDescriptionUpdate", "0", "0+", BROKER, () =>
    require("./api/93_streams_group_topology_description_update.ts")),
  api(94, "UnregisterController", "0", "0+", BOTH, () => require("./api/94_unregister_controller.ts")),
];

/** Requests that only Millrace's brokers and commands send. */
export const OWN_APIS: readonly Api[] = [
  api(1000, "RegistryForward", "0", "0+", BROKER, () => require("./api/1000_registry_forward.ts")),
  api(1001, "ReplicaDigests", "0", "0+", BROKER, () => require("./api/1001_replica_digests.ts")),
  api(1002, "ReplicaStream", "0", "0+", BROKER, () => require("./api/1002_replica_stream.ts")),
  api(1003, "SealedSegments", "0", "0+", BROKER, () => require("./api/1003_sealed_segments.ts")),
  api(1004, "KeyLookup", "0", "0+", BROKER, () => require("./api/1004_key_lookup.ts")),
  api(1005, "DatabaseWrite", "0", "0+", BROKER, () => require("./api/1005_database_write.ts")),
  api(1006, "MaintainPartition", "0", "0+", BROKER, () => require("./api/1006_maintain_partition.ts")),
  api(1007, "DescribeQueue", "0", "0+", BROKER, () => require("./api/1007_describe_queue.ts")),
];

const byKey: (Api | undefined)[] = [];
for (const one of [...APIS, ...OWN_APIS]) byKey[one.key] = one;

export function findApi(apiKey: number): Api | undefined {
  return byKey[apiKey];
}

export function isSupported(api: Api, version: number): boolean {
  return includesVersion(api.versions, version);
}

/**
 * The header of a request: version 2, with tagged fields, for flexible bodies, otherwise version 1.
 */
export function requestHeaderVersion(api: Api, version: number): number {
  return includesVersion(api.flexible, version) ? 2 : 1;
}

/**
 * The header of a response: version 1 for flexible bodies, otherwise version 0. ApiVersions stays
 * at 0: a client that asked in a version unknown here must still be able to read the answer
 * (KIP-511).
 */
export function responseHeaderVersion(api: Api, version: number): number {
  return api.key !== API_VERSIONS && includesVersion(api.flexible, version) ? 1 : 0;
}

/** `load` gives the module that declares both messages. */
function api(
  key: number,
  name: string,
  versionsText: string,
  flexibleText: string,
  listeners: readonly Listener[],
  load: () => unknown,
): Api {
  const versions = parseVersions(versionsText);
  const message = (kind: "Request" | "Response"): Message => {
    const declared = (load() as Readonly<Record<string, Message | undefined>>)[memberName(name, kind)];
    assert(declared !== undefined && declared.apiKey === key, "an API without its declarations", name, kind);
    return declared;
  };
  let request: Message | null = null;
  let response: Message | null = null;
  return {
    key,
    name,
    get request() {
      return (request ??= message("Request"));
    },
    get response() {
      return (response ??= message("Response"));
    },
    versions,
    advertisedVersions: advertised(key, versions),
    flexible: parseVersions(flexibleText),
    listeners,
  };
}

function memberName(name: string, kind: string): string {
  return `${name[0]!.toLowerCase()}${name.slice(1)}${kind}`;
}

function advertised(key: number, versions: VersionRange): VersionRange {
  const { first, last } = versions;
  if (key === PRODUCE) return { first: PRODUCE_ADVERTISED_FIRST, last };
  // The meaning of its newest version may still change.
  return key === INIT_PRODUCER_ID ? { first, last: last - 1 } : versions;
}
