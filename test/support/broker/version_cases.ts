/** Test cases for every API version, and a broker that is set up for them. */
import { expect } from "bun:test";
import { ZERO_UUID } from "../../../engine/core/base/uuid.ts";
import type { Uuid } from "../../../engine/core/base/uuid.ts";
import { SERVED_APIS } from "../../../engine/server/kafka/apis.ts";
import type { Client } from "../../../engine/cluster/client/client.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import type { Api } from "../../../engine/core/wire/apis.ts";
import type { Fields, Message } from "../../../engine/core/wire/schema.ts";
import { adminCases } from "./admin_cases.ts";
import { CONSUMER_CASES } from "./consumer_cases.ts";
import { batchOf, startTestBroker } from "./harness.ts";
import type { TestBroker } from "./harness.ts";
import { MEMBERSHIP_CASES } from "./membership_cases.ts";
import { offsetCases } from "./offset_cases.ts";
import { beginShares, shareCases } from "./share_cases.ts";
import { streamsCases } from "./streams_cases.ts";
import { transactionCases } from "./transaction_cases.ts";

export const TOPIC = "every";

export type Value = Record<string, unknown>;

export interface VersionWorld {
  readonly running: TestBroker;
  readonly topicId: Uuid;
  readonly cases: Readonly<Record<string, VersionCase>>;
}

export async function startVersionWorld(properties: Readonly<Record<string, string>> = {}): Promise<VersionWorld> {
  const running = await startTestBroker({ properties: { "group.initial.rebalance.delay.ms": "0", ...properties } });
  const options = { replicationFactor: 1, assignments: [], configs: [] };
  const [created] = await running.store.createTopics(
    [
      { name: TOPIC, numPartitions: 2, ...options },
      { name: "grown", numPartitions: 1, ...options },
    ],
    { validateOnly: false },
  );
  const { topicId } = created!;
  await running.broker.groups.ensureTopic();
  await running.broker.transactions.ensureTopic();
  await beginShares(running.broker.shares, topicId);
  return { running, topicId, cases: versionCases(running, topicId) };
}

/** Sends a request in the given version. The client rejects a response that does not decode. */
export function ask(client: Client, api: Api, version: number, request: Value): Promise<Value> {
  const call = { request: api.request as Message<Fields>, response: api.response as Message<Fields> };
  return client.call(call, request as never, version) as Promise<Value>;
}

/** Every version that is served and advertised. */
export function servedVersions(): [name: string, version: number, api: Api][] {
  return SERVED_APIS.flatMap(({ api }) => {
    const first = Math.max(api.advertisedVersions.first, api.versions.first);
    const count = api.advertisedVersions.last - first + 1;
    return Array.from({ length: count }, (_, at): [string, number, Api] => [api.name, first + at, api]);
  });
}

/** Includes fields by version, because the encoder rejects fields that a version cannot express. */
const since = (version: number, first: number, value: Value): Value => (version >= first ? value : {});
const upTo = (version: number, last: number, value: Value): Value => (version <= last ? value : {});

export interface VersionCase {
  readonly request: (version: number) => Value;
  readonly check: (response: Value, version: number) => void;
}

const path = (value: unknown, ...keys: (string | number)[]): unknown =>
  keys.reduce<unknown>((inner, key) => (inner as Value)[key as string], value);

const NO_ERROR = ErrorCode.NONE;

