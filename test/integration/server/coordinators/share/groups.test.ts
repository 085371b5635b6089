/** Share groups as an administrator sees them: listed, described, moved, deleted; and topics that come and go. */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import type { Uuid } from "../../../../../engine/core/base/uuid.ts";
import type { Client } from "../../../../../engine/cluster/client/client.ts";
import { ErrorCode } from "../../../../../engine/core/model/error_code.ts";
import { joinGroupRequest, joinGroupResponse } from "../../../../../engine/core/wire/api/11_join_group.ts";
import { listGroupsRequest, listGroupsResponse } from "../../../../../engine/core/wire/api/16_list_groups.ts";
import { createPartitionsRequest, createPartitionsResponse } from "../../../../../engine/core/wire/api/37_create_partitions.ts";
import { deleteGroupsRequest, deleteGroupsResponse } from "../../../../../engine/core/wire/api/42_delete_groups.ts";
import { shareGroupDescribeRequest, shareGroupDescribeResponse } from "../../../../../engine/core/wire/api/77_share_group_describe.ts";
import {
  describeShareGroupOffsetsRequest,
  describeShareGroupOffsetsResponse,
} from "../../../../../engine/core/wire/api/90_describe_share_group_offsets.ts";
import {
  alterShareGroupOffsetsRequest,
  alterShareGroupOffsetsResponse,
} from "../../../../../engine/core/wire/api/91_alter_share_group_offsets.ts";
import {
  deleteShareGroupOffsetsRequest,
  deleteShareGroupOffsetsResponse,
} from "../../../../../engine/core/wire/api/92_delete_share_group_offsets.ts";
import { batchOf, startTestBroker, until } from "../../../../support/broker/harness.ts";
import type { TestBroker } from "../../../../support/broker/harness.ts";
import { commit, createTopic, deleteTopic } from "../../../../support/group/wire_groups.ts";
import { LeapingClock } from "../../../../support/leaping_clock.ts";
import { ACCEPT, ShareMemberClient } from "../../../../support/share/wire_shares.ts";

const PROPERTIES = {
  "share.coordinator.state.topic.num.partitions": "3",
  "offsets.topic.num.partitions": "3",
  "group.share.assignment.interval.ms": "0",
};
/** group.share.session.timeout.ms */
const SESSION_MS = 45_000;
const GROUP = "readers";
let clock: LeapingClock;
let running: TestBroker;
let client: Client;
let topicId: Uuid;

beforeEach(async () => {
  clock = new LeapingClock();
  running = await startTestBroker({ properties: PROPERTIES, clock });
  client = await running.connect();
  topicId = await createTopic(client, "work", 2);
  await running.broker.groups.ensureTopic();
});

afterEach(async () => {
  client.close();
  await running.stop();
});

const member = async (memberId = "m1") => new ShareMemberClient(await running.connect(), GROUP, memberId);

async function produce(...values: string[]): Promise<void> {
  const result = running.store.partitions.findById(topicId, 0)!.append([batchOf(values)], "client");
  if (!result.ok) throw new Error(result.message);
  await result.settled;
}

async function offsets(): Promise<string[]> {
  const calls = { request: describeShareGroupOffsetsRequest, response: describeShareGroupOffsetsResponse };
  const { groups } = await client.call(calls, { groups: [{ groupId: GROUP, topics: null }] });
  return groups[0]!.topics.flatMap(({ partitions, topicName }) =>
    partitions.map(({ lag, partitionIndex, startOffset }) => `${topicName}-${partitionIndex}: ${startOffset} ${lag}`)
  );
}

async function alter(startOffset: number, partitionIndex = 0): Promise<number[]> {
  const calls = { request: alterShareGroupOffsetsRequest, response: alterShareGroupOffsetsResponse };
  const topics = [{ topicName: "work", partitions: [{ partitionIndex, startOffset }] }];
  const { errorCode, responses } = await client.call(calls, { groupId: GROUP, topics });
  return [errorCode, ...responses.flatMap(({ partitions }) => partitions.map((one) => one.errorCode))];
}

async function forget(topicName: string): Promise<number[]> {
  const calls = { request: deleteShareGroupOffsetsRequest, response: deleteShareGroupOffsetsResponse };
  const { errorCode, responses } = await client.call(calls, { groupId: GROUP, topics: [{ topicName }] });
  return [errorCode, ...responses.map((one) => one.errorCode)];
}

async function listed(): Promise<string[]> {
  const calls = { request: listGroupsRequest, response: listGroupsResponse };
  const { groups } = await client.call(calls, { statesFilter: [], typesFilter: ["Share"] });
  return groups.map(({ groupId, groupState, groupType, protocolType }) =>
    `${groupId} ${groupType} ${protocolType} ${groupState}`
  );
}

async function remove(): Promise<number> {
  const calls = { request: deleteGroupsRequest, response: deleteGroupsResponse };
  return (await client.call(calls, { groupsNames: [GROUP] })).results[0]!.errorCode;
}

async function described() {
  const calls = { request: shareGroupDescribeRequest, response: shareGroupDescribeResponse };
  return (await client.call(calls, { groupIds: [GROUP], includeAuthorizedOperations: false })).groups[0]!;
}

const assigned = async (one: ShareMemberClient) =>
  (await one.heartbeat(["work", "later"])).assignment!.topicPartitions;

