/** Groups that change their protocol while they work, and members of both protocols in one group. */
import { describe, expect, test } from "bun:test";
import { errorName } from "../../../../../../engine/core/model/error_code.ts";
import type { ErrorCode } from "../../../../../../engine/core/model/error_code.ts";
import { KafkaError } from "../../../../../../engine/core/model/errors.ts";
import type { JoinAnswer, SyncAnswer } from "../../../../../../engine/server/coordinators/group/classic/event.ts";
import { decode, encode } from "../../../../../../engine/core/wire/codec.ts";
import { consumerProtocolAssignment } from "../../../../../../engine/core/wire/records/consumer_protocol.ts";
import { GROUP, REBALANCE_MS, Stage, classicJoin, settle } from "../../../../../support/group/consumer/stage.ts";

const NOBODY = { groupInstanceId: null, protocolType: null, protocolName: null, assignments: [] };
const CLASSIC_SESSION_MS = 30_000;

function assigned(bytes: Uint8Array): Record<string, number[]> {
  if (bytes.length === 0) return {};
  const { assignedPartitions } = decode(consumerProtocolAssignment, 1, bytes, 2);
  return Object.fromEntries(assignedPartitions.map(({ partitions, topic }) => [topic, [...partitions]]).sort());
}

function assignment(partitions: Record<string, number[]>, userData: Uint8Array | null = null): Uint8Array {
  const assignedPartitions = Object.entries(partitions).map(([topic, numbers]) => ({ topic, partitions: numbers }));
  const body = encode(consumerProtocolAssignment, 1, { assignedPartitions, userData });
  return Buffer.concat([Uint8Array.of(0, 1), body]);
}

/** A classic group of one member, stable, with what it assigned itself. */
async function classicGroup(stage: Stage, partitions: Record<string, number[]>): Promise<string> {
  const [memberId] = await classicGroupOf(stage, [assignment(partitions)]);
  return memberId!;
}

/** One of as many members as assignments, the first of which leads. */
async function classicGroupOf(stage: Stage, assignments: readonly Uint8Array[]): Promise<string[]> {
  const ids: string[] = [];
  for (const _ of assignments) ids.push((await stage.classic.join(classicJoin({}, ["a"]))).memberId);
  const joins = ids.map((memberId) => stage.classic.join(classicJoin({ memberId }, ["a"])));
  await stage.advance(6_000);
  const { generationId } = await joins[0]!;
  const all = ids.map((memberId, index) => ({ memberId, assignment: assignments[index]! }));
  const syncs = ids.map((memberId, index) => stage.classic.sync({
    ...NOBODY, groupId: GROUP, memberId, generationId, assignments: index === 0 ? all : [],
  }));
  await Promise.all(syncs);
  return ids;
}

async function join(stage: Stage, memberId: string, owned: Record<string, number[]> = {}): Promise<JoinAnswer> {
  return stage.consumer.join(stage.group, classicJoin({ memberId }, ["a"], owned));
}

async function sync(stage: Stage, memberId: string, generationId: number): Promise<SyncAnswer> {
  return stage.consumer.sync(stage.group, { ...NOBODY, groupId: GROUP, memberId, generationId });
}

async function beat(stage: Stage, memberId: string, generationId: number): Promise<string> {
  const request = { groupId: GROUP, memberId, generationId, groupInstanceId: null };
  return errorName(await stage.consumer.classicHeartbeat(stage.group, request));
}

async function refusal(asked: Promise<unknown>): Promise<string> {
  try {
    await asked;
    return "";
  } catch (error) {
    if (error instanceof KafkaError) return errorName(error.errorCode as ErrorCode);
    throw error;
  }
}

function stageWith(topics: Record<string, number>, settings: Record<string, string> = {}): Stage {
  const stage = new Stage(settings);
  for (const [name, count] of Object.entries(topics)) stage.topics.set(name, count);
  return stage;
}

