/** Committed offsets over the wire: what is accepted, told, forgotten, and found after a restart. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { ZERO_UUID } from "../../../../../engine/core/base/uuid.ts";
import type { Client } from "../../../../../engine/cluster/client/client.ts";
import { ErrorCode } from "../../../../../engine/core/model/error_code.ts";
import { offsetCommitRequest, offsetCommitResponse } from "../../../../../engine/core/wire/api/08_offset_commit.ts";
import { offsetFetchRequest, offsetFetchResponse } from "../../../../../engine/core/wire/api/09_offset_fetch.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../../../../engine/core/wire/api/10_find_coordinator.ts";
import { startTestBroker, until } from "../../../../support/broker/harness.ts";
import type { TestBroker } from "../../../../support/broker/harness.ts";
import {
  commit,
  createTopic,
  deleteGroup,
  deleteOffsets,
  deleteTopic,
  described,
  fetch,
  fetchAll,
  findGroup,
  listed,
} from "../../../../support/group/wire_groups.ts";

const COMMIT = { request: offsetCommitRequest, response: offsetCommitResponse };
const FETCH = { request: offsetFetchRequest, response: offsetFetchResponse };
const OK = ErrorCode.NONE;

let running: TestBroker;
let client: Client;

beforeAll(async () => {
  running = await startTestBroker();
  client = await running.connect();
  await createTopic(client, "t");
});

afterAll(async () => {
  client.close();
  await running.stop();
});

describe("the coordinator", () => {
  test("is nowhere before its topic is made, and then here", async () => {
    expect(await commit(client, "early", "t", { 0: 1 })).toEqual([ErrorCode.NOT_COORDINATOR]);
    expect(await fetch(client, "early", "t", [0])).toBe(`error ${ErrorCode.NOT_COORDINATOR}`);
    expect(await listed(client)).toEqual({});
    expect(await findGroup(client, "early")).toBe(OK);
    const topic = running.store.image.topic("__consumer_offsets")!;
    expect(topic.partitions).toHaveLength(50);
    expect(Object.fromEntries(running.store.image.configs(2, "__consumer_offsets"))).toEqual({
      "cleanup.policy": "compact",
      "compression.type": "producer",
      "segment.bytes": "104857600",
    });
    expect(await commit(client, "early", "t", { 0: 1 })).toEqual([OK]);
  });

  test("knows three kinds of keys, and serves what it has", async () => {
    const calls = { request: findCoordinatorRequest, response: findCoordinatorResponse };
    const codes = async (keyType: number, version: number) => {
      const value = version < 4 ? { key: "k", keyType } : { coordinatorKeys: ["k"], keyType };
      const answer = await client.call(calls, value, version);
      return version < 4 ? answer.errorCode : answer.coordinators[0]!.errorCode;
    };
    expect(await codes(2, 5)).toBe(ErrorCode.INVALID_REQUEST);
    expect(await codes(3, 2)).toBe(ErrorCode.INVALID_REQUEST);
    expect(await codes(0, 2)).toBe(OK);
  });
});

describe("a commit", () => {
  test("is told with its epoch and text, by topic and all together", async () => {
    expect(await commit(client, "plain", "t", { 0: 10, 2: 30 }, { metadata: "näh", leaderEpoch: 4 })).toEqual([OK, OK]);
    const answer = await client.call(FETCH, {
      groups: [{ groupId: "plain", topics: [{ name: "t", partitionIndexes: [0, 1] }] }],
      requireStable: false,
    }, 9);
    expect(answer.groups[0]!.topics[0]!.partitions).toEqual([
      { partitionIndex: 0, committedOffset: 10, committedLeaderEpoch: 4, metadata: "näh", errorCode: OK },
      { partitionIndex: 1, committedOffset: -1, committedLeaderEpoch: -1, metadata: "", errorCode: OK },
    ]);
    expect(await fetchAll(client, "plain")).toEqual({ "t-0": 10, "t-2": 30 });
  });

  test("of unknown partitions and topics refuses just these", async () => {
    const unknown = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
    expect(await commit(client, "sifted", "t", { 1: 5, 3: 6 })).toEqual([OK, unknown]);
    expect(await commit(client, "sifted", "absent", { 0: 5 })).toEqual([unknown]);
    const answer = await client.call(COMMIT, {
      groupId: "sifted",
      memberId: "",
      topics: [
        { topicId: ZERO_UUID, partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: "" }] },
        {
          topicId: running.store.image.topic("t")!.id,
          partitions: [{ partitionIndex: 0, committedOffset: 7, committedMetadata: "" }],
        },
      ],
    }, 10);
    expect(answer.topics.map(({ partitions }) => partitions[0]!.errorCode))
      .toEqual([ErrorCode.UNKNOWN_TOPIC_ID, OK]);
    expect(await fetchAll(client, "sifted")).toEqual({ "t-0": 7, "t-1": 5 });
  });

  test("with too long a text is refused, the others are not", async () => {
    const long = await client.call(COMMIT, {
      groupId: "long",
      memberId: "",
      topics: [{
        name: "t",
        partitions: [
          { partitionIndex: 0, committedOffset: 1, committedMetadata: "x".repeat(4096) },
          { partitionIndex: 1, committedOffset: 1, committedMetadata: "x".repeat(4097) },
        ],
      }],
    }, 9);
    expect(long.topics[0]!.partitions.map(({ errorCode }) => errorCode))
      .toEqual([OK, ErrorCode.OFFSET_METADATA_TOO_LARGE]);
    expect(await fetchAll(client, "long")).toEqual({ "t-0": 1 });
  });

  test("of a group that is not there needs no generation, and takes none", async () => {
    const claim = { memberId: "m", epoch: 3 };
    expect(await commit(client, "nobody's", "t", { 0: 1 }, claim)).toEqual([ErrorCode.GROUP_ID_NOT_FOUND]);
    expect(await commit(client, "nobody's", "t", { 0: 1 }, { ...claim, version: 8 }))
      .toEqual([ErrorCode.ILLEGAL_GENERATION]);
    expect(await commit(client, "", "t", { 0: 1 })).toEqual([OK]);
    expect(await fetchAll(client, "")).toEqual({ "t-0": 1 });
  });

  test("that no batch can hold is refused, and nothing of it is seen", async () => {
    const name = "wide";
    await createTopic(client, name, 400);
    const offsets = Object.fromEntries(Array.from({ length: 400 }, (_, index) => [index, index]));
    const codes = new Set(await commit(client, "wide", name, offsets, { metadata: "x".repeat(4096) }));
    expect([...codes]).toEqual([ErrorCode.UNKNOWN_SERVER_ERROR]);
    expect(await fetchAll(client, "wide")).toEqual({});
    expect(await commit(client, "wide", name, offsets, { metadata: "x".repeat(1000) })).toHaveLength(400);
    expect(Object.keys(await fetchAll(client, "wide"))).toHaveLength(400);
  });
});

describe("a fetch", () => {
  test("of old versions has its place for errors, and knows one group", async () => {
    await commit(client, "old", "t", { 0: 3 });
    for (const version of [1, 2, 5, 7]) {
      const topics = [{ name: "t", partitionIndexes: [0] }];
      const answer = await client.call(FETCH, { groupId: "old", topics }, version);
      expect(answer.topics[0]!.partitions[0]).toMatchObject({ committedOffset: 3, errorCode: OK });
    }
    const all = await client.call(FETCH, { groupId: "old", topics: null }, 2);
    expect(all.topics.map(({ name }) => name)).toEqual(["t"]);
    const none = await client.call(FETCH, { groupId: "absent", topics: null }, 2);
    expect(none).toMatchObject({ errorCode: OK, topics: [] });
  });

  test("by topic id knows the topic of now from one that had its name", async () => {
    const id = await createTopic(client, "again");
    await commit(client, "ids", "again", { 0: 11 });
    const ask = async (topicId: typeof id) => {
      const groups = [{ groupId: "ids", topics: [{ topicId, partitionIndexes: [0] }] }];
      return (await client.call(FETCH, { groups, requireStable: false }, 10)).groups[0]!.topics[0]!.partitions[0]!;
    };
    expect(await ask(id)).toMatchObject({ committedOffset: 11, errorCode: OK });
    await deleteTopic(client, "again");
    expect(await ask(id)).toMatchObject({ committedOffset: -1, errorCode: ErrorCode.UNKNOWN_TOPIC_ID });
    const another = await createTopic(client, "again");
    expect(await ask(another)).toMatchObject({ committedOffset: -1, errorCode: OK });
  });
});

describe("forgetting", () => {
  test("offsets, one by one", async () => {
    await commit(client, "forget", "t", { 0: 1, 1: 2 });
    expect(await deleteOffsets(client, "forget", "t", [0, 2])).toEqual([OK, OK]);
    expect(await fetchAll(client, "forget")).toEqual({ "t-1": 2 });
    expect(await deleteOffsets(client, "absent", "t", [0])).toBe(ErrorCode.GROUP_ID_NOT_FOUND);
    expect(await deleteOffsets(client, "", "t", [0])).toBe(ErrorCode.INVALID_GROUP_ID);
  });

  test("a group with all it has", async () => {
    await commit(client, "doomed", "t", { 0: 1, 1: 2 });
    expect(await listed(client)).toMatchObject({ doomed: "Empty classic" });
    expect(await deleteGroup(client, "doomed")).toBe(OK);
    expect(await fetchAll(client, "doomed")).toEqual({});
    expect(await listed(client)).not.toHaveProperty("doomed");
    expect(await deleteGroup(client, "doomed")).toBe(ErrorCode.GROUP_ID_NOT_FOUND);
    await commit(client, "doomed", "t", { 2: 3 });
    expect(await fetchAll(client, "doomed")).toEqual({ "t-2": 3 });
    expect(await deleteGroup(client, "doomed")).toBe(OK);
    expect(await described(client, "doomed")).toMatchObject({
      groupState: "Dead",
      errorCode: ErrorCode.GROUP_ID_NOT_FOUND,
    });
  });

  test("offsets of a topic that is deleted", async () => {
    await createTopic(client, "brief");
    await commit(client, "stays", "brief", { 0: 1 });
    await commit(client, "stays", "t", { 0: 2 });
    await deleteTopic(client, "brief");
    await until(async () => !("brief-0" in await fetchAll(client, "stays")), "the offsets of a deleted topic go");
    expect(await fetchAll(client, "stays")).toEqual({ "t-0": 2 });
  });
});

test("groups are listed by state and type, in any case", async () => {
  await commit(client, "filtered", "t", { 0: 1 });
  expect(await listed(client, { states: ["eMpTy"] })).toHaveProperty("filtered");
  expect(await listed(client, { states: ["Stable"] })).toEqual({});
  expect(await listed(client, { types: ["CLASSIC"] })).toHaveProperty("filtered");
  expect(await listed(client, { types: ["Consumer"] })).toEqual({});
  expect(await listed(client, { types: ["no such type"] })).toEqual({});
});

test("a restart finds everything", async () => {
  const first = await startTestBroker();
  let connection = await first.connect();
  await createTopic(connection, "t");
  await findGroup(connection, "g");
  for (let group = 0; group < 60; group++) await commit(connection, `g${group}`, "t", { 0: group, 1: 1 });
  await commit(connection, "g7", "t", { 0: 700 });
  await deleteOffsets(connection, "g8", "t", [0]);
  await deleteGroup(connection, "g9");
  connection.close();
  await first.stop(true);
  const second = await startTestBroker({ dir: first.dir });
  connection = await second.connect();
  expect(await fetchAll(connection, "g7")).toEqual({ "t-0": 700, "t-1": 1 });
  expect(await fetchAll(connection, "g8")).toEqual({ "t-1": 1 });
  expect(await fetchAll(connection, "g9")).toEqual({});
  expect(Object.keys(await listed(connection))).toHaveLength(59);
  connection.close();
  await second.stop();
});

test("brokers of one process that serve one directory agree", async () => {
  const one = await startTestBroker();
  const other = await startTestBroker({ dir: one.dir });
  const [first, second] = [await one.connect(), await other.connect()];
  await createTopic(first, "t");
  await findGroup(first, "g");
  expect(await commit(first, "g", "t", { 0: 1 })).toEqual([OK]);
  expect(await commit(second, "g", "t", { 1: 2 })).toEqual([OK]);
  expect(await fetchAll(first, "g")).toEqual({ "t-0": 1, "t-1": 2 });
  first.close();
  await one.stop(true);
  expect(await commit(second, "g", "t", { 2: 3 })).toEqual([OK]);
  expect(await fetchAll(second, "g")).toEqual({ "t-0": 1, "t-1": 2, "t-2": 3 });
  second.close();
  await other.stop();
});
