/** Error codes of what administrators ask: replicas, quotas, credentials, tokens, the quorum, features. */
import { ZERO_UUID } from "../../../../../engine/core/base/uuid.ts";
import { onFailingDisk } from "../../../../support/broker/error_codes/world.ts";
import type { ErrorCase, Unreachable, Value, World } from "../../../../support/broker/error_codes/world.ts";

const ask = (api: string, request: Value) => (world: World) => world.ask(api, request);
const PREFERRED = 0;
const UNCLEAN = 1;
const SCRAM_SHA_256 = 1;

const moveTo = (path: (world: World) => string, name: string) => (world: World) =>
  world.ask("AlterReplicaLogDirs", {
    dirs: [{ path: path(world), topics: [{ name, partitions: [0] }] }],
  });
const elect = (topic: string, electionType = PREFERRED) =>
  ask("ElectLeaders", { electionType, topicPartitions: [{ topic, partitions: [0] }], timeoutMs: 1000 });
const reassign = (name: string, replicas: number[] | null, fields: Value = {}) =>
  ask("AlterPartitionReassignments", {
    timeoutMs: 1000,
    topics: [{ name, partitions: [{ partitionIndex: 0, replicas }] }],
    ...fields,
  });
const quota = (entity: Value[], key = "producer_byte_rate", value = 1000) =>
  ask("AlterClientQuotas", {
    entries: [{ entity, ops: [{ key, value, remove: false }] }],
    validateOnly: true,
  });
const credential = (fields: Value): Value => ({
  name: "alice",
  mechanism: SCRAM_SHA_256,
  iterations: 8192,
  salt: new Uint8Array(16),
  saltedPassword: new Uint8Array(32),
  ...fields,
});
const upsert = (fields: Value) =>
  ask("AlterUserScramCredentials", { deletions: [], upsertions: [credential(fields)] });
const features = (fields: Value) =>
  ask("UpdateFeatures", {
    timeoutMs: 1000,
    featureUpdates: [{ feature: "metadata.version", maxVersionLevel: 30, upgradeType: 1, ...fields }],
    validateOnly: true,
  });

/** `shift` from the subscription that the broker would have given. */
const push =
  (fields: Value, shift = 0) =>
  async (world: World) => {
    const clientInstanceId = world.topicId;
    const { subscriptionId } = await world.ask("GetTelemetrySubscriptions", { clientInstanceId }, 0);
    return world.ask(
      "PushTelemetry",
      {
        clientInstanceId,
        subscriptionId: (subscriptionId as number) + shift,
        terminating: false,
        compressionType: 0,
        metrics: new Uint8Array(0),
        ...fields,
      },
      0,
    );
  };

