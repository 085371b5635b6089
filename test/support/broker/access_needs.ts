/**
 * The permissions that the requests in version_cases.ts need, derived independently from Kafka's rules. Any one of
 * a need's permissions satisfies it. If all are missing, the response has the need's error code.
 */
import type { Acl } from "../../../engine/core/model/acl.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";

type Right = readonly [type: keyof typeof TYPES, operation: keyof typeof OPERATIONS];

export interface Need {
  readonly any: readonly Right[];
  /** Null: the response omits unauthorized resources. Undefined: the response only has less detail. */
  readonly code: ErrorCode | null | undefined;
}

const TYPES = { topic: 2, group: 3, cluster: 4, id: 5 } as const;
const OPERATIONS = {
  READ: 3,
  WRITE: 4,
  CREATE: 5,
  DELETE: 6,
  ALTER: 7,
  DESCRIBE: 8,
  CLUSTER_ACTION: 9,
  DESCRIBE_CONFIGS: 10,
  ALTER_CONFIGS: 11,
  IDEMPOTENT_WRITE: 12,
} as const;
const CODES = {
  topic: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  group: ErrorCode.GROUP_AUTHORIZATION_FAILED,
  cluster: ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  id: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
} as const;

const need = (type: Right[0], operation: Right[1]): Need => ({ any: [[type, operation]], code: CODES[type] });
const topic = (operation: Right[1]) => need("topic", operation);
const group = (operation: Right[1]) => need("group", operation);
const cluster = (operation: Right[1]) => need("cluster", operation);
const id = (operation: Right[1]) => need("id", operation);
const either = (code: Need["code"], ...any: readonly Right[]): Need => ({ any, code });

