/** The admin API over the wire: what is stored is told again, also after a restart, and what is wrong has its code. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { LineLogger } from "../../../../engine/io/logger.ts";
import { SystemClock } from "../../../../engine/io/clock.ts";
import { hash, hmac } from "../../../../engine/io/crypto/hmac.ts";
import { preservedRecords } from "../../../../engine/cluster/metadata/preserved.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { findApi } from "../../../../engine/core/wire/apis.ts";
import type { Fields, Message } from "../../../../engine/core/wire/schema.ts";
import { startTestBroker } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";

type Value = Record<string, unknown>;
let running: TestBroker;
let client: Client;
let lines: string[];
let logger: LineLogger;

beforeAll(async () => {
  lines = [];
  logger = new LineLogger({ clock: new SystemClock(), level: "warn", json: false, write: (line) => lines.push(line) });
  running = await startTestBroker({ logger });
  client = await running.connect();
  const topic = (name: string, numPartitions: number) =>
    ({ name, numPartitions, replicationFactor: 1, assignments: [], configs: [] });
  await running.store.createTopics([topic("a", 2), topic("b", 3)], { validateOnly: false });
});

afterAll(async () => {
  client.close();
  await running.stop();
});

async function ask(key: number, version: number, request: Value): Promise<Value> {
  const api = findApi(key)!;
  const call = { request: api.request as Message<Fields>, response: api.response as Message<Fields> };
  return (await client.call(call, request as never, version)) as Value;
}

async function restart(): Promise<void> {
  client.close();
  await running.stop(true);
  running = await startTestBroker({ dir: running.dir, logger });
  client = await running.connect();
}

const user = (entityName: string | null) => [{ entityType: "user", entityName }];

describe("quotas", () => {
  const alter = async (entity: Value[], ...ops: [string, number | null][]) => {
    const entry = { entity, ops: ops.map(([key, value]) => ({ key, value: value ?? 0, remove: value === null })) };
    const answer = await ask(49, 1, { entries: [entry], validateOnly: false });
    return (answer["entries"] as Value[])[0]!["errorCode"];
  };
  const find = async (...components: [string, number, string | null][]) => {
    const asked = components.map(([entityType, matchType, match]) => ({ entityType, matchType, match }));
    return await ask(48, 1, { components: asked, strict: false });
  };

  test("are stored and told, also after a restart, until they are taken back", async () => {
    expect(await alter(user("u"), ["producer_byte_rate", 1000], ["request_percentage", 12.5])).toBe(ErrorCode.NONE);
    expect(await alter(user(null), ["consumer_byte_rate", 7])).toBe(ErrorCode.NONE);
    await restart();
    const { entries } = await find(["user", 0, "u"]);
    expect(entries).toEqual([{
      entity: user("u"),
      values: expect.arrayContaining([
        { key: "producer_byte_rate", value: 1000 },
        { key: "request_percentage", value: 12.5 },
      ]),
    }]);
    expect(await alter(user("u"), ["producer_byte_rate", null], ["request_percentage", null])).toBe(ErrorCode.NONE);
    expect((await find(["user", 2, null]))["entries"])
      .toEqual([{ entity: user(null), values: [{ key: "consumer_byte_rate", value: 7 }] }]);
  });

  test("are recorded once: the same value makes no record", async () => {
    expect(await alter(user("same"), ["producer_byte_rate", 5])).toBe(ErrorCode.NONE);
    const { offset } = running.store.image.position;
    expect(await alter(user("same"), ["producer_byte_rate", 5])).toBe(ErrorCode.NONE);
    expect(running.store.image.position.offset).toBe(offset);
  });

  const wrong: readonly [string, Value[], [string, number | null]][] = [
    ["nobody", [], ["producer_byte_rate", 1]],
    ["an unknown entity", [{ entityType: "group", entityName: "g" }], ["producer_byte_rate", 1]],
    ["an empty name", user(""), ["producer_byte_rate", 1]],
    ["an unknown quota", user("u"), ["no_such", 1]],
    ["no rate at all", user("u"), ["producer_byte_rate", 0]],
    ["a fraction of a byte", user("u"), ["producer_byte_rate", 1.5]],
    ["no number", user("u"), ["producer_byte_rate", Number.NaN]],
    ["an address with a client's quota", [{ entityType: "ip", entityName: "::1" }], ["producer_byte_rate", 1]],
    ["an address that is none", [{ entityType: "ip", entityName: "1.2.3.456" }], ["connection_creation_rate", 1]],
    ["an address beside a user", [...user("u"), { entityType: "ip", entityName: "::1" }], ["connection_creation_rate", 1]],
  ];
  test.each(wrong)("of %s are INVALID_REQUEST", async (_what, entity, op) => {
    expect(await alter(entity, op)).toBe(ErrorCode.INVALID_REQUEST);
  });

  test("are not looked for by filters that mean nothing", async () => {
    const codes = [];
    for (const components of [
      [["", 2, null]], [["user", 2, null], ["user", 2, null]], [["user", 0, null]], [["user", 1, "u"]],
      [["user", 9, null]], [["user", 2, null], ["ip", 2, null]], [["group", 2, null]],
    ] as [string, number, string | null][][]) codes.push((await find(...components))["errorCode"]);
    expect(codes).toEqual([...Array(6).fill(ErrorCode.INVALID_REQUEST), ErrorCode.UNSUPPORTED_VERSION]);
  });
});

describe("SCRAM credentials", () => {
  const saltedPassword = new Uint8Array(32).fill(3);
  const upsert = (name: string, mechanism: number, iterations: number) =>
    ({ name, mechanism, iterations, salt: new Uint8Array(8).fill(1), saltedPassword });
  const alter = async (deletions: Value[], upsertions: Value[]) => {
    const { results } = await ask(51, 0, { deletions, upsertions });
    return Object.fromEntries((results as Value[]).map(({ user: name, errorCode }) => [name, errorCode]));
  };

  test("are stored as keys, told without them, and deleted", async () => {
    expect(await alter([], [upsert("u", 1, 4096), upsert("v", 2, 8192)])).toEqual({ u: ErrorCode.NONE, v: ErrorCode.NONE });
    await restart();
    const stored = preservedRecords(running.store.image, "userScramCredential").find(({ name }) => name === "u")!;
    expect(stored.serverKey).toEqual(new Uint8Array(hmac("sha256", saltedPassword, "Server Key")));
    expect(stored.storedKey).toEqual(new Uint8Array(hash("sha256", hmac("sha256", saltedPassword, "Client Key"))));
    const described = await ask(50, 0, { users: [{ name: "u" }, { name: "v" }] });
    expect(described["results"]).toMatchObject([
      { user: "u", errorCode: ErrorCode.NONE, credentialInfos: [{ mechanism: 1, iterations: 4096 }] },
      { user: "v", errorCode: ErrorCode.NONE, credentialInfos: [{ mechanism: 2, iterations: 8192 }] },
    ]);
    expect(await alter([{ name: "u", mechanism: 1 }], [])).toEqual({ u: ErrorCode.NONE });
    expect(await alter([{ name: "u", mechanism: 1 }], [])).toEqual({ u: ErrorCode.RESOURCE_NOT_FOUND });
  });

  test("that are wrong have Kafka's codes", async () => {
    const upsertions = [upsert("few", 1, 1), upsert("many", 1, 99_999), upsert("", 1, 4096), upsert("x", 7, 4096),
      upsert("twice", 1, 4096), upsert("twice", 2, 4096)];
    expect(await alter([], upsertions)).toEqual({
      few: ErrorCode.UNACCEPTABLE_CREDENTIAL,
      many: ErrorCode.UNACCEPTABLE_CREDENTIAL,
      "": ErrorCode.UNACCEPTABLE_CREDENTIAL,
      x: ErrorCode.UNSUPPORTED_SASL_MECHANISM,
      twice: ErrorCode.DUPLICATE_RESOURCE,
    });
    expect((await ask(50, 0, { users: [{ name: "v" }, { name: "v" }] }))["results"])
      .toMatchObject([{ user: "v", errorCode: ErrorCode.DUPLICATE_RESOURCE, credentialInfos: [] }]);
  });
});

describe("log levels", () => {
  const alter = async (name: string, value: string | null, configOperation = 0, broker = "1", validateOnly = false) => {
    const resources = [{ resourceType: 8, resourceName: broker, configs: [{ name, configOperation, value }] }];
    return ((await ask(44, 1, { resources, validateOnly }))["responses"] as Value[])[0]!["errorCode"];
  };

  test("change what is logged", async () => {
    expect(await alter("root", "ERROR", 0, "1", true)).toBe(ErrorCode.NONE);
    expect(logger.level).toBe("warn");
    expect(await alter("root", "ERROR")).toBe(ErrorCode.NONE);
    const before = lines.length;
    logger.warn("quiet");
    expect(lines.length).toBe(before);
    const resources = [{ resourceType: 8, resourceName: "1", configurationKeys: null }];
    const { results } = await ask(32, 4, { resources });
    expect(results).toMatchObject([{ errorCode: ErrorCode.NONE, configs: [{ name: "root", value: "ERROR", configSource: 6 }] }]);
    expect(await alter("root", "WARN")).toBe(ErrorCode.NONE);
  });

  test("that are wrong have Kafka's codes", async () => {
    expect(await alter("root", "LOUD")).toBe(ErrorCode.INVALID_CONFIG);
    expect(await alter("kafka", "INFO")).toBe(ErrorCode.INVALID_CONFIG);
    expect(await alter("root", null, 1)).toBe(ErrorCode.INVALID_REQUEST);
    expect(await alter("root", null)).toBe(ErrorCode.INVALID_REQUEST);
    expect(await alter("root", "INFO", 2)).toBe(ErrorCode.INVALID_REQUEST);
    expect(await alter("root", "INFO", 0, "2")).toBe(ErrorCode.INVALID_REQUEST);
    expect(await alter("root", "INFO", 0, "")).toBe(ErrorCode.INVALID_REQUEST);
  });
});

describe("features", () => {
  const update = async (feature: string, maxVersionLevel: number, upgradeType = 1) =>
    (await ask(57, 2, { featureUpdates: [{ feature, maxVersionLevel, upgradeType }], validateOnly: true }))["errorCode"];

  test("keep to the levels that are served", async () => {
    expect(await update("metadata.version", 30)).toBe(ErrorCode.NONE);
    for (const [feature, level, type] of [
      ["metadata.version", 29, 1], ["metadata.version", 29, 2], ["metadata.version", 29, 3], ["metadata.version", 34, 1],
      ["metadata.version", 31, 2], ["metadata.version", 6, 3], ["metadata.version", -1, 2], ["metadata.version", 30, 0], ["no.such", 1, 1],
    ] as const) expect(await update(feature, level, type)).toBe(ErrorCode.INVALID_UPDATE_VERSION);
  });
});

test("eligible leader replicas go off and on; the least in-sync replicas are then the cluster's", async () => {
  const update = async (maxVersionLevel: number, upgradeType: number) =>
    (await ask(57, 2, { featureUpdates: [{ feature: "eligible.leader.replicas.version", maxVersionLevel, upgradeType }] }))["errorCode"];
  const set = async (resourceName: string, value: string | null) => {
    const configs = [{ name: "min.insync.replicas", value, configOperation: value === null ? 1 : 0 }];
    const answer = await ask(44, 1, { resources: [{ resourceType: 4, resourceName, configs }], validateOnly: false });
    return (answer["responses"] as Value[])[0]!["errorCode"];
  };
  expect([await set("1", "1"), await set("", null)]).toEqual([ErrorCode.INVALID_CONFIG, ErrorCode.INVALID_CONFIG]);
  expect(await update(0, 2)).toBe(ErrorCode.NONE);
  expect([await set("1", "1"), await set("", null)]).toEqual([ErrorCode.NONE, ErrorCode.NONE]);
  expect(await update(1, 1)).toBe(ErrorCode.NONE);
  expect(running.store.image.configs(4, "").get("min.insync.replicas")).toBe("1");
  expect(running.store.image.configs(4, "1").has("min.insync.replicas")).toBe(false);
});

describe("metrics of clients", () => {
  const ID = "Xb8rnzIaWXG2u4SZHGPRDw";
  const push = async (more: Value) =>
    (await ask(72, 0, { clientInstanceId: ID, subscriptionId: 0, terminating: false, compressionType: 0, metrics: new Uint8Array(0), ...more }))["errorCode"];

  test("are asked for by subscription, and taken when they are pushed", async () => {
    const configs = [["interval.ms", "1000"], ["metrics", "org.apache"], ["match", "client_id=te.t"]]
      .map(([name, value]) => ({ name, value, configOperation: 0 }));
    await ask(44, 1, { resources: [{ resourceType: 16, resourceName: "s", configs }], validateOnly: false });
    const asked = await ask(71, 0, { clientInstanceId: ID });
    expect(asked).toMatchObject({ errorCode: ErrorCode.NONE, clientInstanceId: ID, pushIntervalMs: 1000, requestedMetrics: ["org.apache"] });
    const { subscriptionId } = asked;
    expect(await push({ subscriptionId })).toBe(ErrorCode.NONE);
    expect(await push({ subscriptionId: (subscriptionId as number) ^ 1 })).toBe(ErrorCode.UNKNOWN_SUBSCRIPTION_ID);
    expect(await push({ subscriptionId, compressionType: 9 })).toBe(ErrorCode.UNSUPPORTED_COMPRESSION_TYPE);
    expect(await push({ subscriptionId, metrics: new Uint8Array(2_000_000) })).toBe(ErrorCode.TELEMETRY_TOO_LARGE);
    expect(await push({ clientInstanceId: "AAAAAAAAAAAAAAAAAAAAAA" })).toBe(ErrorCode.INVALID_REQUEST);
    const own = await ask(71, 0, { clientInstanceId: "AAAAAAAAAAAAAAAAAAAAAA" });
    expect(own["clientInstanceId"]).not.toBe("AAAAAAAAAAAAAAAAAAAAAA");
  });

  test("are offered to nobody, for they go nowhere", async () => {
    const { apiKeys } = await ask(18, 4, { clientSoftwareName: "t", clientSoftwareVersion: "1" });
    const keys = (apiKeys as Value[]).map(({ apiKey }) => apiKey);
    expect(keys).toContain(74);
    expect(keys).not.toContain(71);
    expect(keys).not.toContain(72);
  });
});

describe("topics page by page", () => {
  const page = (topics: string[], responsePartitionLimit: number, cursor: Value | null = null) =>
    ask(75, 0, { topics: topics.map((name) => ({ name })), responsePartitionLimit, cursor });
  const shape = (answer: Value) => ({
    topics: (answer["topics"] as Value[]).map(({ name, partitions }) => [name, (partitions as Value[]).length]),
    next: answer["nextCursor"],
  });

  test("go on where the cursor says", async () => {
    expect(shape(await page([], 3))).toEqual({ topics: [["a", 2], ["b", 1]], next: { topicName: "b", partitionIndex: 1 } });
    expect(shape(await page([], 3, { topicName: "b", partitionIndex: 1 }))).toEqual({ topics: [["b", 2]], next: null });
    expect(shape(await page(["a", "absent", "b"], 2)))
      .toEqual({ topics: [["a", 2]], next: { topicName: "absent", partitionIndex: 0 } });
    expect(shape(await page([], 0))).toEqual({ topics: [["a", 1]], next: { topicName: "a", partitionIndex: 1 } });
  });

  test("do not go on from nowhere", async () => {
    for (const cursor of [{ topicName: "a", partitionIndex: -1 }, { topicName: "b", partitionIndex: 0 }]) {
      const { topics } = await page(["a"], 3, cursor);
      expect(topics).toMatchObject([{ name: "a", errorCode: ErrorCode.INVALID_REQUEST }]);
    }
  });
});

describe("one node", () => {
  test("stays where it is", async () => {
    expect((await ask(64, 0, { brokerId: 1 }))["errorCode"]).toBe(ErrorCode.INVALID_REQUEST);
    expect((await ask(64, 0, { brokerId: 2 }))["errorCode"]).toBe(ErrorCode.BROKER_ID_NOT_REGISTERED);
  });

  test("tells how much room there is", async () => {
    const [dir] = (await ask(35, 5, { topics: null }))["results"] as [Value];
    expect(dir).toMatchObject({ errorCode: ErrorCode.NONE, logDir: running.store.dir, isCordoned: false });
    expect(dir["totalBytes"]).toBeGreaterThan(dir["usableBytes"] as number);
    expect(dir["usableBytes"]).toBeGreaterThan(0);
  });

  test("refuses elections of a kind that there is not", async () => {
    const request = { electionType: 7, topicPartitions: [{ topic: "a", partitions: [0] }] };
    expect(await ask(43, 2, request)).toMatchObject({ errorCode: ErrorCode.INVALID_REQUEST });
    expect(await ask(43, 2, { electionType: 0, topicPartitions: null })).toMatchObject({ errorCode: ErrorCode.NONE });
  });
});
