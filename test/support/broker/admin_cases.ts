/** What is asked of the admin APIs in each of their versions. */
import { expect } from "bun:test";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";

type Value = Record<string, unknown>;

export interface AdminCase {
  readonly request: (version: number) => Value;
  readonly check: (answer: Value, version: number) => void;
}

export interface AdminWorld {
  readonly topic: string;
  readonly dir: () => string;
  readonly clusterId: () => string;
}

const NO_BYTES = new Uint8Array(0);
const DIRECTORY_ID = "Xb8rnzIaWXG2u4SZHGPRDw";
const since = (version: number, first: number, value: Value): Value => (version >= first ? value : {});

export function adminCases(world: AdminWorld): Record<string, AdminCase> {
  const { topic } = world;
  const notAllowed = (answer: Value) =>
    expect(answer["errorCode"]).toBe(ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED);
  return {
    SaslHandshake: {
      request: () => ({ mechanism: "PLAIN" }),
      check: (answer) => expect(answer).toMatchObject({ errorCode: ErrorCode.ILLEGAL_SASL_STATE, mechanisms: [] }),
    },
    SaslAuthenticate: {
      request: () => ({ authBytes: NO_BYTES }),
      check: (answer) => expect(answer["errorCode"]).toBe(ErrorCode.ILLEGAL_SASL_STATE),
    },
    AlterReplicaLogDirs: {
      request: () => ({
        dirs: [
          { path: world.dir(), topics: [{ name: topic, partitions: [0, 77] }] },
          { path: "/nowhere", topics: [{ name: topic, partitions: [1] }, { name: "x".repeat(249), partitions: [0] }] },
        ],
      }),
      check: (answer) => expect(answer["results"]).toEqual([
        {
          topicName: topic,
          partitions: [
            { partitionIndex: 0, errorCode: ErrorCode.NONE },
            { partitionIndex: 77, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION },
            { partitionIndex: 1, errorCode: ErrorCode.LOG_DIR_NOT_FOUND },
          ],
        },
        { topicName: "x".repeat(249), partitions: [{ partitionIndex: 0, errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION }] },
      ]),
    },
    CreateDelegationToken: {
      request: () => ({ renewers: [], maxLifetimeMs: -1 }),
      check(answer, version) {
        notAllowed(answer);
        expect(answer).toMatchObject({ principalType: "User", principalName: "ANONYMOUS", issueTimestampMs: -1 });
        expect(answer).toMatchObject(since(version, 3, { tokenRequesterPrincipalName: "ANONYMOUS" }));
      },
    },
    RenewDelegationToken: { request: () => ({ hmac: NO_BYTES, renewPeriodMs: 1 }), check: notAllowed },
    ExpireDelegationToken: { request: () => ({ hmac: NO_BYTES, expiryTimePeriodMs: 1 }), check: notAllowed },
    DescribeDelegationToken: { request: () => ({ owners: null }), check: notAllowed },
    ElectLeaders: {
      request: (version) => ({
        ...since(version, 1, { electionType: 1 }),
        topicPartitions: [{ topic, partitions: [0, 77] }, { topic: "absent", partitions: [0] }],
      }),
      check(answer) {
        const codes = (answer["replicaElectionResults"] as Value[]).map((result) =>
          (result["partitionResult"] as Value[]).map(({ errorCode }) => errorCode));
        expect(codes).toEqual([
          [ErrorCode.ELECTION_NOT_NEEDED, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
          [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
        ]);
      },
    },
    AlterPartitionReassignments: {
      request: (version) => ({
        ...since(version, 1, { allowReplicationFactorChange: false }),
        topics: [{
          name: topic,
          partitions: [
            { partitionIndex: 0, replicas: [1] },
            { partitionIndex: 0, replicas: null },
            { partitionIndex: 0, replicas: [2] },
            { partitionIndex: 0, replicas: [1, 1] },
            { partitionIndex: 77, replicas: [1] },
          ],
        }],
      }),
      check(answer) {
        const [{ partitions }] = answer["responses"] as [{ partitions: Value[] }];
        expect(partitions.map(({ errorCode }) => errorCode)).toEqual([
          ErrorCode.NONE,
          ErrorCode.NO_REASSIGNMENT_IN_PROGRESS,
          ErrorCode.INVALID_REPLICA_ASSIGNMENT,
          ErrorCode.INVALID_REPLICA_ASSIGNMENT,
          ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ]);
      },
    },
    ListPartitionReassignments: {
      request: () => ({ topics: [{ name: topic, partitionIndexes: [0] }, { name: "absent", partitionIndexes: [0] }] }),
      check: (answer) => expect(answer).toMatchObject({ errorCode: ErrorCode.NONE, topics: [] }),
    },
    DescribeClientQuotas: {
      request: () => ({ components: [{ entityType: "user", matchType: 0, match: "nobody" }], strict: false }),
      check: (answer) => expect(answer).toMatchObject({ errorCode: ErrorCode.NONE, entries: [] }),
    },
    AlterClientQuotas: {
      request: () => ({
        entries: [{
          entity: [{ entityType: "user", entityName: "u" }],
          ops: [{ key: "producer_byte_rate", value: 1000, remove: false }],
        }],
        validateOnly: true,
      }),
      check: (answer) => expect(answer["entries"]).toEqual([
        { errorCode: ErrorCode.NONE, errorMessage: null, entity: [{ entityType: "user", entityName: "u" }] },
      ]),
    },
    DescribeUserScramCredentials: {
      request: () => ({ users: [{ name: "nobody" }] }),
      check: (answer) => expect(answer).toMatchObject({
        errorCode: ErrorCode.NONE,
        results: [{ user: "nobody", errorCode: ErrorCode.RESOURCE_NOT_FOUND, credentialInfos: [] }],
      }),
    },
    AlterUserScramCredentials: {
      request: () => ({ deletions: [{ name: "nobody", mechanism: 1 }], upsertions: [] }),
      check: (answer) => expect(answer["results"])
        .toMatchObject([{ user: "nobody", errorCode: ErrorCode.RESOURCE_NOT_FOUND }]),
    },
    DescribeQuorum: {
      request: () => ({ topics: [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }] }),
      check(answer, version) {
        const [{ partitions: [partition] }] = answer["topics"] as [{ partitions: [Value] }];
        expect(partition).toMatchObject({ errorCode: ErrorCode.NONE, leaderId: 1, observers: [] });
        expect(partition["highWatermark"]).toBeGreaterThan(0);
        expect(partition["currentVoters"]).toMatchObject([{ replicaId: 1, logEndOffset: partition["highWatermark"] }]);
        expect(answer).toMatchObject(since(version, 2, { nodes: [{ nodeId: 1 }] }));
      },
    },
    UpdateFeatures: {
      request: (version) => ({
        featureUpdates: [{ feature: "metadata.version", maxVersionLevel: 30 }],
        ...since(version, 1, { validateOnly: true }),
      }),
      check: (answer, version) => expect(answer).toMatchObject({
        errorCode: ErrorCode.NONE,
        results: version <= 1 ? [{ feature: "metadata.version", errorCode: ErrorCode.NONE }] : [],
      }),
    },
    GetTelemetrySubscriptions: {
      request: () => ({ clientInstanceId: DIRECTORY_ID }),
      check: (answer) => expect(answer).toMatchObject({
        errorCode: ErrorCode.NONE,
        clientInstanceId: DIRECTORY_ID,
        acceptedCompressionTypes: [4, 3, 1, 2],
        requestedMetrics: [],
      }),
    },
    PushTelemetry: {
      request: () => ({
        clientInstanceId: DIRECTORY_ID,
        subscriptionId: 1,
        terminating: false,
        compressionType: 0,
        metrics: NO_BYTES,
      }),
      check: (answer) => expect(answer["errorCode"]).toBe(ErrorCode.UNKNOWN_SUBSCRIPTION_ID),
    },
    UnregisterBroker: {
      request: () => ({ brokerId: 7 }),
      check: (answer) => expect(answer["errorCode"]).toBe(ErrorCode.BROKER_ID_NOT_REGISTERED),
    },
    UnregisterController: {
      request: () => ({ controllerId: 7 }),
      check: (answer) => expect(answer["errorCode"]).toBe(ErrorCode.UNSUPPORTED_VERSION),
    },
    ListConfigResources: {
      request: (version) => since(version, 1, { resourceTypes: [2, 4] }),
      check(answer, version) {
        const names = (answer["configResources"] as Value[]).map(({ resourceName }) => resourceName);
        if (version === 0) expect(names).toEqual([]);
        else expect(names).toEqual(expect.arrayContaining(["1", topic]));
      },
    },
    AddRaftVoter: {
      request: () => ({
        clusterId: world.clusterId(),
        timeoutMs: 1,
        voterId: 2,
        voterDirectoryId: DIRECTORY_ID,
        listeners: [{ name: "CONTROLLER", host: "localhost", port: 1 }],
      }),
      check: (answer) => expect(answer["errorCode"]).toBe(ErrorCode.UNSUPPORTED_VERSION),
    },
    RemoveRaftVoter: {
      request: () => ({ clusterId: null, voterId: 2, voterDirectoryId: DIRECTORY_ID }),
      check: (answer) => expect(answer["errorCode"]).toBe(ErrorCode.UNSUPPORTED_VERSION),
    },
  };
}
