/** An expiry outlasts its own record, and follows its stream to other partitions. */
import { afterAll, describe, expect, spyOn, test } from "bun:test";
import { mkdirSync } from "node:fs";
import { Kafka, logLevel } from "kafkajs";
import type { Admin } from "kafkajs";
import { Client } from "../../../../engine/cluster/client/client.ts";
import { Operation, ResourceType } from "../../../../engine/core/model/acl.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import type { TimestampMs } from "../../../../engine/core/model/offsets.ts";
import {
  QueryKind,
  Role,
  keyLookupRequest,
  keyLookupResponse,
} from "../../../../engine/core/wire/api/1004_key_lookup.ts";
import { createAclsRequest, createAclsResponse } from "../../../../engine/core/wire/api/30_create_acls.ts";
import { openOn } from "../../../../engine/embed/database/database.ts";
import { connect } from "../../../../engine/embed/index.ts";
import type { ConnectionTopic, Topic } from "../../../../engine/embed/index.ts";
import { systemMachine } from "../../../../engine/embed/machine.ts";
import { testDatabase } from "../../../../engine/embed/testing/index.ts";
import type { TestBroker, TestClock } from "../../../../engine/embed/testing/index.ts";
import { LeapingClock } from "../../../../engine/io/leaping_clock.ts";
import { portOf, startSecured } from "../../../support/broker/secured.ts";
import { valuesOf } from "../../../support/connection/erasure_contract.ts";
import { nodes } from "../../../support/connection/places.ts";
import { until } from "../../../support/programs/until.ts";
import { newFolder, removeFolders } from "../folders.ts";

afterAll(removeFolders);

type AnyTopic = Topic<unknown> | ConnectionTopic<unknown>;

const MINUTE = 60_000;
const HOUR = 3_600_000;
const BY_TIME = { config: { "retention.ms": 30 * MINUTE, "segment.ms": MINUTE } };

const untilTicking = (clock: TestClock, what: string, holds: () => boolean | Promise<boolean>) =>
  until(what, () => clock.advance(500).then(holds));

/** Fails at once if one of the values has gone, because it cannot come back. */
function untilLeft(clock: TestClock, topic: AnyTopic, ...values: string[]): Promise<void> {
  const beganMs = clock.now();
  return untilTicking(clock, `[${values}] are left`, async () => {
    const left = await valuesOf(topic);
    expect(left, `after ${clock.now() - beganMs} ms of the test's clock`).toEqual(expect.arrayContaining(values));
    return left.length === values.length;
  });
}

async function withAdmin(kit: TestBroker, work: (admin: Admin) => Promise<unknown>): Promise<void> {
  const admin = new Kafka({ brokers: kit.brokers, logLevel: logLevel.NOTHING }).admin();
  await admin.connect();
  await work(admin).finally(() => admin.disconnect());
}