export const ADMIN_CASES: readonly ErrorCase[] = [
  {
    api: "SaslHandshake",
    code: "ILLEGAL_SASL_STATE",
    answer: ask("SaslHandshake", { mechanism: "PLAIN" }),
  },
  {
    api: "SaslAuthenticate",
    code: "ILLEGAL_SASL_STATE",
    answer: ask("SaslAuthenticate", { authBytes: new Uint8Array(0) }),
  },
  {
    api: "AlterReplicaLogDirs",
    code: "LOG_DIR_NOT_FOUND",
    answer: moveTo(() => "/no/such/dir", "plain"),
  },
  {
    api: "AlterReplicaLogDirs",
    code: "UNKNOWN_TOPIC_OR_PARTITION",
    answer: moveTo((world) => world.running.dir, "absent"),
  },
  {
    api: "CreateDelegationToken",
    code: "DELEGATION_TOKEN_REQUEST_NOT_ALLOWED",
    answer: ask("CreateDelegationToken", {
      ownerPrincipalType: null,
      ownerPrincipalName: null,
      renewers: [],
      maxLifetimeMs: -1,
    }),
  },
  {
    api: "RenewDelegationToken",
    code: "DELEGATION_TOKEN_REQUEST_NOT_ALLOWED",
    answer: ask("RenewDelegationToken", { hmac: new Uint8Array(8), renewPeriodMs: 1000 }),
  },
  {
    api: "ExpireDelegationToken",
    code: "DELEGATION_TOKEN_REQUEST_NOT_ALLOWED",
    answer: ask("ExpireDelegationToken", { hmac: new Uint8Array(8), expiryTimePeriodMs: 1000 }),
  },
  {
    api: "DescribeDelegationToken",
    code: "DELEGATION_TOKEN_REQUEST_NOT_ALLOWED",
    answer: ask("DescribeDelegationToken", { owners: null }),
  },
  {
    api: "AlterReplicaLogDirs",
    code: "INVALID_TOPIC_EXCEPTION",
    answer: moveTo((world) => world.running.dir, "x".repeat(249)),
  },
  {
    api: "AlterReplicaLogDirs",
    code: "KAFKA_STORAGE_ERROR",
    answer: () => onFailingDisk(moveTo((world) => world.running.dir, "plain")),
  },
  { api: "ElectLeaders", code: "INVALID_REQUEST", answer: elect("plain", 9) },
  { api: "PushTelemetry", code: "INVALID_REQUEST", answer: push({ clientInstanceId: ZERO_UUID }) },
  { api: "PushTelemetry", code: "UNKNOWN_SUBSCRIPTION_ID", answer: push({}, 1) },
  { api: "PushTelemetry", code: "UNSUPPORTED_COMPRESSION_TYPE", answer: push({ compressionType: 9 }) },
  {
    api: "PushTelemetry",
    code: "TELEMETRY_TOO_LARGE",
    answer: push({ metrics: new Uint8Array(2_000_000) }),
  },
  { api: "ElectLeaders", code: "ELECTION_NOT_NEEDED", answer: elect("plain") },
  { api: "ElectLeaders", code: "UNKNOWN_TOPIC_OR_PARTITION", answer: elect("absent", UNCLEAN) },
  {
    api: "AlterPartitionReassignments",
    code: "NO_REASSIGNMENT_IN_PROGRESS",
    answer: reassign("plain", null),
  },
  {
    api: "AlterPartitionReassignments",
    code: "INVALID_REPLICA_ASSIGNMENT",
    answer: reassign("plain", [1, 1]),
  },
  {
    api: "AlterPartitionReassignments",
    code: "UNKNOWN_TOPIC_OR_PARTITION",
    answer: reassign("absent", [1]),
  },
  {
    api: "DescribeClientQuotas",
    code: "INVALID_REQUEST",
    answer: ask("DescribeClientQuotas", {
      components: [{ entityType: "", matchType: 0, match: "x" }],
      strict: false,
    }),
  },
  {
    api: "DescribeClientQuotas",
    code: "UNSUPPORTED_VERSION",
    answer: ask("DescribeClientQuotas", {
      components: [{ entityType: "cat", matchType: 0, match: "x" }],
      strict: false,
    }),
  },
  {
    api: "AlterClientQuotas",
    code: "INVALID_REQUEST",
    answer: quota([{ entityType: "user", entityName: "a" }], "no_such_quota"),
  },
  {
    api: "DescribeUserScramCredentials",
    code: "RESOURCE_NOT_FOUND",
    answer: ask("DescribeUserScramCredentials", { users: [{ name: "nobody" }] }),
  },
  {
    api: "DescribeUserScramCredentials",
    code: "DUPLICATE_RESOURCE",
    answer: ask("DescribeUserScramCredentials", { users: [{ name: "twice" }, { name: "twice" }] }),
  },
  {
    api: "AlterUserScramCredentials",
    code: "UNACCEPTABLE_CREDENTIAL",
    answer: upsert({ iterations: 1 }),
  },
  {
    api: "AlterUserScramCredentials",
    code: "UNSUPPORTED_SASL_MECHANISM",
    answer: upsert({ mechanism: 9 }),
  },
  {
    api: "AlterUserScramCredentials",
    code: "RESOURCE_NOT_FOUND",
    answer: ask("AlterUserScramCredentials", {
      deletions: [{ name: "nobody", mechanism: SCRAM_SHA_256 }],
      upsertions: [],
    }),
  },
  {
    api: "AlterUserScramCredentials",
    code: "DUPLICATE_RESOURCE",
    answer: ask("AlterUserScramCredentials", {
      deletions: [],
      upsertions: [credential({}), credential({})],
    }),
  },
  {
    api: "DescribeQuorum",
    code: "UNKNOWN_TOPIC_OR_PARTITION",
    answer: ask("DescribeQuorum", {
      topics: [{ topicName: "plain", partitions: [{ partitionIndex: 0 }] }],
    }),
  },
  { api: "UpdateFeatures", code: "INVALID_UPDATE_VERSION", answer: features({ maxVersionLevel: 99 }) },
  {
    api: "UnregisterBroker",
    code: "BROKER_ID_NOT_REGISTERED",
    answer: ask("UnregisterBroker", { brokerId: 77 }),
  },
  { api: "UnregisterController", code: "INVALID_REQUEST", answer: ask("UnregisterController", { controllerId: 1 }) },
  { api: "UnregisterController", code: "UNSUPPORTED_VERSION", answer: ask("UnregisterController", { controllerId: 7 }) },
  {
    api: "ListConfigResources",
    code: "UNSUPPORTED_VERSION",
    answer: ask("ListConfigResources", { resourceTypes: [99] }),
  },
  {
    api: "AddRaftVoter",
    code: "UNSUPPORTED_VERSION",
    answer: (world) =>
      world.ask("AddRaftVoter", {
        clusterId: world.running.store.clusterId,
        timeoutMs: 1000,
        voterId: 2,
        voterDirectoryId: world.topicId,
        listeners: [{ name: "CONTROLLER", host: "127.0.0.1", port: 1 }],
      }),
  },
  {
    api: "RemoveRaftVoter",
    code: "UNSUPPORTED_VERSION",
    answer: (world) =>
      world.ask("RemoveRaftVoter", {
        clusterId: world.running.store.clusterId,
        voterId: 2,
        voterDirectoryId: world.topicId,
      }),
  },
  {
    api: "RemoveRaftVoter",
    code: "INVALID_REQUEST",
    answer: ask("RemoveRaftVoter", { clusterId: null, voterId: 2, voterDirectoryId: ZERO_UUID }),
  },
  {
    api: "AddRaftVoter",
    code: "INCONSISTENT_CLUSTER_ID",
    answer: (world) =>
      world.ask("AddRaftVoter", {
        clusterId: "another",
        timeoutMs: 1000,
        voterId: 2,
        voterDirectoryId: world.topicId,
        listeners: [],
      }),
  },
  {
    api: "RemoveRaftVoter",
    code: "INCONSISTENT_CLUSTER_ID",
    answer: ask("RemoveRaftVoter", { clusterId: "another", voterId: 2, voterDirectoryId: ZERO_UUID }),
  },
];

