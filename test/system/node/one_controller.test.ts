/** Sends broker and admin requests to a cluster of one controller and two brokers. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { ZERO_UUID } from "../../../engine/core/base/uuid.ts";
import { systemDisk } from "../../../engine/io/system/disk_system.ts";
import { loadMetadata } from "../../../engine/cluster/metadata/log/metadata_reader.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { metadataRequest, metadataResponse } from "../../../engine/core/wire/api/03_metadata.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../engine/core/wire/api/19_create_topics.ts";
import { deleteTopicsRequest, deleteTopicsResponse } from "../../../engine/core/wire/api/20_delete_topics.ts";
import { initProducerIdRequest, initProducerIdResponse } from "../../../engine/core/wire/api/22_init_producer_id.ts";
import { describeConfigsRequest, describeConfigsResponse } from "../../../engine/core/wire/api/32_describe_configs.ts";
import {
  createPartitionsRequest,
  createPartitionsResponse,
} from "../../../engine/core/wire/api/37_create_partitions.ts";
import { electLeadersRequest, electLeadersResponse } from "../../../engine/core/wire/api/43_elect_leaders.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../../engine/core/wire/api/44_incremental_alter_configs.ts";
import {
  alterPartitionReassignmentsRequest,
  alterPartitionReassignmentsResponse,
} from "../../../engine/core/wire/api/45_alter_partition_reassignments.ts";
import {
  listPartitionReassignmentsRequest,
  listPartitionReassignmentsResponse,
} from "../../../engine/core/wire/api/46_list_partition_reassignments.ts";
import {
  alterClientQuotasRequest,
  alterClientQuotasResponse,
} from "../../../engine/core/wire/api/49_alter_client_quotas.ts";
import {
  alterUserScramCredentialsRequest,
  alterUserScramCredentialsResponse,
} from "../../../engine/core/wire/api/51_alter_user_scram_credentials.ts";
import { describeQuorumRequest, describeQuorumResponse } from "../../../engine/core/wire/api/55_describe_quorum.ts";
import { updateFeaturesRequest, updateFeaturesResponse } from "../../../engine/core/wire/api/57_update_features.ts";
import { describeClusterRequest, describeClusterResponse } from "../../../engine/core/wire/api/60_describe_cluster.ts";
import {
  unregisterBrokerRequest,
  unregisterBrokerResponse,
} from "../../../engine/core/wire/api/64_unregister_broker.ts";
import { APIS } from "../../../engine/core/wire/apis.ts";
import { apiVersionsRequest, apiVersionsResponse } from "../../../engine/core/wire/api/18_api_versions.ts";
import { CLUSTER_ID, Nodes, eventually } from "../../support/node/nodes.ts";

const TIMEOUT_MS = 300_000;
const nodes = new Nodes(["controller", "broker", "broker"]);
const [controller, one, two] = nodes.all as [Nodes["all"][0], Nodes["all"][0], Nodes["all"][0]];
const TOPIC = { name: "t", numPartitions: 2, replicationFactor: 2, assignments: [], configs: [] };

beforeAll(async () => {
  await nodes.startAll();
}, TIMEOUT_MS);
afterAll(() => nodes.remove());

const partitions = (name = TOPIC.name) =>
  two
    .ask(metadataRequest, metadataResponse, { topics: [{ name }], allowAutoTopicCreation: false })
    .then(({ topics }) => topics[0]!.partitions);

/** A broker forwards these requests, while a tool with --bootstrap-controller sends them directly. */
describe.each([
  ["a broker", one],
  ["the controller", controller],
] as const)("administrators ask %s", (_, asked) => {
  test(
    "for topics, partitions and their replicas",
    async () => {
      const created = await asked.ask(createTopicsRequest, createTopicsResponse, { topics: [TOPIC], timeoutMs: 9_000 });
      expect(created.topics[0]).toMatchObject({ errorCode: ErrorCode.NONE, numPartitions: 2, replicationFactor: 2 });
      const again = await asked.ask(createTopicsRequest, createTopicsResponse, { topics: [TOPIC], timeoutMs: 9_000 });
      expect(again.topics[0]!.errorCode).toBe(ErrorCode.TOPIC_ALREADY_EXISTS);
      await eventually(
        () => partitions(),
        (found) => found.length === 2 && found.every(({ isrNodes }) => isrNodes.length === 2),
      );

      const grown = await asked.ask(createPartitionsRequest, createPartitionsResponse, {
        topics: [{ name: "t", count: 3, assignments: null }],
        timeoutMs: 9_000,
        validateOnly: false,
      });
      expect(grown.results[0]!.errorCode).toBe(ErrorCode.NONE);
      await eventually(
        () => partitions(),
        (found) => found.length === 3,
      );

      const moved = await asked.ask(alterPartitionReassignmentsRequest, alterPartitionReassignmentsResponse, {
        timeoutMs: 9_000,
        topics: [{ name: "t", partitions: [{ partitionIndex: 0, replicas: [3] }] }],
      });
      expect(moved.responses[0]!.partitions[0]!.errorCode).toBe(ErrorCode.NONE);
      await eventually(
        () => partitions(),
        (found) => found.find(({ partitionIndex }) => partitionIndex === 0)!.replicaNodes.join() === "3",
      );
      const moving = await asked.ask(listPartitionReassignmentsRequest, listPartitionReassignmentsResponse, {
        timeoutMs: 9_000,
        topics: null,
      });
      expect(moving).toMatchObject({ errorCode: ErrorCode.NONE, topics: [] });

      const elected = await asked.ask(electLeadersRequest, electLeadersResponse, {
        electionType: 0,
        timeoutMs: 9_000,
        topicPartitions: [{ topic: "t", partitions: [0] }],
      });
      expect(elected.replicaElectionResults[0]!.partitionResult[0]!.errorCode).toBe(ErrorCode.ELECTION_NOT_NEEDED);

      const deleted = await asked.ask(deleteTopicsRequest, deleteTopicsResponse, {
        topics: [{ name: "t", topicId: ZERO_UUID }],
        timeoutMs: 9_000,
      });
      expect(deleted.responses[0]!.errorCode).toBe(ErrorCode.NONE);
      await eventually(
        () => partitions(),
        (found) => found.length === 0,
      );
    },
    TIMEOUT_MS,
  );

  test(
    "for configs, quotas, credentials and features",
    async () => {
      const set = (resourceType: number, resourceName: string, name: string, value: string) => ({
        resourceType,
        resourceName,
        configs: [{ name, configOperation: 0, value }],
      });
      const altered = await asked.ask(incrementalAlterConfigsRequest, incrementalAlterConfigsResponse, {
        validateOnly: false,
        resources: [
          set(4, "2", "log.cleaner.threads", "2"),
          set(4, "", "log.retention.ms", "77777777"),
          set(4, "9", "log.cleaner.threads", "2"),
        ],
      });
      expect(altered.responses.map(({ errorCode }) => errorCode)).toEqual([
        ErrorCode.NONE,
        ErrorCode.NONE,
        ErrorCode.INVALID_REQUEST,
      ]);
      const described = () =>
        one.ask(describeConfigsRequest, describeConfigsResponse, {
          resources: [{ resourceType: 4, resourceName: "2", configurationKeys: null }],
        });
      const valueOf = ({ results }: Awaited<ReturnType<typeof described>>, name: string) =>
        results[0]!.configs.find((config) => config.name === name)!.value;
      await eventually(
        described,
        (found) => valueOf(found, "log.cleaner.threads") === "2" && valueOf(found, "log.retention.ms") === "77777777",
      );

      const quotas = await asked.ask(alterClientQuotasRequest, alterClientQuotasResponse, {
        validateOnly: false,
        entries: [
          {
            entity: [{ entityType: "user", entityName: "ann" }],
            ops: [{ key: "producer_byte_rate", value: 1e6, remove: false }],
          },
        ],
      });
      expect(quotas.entries[0]!.errorCode).toBe(ErrorCode.NONE);
      const scram = await asked.ask(alterUserScramCredentialsRequest, alterUserScramCredentialsResponse, {
        deletions: [],
        upsertions: [
          { name: "ann", mechanism: 1, iterations: 8_192, salt: new Uint8Array(8), saltedPassword: new Uint8Array(32) },
        ],
      });
      expect(scram.results[0]!.errorCode).toBe(ErrorCode.NONE);
      const features = await asked.ask(updateFeaturesRequest, updateFeaturesResponse, {
        timeoutMs: 9_000,
        validateOnly: false,
        featureUpdates: [{ feature: "metadata.version", maxVersionLevel: 99, upgradeType: 1 }],
      });
      expect(features.errorCode).toBe(ErrorCode.INVALID_UPDATE_VERSION);
    },
    TIMEOUT_MS,
  );

  test(
    "who the controllers are, and who follows them",
    async () => {
      const { topics } = await asked.ask(describeQuorumRequest, describeQuorumResponse, {
        topics: [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }],
      });
      const [quorum] = topics[0]!.partitions;
      expect(quorum).toMatchObject({ errorCode: ErrorCode.NONE, leaderId: 1 });
      expect(quorum!.currentVoters.map(({ replicaId }) => replicaId)).toEqual([1]);
      expect(quorum!.observers.map(({ replicaId }) => replicaId).sort()).toEqual([2, 3]);
    },
    TIMEOUT_MS,
  );

  test(
    "to forget a broker that is not there",
    async () => {
      const { errorCode } = await asked.ask(unregisterBrokerRequest, unregisterBrokerResponse, { brokerId: 9 });
      expect(errorCode).toBe(ErrorCode.BROKER_ID_NOT_REGISTERED);
    },
    TIMEOUT_MS,
  );
});

