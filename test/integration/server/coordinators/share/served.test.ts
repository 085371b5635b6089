/** Share groups over a real broker: members join, acquire, acknowledge; what is kept over a restart. */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import type { Uuid } from "../../../../../engine/core/base/uuid.ts";
import { Codec } from "../../../../../engine/core/model/compression.ts";
import { ErrorCode } from "../../../../../engine/core/model/error_code.ts";
import type { Offset } from "../../../../../engine/core/model/offsets.ts";
import { batchOf, startTestBroker, until } from "../../../../support/broker/harness.ts";
import type { TestBroker } from "../../../../support/broker/harness.ts";
import { createTopic } from "../../../../support/group/wire_groups.ts";
import { LeapingClock } from "../../../../support/leaping_clock.ts";
import { ACCEPT, REJECT, RELEASE, RENEW, ShareMemberClient } from "../../../../support/share/wire_shares.ts";

const PROPERTIES = {
  "share.coordinator.state.topic.num.partitions": "3",
  "offsets.topic.num.partitions": "3",
  "group.share.record.lock.duration.ms": "15000",
  "group.share.assignment.interval.ms": "0",
};
const LOCK_MS = 15_000;
const GROUP = "readers";
const EARLIEST = [{ name: "share.auto.offset.reset", value: "earliest" }];
const clock = new LeapingClock();
let running: TestBroker;
let topicId: Uuid;

async function start(dir?: string): Promise<void> {
  running = await startTestBroker({ properties: PROPERTIES, clock, ...(dir === undefined ? {} : { dir }) });
}

async function configure(group: string, configs: readonly { name: string; value: string }[]): Promise<void> {
  const { incrementalAlterConfigsRequest: request, incrementalAlterConfigsResponse: response } =
    await import("../../../../../engine/core/wire/api/44_incremental_alter_configs.ts");
  const client = await running.connect();
  const changes = configs.map((config) => ({ ...config, configOperation: 0 }));
  const answer = await client.call({ request, response }, {
    resources: [{ resourceType: 32, resourceName: group, configs: changes }],
    validateOnly: false,
  });
  client.close();
  expect(answer.responses[0]!.errorCode).toBe(0);
}

const produce = (...values: string[]) => produceTo(0, batchOf(values));

function produceTo(partition: number, batch: Uint8Array): Promise<void> {
  const result = running.store.partitions.findById(topicId, partition)!.append([batch], "client");
  if (!result.ok) throw new Error(result.message);
  return result.settled;
}

async function member(memberId: string, groupId = GROUP): Promise<ShareMemberClient> {
  return new ShareMemberClient(await running.connect(), groupId, memberId);
}

/** Joins and opens a session on partition 0. */
async function reader(memberId: string, groupId = GROUP): Promise<ShareMemberClient> {
  const joined = await member(memberId, groupId);
  await joined.join("work");
  await joined.fetch(topicId, { 0: [] }, { maxRecords: 0 });
  return joined;
}

beforeEach(async () => {
  await start();
  const client = await running.connect();
  topicId = await createTopic(client, "work", 2);
  client.close();
  await running.broker.groups.ensureTopic();
  await configure(GROUP, EARLIEST);
});

afterEach(() => running.stop());

test("a fetch finds out the settings of its group once", async () => {
  const one = await reader("m1");
  const { image } = running.store;
  let asked = 0;
  const { configs } = image;
  Object.defineProperty(image, "configs", {
    value: (...resource: Parameters<typeof configs>) => {
      asked++;
      return configs.apply(image, resource);
    },
  });
  for (let fetches = 0; fetches < 10; fetches++) await one.fetch(topicId);
  expect(running.store.image).toBe(image);
  expect(asked).toBeLessThanOrEqual(10);
});