describe("upgrade", () => {
  test("members keep what they have, and give up half by joining again", async () => {
    const stage = stageWith({ a: 4 });
    const old = await classicGroup(stage, { a: [0, 1, 2, 3] });
    const { memberEpoch, assignment: none } = await stage.join("new", ["a"]);
    expect(stage.classic.find(GROUP)).toBeNull();
    expect([memberEpoch, stage.named(none), stage.group.epoch]).toEqual([2, {}, 2]);
    expect(stage.group.member(old)).toMatchObject({ epoch: 1, classic: { sessionTimeoutMs: CLASSIC_SESSION_MS } });
    expect(stage.consumer.describe(stage.group).members.map(({ memberType }) => memberType)).toEqual([0, 1]);
    // The old one is told by its heartbeat, takes a step with its join, and another with the next.
    expect(await beat(stage, old, 1)).toBe("REBALANCE_IN_PROGRESS");
    const first = await join(stage, old, { a: [0, 1, 2, 3] });
    expect(first).toMatchObject({ memberId: old, generationId: 1, protocolName: "range", leader: "", members: [] });
    expect(assigned((await sync(stage, old, 1)).assignment)).toEqual({ a: [0, 1] });
    expect(await beat(stage, old, 1)).toBe("REBALANCE_IN_PROGRESS");
    const second = await join(stage, old, { a: [0, 1] });
    expect(second.generationId).toBe(2);
    expect(assigned((await sync(stage, old, 2)).assignment)).toEqual({ a: [0, 1] });
    expect(await beat(stage, old, 2)).toBe("NONE");
    expect(stage.named((await stage.heartbeat({ memberId: "new", memberEpoch: 2 })).assignment)).toEqual({ a: [2, 3] });
    expect(stage.group.stateName).toBe("Stable");
  });

  test("joins that wait are told to come again", async () => {
    const stage = stageWith({ a: 4 });
    const old = await classicGroup(stage, { a: [0, 1, 2, 3] });
    const { memberId } = await stage.classic.join(classicJoin({}, ["a"]));
    const waiting = stage.classic.join(classicJoin({ memberId }, ["a"]));
    await settle();
    await stage.join("new", ["a"]);
    expect((await waiting).errorCode).toBe(27);
    expect(stage.classic.waitingCount).toBe(0);
    expect(stage.classic.timerCount).toBe(0);
    expect([...stage.group.members.keys()].sort()).toEqual([old, memberId, "new"].sort());
  });

  test("a partition that their assignor gave to two belongs to the first", async () => {
    const stage = stageWith({ a: 2 });
    const [one, two] = await classicGroupOf(stage, [assignment({ a: [0, 1, 99, -1] }), assignment({ a: [1] })]);
    await stage.join("new", ["a"]);
    const owned = [one!, two!].map((memberId) => [...stage.group.member(memberId)!.assigned.values()]);
    expect(owned).toEqual([[new Map([[0, 1], [1, 1]])], []]);
  });

  test("an empty classic group just becomes a consumer group", async () => {
    const stage = stageWith({ a: 1 });
    stage.classic.ensureSimple(GROUP);
    expect((await stage.join("new", ["a"])).memberEpoch).toBe(2);
    const leaver = stageWith({ a: 1 });
    const old = await classicGroup(leaver, { a: [0] });
    await leaver.classic.leave({ groupId: GROUP, members: [{ memberId: old, groupInstanceId: null, reason: null }] });
    await leaver.join("new", ["a"]);
    expect([...leaver.group.members.keys()]).toEqual(["new"]);
    expect(leaver.restarted().group.members.size).toBe(1);
  });

  test("is refused where the policy, the protocol or an assignor's own data forbid it", async () => {
    const asked = { memberId: "new", memberEpoch: 0, topicNames: ["a"], rebalanceTimeoutMs: 1, owned: [] };
    for (const policy of ["disabled", "downgrade"]) {
      const stage = stageWith({ a: 1 }, { "group.consumer.migration.policy": policy });
      await classicGroup(stage, { a: [0] });
      expect(await stage.refusal(asked)).toBe("GROUP_ID_NOT_FOUND");
      expect(stage.classic.find(GROUP)!.stateName).toBe("Stable");
    }
    const sticky = stageWith({ a: 1 });
    await classicGroupOf(sticky, [assignment({ a: [0] }, Uint8Array.of(1))]);
    expect(await sticky.refusal(asked)).toBe("GROUP_ID_NOT_FOUND");
    const stage = stageWith({ a: 1 });
    const first = await stage.classic.join(classicJoin({ protocolType: "connect" }, ["a"]));
    const joined = stage.classic.join(classicJoin({ protocolType: "connect", memberId: first.memberId }, ["a"]));
    await stage.advance(3_000);
    await joined;
    expect(await stage.refusal(asked)).toBe("GROUP_ID_NOT_FOUND");
  });
});