describe("when the log start passes an expiry", () => {
  test("by retention.ms, it counts on from the last write, and goes with the stream's last record", async () => {
    await using db = await testDatabase();
    const { clock } = db;
    const topic = await db.topic("t", BY_TIME);
    for (const key of ["idle", "fixed", "kept", "gone"]) await topic.append({ key, value: "first" });
    await topic.expire("idle", { after: 25 * MINUTE });
    await topic.expire("fixed", { at: clock.now() + 40 * MINUTE });
    for (const key of ["kept", "gone"]) await topic.expire(key, { after: 9 * HOUR });
    await clock.advance(20 * MINUTE);
    for (const key of ["idle", "fixed", "kept"]) await topic.append({ key, value: key });
    await clock.advance(11 * MINUTE);
    await topic.cleanUp();
    expect(await valuesOf(topic)).toEqual(["idle", "fixed", "kept"]);
    await clock.advance(10 * MINUTE);
    await untilLeft(clock, topic, "idle", "kept");
    await clock.advance(5 * MINUTE);
    await untilLeft(clock, topic, "kept");
    const end = await topic.endOffset();
    await clock.advance(31 * MINUTE);
    await topic.cleanUp();
    expect([await topic.startOffset(), await topic.endOffset()]).toEqual([end, end]);
  });

  test("by the retention of a tiered topic, it stays in force", async () => {
    const store = newFolder();
    mkdirSync(store, { recursive: true });
    await using place = await nodes(1, {
      "remote.log.storage.system.enable": "true",
      "rsm.config.storage.root": store,
      "remote.log.manager.task.interval.ms": "1000",
      "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
    });
    const { clock } = place.kit;
    await using db = await place.kit.connect();
    const sizes = { "internal.segment.bytes": 2_000, "local.retention.bytes": 1, "retention.bytes": 4_000 };
    const topic = await db.topic("t", { config: { "remote.storage.enable": "true", ...sizes } });
    await topic.append({ key: "k", value: "first" });
    await topic.expire("k", { after: 10 * MINUTE });
    await topic.append({ key: "pad", value: "x".repeat(1_500) });
    await topic.append({ key: "pad", value: "x".repeat(1_500) });
    await topic.append({ key: "k", value: "last" });
    for (let count = 0; count < 2; count++) await topic.append({ key: "pad", value: "x".repeat(1_500) });
    await untilTicking(clock, "the start has passed it", async () => (await topic.startOffset()) > 1);
    expect((await topic.get("k"))?.value).toBe("last");
    await clock.advance(11 * MINUTE);
    await untilTicking(clock, "it has expired", async () => (await topic.get("k")) === null);
  });

  test("by retention.bytes, it outlasts a restart and the key index", async () => {
    const dir = newFolder();
    const clock = new LeapingClock();
    const open = () => openOn(dir, {}, { ...systemMachine(undefined), clock });
    {
      await using db = await open();
      const topic = await db.topic("t", { config: { "retention.bytes": 1_100_000, "segment.bytes": 1 << 20 } });
      await topic.append({ key: "k", value: "first" });
      await topic.expire("k", { after: MINUTE });
      for (let count = 0; count < 4; count++) await topic.append({ key: "pad", value: "x".repeat(600_000) });
      await topic.append({ key: "k", value: "last" });
      await topic.cleanUp();
      expect(await topic.startOffset()).toBeGreaterThan(1);
      await topic.dropIndex();
    }
    clock.leap(2 * MINUTE);
    await using db = await open();
    expect(await (await db.topic("t")).get("k")).toBeNull();
  });

  test("by deleteBefore in a database, it stays in force", async () => {
    await using db = await testDatabase();
    const topic = await db.topic("t");
    await topic.append({ key: "k", value: "first" });
    await topic.expire("k", { after: MINUTE });
    await topic.deleteBefore((await topic.append({ key: "k", value: "last" })).offset);
    await db.clock.advance(2 * MINUTE);
    await untilLeft(db.clock, topic);
  });

  test("by DeleteRecords, the next leader has it", async () => {
    await using place = await nodes(3);
    const { kit } = place;
    await using db = await kit.connect();
    const topic = await db.topic("t");
    await topic.append({ key: "k", value: "first" });
    await topic.expire("k", { after: 5 * MINUTE });
    await topic.deleteBefore((await topic.append({ key: "k", value: "last" })).offset);
    await kit.moveLeader("t");
    expect(await valuesOf(topic)).toEqual(["last"]);
    await kit.clock.advance(5 * MINUTE);
    await untilLeft(kit.clock, topic);
  });
});

