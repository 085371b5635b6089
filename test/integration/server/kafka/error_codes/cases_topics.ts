/** Error codes of Metadata, ApiVersions and of the APIs for topics, configs and access control. */
import { uuidFromBytes } from "../../../../../engine/core/base/uuid.ts";
import { elsewhere } from "../../../../support/broker/error_codes/world.ts";
import type { ErrorCase, Unreachable, Value, World } from "../../../../support/broker/error_codes/world.ts";

const NO_SUCH_ID = uuidFromBytes(new Uint8Array(16).fill(7));
const TOPIC = 2;
const BROKER = 4;
const SET = 0;

const newTopic = (name: string, fields: Value = {}): Value => ({
  topics: [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [], ...fields }],
});

const create =
  (name: string, fields: Value = {}) =>
  (world: World) =>
    world.ask("CreateTopics", newTopic(name, fields));

const remove = (topic: Value) => (world: World) =>
  world.ask("DeleteTopics", { topics: [{ name: null, topicId: NO_SUCH_ID, ...topic }], timeoutMs: 1000 });

const grow = (topic: Value) => (world: World) =>
  world.ask("CreatePartitions", {
    topics: [{ name: "plain", count: 3, assignments: null, ...topic }],
    timeoutMs: 1000,
    validateOnly: true,
  });

const describeConfig = (resourceType: number, resourceName: string) => (world: World) =>
  world.ask("DescribeConfigs", { resources: [{ resourceType, resourceName, configurationKeys: null }] });

const alterConfig =
  (resourceType: number, resourceName: string, name: string, value: string) => (world: World) =>
    world.ask("AlterConfigs", {
      resources: [{ resourceType, resourceName, configs: [{ name, value }] }],
      validateOnly: true,
    });

const incrementConfig =
  (resourceType: number, resourceName: string, name: string, value: string) => (world: World) =>
    world.ask("IncrementalAlterConfigs", {
      resources: [{ resourceType, resourceName, configs: [{ name, configOperation: SET, value }] }],
      validateOnly: true,
    });

const ACL_FILTER = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 3,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
};