describe("the controllers' listener", () => {
  test(
    "serves what Kafka's does",
    async () => {
      const asked = { clientSoftwareName: "test", clientSoftwareVersion: "1" };
      const { apiKeys } = await controller.ask(apiVersionsRequest, apiVersionsResponse, asked);
      const expected = APIS.filter(({ listeners }) => listeners.includes("controller"));
      expect(apiKeys.map(({ apiKey }) => apiKey)).toEqual(expected.map(({ key }) => key));
    },
    TIMEOUT_MS,
  );

  test(
    "is told to others",
    async () => {
      const stored = () =>
        loadMetadata(systemDisk({ readOnly: true }), `${controller.dir}/__cluster_metadata-0`, null).image;
      const { controllers } = await eventually(
        () => Promise.resolve(stored()),
        (image) => image.controllers.size === 1,
      );
      expect(controllers.get(1)).toMatchObject({
        endpoints: [{ name: "CONTROLLER", host: "127.0.0.1", port: controller.port }],
      });
    },
    TIMEOUT_MS,
  );

  test(
    "names the controllers",
    async () => {
      const found = await controller.ask(describeClusterRequest, describeClusterResponse, {
        includeClusterAuthorizedOperations: false,
        endpointType: 2,
      });
      expect(found).toMatchObject({
        errorCode: ErrorCode.NONE,
        clusterId: CLUSTER_ID,
        controllerId: 1,
        brokers: [{ brokerId: 1, host: "127.0.0.1", port: controller.port }],
      });
    },
    TIMEOUT_MS,
  );
});

