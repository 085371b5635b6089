/**
 * Classic groups over the wire: whole lives of members in every version, what a connection with a parked
 * request does, and what a killed broker finds again.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join as joinPath } from "node:path";
import { Client } from "../../../../../../engine/cluster/client/client.ts";
import { ErrorCode } from "../../../../../../engine/core/model/error_code.ts";
import { describeGroupsRequest, describeGroupsResponse } from "../../../../../../engine/core/wire/api/15_describe_groups.ts";
import { heartbeatRequest, heartbeatResponse } from "../../../../../../engine/core/wire/api/12_heartbeat.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../../../../../engine/core/wire/api/10_find_coordinator.ts";
import { joinGroupRequest, joinGroupResponse } from "../../../../../../engine/core/wire/api/11_join_group.ts";
import { leaveGroupRequest, leaveGroupResponse } from "../../../../../../engine/core/wire/api/13_leave_group.ts";
import { syncGroupRequest, syncGroupResponse } from "../../../../../../engine/core/wire/api/14_sync_group.ts";
import type { InputOf, ValueOf } from "../../../../../../engine/core/wire/schema.ts";
import { startTestBroker, until } from "../../../../../support/broker/harness.ts";
import type { TestBroker } from "../../../../../support/broker/harness.ts";
import { Millrace } from "../../../../../support/programs/millrace.ts";
import { LeapingClock } from "../../../../../support/leaping_clock.ts";
import { bytesOf, protocol, textOf } from "../../../../../support/group/classic/stage.ts";

const { NONE, MEMBER_ID_REQUIRED, REBALANCE_IN_PROGRESS, UNKNOWN_MEMBER_ID } = ErrorCode;
const FIND = { request: findCoordinatorRequest, response: findCoordinatorResponse };
const JOIN = { request: joinGroupRequest, response: joinGroupResponse };
const SYNC = { request: syncGroupRequest, response: syncGroupResponse };
const HEARTBEAT = { request: heartbeatRequest, response: heartbeatResponse };
const LEAVE = { request: leaveGroupRequest, response: leaveGroupResponse };
const DESCRIBE = { request: describeGroupsRequest, response: describeGroupsResponse };
const QUICK = { "group.initial.rebalance.delay.ms": "0", "flush.mode": "commit" };

type Joined = ValueOf<typeof joinGroupResponse>;

let running: TestBroker;
const clients: Client[] = [];

async function connect(): Promise<Client> {
  const client = await running.connect();
  clients.push(client);
  return client;
}

function join(
  client: Client,
  groupId: string,
  fields: Partial<InputOf<typeof joinGroupRequest>> = {},
  version = 9,
): Promise<Joined> {
  const timeouts = { sessionTimeoutMs: 60_000, ...(version === 0 ? {} : { rebalanceTimeoutMs: 60_000 }) };
  const request = { groupId, memberId: "", protocolType: "consumer", protocols: [protocol("range")] };
  return client.call(JOIN, { ...request, ...timeouts, ...fields }, version);
}

async function joinTwice(client: Client, groupId: string, version = 9): Promise<Joined> {
  const asked = await join(client, groupId, {}, version);
  expect(asked.errorCode).toBe(MEMBER_ID_REQUIRED);
  return join(client, groupId, { memberId: asked.memberId }, version);
}

function sync(
  client: Client,
  groupId: string,
  { memberId, generationId }: Pick<Joined, "memberId" | "generationId">,
  assignments: Record<string, string> = {},
  version = 5,
) {
  const named = version < 5 ? {} : { protocolType: "consumer", protocolName: "range" };
  const list = Object.entries(assignments).map(([id, text]) => ({ memberId: id, assignment: bytesOf(text) }));
  return client.call(SYNC, { groupId, memberId, generationId, ...named, assignments: list }, version);
}

async function beat(
  client: Client,
  groupId: string,
  { memberId, generationId }: Pick<Joined, "memberId" | "generationId">,
  version = 4,
): Promise<ErrorCode> {
  const answer = await client.call(HEARTBEAT, { groupId, memberId, generationId }, version);
  return answer.errorCode as ErrorCode;
}

async function describeGroup(client: Client, groupId: string) {
  return (await client.call(DESCRIBE, { groups: [groupId] }, 5)).groups[0]!;
}

beforeAll(async () => {
  running = await startTestBroker({ properties: QUICK });
  await running.broker.groups.ensureTopic();
});

afterAll(async () => {
  for (const client of clients) client.close();
  await running.stop();
});

test("a member that could not be stored is refused when it joins", async () => {
  const client = await connect();
  await client.call(FIND, { keyType: 0, coordinatorKeys: ["long"] }, 4);
  const refused = await join(client, "long", { protocolType: "x".repeat(32_767) });
  expect(refused.errorCode).toBe(ErrorCode.INVALID_REQUEST);
});

describe("the life of a member", () => {
  for (let version = 0; version <= 9; version++) {
    test(`in version ${version}`, async () => {
      const client = await connect();
      const groupId = `life-${version}`;
      const joined = await (version < 4 ? join(client, groupId, {}, version) : joinTwice(client, groupId, version));
      expect(joined).toMatchObject({ errorCode: NONE, generationId: 1, leader: joined.memberId, protocolName: "range" });
      expect(joined.protocolType).toBe(version < 7 ? null : "consumer");
      expect(joined.members).toEqual([
        { memberId: joined.memberId, groupInstanceId: null, metadata: protocol("range").metadata },
      ]);
      const syncVersion = Math.min(version, 5);
      const synced = await sync(client, groupId, joined, { [joined.memberId]: "mine" }, syncVersion);
      expect(synced.errorCode).toBe(NONE);
      expect(synced.protocolName).toBe(syncVersion < 5 ? null : "range");
      expect(textOf(synced.assignment)).toBe("mine");
      expect(await beat(client, groupId, joined, Math.min(version, 4))).toBe(NONE);
      const described = await describeGroup(client, groupId);
      expect(described).toMatchObject({ groupState: "Stable", protocolType: "consumer", protocolData: "range" });
      expect(described.members).toMatchObject([{ clientId: "test", clientHost: "/127.0.0.1" }]);
      const leaveVersion = Math.min(version, 5);
      const { memberId } = joined;
      const who = leaveVersion < 3 ? { memberId } : { members: [{ memberId }] };
      expect((await client.call(LEAVE, { groupId, ...who }, leaveVersion)).errorCode).toBe(NONE);
      expect(await describeGroup(client, groupId)).toMatchObject({ groupState: "Empty", protocolData: "", members: [] });
      expect(await beat(client, groupId, joined)).toBe(UNKNOWN_MEMBER_ID);
    });
  }

  test("has no rebalance timeout of its own in version 0: that of its session serves", async () => {
    const clock = new LeapingClock();
    const own = await startTestBroker({ properties: QUICK, clock });
    await own.broker.groups.ensureTopic();
    const [first, second] = [await own.connect(), await own.connect()];
    const anna = await join(first, "v0", { sessionTimeoutMs: 60_000 }, 0);
    await sync(first, "v0", anna, {}, 0);
    const bert = join(second, "v0", { sessionTimeoutMs: 10_000 }, 0);
    // Alive all the time, but it does not join again.
    await until(async () => (await beat(first, "v0", anna)) === REBALANCE_IN_PROGRESS, "a rebalance");
    clock.leap(40_000);
    expect(await beat(first, "v0", anna)).toBe(REBALANCE_IN_PROGRESS);
    clock.leap(20_000);
    expect((await bert).generationId).toBe(2);
    expect(await beat(first, "v0", anna)).toBe(UNKNOWN_MEMBER_ID);
    first.close();
    second.close();
    await own.stop();
  });
});

describe("a connection", () => {
  test("with a parked JoinGroup serves nothing else until it is answered", async () => {
    const [first, second, third] = [await connect(), await connect(), await connect()];
    const anna = await joinTwice(first, "parked");
    await sync(first, "parked", anna, {});
    const asked = await join(second, "parked");
    const order: string[] = [];
    const bert = join(second, "parked", { memberId: asked.memberId }).then((joined) => {
      order.push("join");
      return joined;
    });
    const behind = describeGroup(second, "parked").then(() => order.push("describe"));
    await until(async () => (await describeGroup(third, "parked")).groupState === "PreparingRebalance", "a rebalance");
    expect(await beat(first, "parked", anna)).toBe(REBALANCE_IN_PROGRESS);
    expect(order).toEqual([]);
    const again = await join(first, "parked", { memberId: anna.memberId });
    expect((await bert).generationId).toBe(2);
    await behind;
    expect(order).toEqual(["join", "describe"]);
    expect(again.members.length).toBe(2);
  });

  test("that goes while its JoinGroup is parked leaves the member in its place", async () => {
    const [first, second, third] = [await connect(), await connect(), await connect()];
    const anna = await joinTwice(first, "gone");
    await sync(first, "gone", anna, {});
    const asked = await join(second, "gone");
    const lost = join(second, "gone", { memberId: asked.memberId }).catch(() => "lost");
    await until(async () => (await describeGroup(third, "gone")).groupState === "PreparingRebalance", "a rebalance");
    second.close();
    expect(await lost).toBe("lost");
    const again = await join(first, "gone", { memberId: anna.memberId });
    expect(again.members.map(({ memberId }) => memberId)).toEqual([anna.memberId, asked.memberId]);
    // The member is still there, and may come back by its id.
    expect(await join(third, "gone", { memberId: asked.memberId })).toMatchObject({ errorCode: NONE, generationId: 2 });
  });

  test("with a parked SyncGroup is answered when the broker stops", async () => {
    const own = await startTestBroker({ properties: QUICK });
    await own.broker.groups.ensureTopic();
    const [first, second] = [await own.connect(), await own.connect()];
    const anna = await joinTwice(first, "stops");
    const asked = await join(second, "stops");
    const pending = join(second, "stops", { memberId: asked.memberId });
    await until(async () => (await describeGroup(first, "stops")).members.length === 2, "a second member");
    await join(first, "stops", { memberId: anna.memberId });
    const waiting = sync(second, "stops", await pending);
    const parked = describeGroup(first, "stops");
    expect((await parked).groupState).toBe("CompletingRebalance");
    await own.broker.stop();
    expect((await waiting).errorCode).toBe(ErrorCode.NOT_COORDINATOR);
    first.close();
    second.close();
    await own.stop();
  });
});

describe("a broker that is killed", () => {
  test("finds groups as they were: members go on with their generation", async () => {
    const dataDir = mkdtempSync(joinPath(tmpdir(), "millrace-groups-"));
    const args = ["--set", "group.initial.rebalance.delay.ms=0"];
    let broker = await Millrace.start({ dataDir, args });
    try {
      const client = await Client.connect({ host: "127.0.0.1", port: broker.port, clientId: "test" });
      await client.call(FIND, { key: "stable", keyType: 0 }, 3);
      const anna = await joinTwice(client, "stable");
      await sync(client, "stable", anna, { [anna.memberId]: "mine" });
      const bert = await joinTwice(client, "empty");
      await client.call(LEAVE, { groupId: "empty", members: [{ memberId: bert.memberId }] }, 5);
      await broker.killAndCheck();
      client.close();

      broker = await Millrace.start({ dataDir, args });
      const again = await Client.connect({ host: "127.0.0.1", port: broker.port, clientId: "test" });
      expect(await beat(again, "stable", anna)).toBe(NONE);
      expect(textOf((await sync(again, "stable", anna)).assignment)).toBe("mine");
      expect(await describeGroup(again, "stable")).toMatchObject({ groupState: "Stable", protocolData: "range" });
      expect(await describeGroup(again, "empty")).toMatchObject({ groupState: "Empty", protocolType: "consumer" });
      expect((await join(again, "stable", { memberId: anna.memberId })).generationId).toBe(2);
      again.close();
    } finally {
      await broker.kill();
      rmSync(dataDir, { recursive: true, force: true });
    }
  }, 180_000);
});