describe.each([1, 3])("with partitions added on %d brokers", (brokers) => {
  async function grown(expire: (topic: AnyTopic, clock: TestClock) => Promise<unknown>) {
    const place = await nodes(brokers);
    const { kit } = place;
    const db = await kit.connect();
    const topic = await db.topic<unknown>("t");
    await topic.append({ key: "e", value: "old" });
    await expire(topic, kit.clock);
    await withAdmin(kit, (admin) => admin.createPartitions({ topicPartitions: [{ topic: "t", count: 5 }] }));
    const later = await kit.connect();
    const close = () => Promise.all([db.close(), later.close()]).then(() => kit.close());
    return { kit, clock: kit.clock, topic: await later.topic<unknown>("t"), [Symbol.asyncDispose]: close };
  }

  test("a stream expires after its last write in any of them, and can start anew", async () => {
    await using world = await grown((topic) => topic.expire("e", { after: 10 * MINUTE }));
    const { clock, topic } = world;
    await topic.append({ key: "clock", value: "clock" });
    await topic.expire("clock", { after: 12 * MINUTE });
    await clock.advance(6 * MINUTE);
    expect((await topic.append({ key: "e", value: "new", timestamp: clock.now() })).partition).not.toBe(0);
    await topic.closeStream("e");
    await clock.advance(6 * MINUTE);
    await untilLeft(clock, topic, "new", "old");
    await clock.advance(4 * MINUTE);
    await untilLeft(clock, topic);
    await topic.append([
      { key: "e", value: "anew" },
      { key: "clock", value: "clock" },
    ]);
    await topic.expire("clock", { after: 12 * MINUTE });
    await clock.advance(12 * MINUTE);
    await untilLeft(clock, topic, "anew");
  });

  test("a fixed time erases the stream in all of them", async () => {
    await using world = await grown((topic, clock) => topic.expire("e", { at: clock.now() + MINUTE }));
    await world.topic.append({ key: "e", value: "new" });
    await world.clock.advance(MINUTE);
    await untilLeft(world.clock, world.topic);
  });

  test("a stream that is in several of them can get an expiry", async () => {
    await using world = await grown(async () => {});
    const { clock, topic } = world;
    await topic.append({ key: "e", value: "new" });
    await clock.advance(5 * MINUTE);
    await topic.expire("e", { after: 10 * MINUTE });
    const dueMs = clock.now() + 10 * MINUTE;
    await clock.advance(10 * MINUTE);
    await untilLeft(clock, topic);
    expect(clock.now()).toBeLessThan(dueMs + 5 * MINUTE);
  });

  test("a stream that is never written again expires", async () => {
    await using world = await grown((topic) => topic.expire("e", { after: MINUTE }));
    await world.clock.advance(MINUTE);
    await untilLeft(world.clock, world.topic);
  });

  test("an expiry stays while only another partition has records", async () => {
    await using world = await grown((topic) => topic.expire("e", { after: 5 * MINUTE }));
    const { clock, topic } = world;
    await topic.append({ key: "e", value: "new", timestamp: clock.now() });
    await topic.deleteBefore(2, { partition: 0 });
    await clock.advance(6 * MINUTE);
    await untilLeft(clock, topic);
  });

  test("an expiry for one partition leaves the others alone", async () => {
    await using world = await grown((topic) => topic.expire("e", { after: MINUTE, partition: 0 }));
    await world.topic.append({ key: "e", value: "new" });
    await world.clock.advance(MINUTE);
    await untilLeft(world.clock, world.topic, "new");
  });
});

test("a stream waits for a partition that cannot answer", async () => {
  await using place = await nodes(3);
  const { kit } = place;
  const replicaAssignment = [1, 2].map((id, partition) => ({ partition, replicas: [id] }));
  await withAdmin(kit, (admin) => admin.createTopics({ topics: [{ topic: "t", replicaAssignment }] }));
  await using db = await kit.connect();
  const topic = await db.topic("t");
  for (const key of ["whole", "pinned"]) await topic.append({ key, value: key }, { partition: 0 });
  await topic.expire("whole", { after: MINUTE });
  await topic.expire("pinned", { after: 2 * MINUTE, partition: 0 });
  await kit.stopBroker(2);
  await kit.clock.advance(2 * MINUTE);
  const left = () => valuesOf(topic, { partition: 0 });
  await untilTicking(kit.clock, "the pinned one has expired", async () => (await left()).length < 2);
  expect(await left()).toEqual(["whole"]);
  await kit.startBroker(2);
  await untilLeft(kit.clock, topic);
});