/** For each served API and version: a request, and a check of the response that an unrestricted client gets. */
export function versionCases(running: TestBroker, topicId: Uuid): Record<string, VersionCase> {
  return {
    ...CONSUMER_CASES,
    ...MEMBERSHIP_CASES,
    ...adminCases({ topic: TOPIC, dir: () => running.store.dir, clusterId: () => running.store.clusterId }),
    ...transactionCases(TOPIC),
    ...shareCases(TOPIC, () => topicId),
    ...streamsCases(TOPIC),
    ...offsetCases({ topic: TOPIC, topicId: () => topicId, port: () => running.port }),
    Produce: {
      request: (version) => ({
        acks: -1,
        timeoutMs: 120_000,
        topicData: [
          {
            ...(version >= 13 ? { topicId } : { name: TOPIC }),
            partitionData: [{ index: 0, records: batchOf([`v${version}`]) }],
          },
        ],
      }),
      check(response) {
        expect(path(response, "responses", 0, "partitionResponses", 0)).toMatchObject({
          index: 0,
          errorCode: NO_ERROR,
          logAppendTimeMs: -1,
        });
        expect(path(response, "responses", 0, "partitionResponses", 0, "baseOffset")).toBeGreaterThanOrEqual(0);
      },
    },
    Fetch: {
      request: (version) => ({
        maxWaitMs: 0,
        minBytes: 1,
        topics: [
          {
            ...(version >= 13 ? { topicId } : { topic: TOPIC }),
            partitions: [
              { partition: 0, fetchOffset: 0, partitionMaxBytes: 100_000 },
              { partition: 1, fetchOffset: 0, partitionMaxBytes: 100_000 },
              { partition: 7, fetchOffset: 0, partitionMaxBytes: 100_000 },
            ],
          },
        ],
      }),
      check(response) {
        const partitions = path(response, "responses", 0, "partitions") as Value[];
        expect(partitions.map(({ errorCode }) => errorCode)).toEqual([
          NO_ERROR,
          NO_ERROR,
          ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ]);
        expect((partitions[0]!["records"] as Uint8Array).length).toBeGreaterThan(61);
        expect((partitions[1]!["records"] as Uint8Array).length).toBe(0);
      },
    },
    ListOffsets: {
      request: (version) => ({
        replicaId: -1,
        topics: [
          {
            name: TOPIC,
            partitions: [
              { partitionIndex: 0, timestamp: -1 },
              { partitionIndex: 1, timestamp: -2 },
              { partitionIndex: 3, timestamp: -1 },
            ],
          },
        ],
        ...since(version, 10, { timeoutMs: 120_000 }),
      }),
      check(response) {
        expect(path(response, "topics", 0, "partitions")).toMatchObject([
          { errorCode: NO_ERROR },
          { errorCode: NO_ERROR, offset: 0 },
          { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION },
        ]);
      },
    },
    Metadata: {
      request: (version) => ({
        topics: [{ name: TOPIC }, { name: "no such topic" }],
        ...since(version, 4, { allowAutoTopicCreation: false }),
      }),
      check(response, version) {
        expect(path(response, "brokers", 0)).toMatchObject({ nodeId: 1, host: "127.0.0.1", port: running.port });
        expect(path(response, "topics", 0)).toMatchObject({
          errorCode: NO_ERROR,
          name: TOPIC,
          topicId: version >= 10 ? topicId : ZERO_UUID,
        });
        expect((path(response, "topics", 0, "partitions") as Value[]).length).toBe(2);
        expect(path(response, "topics", 1, "errorCode")).toBe(ErrorCode.INVALID_TOPIC_EXCEPTION);
      },
    },
    ApiVersions: {
      request: (version) => since(version, 3, { clientSoftwareName: "test", clientSoftwareVersion: "1.0" }),
      check(response) {
        expect(response["errorCode"]).toBe(NO_ERROR);
        const keys = response["apiKeys"] as Value[];
        expect(keys.map(({ apiKey }) => apiKey as number).sort((a, b) => a - b)).toEqual(
          SERVED_APIS.filter(({ isAdvertised }) => isAdvertised !== false)
            .map(({ api }) => api.key)
            .sort((a, b) => a - b),
        );
        expect(keys.find(({ apiKey }) => apiKey === 0)).toMatchObject({ minVersion: 0, maxVersion: 13 });
        expect(keys.find(({ apiKey }) => apiKey === 22)).toMatchObject({ minVersion: 0, maxVersion: 5 });
      },
    },
    CreateTopics: {
      request: (version) => ({
        topics: [
          { name: `made-${version}`, numPartitions: 3, replicationFactor: 1, assignments: [], configs: [] },
          { name: TOPIC, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] },
        ],
      }),
      check(response, version) {
        const topics = response["topics"] as Value[];
        expect(topics.find(({ name }) => name === `made-${version}`)).toMatchObject({
          errorCode: NO_ERROR,
          ...since(version, 5, { numPartitions: 3, replicationFactor: 1 }),
        });
        expect(topics.find(({ name }) => name === TOPIC)).toMatchObject({ errorCode: ErrorCode.TOPIC_ALREADY_EXISTS });
      },
    },
    DeleteTopics: {
      request: (version) => ({
        ...upTo(version, 5, { topicNames: [`made-${version + 1}`, "absent"] }),
        ...since(version, 6, {
          topics: [
            { name: `made-${version + 1}`, topicId: ZERO_UUID },
            { name: "absent", topicId: ZERO_UUID },
          ],
        }),
        timeoutMs: 120_000,
      }),
      check(response, version) {
        const responses = response["responses"] as Value[];
        expect(responses.find(({ name }) => name === `made-${version + 1}`)).toMatchObject({ errorCode: NO_ERROR });
        expect(responses.find(({ name }) => name === "absent")).toMatchObject({
          errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        });
      },
    },
    DeleteRecords: {
      request: () => ({
        topics: [
          {
            name: TOPIC,
            partitions: [
              { partitionIndex: 0, offset: 1 },
              { partitionIndex: 1, offset: 9999 },
            ],
          },
        ],
        timeoutMs: 120_000,
      }),
      check(response) {
        expect(path(response, "topics", 0, "partitions")).toMatchObject([
          { lowWatermark: 1, errorCode: NO_ERROR },
          { lowWatermark: -1, errorCode: ErrorCode.OFFSET_OUT_OF_RANGE },
        ]);
      },
    },
    InitProducerId: {
      request: () => ({ transactionalId: null, transactionTimeoutMs: 1000 }),
      check(response) {
        expect(response).toMatchObject({ errorCode: NO_ERROR, producerEpoch: 0 });
        expect(response["producerId"]).toBeGreaterThanOrEqual(0);
      },
    },
    OffsetForLeaderEpoch: {
      request: () => ({
        topics: [
          {
            topic: TOPIC,
            partitions: [
              { partition: 0, leaderEpoch: 0 },
              { partition: 1, leaderEpoch: 0, currentLeaderEpoch: 99 },
            ],
          },
        ],
      }),
      check(response) {
        expect(path(response, "topics", 0, "partitions")).toMatchObject([
          { errorCode: NO_ERROR, partition: 0, leaderEpoch: 0 },
          { errorCode: ErrorCode.UNKNOWN_LEADER_EPOCH, partition: 1 },
        ]);
      },
    },
    DescribeAcls: {
      request: () => ({
        resourceTypeFilter: 1,
        resourceNameFilter: null,
        principalFilter: null,
        hostFilter: null,
        operation: 1,
        permissionType: 1,
      }),
      check: (response) => expect(response["errorCode"]).toBe(ErrorCode.SECURITY_DISABLED),
    },
    CreateAcls: {
      request: () => ({
        creations: [
          { resourceType: 2, resourceName: "x", principal: "User:x", host: "*", operation: 3, permissionType: 3 },
        ],
      }),
      check: (response) => expect(path(response, "results", 0, "errorCode")).toBe(ErrorCode.SECURITY_DISABLED),
    },
    DeleteAcls: {
      request: () => ({
        filters: [
          {
            resourceTypeFilter: 1,
            resourceNameFilter: null,
            principalFilter: null,
            hostFilter: null,
            operation: 1,
            permissionType: 1,
          },
        ],
      }),
      check: (response) => expect(path(response, "filterResults", 0, "errorCode")).toBe(ErrorCode.SECURITY_DISABLED),
    },
    DescribeConfigs: {
      request: (version) => ({
        resources: [
          { resourceType: 2, resourceName: TOPIC, configurationKeys: ["retention.ms"] },
          { resourceType: 4, resourceName: "1", configurationKeys: ["log.retention.hours"] },
          { resourceType: 2, resourceName: "absent", configurationKeys: null },
        ],
        includeSynonyms: true,
        ...since(version, 3, { includeDocumentation: true }),
      }),
      check(response, version) {
        const results = response["results"] as Value[];
        expect(results.map(({ errorCode }) => errorCode)).toEqual([
          NO_ERROR,
          NO_ERROR,
          ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ]);
        const retention = path(results, 0, "configs", 0) as Value;
        expect(retention).toMatchObject({ name: "retention.ms", value: "604800000", isSensitive: false });
        if (version >= 3) expect((retention["documentation"] as string).length).toBeGreaterThan(10);
      },
    },
    AlterConfigs: {
      request: () => ({
        resources: [
          { resourceType: 2, resourceName: TOPIC, configs: [{ name: "max.message.bytes", value: "2000000" }] },
          { resourceType: 2, resourceName: TOPIC + "?", configs: [] },
        ],
        validateOnly: false,
      }),
      check: (response) => expect((response["responses"] as Value[])[0]!["errorCode"]).toBe(NO_ERROR),
    },
    IncrementalAlterConfigs: {
      request: () => ({
        resources: [
          {
            resourceType: 2,
            resourceName: TOPIC,
            configs: [{ name: "max.message.bytes", configOperation: 0, value: "3000000" }],
          },
          {
            resourceType: 2,
            resourceName: "absent",
            configs: [{ name: "max.message.bytes", configOperation: 0, value: "3000000" }],
          },
        ],
        validateOnly: false,
      }),
      check(response) {
        expect((response["responses"] as Value[]).map(({ errorCode }) => errorCode).sort()).toEqual([
          NO_ERROR,
          ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ]);
      },
    },
    DescribeLogDirs: {
      request: () => ({ topics: null }),
      check(response) {
        expect(path(response, "results", 0)).toMatchObject({ errorCode: NO_ERROR, logDir: running.dir });
        const topics = path(response, "results", 0, "topics") as Value[];
        expect(topics.some(({ name }) => name === TOPIC)).toBe(true);
      },
    },
    CreatePartitions: {
      request: (version) => ({
        topics: [
          { name: "grown", count: version + 2, assignments: null },
          { name: "absent", count: 2, assignments: null },
        ],
        timeoutMs: 120_000,
        validateOnly: false,
      }),
      check(response) {
        const results = response["results"] as Value[];
        expect(results.find(({ name }) => name === "grown")).toMatchObject({ errorCode: NO_ERROR });
        expect(results.find(({ name }) => name === "absent")).toMatchObject({
          errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        });
      },
    },
    DescribeCluster: {
      request: () => ({ includeClusterAuthorizedOperations: true }),
      check(response) {
        expect(response).toMatchObject({
          errorCode: NO_ERROR,
          clusterId: running.store.clusterId,
          controllerId: 1,
          brokers: [{ brokerId: 1, host: "127.0.0.1", port: running.port }],
        });
      },
    },
    DescribeProducers: {
      request: () => ({ topics: [{ name: TOPIC, partitionIndexes: [0, 5] }] }),
      check(response) {
        expect((path(response, "topics", 0, "partitions") as Value[]).map(({ errorCode }) => errorCode)).toEqual([
          NO_ERROR,
          ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ]);
      },
    },
    DescribeTopicPartitions: {
      request: () => ({ topics: [{ name: TOPIC }, { name: "absent" }] }),
      check(response) {
        expect((response["topics"] as Value[]).map(({ name, errorCode }) => [name, errorCode])).toEqual([
          ["absent", ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
          [TOPIC, NO_ERROR],
        ]);
      },
    },
  };
}