export const NEEDS: Readonly<Record<string, readonly Need[] | ((version: number) => readonly Need[])>> = {
  Produce: [topic("WRITE")],
  Fetch: [topic("READ")],
  ListOffsets: [topic("DESCRIBE")],
  // Before version 4, the request always allows auto-creation of missing topics.
  Metadata: [topic("DESCRIBE"), either(undefined, ["cluster", "CREATE"], ["topic", "CREATE"])],
  OffsetCommit: [group("READ"), topic("READ")],
  OffsetFetch: [group("DESCRIBE"), topic("DESCRIBE")],
  FindCoordinator: [group("DESCRIBE")],
  JoinGroup: [group("READ")],
  Heartbeat: [group("READ")],
  LeaveGroup: [group("READ")],
  SyncGroup: [group("READ")],
  DescribeGroups: [group("DESCRIBE")],
  ListGroups: [either(null, ["cluster", "DESCRIBE"], ["group", "DESCRIBE"])],
  SaslHandshake: [],
  ApiVersions: [],
  CreateTopics: [
    either(CODES.topic, ["cluster", "CREATE"], ["topic", "CREATE"]),
    either(undefined, ["topic", "DESCRIBE_CONFIGS"]),
  ],
  DeleteTopics: [
    either(CODES.topic, ["cluster", "DELETE"], ["topic", "DELETE"]),
    either(CODES.topic, ["cluster", "DELETE"], ["topic", "DESCRIBE"]),
  ],
  DeleteRecords: [topic("DELETE")],
  InitProducerId: [either(CODES.cluster, ["cluster", "IDEMPOTENT_WRITE"], ["topic", "WRITE"])],
  OffsetForLeaderEpoch: [either(CODES.topic, ["cluster", "CLUSTER_ACTION"], ["topic", "DESCRIBE"])],
  AddPartitionsToTxn: (version) => (version < 4 ? [id("WRITE"), topic("WRITE")] : [cluster("CLUSTER_ACTION")]),
  AddOffsetsToTxn: [id("WRITE"), group("READ")],
  EndTxn: [id("WRITE")],
  WriteTxnMarkers: [either(CODES.cluster, ["cluster", "ALTER"], ["cluster", "CLUSTER_ACTION"])],
  TxnOffsetCommit: [id("WRITE"), group("READ"), topic("READ")],
  DescribeAcls: [cluster("DESCRIBE")],
  CreateAcls: [cluster("ALTER")],
  DeleteAcls: [cluster("ALTER")],
  DescribeConfigs: [topic("DESCRIBE_CONFIGS"), cluster("DESCRIBE_CONFIGS")],
  AlterConfigs: [topic("ALTER_CONFIGS")],
  AlterReplicaLogDirs: [cluster("ALTER")],
  DescribeLogDirs: (version) => (version < 3 ? [either(null, ["cluster", "DESCRIBE"])] : [cluster("DESCRIBE")]),
  SaslAuthenticate: [],
  CreatePartitions: [topic("ALTER")],
  CreateDelegationToken: [],
  RenewDelegationToken: [],
  ExpireDelegationToken: [],
  DescribeDelegationToken: [],
  DeleteGroups: [group("DELETE")],
  ElectLeaders: [cluster("ALTER")],
  IncrementalAlterConfigs: [topic("ALTER_CONFIGS")],
  AlterPartitionReassignments: [cluster("ALTER")],
  ListPartitionReassignments: [cluster("DESCRIBE")],
  OffsetDelete: [group("DELETE"), topic("READ")],
  DescribeClientQuotas: [cluster("DESCRIBE_CONFIGS")],
  AlterClientQuotas: [cluster("ALTER_CONFIGS")],
  DescribeUserScramCredentials: [cluster("DESCRIBE")],
  AlterUserScramCredentials: [cluster("ALTER")],
  DescribeQuorum: [cluster("DESCRIBE")],
  UpdateFeatures: [cluster("ALTER")],
  DescribeCluster: [],
  DescribeProducers: [topic("READ")],
  UnregisterBroker: [cluster("ALTER")],
  UnregisterController: [cluster("ALTER")],
  DescribeTransactions: [id("DESCRIBE")],
  ListTransactions: [],
  ConsumerGroupHeartbeat: [group("READ"), topic("DESCRIBE")],
  ConsumerGroupDescribe: [group("DESCRIBE")],
  GetTelemetrySubscriptions: [],
  PushTelemetry: [],
  ListConfigResources: [cluster("DESCRIBE_CONFIGS")],
  DescribeTopicPartitions: [topic("DESCRIBE")],
  ShareGroupHeartbeat: [group("READ"), topic("DESCRIBE")],
  ShareGroupDescribe: [group("DESCRIBE")],
  ShareFetch: [group("READ"), topic("READ")],
  ShareAcknowledge: [group("READ")],
  AddRaftVoter: [cluster("ALTER")],
  RemoveRaftVoter: [cluster("ALTER")],
  InitializeShareGroupState: [cluster("CLUSTER_ACTION")],
  ReadShareGroupState: [cluster("CLUSTER_ACTION")],
  WriteShareGroupState: [cluster("CLUSTER_ACTION")],
  DeleteShareGroupState: [cluster("CLUSTER_ACTION")],
  ReadShareGroupStateSummary: [cluster("CLUSTER_ACTION")],
  StreamsGroupHeartbeat: [group("READ"), topic("DESCRIBE")],
  StreamsGroupDescribe: [group("DESCRIBE"), topic("DESCRIBE")],
  StreamsGroupTopologyDescriptionUpdate: [group("READ")],
  DescribeShareGroupOffsets: [group("DESCRIBE"), topic("DESCRIBE")],
  AlterShareGroupOffsets: [group("READ"), topic("READ")],
  DeleteShareGroupOffsets: [group("DELETE"), topic("READ")],
};

export function needsOf(name: string, version: number): readonly Need[] {
  const needs = NEEDS[name]!;
  return typeof needs === "function" ? needs(version) : needs;
}

const aclOf = (type: Right[0], operation: number, permissionType: number): Acl => ({
  resourceType: TYPES[type],
  resourceName: type === "cluster" ? "kafka-cluster" : "*",
  patternType: 3,
  principal: "User:ANONYMOUS",
  host: "*",
  operation,
  permissionType,
});

const ALL = 2;
const DENY = 2;
const ALLOW = 3;

/** Returns ACLs that allow everything except the permissions that satisfy this need. */
export function allBut(missing: Need): Acl[] {
  const types = Object.keys(TYPES) as Right[0][];
  return [
    ...types.map((type) => aclOf(type, ALL, ALLOW)),
    ...missing.any.map(([type, operation]) => aclOf(type, OPERATIONS[operation], DENY)),
  ];
}

/** Returns ACLs that grant exactly one permission per need. `which` selects among the alternatives. */
export function justEnough(needs: readonly Need[], which: number): Acl[] {
  return needs.map(({ any }) => {
    const [type, operation] = any[which % any.length]!;
    return aclOf(type, OPERATIONS[operation], ALLOW);
  });
}

/** Returns every error code in a response. */
export function codesIn(response: unknown): Set<number> {
  const codes = new Set<number>();
  const look = (value: unknown): void => {
    if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return;
    for (const [name, inner] of Object.entries(value)) {
      if (/errorCode$/i.test(name) && typeof inner === "number") codes.add(inner);
      else look(inner);
    }
  };
  look(response);
  return codes;
}