describe("a share group", () => {
  test("is listed and described, and loses a member that is silent", async () => {
    const one = await member();
    await one.join("work");
    expect(await listed()).toEqual(["readers share share Stable"]);
    const { members } = await described();
    expect(members).toMatchObject([{ memberId: "m1", memberEpoch: 3, subscribedTopicNames: ["work"] }]);
    expect(members[0]!.assignment.topicPartitions).toEqual([{ topicId, topicName: "work", partitions: [0, 1] }]);
    expect(await remove()).toBe(ErrorCode.NON_EMPTY_GROUP);
    clock.leap(SESSION_MS);
    await until(async () => (await described()).groupState === "Empty", "the member is gone");
    expect((await described()).groupEpoch).toBe(4);
  });

  test("belongs to no other protocol", async () => {
    await (await member()).heartbeat(["work"], 0);
    expect(await commit(client, GROUP, "work", { 0: 1 })).toEqual([ErrorCode.GROUP_ID_NOT_FOUND]);
    const joined = await client.call({ request: joinGroupRequest, response: joinGroupResponse }, {
      groupId: GROUP,
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 10_000,
      memberId: "",
      protocolType: "consumer",
      protocols: [{ name: "range", metadata: new Uint8Array(0) }],
    });
    expect(joined.errorCode).toBe(ErrorCode.INCONSISTENT_GROUP_PROTOCOL);
  });

  test("is told how far it is, and moved while it is empty", async () => {
    await produce("a", "b", "c", "d");
    expect(await alter(1)).toEqual([0, 0]);
    expect(await listed()).toEqual(["readers share share Empty"]);
    expect(await offsets()).toEqual(["work-0: 1 3"]);
    const one = await member();
    await one.join("work");
    expect(await alter(0)).toEqual([ErrorCode.NON_EMPTY_GROUP]);
    expect(await one.fetch(topicId, { 0: [] })).toMatchObject([{ values: ["b", "c", "d"] }]);
    expect(await one.acknowledge(topicId, { 0: [[2, 2, ACCEPT]] })).toEqual([0]);
    await until(async () => (await offsets()).length === 2, "the other partition is initialized");
    expect(await offsets()).toEqual(["work-0: 1 2", "work-1: 0 0"]); // a further partition of a known topic
    await one.heartbeat(null, -1);
    // The session is still there, but who reads by it has to read what is stored again.
    expect(await alter(2)).toEqual([0, 0]);
    expect(await one.acknowledge(topicId, { 0: [[1, 1, ACCEPT]] })).toEqual([ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]);
    expect(await one.fetch(topicId)).toMatchObject([{ values: ["c", "d"], acquired: ["2-3*1"] }]);
    expect(await alter(5, 7)).toEqual([0, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]);
    expect(await forget("absent")).toEqual([0, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]);
    expect(await forget("work")).toEqual([0, 0]);
    expect(await forget("work")).toEqual([0, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]);
    expect(await offsets()).toEqual([]);
  });

  test("begins thousands of partitions a few at a time", async () => {
    await createTopic(client, "wide", 2000);
    const one = await member();
    await one.join("work");
    const stored = () => [...running.store.partitions.openedOf("__share_group_state")]
      .reduce((sum, { log }) => sum + log.logEndOffset, 0);
    let seen = stored();
    let most = 0;
    let isOver = false;
    const look = (): void => {
      most = Math.max(most, stored() - seen);
      seen = stored();
      if (!isOver) setImmediate(look);
    };
    look();
    await one.heartbeat(["wide"]);
    await until(() => stored() >= 2000, "all have begun");
    isOver = true;
    look();
    expect(most).toBeLessThan(300);
  });

  test("is deleted with its states", async () => {
    expect(await remove()).toBe(ErrorCode.GROUP_ID_NOT_FOUND);
    await alter(1);
    expect(await remove()).toBe(0);
    expect([await listed(), await offsets()]).toEqual([[], []]);
    expect(await running.broker.shares.coordinator.readSummary({ groupId: GROUP, topicId, partition: 0 })).toBe(null);
    expect(await remove()).toBe(ErrorCode.GROUP_ID_NOT_FOUND);
  });

  test("follows its topics as they grow and go", async () => {
    const one = await member();
    expect((await one.join("work", "later")).assignment!.topicPartitions).toEqual([
      { topicId, partitions: [0, 1] },
    ]);
    await client.call({ request: createPartitionsRequest, response: createPartitionsResponse }, {
      topics: [{ name: "work", count: 3, assignments: null }],
      timeoutMs: 120_000,
      validateOnly: false,
    });
    await one.heartbeat();
    expect((await one.join("work", "later")).assignment!.topicPartitions.length).toBe(1);
    await until(async () => (await assigned(one))[0]!.partitions.length === 3, "the new partition");
    const laterId = await createTopic(client, "later", 1);
    await until(async () => (await assigned(one)).length === 2, "the new topic");
    expect(await assigned(one)).toEqual([
      { topicId, partitions: [0, 1, 2] },
      { topicId: laterId, partitions: [0] },
    ]);
    await deleteTopic(client, "work");
    expect((await one.heartbeat()).assignment!.topicPartitions).toEqual([{ topicId: laterId, partitions: [0] }]);
    expect((await one.heartbeat()).assignment).toBe(null);
  });
});