describe("members of the classic protocol", () => {
  async function mixed(): Promise<{ stage: Stage; old: string }> {
    const stage = stageWith({ a: 2 });
    await stage.join("new", ["a"]);
    const { errorCode, memberId } = await stage.consumer.join(stage.group, classicJoin({}, ["a"]));
    expect(errorName(errorCode)).toBe("MEMBER_ID_REQUIRED");
    return { stage, old: memberId };
  }

  test("join in two steps, and get what others give up", async () => {
    const { old, stage } = await mixed();
    expect(stage.group.members.size).toBe(1);
    const joined = await join(stage, old);
    expect(joined.generationId).toBe(3);
    expect(assigned((await sync(stage, old, 3)).assignment)).toEqual({});
    expect(await beat(stage, old, 3)).toBe("NONE");
    await stage.heartbeat({ memberId: "new", memberEpoch: 2 });
    await stage.heartbeat({ memberId: "new", memberEpoch: 2, owned: stage.listed({ a: [0] }) });
    expect(await beat(stage, old, 3)).toBe("REBALANCE_IN_PROGRESS");
    expect((await join(stage, old)).generationId).toBe(3);
    expect(assigned((await sync(stage, old, 3)).assignment)).toEqual({ a: [1] });
    expect(await beat(stage, old, 3)).toBe("NONE");
  });

  test("are refused what does not fit", async () => {
    const { old, stage } = await mixed();
    const { group } = stage;
    await join(stage, old);
    expect(await refusal(sync(stage, old, 7))).toBe("ILLEGAL_GENERATION");
    expect(await refusal(sync(stage, "new", 2))).toBe("UNKNOWN_MEMBER_ID");
    expect(await refusal(sync(stage, "nobody", 2))).toBe("UNKNOWN_MEMBER_ID");
    const other = { ...NOBODY, groupId: GROUP, memberId: old, generationId: 3, protocolName: "sticky" };
    expect(await refusal(stage.consumer.sync(group, other))).toBe("INCONSISTENT_GROUP_PROTOCOL");
    const strange = classicJoin({ protocols: [{ name: "own", metadata: new Uint8Array(9) }] }, []);
    expect(await refusal(stage.consumer.join(group, strange))).toBe("INCONSISTENT_GROUP_PROTOCOL");
    const broken = classicJoin({ protocols: [{ name: "range", metadata: new Uint8Array(1) }] }, []);
    expect(await refusal(stage.consumer.join(group, broken))).toBe("INCONSISTENT_GROUP_PROTOCOL");
    const connect = classicJoin({ protocolType: "connect" }, ["a"]);
    expect(await refusal(stage.consumer.join(group, connect))).toBe("INCONSISTENT_GROUP_PROTOCOL");
    expect(await refusal(beat(stage, old, 1))).toBe("ILLEGAL_GENERATION");
  });

  test("go when they do not fetch what they were given, or do not join when they are told to", async () => {
    for (const answers of ["join", "sync"]) {
      const { old, stage } = await mixed();
      await join(stage, old);
      if (answers === "sync") {
        await sync(stage, old, 3);
        stage.topics.set("a", 3);
        await stage.heartbeat({ memberId: "new", memberEpoch: 2 });
      }
      for (let time = 0; time < REBALANCE_MS; time += 10_000) {
        if (stage.group.member(old) !== null) await refusal(beat(stage, old, 3));
        await stage.heartbeat({
          memberId: "new", memberEpoch: stage.group.member("new")!.epoch, owned: [],
          topicNames: ["a"], rebalanceTimeoutMs: REBALANCE_MS,
        });
        await stage.advance(10_000);
      }
      expect([answers, stage.group.member(old)]).toEqual([answers, null]);
    }
  });

  test("have until their join is due, not until the rebalance began long ago", async () => {
    const stage = stageWith({ a: 4 });
    const old = await classicGroup(stage, { a: [0, 1, 2, 3] });
    await stage.join("new", ["a"]);
    await join(stage, old, { a: [0, 1, 2, 3] });
    await sync(stage, old, 1);
    expect(stage.group.member(old)!.revoking.size).toBe(1);
    const alive = () => stage.heartbeat({ memberId: "new", memberEpoch: 2 });
    await stage.advance(25_000);
    await alive();
    expect(await beat(stage, old, 1)).toBe("REBALANCE_IN_PROGRESS");
    for (let time = 25_000; time < REBALANCE_MS + 10_000; time += 5_000) {
      await stage.advance(5_000);
      await alive();
      await beat(stage, old, 1);
    }
    expect((await join(stage, old, { a: [0, 1] })).generationId).toBe(2);
  });

  test("survive a restart with their protocols and sessions", async () => {
    const { old, stage } = await mixed();
    await join(stage, old);
    const again = stage.restarted(true);
    expect(again.group.member(old)!.classic).toEqual(stage.group.member(old)!.classic);
    expect(again.group.protocolCounts).toEqual(new Map([["range", 1]]));
    await again.advance(CLASSIC_SESSION_MS);
    expect(again.group.member(old)).toBeNull();
  });
});