const STATIC_QUORUM = "the quorum is static: every change of voters is UNSUPPORTED_VERSION";
const NO_TOKENS =
  "a plain connection may not ask about tokens at all: delegation_tokens.test.ts logs in for these";

const NO_SASL = "no listener asks for SASL: every call is ILLEGAL_SASL_STATE";

export const ADMIN_UNREACHABLE: Unreachable = {
  SaslHandshake: { UNSUPPORTED_SASL_MECHANISM: NO_SASL },
  SaslAuthenticate: { SASL_AUTHENTICATION_FAILED: NO_SASL, UNSUPPORTED_SASL_MECHANISM: NO_SASL },
  AlterReplicaLogDirs: { REPLICA_NOT_AVAILABLE: "every partition that exists has its replica here" },
  PushTelemetry: { INVALID_RECORD: "metrics go nowhere, and so are not unpacked" },
  AddRaftVoter: {
    DUPLICATE_VOTER: STATIC_QUORUM,
    INVALID_REQUEST: STATIC_QUORUM,
    REQUEST_TIMED_OUT: STATIC_QUORUM,
    NOT_LEADER_OR_FOLLOWER: "the only node leads the quorum",
  },
  RemoveRaftVoter: {
    VOTER_NOT_FOUND: STATIC_QUORUM,
    REQUEST_TIMED_OUT: STATIC_QUORUM,
    NOT_LEADER_OR_FOLLOWER: "the only node leads the quorum",
  },
  CreateDelegationToken: { DELEGATION_TOKEN_AUTH_DISABLED: NO_TOKENS, INVALID_PRINCIPAL_TYPE: NO_TOKENS },
  RenewDelegationToken: {
    DELEGATION_TOKEN_AUTH_DISABLED: NO_TOKENS,
    DELEGATION_TOKEN_NOT_FOUND: NO_TOKENS,
  },
  ExpireDelegationToken: {
    DELEGATION_TOKEN_AUTH_DISABLED: NO_TOKENS,
    DELEGATION_TOKEN_NOT_FOUND: NO_TOKENS,
  },
  DescribeDelegationToken: { DELEGATION_TOKEN_AUTH_DISABLED: NO_TOKENS },
  ElectLeaders: {
    PREFERRED_LEADER_NOT_AVAILABLE: "the only replica leads",
    ELIGIBLE_LEADERS_NOT_AVAILABLE: "the only replica leads",
  },
  AlterPartitionReassignments: {
    INVALID_REPLICATION_FACTOR:
      "another factor than one names a broker that does not exist: INVALID_REPLICA_ASSIGNMENT",
  },
  DescribeQuorum: { NOT_LEADER_OR_FOLLOWER: "the only node leads the quorum" },
};