describe("members", () => {
  test("are assigned what has a state by then, and shared out anew as others come and go", async () => {
    const one = await member("m1");
    const first = await one.heartbeat(["work"]);
    expect(first).toMatchObject({ errorCode: 0, memberEpoch: 2, heartbeatIntervalMs: 1000 });
    expect(first.assignment!.topicPartitions).toEqual([]);
    const joined = await one.join("work");
    expect(joined).toMatchObject({ memberEpoch: 3, heartbeatIntervalMs: 5000 });
    expect(joined.assignment!.topicPartitions).toEqual([{ topicId, partitions: [0, 1] }]);
    const two = await member("m2");
    const second = await two.heartbeat(["work"]);
    expect([second.memberEpoch, second.assignment!.topicPartitions[0]!.partitions.length]).toEqual([4, 1]);
    const again = await one.heartbeat();
    expect(again.memberEpoch).toBe(4);
    expect(again.assignment!.topicPartitions[0]!.partitions.length).toBe(1);
    expect((await one.heartbeat()).assignment).toBe(null);
    expect((await two.heartbeat(null, -1)).memberEpoch).toBe(-1);
    expect((await one.heartbeat()).assignment!.topicPartitions).toEqual([{ topicId, partitions: [0, 1] }]);
  });

  test("are refused when unknown or at another epoch", async () => {
    const one = await member("m1");
    expect((await one.heartbeat(null, 4)).errorCode).toBe(ErrorCode.GROUP_ID_NOT_FOUND);
    expect((await one.heartbeat(null, 0)).errorCode).toBe(ErrorCode.INVALID_REQUEST);
    await one.heartbeat(["work"]);
    expect((await one.heartbeat(null, 9)).errorCode).toBe(ErrorCode.FENCED_MEMBER_EPOCH);
    const two = await member("m2");
    expect((await two.heartbeat(null, 2)).errorCode).toBe(ErrorCode.UNKNOWN_MEMBER_ID);
  });
});

describe("records", () => {
  test("are acquired by one member at a time, and done when accepted", async () => {
    await produce("a", "b");
    await produce("c");
    const one = await reader("m1");
    const two = await reader("m2");
    const [got] = await one.fetch(topicId, {}, { maxRecords: 2 });
    expect(got).toMatchObject({ acquired: ["0-1*1"], values: ["a", "b"], errorCode: 0 });
    expect(await two.fetch(topicId)).toMatchObject([{ acquired: ["2-2*1"], values: ["c"] }]);
    expect(await two.acknowledge(topicId, { 0: [[0, 1, ACCEPT]] })).toEqual([ErrorCode.INVALID_RECORD_STATE]);
    expect(await one.acknowledge(topicId, { 0: [[0, 1, ACCEPT, RELEASE]] })).toEqual([0]);
    expect(await one.fetch(topicId)).toMatchObject([{ acquired: ["1-1*2"], values: ["b"] }]);
    expect(await one.fetch(topicId, { 0: [[1, 1, REJECT]] })).toMatchObject([{ acquired: [], acknowledgeErrorCode: 0 }]);
    expect(await one.fetch(topicId)).toEqual([]);
  });

  test("come with a fetch that waits for them", async () => {
    const one = await reader("m1");
    const waiting = one.fetch(topicId, {}, { maxWaitMs: 60_000 });
    await until(() => running.store.partitions.findById(topicId, 0) !== undefined, "opened");
    await produce("late");
    expect(await waiting).toMatchObject([{ values: ["late"] }]);
    const released = (await reader("m2")).fetch(topicId, {}, { maxWaitMs: 60_000 });
    await one.acknowledge(topicId, { 0: [[0, 0, RELEASE]] });
    expect(await released).toMatchObject([{ values: ["late"], acquired: ["0-0*2"] }]);
  });

  test("are free again when the lock runs out, the session or the connection ends", async () => {
    await produce("a");
    const one = await reader("m1");
    const two = await reader("m2");
    expect(await one.fetch(topicId)).toMatchObject([{ acquired: ["0-0*1"] }]);
    const waiting = two.fetch(topicId, {}, { maxWaitMs: 4 * LOCK_MS });
    clock.leap(LOCK_MS);
    expect(await waiting).toMatchObject([{ acquired: ["0-0*2"] }]);
    two.client.close();
    expect(await one.fetch(topicId, {}, { maxWaitMs: LOCK_MS / 2 })).toMatchObject([{ acquired: ["0-0*3"] }]);
    expect(await one.acknowledge(topicId, {}, { shareSessionEpoch: -1 })).toEqual([]);
    const three = await reader("m3");
    expect(await three.fetch(topicId)).toMatchObject([{ acquired: ["0-0*4"] }]);
  });

  test("stay locked when that is asked for", async () => {
    await produce("a");
    const one = await reader("m1");
    const two = await reader("m2");
    await one.fetch(topicId);
    const nothing = { isRenewAck: true, maxBytes: 0, minBytes: 0, maxRecords: 0, maxWaitMs: 0 };
    for (let round = 0; round < 4; round++) {
      clock.leap(LOCK_MS / 2);
      expect(await one.fetch(topicId, { 0: [[0, 0, RENEW]] }, nothing)).toMatchObject([{ acknowledgeErrorCode: 0 }]);
      expect(await two.fetch(topicId)).toEqual([]);
    }
    expect(await one.acknowledge(topicId, { 0: [[0, 0, ACCEPT]] })).toEqual([0]);
  });

  test("are counted out exactly in the mode that limits them", async () => {
    await produce("a", "b", "c", "d");
    const one = await reader("m1");
    const strict = { maxRecords: 3, shareAcquireMode: 1 };
    expect(await one.fetch(topicId, {}, strict)).toMatchObject([{ acquired: ["0-2*1"], values: ["a", "b", "c"] }]);
    expect(await one.fetch(topicId, {}, strict)).toMatchObject([{ acquired: ["3-3*1"], values: ["d"] }]);
  });

  test("that are deleted from the log are done", async () => {
    await produce("a", "b");
    await produce("c");
    const one = await reader("m1");
    running.store.partitions.findById(topicId, 0)!.deleteRecordsBefore(2 as Offset);
    expect(await one.fetch(topicId)).toMatchObject([{ acquired: ["2-2*1"], values: ["c"] }]);
  });
});