export const TOPIC_CASES: readonly ErrorCase[] = [
  {
    api: "Metadata",
    code: "UNKNOWN_TOPIC_OR_PARTITION",
    answer: (world) =>
      world.ask("Metadata", { topics: [{ name: "absent" }], allowAutoTopicCreation: false }),
  },
  {
    api: "Metadata",
    code: "UNKNOWN_TOPIC_ID",
    answer: (world) => world.ask("Metadata", { topics: [{ name: null, topicId: NO_SUCH_ID }] }),
  },
  {
    api: "Metadata",
    code: "INVALID_TOPIC_EXCEPTION",
    answer: (world) => world.ask("Metadata", { topics: [{ name: "no name!" }] }),
  },
  {
    api: "ApiVersions",
    code: "INVALID_REQUEST",
    answer: (world) => world.ask("ApiVersions", { clientSoftwareName: "", clientSoftwareVersion: "1" }),
  },
  {
    api: "ApiVersions",
    code: "REBOOTSTRAP_REQUIRED",
    answer: (world) =>
      world.ask("ApiVersions", { clientSoftwareName: "x", clientSoftwareVersion: "1", clusterId: "other", nodeId: 1 }),
  },
  { api: "CreateTopics", code: "TOPIC_ALREADY_EXISTS", answer: create("plain") },
  { api: "CreateTopics", code: "INVALID_TOPIC_EXCEPTION", answer: create("no name!") },
  { api: "CreateTopics", code: "INVALID_PARTITIONS", answer: create("zero", { numPartitions: 0 }) },
  {
    api: "CreateTopics",
    code: "INVALID_REPLICATION_FACTOR",
    answer: create("wide", { replicationFactor: 3 }),
  },
  {
    api: "CreateTopics",
    code: "INVALID_REPLICA_ASSIGNMENT",
    answer: create("placed", {
      numPartitions: -1,
      replicationFactor: -1,
      assignments: [{ partitionIndex: 0, brokerIds: [99] }],
    }),
  },
  {
    api: "CreateTopics",
    code: "INVALID_CONFIG",
    answer: create("tuned", { configs: [{ name: "retention.ms", value: "soon" }] }),
  },
  {
    api: "CreateTopics",
    code: "INVALID_REQUEST",
    async answer(world) {
      const { topics } = newTopic("twice");
      return world.ask("CreateTopics", { topics: [...(topics as Value[]), ...(topics as Value[])] });
    },
  },
  {
    api: "DeleteTopics",
    code: "UNKNOWN_TOPIC_OR_PARTITION",
    answer: remove({ name: "absent", topicId: "AAAAAAAAAAAAAAAAAAAAAA" }),
  },
  { api: "DeleteTopics", code: "UNKNOWN_TOPIC_ID", answer: remove({}) },
  {
    api: "DeleteTopics",
    code: "TOPIC_DELETION_DISABLED",
    answer: () =>
      elsewhere(
        { properties: { "delete.topic.enable": "false" } },
        remove({ name: "plain", topicId: "AAAAAAAAAAAAAAAAAAAAAA" }),
      ),
  },
  {
    api: "DeleteTopics",
    code: "INVALID_REQUEST",
    answer: (world) => remove({ name: "plain", topicId: world.topicId })(world),
  },
  { api: "CreatePartitions", code: "INVALID_PARTITIONS", answer: grow({ count: 1 }) },
  {
    api: "CreatePartitions",
    code: "INVALID_REPLICA_ASSIGNMENT",
    answer: grow({ assignments: [{ brokerIds: [99] }] }),
  },
  { api: "CreatePartitions", code: "UNKNOWN_TOPIC_OR_PARTITION", answer: grow({ name: "absent" }) },
  {
    api: "CreatePartitions",
    code: "INVALID_REQUEST",
    answer: (world) =>
      world.ask("CreatePartitions", {
        topics: [
          { name: "plain", count: 3, assignments: null },
          { name: "plain", count: 4, assignments: null },
        ],
        timeoutMs: 1000,
        validateOnly: true,
      }),
  },
  { api: "DescribeConfigs", code: "UNKNOWN_TOPIC_OR_PARTITION", answer: describeConfig(TOPIC, "absent") },
  { api: "DescribeConfigs", code: "INVALID_TOPIC_EXCEPTION", answer: describeConfig(TOPIC, "no name!") },
  { api: "DescribeConfigs", code: "INVALID_REQUEST", answer: describeConfig(BROKER, "seven") },
  {
    api: "AlterConfigs",
    code: "INVALID_TOPIC_EXCEPTION",
    answer: alterConfig(TOPIC, "no name!", "retention.ms", "1"),
  },
  {
    api: "IncrementalAlterConfigs",
    code: "INVALID_TOPIC_EXCEPTION",
    answer: incrementConfig(TOPIC, "no name!", "retention.ms", "1"),
  },
  {
    api: "FindCoordinator",
    code: "INVALID_REQUEST",
    answer: (world) => world.ask("FindCoordinator", { keyType: 9, coordinatorKeys: ["g"] }),
  },
  {
    api: "AlterConfigs",
    code: "INVALID_CONFIG",
    answer: alterConfig(TOPIC, "plain", "retention.ms", "soon"),
  },
  { api: "AlterConfigs", code: "INVALID_REQUEST", answer: alterConfig(BROKER, "seven", "x", "y") },
  {
    api: "AlterConfigs",
    code: "UNKNOWN_TOPIC_OR_PARTITION",
    answer: alterConfig(TOPIC, "absent", "retention.ms", "1"),
  },
  {
    api: "IncrementalAlterConfigs",
    code: "INVALID_CONFIG",
    answer: incrementConfig(TOPIC, "plain", "retention.ms", "soon"),
  },
  {
    api: "IncrementalAlterConfigs",
    code: "INVALID_REQUEST",
    answer: incrementConfig(BROKER, "seven", "x", "y"),
  },
  {
    api: "IncrementalAlterConfigs",
    code: "UNKNOWN_TOPIC_OR_PARTITION",
    answer: incrementConfig(TOPIC, "absent", "retention.ms", "1"),
  },
  {
    api: "DescribeAcls",
    code: "SECURITY_DISABLED",
    answer: (world) => world.ask("DescribeAcls", ACL_FILTER),
  },
  {
    api: "CreateAcls",
    code: "SECURITY_DISABLED",
    answer: (world) =>
      world.ask("CreateAcls", {
        creations: [
          {
            resourceType: TOPIC,
            resourceName: "x",
            resourcePatternType: 3,
            principal: "User:x",
            host: "*",
            operation: 3,
            permissionType: 3,
          },
        ],
      }),
  },
  {
    api: "DeleteAcls",
    code: "SECURITY_DISABLED",
    answer: (world) => world.ask("DeleteAcls", { filters: [ACL_FILTER] }),
  },
  {
    api: "DescribeCluster",
    code: "MISMATCHED_ENDPOINT_TYPE",
    answer: (world) =>
      world.ask("DescribeCluster", { includeClusterAuthorizedOperations: false, endpointType: 2 }),
  },
  {
    api: "DescribeCluster",
    code: "UNSUPPORTED_ENDPOINT_TYPE",
    answer: (world) =>
      world.ask("DescribeCluster", { includeClusterAuthorizedOperations: false, endpointType: 9 }),
  },
  {
    api: "DescribeTopicPartitions",
    code: "UNKNOWN_TOPIC_OR_PARTITION",
    answer: (world) => world.ask("DescribeTopicPartitions", { topics: [{ name: "absent" }] }),
  },
  {
    api: "DescribeTopicPartitions",
    code: "INVALID_REQUEST",
    answer: (world) =>
      world.ask("DescribeTopicPartitions", {
        topics: [{ name: "plain" }],
        cursor: { topicName: "plain", partitionIndex: -1 },
      }),
  },
  {
    api: "DescribeTopicPartitions",
    code: "INVALID_TOPIC_EXCEPTION",
    answer: (world) => world.ask("DescribeTopicPartitions", { topics: [{ name: "no name!" }] }),
  },
];

const NO_ACLS = "without an authorizer every call is SECURITY_DISABLED";

export const TOPIC_UNREACHABLE: Unreachable = {
  Metadata: {
    LEADER_NOT_AVAILABLE: "the only node leads every partition",
    LISTENER_NOT_FOUND: "the only node has the listener that it was asked on",
    REPLICA_NOT_AVAILABLE: "the only replica is available",
    INVALID_REPLICATION_FACTOR: "topics made on demand have one replica",
    REBOOTSTRAP_REQUIRED: "answered while the metadata is not known yet: the listeners open after that",
  },
  ApiVersions: { UNSUPPORTED_VERSION: "answered in the body of version 0: see connection.test.ts" },
  CreateTopics: { REQUEST_TIMED_OUT: "an operation ends when the disk has it, or fails" },
  DeleteTopics: { REQUEST_TIMED_OUT: "an operation ends when the disk has it, or fails" },
  CreatePartitions: { REASSIGNMENT_IN_PROGRESS: "one replica cannot be reassigned" },
  CreateAcls: { INVALID_REQUEST: NO_ACLS },
  DeleteAcls: { INVALID_REQUEST: NO_ACLS },
};