async function secured() {
  const stack = new AsyncDisposableStack();
  const authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
  const starting = startSecured({ "authorizer.class.name": authorizer, "super.users": "User:ANONYMOUS" });
  const broker = stack.adopt(await starting, (running) => running.stop());
  const topic = await stack.use(await connect(`kafka://127.0.0.1:${broker.port}`)).topic<unknown>("t");
  await topic.append({ key: "k", value: "first" });
  await topic.expire("k", { after: HOUR });
  const { offset } = await topic.append({ key: "k", value: "last" });
  const partition = broker.store.partitions.find("t", 0)!;
  return { broker, offset, partition, stack, topic, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

test.each([false, true])(
  "a full disk does not hold a deletion back (nothing can be appended: %p)",
  async (isExhausted) => {
    await using world = await secured();
    const { offset, partition, topic } = world;
    const fixed = (value: unknown) => ({ get: () => value, set: () => {} });
    Object.defineProperties(partition.log.retention.gate, { reason: fixed("full"), isExhausted: fixed(isExhausted) });
    await topic.deleteBefore(offset);
    expect<number[]>([partition.log.logStartOffset, partition.log.logEndOffset]).toEqual([
      offset,
      offset + (isExhausted ? 1 : 2),
    ]);
  },
);

test("a disk that is too slow for clients does not hold a deletion back", async () => {
  await using world = await secured();
  const { offset, partition, topic } = world;
  const { logStartOffset } = partition.log;
  const append = partition.append.bind(partition);
  const slowly = spyOn(partition, "append").mockImplementation((batches, source, ...rest) =>
    source === "client"
      ? { ok: false, errorCode: ErrorCode.KAFKA_STORAGE_ERROR, message: "the disk is too slow", logStartOffset }
      : append(batches, source, ...rest),
  );
  await topic.deleteBefore(offset);
  expect(slowly).toHaveBeenCalled();
  expect<number[]>([partition.log.logStartOffset, partition.log.logEndOffset]).toEqual([offset, offset + 2]);
});

test("a stream expires on a disk that is too full for clients", async () => {
  await using world = await secured();
  const { partition, topic } = world;
  await topic.expire("k", { at: Date.now() + HOUR });
  const { expiry, gate } = world.broker.store.environment;
  Object.defineProperty(gate, "reason", { get: () => "full", set: () => {} });
  expect(partition.log.retention.gate).toBe(gate);
  using _ = spyOn(expiry, "earliestMs").mockReturnValue((expiry.earliestMs() + 2 * HOUR) as TimestampMs);
  await until("the erasure", async () => (await valuesOf(topic)).length === 0);
});

test("ClusterAction alone lets a broker expire a stream's part, and no permission on the topic does", async () => {
  await using world = await secured();
  const { broker, offset, partition, stack, topic } = world;
  const dial = async (more: object) =>
    stack.adopt(await Client.connect({ host: "127.0.0.1", port: broker.port, clientId: "test", ...more }), (each) =>
      each.close(),
    );
  const admin = await dial({});
  const alice = await dial({
    port: portOf(broker, "LOGIN"),
    login: { mechanism: "PLAIN", user: "alice", password: "wonder land" },
  });
  const DENY = 2;
  const ALLOW = 3;
  const rule = {
    patternType: 3,
    principal: "User:alice",
    host: "*",
    resourceType: ResourceType.TOPIC as number,
    resourceName: "t",
    operation: Operation.ALL as number,
  };
  const add = (...creations: (typeof rule & { permissionType: number })[]) =>
    admin.call({ request: createAclsRequest, response: createAclsResponse }, { creations });
  const ask = async (kind: number): Promise<number> => {
    const queries = [{ kind, key: Buffer.from("k"), from: offset }];
    const partitions = [{ topicId: partition.topicId, partition: 0, role: Role.LEADER, keys: [], queries }];
    const call = { request: keyLookupRequest, response: keyLookupResponse };
    return (await alice.call(call, { maxWaitMs: 1_000, partitions }, 0)).partitions[0]!.errorCode;
  };
  await add({ ...rule, permissionType: ALLOW });
  expect(await ask(QueryKind.EXPIRE_PART)).toBe(ErrorCode.CLUSTER_AUTHORIZATION_FAILED);
  const cluster = {
    resourceType: ResourceType.CLUSTER,
    resourceName: "kafka-cluster",
    operation: Operation.CLUSTER_ACTION,
  };
  await add({ ...rule, permissionType: DENY }, { ...rule, ...cluster, permissionType: ALLOW });
  expect(await ask(QueryKind.LATEST)).toBe(ErrorCode.TOPIC_AUTHORIZATION_FAILED);
  expect([await ask(QueryKind.STREAM_PART), await ask(QueryKind.EXPIRE_PART)]).toEqual([0, 0]);
  expect(await valuesOf(topic)).toEqual(["last"]);
});