describe("records of transactions", () => {
  const TRANSACTIONAL = 0x10;
  const producers = { aborted: 70, committed: 71 } as const;
  const about = (name: keyof typeof producers) => ({ producerId: producers[name], producerEpoch: 0 });

  async function transaction(name: keyof typeof producers, ...values: string[]): Promise<void> {
    const fields = { ...about(name), baseSequence: 0, attributes: TRANSACTIONAL };
    const partition = running.store.partitions.findById(topicId, 0)!;
    const result = partition.append([batchOf(values, fields)], "coordinator");
    if (!result.ok) throw new Error(result.message);
    await result.settled;
  }

  async function end(name: keyof typeof producers): Promise<void> {
    const marker = { ...about(name), committed: name === "committed", coordinatorEpoch: 0, transactionVersion: 0 };
    const result = running.store.partitions.findById(topicId, 0)!.appendMarker(marker);
    if (!result.ok) throw new Error(result.message);
    await result.settled;
  }

  test("are waited for, and left out when aborted, where the group wants that", async () => {
    await configure(GROUP, [{ name: "share.isolation.level", value: "read_committed" }]);
    const one = await reader("m1");
    await transaction("aborted", "x", "y");
    await transaction("committed", "a");
    await produce("b");
    expect(await one.fetch(topicId)).toEqual([]);
    await end("aborted");
    // Of the aborted ones nobody hears; the other transaction holds up what is behind it.
    expect(await one.fetch(topicId)).toEqual([]);
    const waiting = one.fetch(topicId, {}, { maxWaitMs: 60_000 });
    await end("committed");
    const [got] = await waiting;
    expect(got!.values).toEqual(["a", "b"]);
    expect(got!.acquired.at(0)).toBe("2-5*1");
    expect(await one.acknowledge(topicId, { 0: [[2, 5, ACCEPT, ACCEPT, 0, 0]] })).toEqual([0]);
    await produce("c");
    expect(await one.fetch(topicId)).toMatchObject([{ values: ["c"], acquired: ["6-6*1"] }]);
  });

  test("are all the same where it does not", async () => {
    const one = await reader("m1");
    await transaction("aborted", "x");
    expect(await one.fetch(topicId)).toMatchObject([{ values: ["x"], acquired: ["0-0*1"] }]);
    await end("aborted");
    await produce("b");
    expect(await one.fetch(topicId)).toMatchObject([{ values: ["b"], acquired: ["1-2*1"] }]);
  });
});