test(
  "brokers are given producer ids of their own, and a dead one is replaced as a leader",
  async () => {
    const ids = await Promise.all(
      [one, two].map((broker) =>
        eventually(
          () =>
            broker.ask(initProducerIdRequest, initProducerIdResponse, {
              transactionalId: null,
              transactionTimeoutMs: 9_000,
            }),
          ({ errorCode }) => errorCode === ErrorCode.NONE,
        ),
      ),
    );
    expect(Math.abs(ids[0]!.producerId - ids[1]!.producerId)).toBeGreaterThanOrEqual(1_000);
    const wanted = { ...TOPIC, name: "u", numPartitions: 4 };
    await one.ask(createTopicsRequest, createTopicsResponse, { topics: [wanted], timeoutMs: 9_000 });
    await eventually(
      () => partitions("u"),
      (found) => found.length === 4 && found.every(({ isrNodes }) => isrNodes.length === 2),
    );
    await one.kill();
    await eventually(
      () => partitions("u"),
      (found) => found.every(({ isrNodes, leaderId }) => leaderId === 3 && isrNodes.join() === "3"),
    );
    await one.start();
    await eventually(
      () => partitions("u"),
      (found) => found.every(({ isrNodes }) => isrNodes.length === 2),
    );
    await one.stop();
    await two.stop();
    await controller.stop();
  },
  TIMEOUT_MS,
);