describe("downgrade", () => {
  async function mixedAndStable(settings: Record<string, string> = {}) {
    const stage = stageWith({ a: 4 }, settings);
    const old = await classicGroup(stage, { a: [0, 1, 2, 3] });
    await stage.join("new", ["a"]);
    await join(stage, old, { a: [0, 1, 2, 3] });
    await join(stage, old, { a: [0, 1] });
    await sync(stage, old, 2);
    return { stage, old };
  }

  test("when the last member of the consumer protocol leaves the others are a classic group again", async () => {
    const { old, stage } = await mixedAndStable();
    await stage.heartbeat({ memberId: "new", memberEpoch: -1 });
    expect(stage.consumer.find(GROUP)).toBeNull();
    expect(stage.consumer.timerCount).toBe(0);
    const group = stage.classic.find(GROUP)!;
    expect(group.stateName).toBe("PreparingRebalance");
    expect(group.state).toMatchObject({ generation: 2, protocolName: "range", leaderId: old });
    expect(assigned(group.state.members.get(old)!.assignment)).toEqual({ a: [0, 1] });
    const { generationId, leader } = await stage.classic.join(classicJoin({ memberId: old }, ["a"]));
    expect([generationId, leader]).toEqual([3, old]);
    expect(stage.restarted(true).consumer.find(GROUP)).toBeNull();
    expect(stage.restarted(true).classic.find(GROUP)!.state.members.has(old)).toBe(true);
  });

  test("so too when it falls silent", async () => {
    const { old, stage } = await mixedAndStable();
    for (let time = 0; time < 45_000; time += 15_000) {
      if (stage.consumer.find(GROUP) !== null) await beat(stage, old, 2);
      await stage.advance(15_000);
    }
    expect([...stage.classic.find(GROUP)!.state.members.keys()]).toEqual([old]);
  });

  test("a group that no batch holds as a classic one stays, and who leaves or falls silent goes", async () => {
    for (const leaves of [true, false]) {
      const { old, stage } = await mixedAndStable();
      stage.recordsMax = 8;
      if (leaves) await stage.heartbeat({ memberId: "new", memberEpoch: -1 });
      for (let time = 0; time < 45_000 && !leaves; time += 15_000) {
        await beat(stage, old, 2);
        await stage.advance(15_000);
      }
      expect([...stage.group.members.keys()]).toEqual([old]);
      await stage.advance(60_000);
      expect([...stage.group.members.keys()]).toEqual([]);
    }
  });

  test("not where the policy forbids it", async () => {
    const { old, stage } = await mixedAndStable({ "group.consumer.migration.policy": "upgrade" });
    await stage.heartbeat({ memberId: "new", memberEpoch: -1 });
    expect([...stage.group.members.keys()]).toEqual([old]);
  });

  test("when a static member comes back with the classic protocol, in its old place", async () => {
    const stage = stageWith({ a: 2 });
    await stage.join("m1", ["a"], { instanceId: "i1" });
    const answer = await stage.consumer.join(stage.group, classicJoin({ groupInstanceId: "i1" }, ["a"]));
    const group = stage.classic.find(GROUP)!;
    expect(group.state.members.get(answer.memberId)!.groupInstanceId).toBe("i1");
    expect(assigned(group.state.members.get(answer.memberId)!.assignment)).toEqual({ a: [0, 1] });
    expect(answer.errorCode).toBe(0);
  });

  test("LeaveGroup takes members of either protocol, by instance id too", async () => {
    const { old, stage } = await mixedAndStable();
    await stage.join("m3", ["a"], { instanceId: "i3" });
    const { members } = await stage.consumer.leave(stage.group, {
      groupId: GROUP,
      members: [
        { memberId: "", groupInstanceId: "i3", reason: null },
        { memberId: "nobody", groupInstanceId: null, reason: null },
        { memberId: "nobody", groupInstanceId: "i3", reason: null },
        { memberId: "new", groupInstanceId: null, reason: null },
      ],
    });
    expect(members.map(({ errorCode }) => errorName(errorCode))).toEqual([
      "NONE", "UNKNOWN_MEMBER_ID", "FENCED_INSTANCE_ID", "NONE",
    ]);
    expect([...stage.classic.find(GROUP)!.state.members.keys()]).toEqual([old]);
  });
});