test("a damaged batch where a group is to begin costs it that partition, and nobody else anything", async () => {
  await configure("late", [{ name: "share.auto.offset.reset", value: "by_duration:PT1H" }]);
  await produceTo(0, batchOf(["a"], { codec: Codec.gzip, packed: new Uint8Array(100).fill(7) }));
  await produceTo(1, batchOf(["b"]));
  const one = await member("m1", "late");
  await one.join("work");
  expect(await one.fetch(topicId, { 1: [] })).toMatchObject([{ partition: 1, values: ["b"] }]);
  // The first answer may not wait for what the log of the other says, nor the second for a retry.
  for (const said of [{ 0: [] }, {}]) {
    const answer = await one.fetch(topicId, said, { maxWaitMs: 60_000 });
    expect(answer).toMatchObject([{ partition: 0, errorCode: ErrorCode.CORRUPT_MESSAGE }]);
  }
  await produceTo(1, batchOf(["c"]));
  const answer = await one.fetch(topicId, {}, { maxWaitMs: 60_000 });
  expect(answer.find(({ partition }) => partition === 1)).toMatchObject({ values: ["c"] });
});

describe("sessions", () => {
  test("keep only partitions that exist", async () => {
    const one = await reader("m1");
    const unknown = { 7: [], 8: [] };
    const codes = (await one.fetch(topicId, unknown, { maxWaitMs: 60_000 })).map(({ errorCode }) => errorCode);
    expect(codes).toEqual([ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]);
    expect(running.broker.shares.sessions.find(GROUP, "m1")!.size).toBe(1);
    expect(await one.fetch(topicId)).toEqual([]);
  });

  test("have an epoch that goes on", async () => {
    const one = await reader("m1");
    expect((await one.ask({ shareSessionEpoch: 7 })).errorCode).toBe(ErrorCode.INVALID_SHARE_SESSION_EPOCH);
    const two = await member("m2");
    expect((await two.ask({ shareSessionEpoch: 1 })).errorCode).toBe(ErrorCode.SHARE_SESSION_NOT_FOUND);
    expect(await two.acknowledge(topicId, {}, { shareSessionEpoch: 0 })).toBe(ErrorCode.INVALID_SHARE_SESSION_EPOCH);
    const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [
      { firstOffset: 0, lastOffset: 0, acknowledgeTypes: [ACCEPT] },
    ] }] }];
    expect((await two.ask({ shareSessionEpoch: 0, topics })).errorCode).toBe(ErrorCode.INVALID_REQUEST);
  });
});

test("what was acknowledged is not delivered again after a restart, the rest is", async () => {
  await produce("a", "b", "c", "d");
  const one = await reader("m1");
  await one.fetch(topicId);
  expect(await one.acknowledge(topicId, { 0: [[0, 2, ACCEPT, RELEASE, ACCEPT]] })).toEqual([0]);
  const { dir } = running;
  await running.stop(true);
  await start(dir);
  const again = await member("m1");
  expect((await again.heartbeat(null, 3)).errorCode).toBe(0);
  expect(await again.fetch(topicId, { 0: [] })).toMatchObject([{ acquired: ["1-1*2", "3-3*1"], values: ["b", "d"] }]);
  expect(await again.acknowledge(topicId, { 0: [[1, 1, ACCEPT], [3, 3, ACCEPT]] })).toEqual([0]);
  await produce("e");
  expect(await again.fetch(topicId)).toMatchObject([{ acquired: ["4-4*1"], values: ["e"] }]);
});
