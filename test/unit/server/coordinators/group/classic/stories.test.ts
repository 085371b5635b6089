/** Classic groups as stories: who joins, who falls silent, what is stored, and what everybody is told. */
import { describe, expect, test } from "bun:test";
import { ErrorCode } from "../../../../../../engine/core/model/error_code.ts";
import { KafkaError } from "../../../../../../engine/core/model/errors.ts";
import { parseGroupRecord } from "../../../../../../engine/server/coordinators/group/group_records.ts";
import { DELAY_MS, GROUP, REBALANCE_MS, SESSION_MS, Stage, bytesOf, joinRequest, protocol, settle, textOf } from "../../../../../support/group/classic/stage.ts";
import { ManualClock } from "../../../../../support/manual_clock.ts";

const {
  NONE, UNKNOWN_MEMBER_ID, REBALANCE_IN_PROGRESS, ILLEGAL_GENERATION, FENCED_INSTANCE_ID, MEMBER_ID_REQUIRED,
  GROUP_MAX_SIZE_REACHED, INCONSISTENT_GROUP_PROTOCOL, NOT_COORDINATOR, UNKNOWN_SERVER_ERROR,
} = ErrorCode;
const NEW_MEMBER_MS = 300_000;

function lastValue(stage: Stage) {
  const parsed = parseGroupRecord(stage.log.at(-1)!);
  if (parsed?.kind !== "classicGroup") throw new Error("another record");
  return parsed.value;
}

describe("the first rebalance", () => {
  test("two members get an id, wait for the initial delay, and share the group", async () => {
    const stage = new Stage();
    const first = (await stage.join({ clientId: "anna" })).value;
    expect(first.errorCode).toBe(MEMBER_ID_REQUIRED);
    expect(first.memberId).toMatch(/^anna-[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/);
    const anna = await stage.join({ memberId: first.memberId });
    const bert = await stage.joinTwice({ clientId: "bert", protocols: [protocol("range", ["u"])] });
    expect(anna.isThere).toBe(false);
    await stage.advance(DELAY_MS);
    expect(anna.isThere).toBe(false); // bert came meanwhile
    await stage.advance(DELAY_MS);
    expect(anna.value).toMatchObject({
      errorCode: NONE, generationId: 1, protocolType: "consumer", protocolName: "range",
      leader: first.memberId, memberId: first.memberId, skipAssignment: false,
    });
    expect(anna.value.members.map(({ memberId }) => memberId)).toEqual([first.memberId, bert.id]);
    expect(bert.join.value.members).toEqual([]);
    expect(bert.join.value.leader).toBe(first.memberId);

    const follower = await stage.sync(bert.id, 1);
    expect(follower.isThere).toBe(false);
    const leader = await stage.sync(first.memberId, 1, { [first.memberId]: "t-0", [bert.id]: "t-1" });
    expect(textOf(leader.value.assignment)).toBe("t-0");
    expect(follower.value).toMatchObject({ errorCode: NONE, protocolType: "consumer", protocolName: "range" });
    expect(textOf(follower.value.assignment)).toBe("t-1");
    expect(stage.state.phase).toBe("Stable");
    expect([...stage.state.subscribedTopics!].sort()).toEqual(["t", "u"]);
  });

  test("ends at once with no delay, and at most after the longest rebalance timeout", async () => {
    const quick = new Stage({ "group.initial.rebalance.delay.ms": "0" });
    const { join } = await quick.joinTwice();
    await quick.advance(0);
    expect(join.value.errorCode).toBe(NONE);

    const slow = new Stage();
    const members = [(await slow.joinTwice({ rebalanceTimeoutMs: 7_000 })).join];
    const startedAt = slow.clock.now;
    while (!members[0]!.isThere) {
      await slow.advance(1_000);
      // More and more come: the delay is extended, but not beyond seven seconds.
      if (!members[0]!.isThere) members.push((await slow.joinTwice({ rebalanceTimeoutMs: 7_000 })).join);
    }
    expect(slow.clock.now - startedAt).toBe(7_000);
    expect(members.every((member) => member.isThere)).toBe(true);
  });

  test("a new group is stored as empty, whatever comes of the join", async () => {
    const stage = new Stage();
    expect((await stage.join({ protocols: [] })).value.errorCode).toBe(INCONSISTENT_GROUP_PROTOCOL);
    expect(lastValue(stage)).toMatchObject({ protocolType: "", generation: 0, protocol: null, leader: null, members: [] });
    expect(stage.log.length).toBe(1);
    expect((await stage.join({ groupId: "other", memberId: "x" })).value).toMatchObject({
      errorCode: UNKNOWN_MEMBER_ID, memberId: "x",
    });
    expect(stage.groups.has("other")).toBe(false);
  });

  test("everybody leaves before it ends: whoever comes then is in the same rebalance", async () => {
    const stage = new Stage();
    const anna = await stage.joinTwice();
    await stage.join(); // an id that is never used keeps the rebalance open
    await stage.leave(anna.id);
    expect(stage.state).toMatchObject({ phase: "PreparingRebalance", leaderId: null });
    expect((await stage.join({ protocols: [] })).value.errorCode).toBe(INCONSISTENT_GROUP_PROTOCOL);
    const bert = await stage.joinTwice({ protocols: [protocol("other")] });
    await stage.advance(2 * DELAY_MS);
    expect(bert.join.value).toMatchObject({ errorCode: NONE, leader: bert.id, protocolName: "other" });
  });
});

describe("a member", () => {
  test("that comes makes the others join again; who does not is removed after the rebalance timeout", async () => {
    const stage = new Stage();
    const [anna, bert] = await stage.stable(2) as [string, string];
    const carl = await stage.joinTwice({ clientId: "carl" });
    expect(carl.join.isThere).toBe(false);
    expect(await stage.heartbeat(anna, 1)).toBe(REBALANCE_IN_PROGRESS);
    const again = await stage.join({ memberId: anna });
    for (let waited = 0; waited < REBALANCE_MS; waited += SESSION_MS / 2) {
      expect(carl.join.isThere).toBe(false);
      // Alive, but it does not join again.
      expect(await stage.heartbeat(bert, 1)).toBe(REBALANCE_IN_PROGRESS);
      await stage.advance(SESSION_MS / 2);
    }
    expect(again.value).toMatchObject({ generationId: 2, leader: anna });
    expect(carl.join.value.generationId).toBe(2);
    expect([...stage.state.members.keys()]).toEqual([anna, carl.id]);
    expect(await stage.heartbeat(bert, 1)).toBe(UNKNOWN_MEMBER_ID);
  });

  test("that falls silent is removed with its session, and the group goes on without it", async () => {
    const stage = new Stage();
    const [anna, bert] = await stage.stable(2) as [string, string];
    for (let beat = 0; beat < 4; beat++) {
      await stage.advance(SESSION_MS * 0.6);
      if (beat < 1) expect(await stage.heartbeat(bert, 1)).toBe(NONE);
      await stage.heartbeat(anna, 1);
    }
    expect([...stage.state.members.keys()]).toEqual([anna]);
    expect(stage.state.phase).toBe("PreparingRebalance");
    const again = await stage.join({ memberId: anna });
    expect(again.value).toMatchObject({ errorCode: NONE, generationId: 2, leader: anna });
  });

  test("that leads and goes is followed by the one that has been there longest", async () => {
    const stage = new Stage();
    const [anna, bert, carl] = await stage.stable(3) as [string, string, string];
    await stage.leave(anna);
    const third = await stage.join({ memberId: carl });
    const second = await stage.join({ memberId: bert });
    expect(second.value.leader).toBe(bert);
    expect(third.value.leader).toBe(bert);
  });

  test("that never asks for its assignment is removed after the rebalance timeout", async () => {
    const stage = new Stage();
    const anna = await stage.joinTwice();
    const bert = await stage.joinTwice();
    await stage.advance(2 * DELAY_MS);
    await stage.sync(anna.id, 1, { [anna.id]: "x" });
    expect(stage.state.phase).toBe("Stable");
    for (let waited = 0; waited < REBALANCE_MS; waited += SESSION_MS / 2) {
      expect(stage.state.members.has(bert.id)).toBe(true);
      await stage.heartbeat(anna.id, 1);
      await stage.heartbeat(bert.id, 1);
      await stage.advance(SESSION_MS / 2);
    }
    expect(stage.state.members.has(bert.id)).toBe(false);
    expect(stage.state.phase).toBe("PreparingRebalance");
  });

  test("that was given an id and does not come back holds a rebalance up for its session alone", async () => {
    const stage = new Stage();
    const [anna] = await stage.stable(1) as [string];
    const required = (await stage.join({ clientId: "lost", sessionTimeoutMs: 6_000 })).value;
    const again = await stage.join({ memberId: anna });
    await stage.advance(5_999);
    expect(again.isThere).toBe(false);
    await stage.advance(1);
    expect(again.value.generationId).toBe(2);
    expect((await stage.join({ memberId: required.memberId })).value.errorCode).toBe(UNKNOWN_MEMBER_ID);
  });

  test("that is new and waits is given up after five minutes; an older one waits as long as it takes", async () => {
    const stage = new Stage();
    const [anna, bert] = await stage.stable(2, [{ rebalanceTimeoutMs: 900_000 }]) as [string, string];
    const carl = await stage.joinTwice({ clientId: "carl" });
    const again = await stage.join({ memberId: anna, rebalanceTimeoutMs: 900_000 });
    let waited = 0;
    for (; waited < NEW_MEMBER_MS; waited += SESSION_MS / 2) {
      expect(carl.join.isThere).toBe(false);
      await stage.heartbeat(bert, 1);
      await stage.advance(SESSION_MS / 2);
    }
    expect(carl.join.value).toMatchObject({ errorCode: UNKNOWN_MEMBER_ID, memberId: "" });
    expect(again.isThere).toBe(false);
    expect(stage.state.members.has(carl.id)).toBe(false);
  });

  test("that leaves as the last one leaves an empty generation behind, which is stored before the answer", async () => {
    const stage = new Stage();
    const [anna] = await stage.stable(1) as [string];
    stage.holdsWrites = true;
    let answered = false;
    const leaving = stage.leave(anna).then((answer) => {
      answered = true;
      return answer;
    });
    await settle();
    expect(answered).toBe(false);
    await stage.release();
    expect(await leaving).toEqual({
      errorCode: NONE, members: [{ memberId: anna, groupInstanceId: null, errorCode: NONE }],
    });
    expect(stage.state).toMatchObject({ phase: "Empty", generation: 2, protocolType: "consumer", leaderId: null });
    expect(lastValue(stage)).toMatchObject({
      generation: 2, protocolType: "consumer", protocol: null, leader: null, members: [],
      currentStateTimestamp: stage.clock.now,
    });
    expect(stage.classic.timerCount).toBe(0);
  });

  test("that joins twice is answered once with the generation; the request before is given up", async () => {
    const stage = new Stage();
    const { id, join } = await stage.joinTwice();
    const again = await stage.join({ memberId: id });
    expect(join.value.errorCode).toBe(UNKNOWN_MEMBER_ID);
    await stage.advance(2 * DELAY_MS);
    expect(again.value.errorCode).toBe(NONE);
  });
});

describe("a member that joins again", () => {
  const changed = { protocols: [protocol("range", ["t", "u"])] };

  test("unchanged, while the assignment is awaited: told the same generation", async () => {
    const stage = new Stage();
    const { id, join } = await stage.joinTwice();
    await stage.advance(DELAY_MS);
    expect((await stage.join({ memberId: id })).value).toEqual(join.value);
    expect(stage.state.generation).toBe(1);
  });

  test("changed, while the assignment is awaited: who waits for it is told to join again", async () => {
    const stage = new Stage();
    const anna = await stage.joinTwice();
    const bert = await stage.joinTwice();
    await stage.advance(2 * DELAY_MS);
    const waiting = await stage.sync(bert.id, 1);
    const again = await stage.join({ memberId: anna.id, ...changed });
    expect(waiting.value.errorCode).toBe(REBALANCE_IN_PROGRESS);
    expect(again.isThere).toBe(false);
    await stage.join({ memberId: bert.id });
    expect(again.value.generationId).toBe(2);
  });

  test("in a stable group: unchanged followers are told the generation, all others cause a rebalance", async () => {
    const stage = new Stage();
    const [anna, bert] = await stage.stable(2) as [string, string];
    expect((await stage.join({ memberId: bert })).value).toMatchObject({ generationId: 1, members: [], leader: anna });
    expect(stage.state.phase).toBe("Stable");
    await stage.join({ memberId: anna });
    expect(stage.state.phase).toBe("PreparingRebalance");
    await stage.join({ memberId: bert });
    expect(stage.state.phase).toBe("CompletingRebalance");
    await stage.sync(anna, 2);
    await stage.join({ memberId: bert, ...changed });
    expect(stage.state.phase).toBe("PreparingRebalance");
  });
});

describe("protocols", () => {
  test("the most votes win among those that all support", async () => {
    const stage = new Stage();
    const names = (...all: string[]) => ({ protocols: all.map((name) => protocol(name)) });
    await stage.stable(3, [names("a", "b", "c"), names("b", "c", "a"), names("c", "b", "d")]);
    expect(stage.state.protocolName).toBe("b");
    expect((await stage.join(names("d", "a"))).value.errorCode).toBe(INCONSISTENT_GROUP_PROTOCOL);
    expect((await stage.join({ protocolType: "connect" })).value.errorCode).toBe(INCONSISTENT_GROUP_PROTOCOL);
    expect((await stage.join(names("d", "c"))).value.errorCode).toBe(MEMBER_ID_REQUIRED);
  });

  test("subscriptions that cannot be read leave the group subscribed to anything", async () => {
    const stage = new Stage();
    await stage.stable(2, [{}, { protocols: [{ name: "range", metadata: new Uint8Array([0, 0, 0xff]) }] }]);
    const group = stage.classic.find(GROUP)!;
    expect(stage.state.subscribedTopics).toBeNull();
    expect(group.isSubscribedTo("anything")).toBe(true);
    const connect = new Stage();
    await connect.stable(1, [{ protocolType: "connect", protocols: [{ name: "x", metadata: new Uint8Array(0) }] }]);
    expect(connect.classic.find(GROUP)!.isSubscribedTo("anything")).toBe(false);
  });

  test("a SyncGroup of another protocol, generation or member is refused", async () => {
    const stage = new Stage();
    const [anna] = await stage.stable(1) as [string];
    const code = async (...args: Parameters<Stage["sync"]>) => (await stage.sync(...args)).value.errorCode;
    expect(await code(anna, 1, {}, { protocolType: "consumer", protocolName: "range" })).toBe(NONE);
    expect(await code(anna, 1, {}, { protocolType: "connect", protocolName: "range" })).toBe(INCONSISTENT_GROUP_PROTOCOL);
    expect(await code(anna, 1, {}, { protocolType: "consumer", protocolName: "x" })).toBe(INCONSISTENT_GROUP_PROTOCOL);
    expect(await code(anna, 0)).toBe(ILLEGAL_GENERATION);
    expect(await code("nobody", 1)).toBe(UNKNOWN_MEMBER_ID);
    await stage.join({ memberId: anna });
    await stage.joinTwice();
    expect(await code(anna, 2)).toBe(REBALANCE_IN_PROGRESS);
  });
});

describe("the assignment", () => {
  test("is stored before anybody is told, and who is left out has none", async () => {
    const stage = new Stage();
    const anna = await stage.joinTwice({ clientId: "anna" });
    const bert = await stage.joinTwice({ clientId: "bert" });
    await stage.advance(2 * DELAY_MS);
    stage.holdsWrites = true;
    const leader = await stage.sync(anna.id, 1, { [anna.id]: "x", nobody: "y" });
    const follower = await stage.sync(bert.id, 1);
    expect([leader.isThere, follower.isThere, stage.state.phase]).toEqual([false, false, "CompletingRebalance"]);
    await stage.release();
    expect(textOf(leader.value.assignment)).toBe("x");
    expect(follower.value.assignment.length).toBe(0);
    expect(lastValue(stage)).toMatchObject({
      generation: 1, protocol: "range", protocolType: "consumer", leader: anna.id,
      members: [
        { memberId: anna.id, clientId: "anna", clientHost: "/127.0.0.1", sessionTimeout: SESSION_MS, rebalanceTimeout: REBALANCE_MS },
        { memberId: bert.id, clientId: "bert" },
      ],
    });
    // Kafka 4.3 writes version 3.
    expect([...stage.log.at(-1)!.value!.subarray(0, 2)]).toEqual([0, 3]);
  });

  test("that cannot be stored leads to an error and a rebalance", async () => {
    const stage = new Stage();
    const { id } = await stage.joinTwice();
    await stage.advance(DELAY_MS);
    stage.refusal = ErrorCode.MESSAGE_TOO_LARGE;
    const sync = await stage.sync(id, 1, { [id]: "x" });
    expect(sync.value.errorCode).toBe(UNKNOWN_SERVER_ERROR);
    expect(stage.state.phase).toBe("PreparingRebalance");
    stage.refusal = null;
    expect((await stage.join({ memberId: id })).value.generationId).toBe(2);
  });

  test("of a generation that is over by the time it is stored changes nothing", async () => {
    const stage = new Stage();
    const anna = await stage.joinTwice();
    await stage.advance(DELAY_MS);
    stage.holdsWrites = true;
    const leader = await stage.sync(anna.id, 1, { [anna.id]: "old" });
    const bert = await stage.joinTwice();
    expect(leader.value.errorCode).toBe(REBALANCE_IN_PROGRESS);
    await stage.join({ memberId: anna.id });
    expect(bert.join.value.generationId).toBe(2);
    await stage.release();
    expect(stage.state.phase).toBe("CompletingRebalance");
    expect(stage.state.members.get(anna.id)!.assignment.length).toBe(0);
  });
});

describe("a static member", () => {
  const instance = { groupInstanceId: "i1", clientId: "s" };

  test("that comes back to a stable group takes its place without a rebalance", async () => {
    const stage = new Stage();
    const [leader, old] = await stage.stable(2, [{}, instance]) as [string, string];
    expect(old).toStartWith("i1-");
    const back = (await stage.join(instance)).value;
    expect(back).toMatchObject({ errorCode: NONE, generationId: 1, leader, skipAssignment: false, members: [] });
    expect(back.memberId).not.toBe(old);
    expect(stage.state).toMatchObject({ phase: "Stable", generation: 1 });
    const sync = await stage.sync(back.memberId, 1);
    expect(textOf(sync.value.assignment)).toBe("a1");
    expect(lastValue(stage)!.members.map(({ memberId }) => memberId)).toContain(back.memberId);
    expect(await stage.heartbeat(old, 1, "i1")).toBe(FENCED_INSTANCE_ID);
    expect((await stage.sync(old, 1, {}, { groupInstanceId: "i1" })).value.errorCode).toBe(FENCED_INSTANCE_ID);
    expect((await stage.join({ ...instance, memberId: old })).value.errorCode).toBe(FENCED_INSTANCE_ID);
    expect(await stage.heartbeat(old, 1)).toBe(UNKNOWN_MEMBER_ID);
    expect(await stage.heartbeat(back.memberId, 1, "i1")).toBe(NONE);
    expect((await stage.leave({ memberId: old, groupInstanceId: "i1" })).members[0]!.errorCode).toBe(FENCED_INSTANCE_ID);
  });

  test("that allows no time for a rebalance is waited for a second at a time, not all the time", async () => {
    const clock = new ManualClock();
    const stage = new Stage({}, [], clock);
    await stage.stable(2, [{ ...instance, rebalanceTimeoutMs: 0 }, { groupInstanceId: "i2" }]);
    let timers = 0;
    const after = clock.after.bind(clock);
    clock.after = (delayMs, action) => {
      if (++timers > 100) throw new Error("a timer turns in circles");
      return after(delayMs, action);
    };
    await stage.leave({ groupInstanceId: "i2" });
    await stage.advance(SESSION_MS / 2);
    expect(stage.state.phase).toBe("PreparingRebalance");
    expect(timers).toBeLessThan(SESSION_MS / 1000);
  });

  test("that leads and comes back is told to skip the assignment, or does not learn that it leads", async () => {
    const stage = new Stage();
    const [old] = await stage.stable(2, [instance]) as [string, string];
    const v9 = (await stage.join(instance)).value;
    expect(v9).toMatchObject({ skipAssignment: true, leader: v9.memberId });
    expect(v9.members.length).toBe(2);
    expect(v9.leader).not.toBe(old);
    const v8 = (await stage.join({ ...instance, apiVersion: 8 })).value;
    expect(v8).toMatchObject({ skipAssignment: false, leader: v9.memberId, members: [] });
    expect(stage.state.leaderId).toBe(v8.memberId);
  });

  test("that comes back with a change of the elected protocol causes a rebalance", async () => {
    const stage = new Stage();
    const both = { protocols: [protocol("range"), protocol("sticky")] };
    const turned = { protocols: [protocol("sticky"), protocol("range")] };
    await stage.stable(1, [{ ...instance, ...both }]);
    const back = (await stage.join({ ...instance, ...turned })).value;
    expect(back).toMatchObject({ errorCode: NONE, generationId: 2, protocolName: "sticky" });
  });

  test("that comes back while the assignment is awaited causes a rebalance and fences its former self", async () => {
    const stage = new Stage();
    const anna = await stage.joinTwice();
    const old = await stage.join(instance);
    await stage.advance(2 * DELAY_MS);
    const waiting = await stage.sync(old.value.memberId, 1);
    const back = await stage.join(instance);
    expect(waiting.value.errorCode).toBe(FENCED_INSTANCE_ID);
    expect(stage.state.phase).toBe("PreparingRebalance");
    await stage.join({ memberId: anna.id });
    expect(back.value.generationId).toBe(2);
  });

  test("that comes back while others gather fences its former self, which waits", async () => {
    const stage = new Stage();
    const old = await stage.join(instance);
    const back = await stage.join(instance);
    expect(old.value).toMatchObject({ errorCode: FENCED_INSTANCE_ID, members: [] });
    await stage.advance(2 * DELAY_MS);
    expect(back.value.errorCode).toBe(NONE);
    expect(stage.state.members.size).toBe(1);
  });

  test("keeps its place while it is away, until its session ends", async () => {
    const stage = new Stage();
    const [anna] = await stage.stable(2, [{}, { ...instance, sessionTimeoutMs: 200_000 }]) as [string, string];
    const again = await stage.join({ memberId: anna });
    await stage.advance(REBALANCE_MS);
    expect(again.value.generationId).toBe(2);
    expect(stage.state.members.size).toBe(2);
    await stage.sync(anna, 2);
    for (let waited = 0; waited < REBALANCE_MS && stage.state.members.size === 2; waited += SESSION_MS / 2) {
      await stage.heartbeat(anna, 2);
      await stage.advance(SESSION_MS / 2);
    }
    // It never asked for its assignment.
    expect([...stage.state.members.keys()]).toEqual([anna]);
  });

  test("alone is waited for again and again, until its session ends", async () => {
    const stage = new Stage();
    const [anna] = await stage.stable(2, [{}, { ...instance, sessionTimeoutMs: 150_000 }]) as [string, string];
    await stage.leave(anna);
    await stage.advance(2 * REBALANCE_MS);
    expect(stage.state).toMatchObject({ phase: "PreparingRebalance", generation: 1 });
    await stage.advance(150_000 - 2 * REBALANCE_MS);
    expect(stage.state).toMatchObject({ phase: "Empty", generation: 2 });
    expect(stage.classic.timerCount).toBe(0);
  });

  test("can be removed by its instance id alone", async () => {
    const stage = new Stage();
    const [anna] = await stage.stable(2, [{}, instance]) as [string, string];
    const answer = await stage.leave({ groupInstanceId: "i1" }, { groupInstanceId: "i2" }, {}, "nobody");
    expect(answer.members.map(({ errorCode }) => errorCode)).toEqual([
      NONE, UNKNOWN_MEMBER_ID, UNKNOWN_MEMBER_ID, UNKNOWN_MEMBER_ID,
    ]);
    expect([...stage.state.members.keys()]).toEqual([anna]);
  });

  test("whose new id cannot be stored keeps the old one", async () => {
    const stage = new Stage();
    const [, old] = await stage.stable(2, [{}, instance]) as [string, string];
    stage.refusal = ErrorCode.MESSAGE_TOO_LARGE;
    const back = (await stage.join({ ...instance, sessionTimeoutMs: 7_000 })).value;
    expect(back).toMatchObject({ errorCode: UNKNOWN_SERVER_ERROR, memberId: "" });
    expect(stage.state.statics.get("i1")).toBe(old);
    expect(stage.state.members.get(old)!.sessionTimeoutMs).toBe(SESSION_MS);
    expect(await stage.heartbeat(old, 1, "i1")).toBe(NONE);
  });

  test("whose new id is being stored when a rebalance begins is answered with the others", async () => {
    const stage = new Stage();
    const [leader] = await stage.stable(2, [{}, instance]) as [string, string];
    stage.holdsWrites = true;
    const back = await stage.join(instance);
    await stage.join({ memberId: leader });
    expect(back.value).toMatchObject({ errorCode: NONE, generationId: 2 });
    await stage.release();
    expect(back.answers).toBe(1);
  });

  test("whose new id is stored while others still gather waits with them", async () => {
    const stage = new Stage();
    const [leader, third] = await stage.stable(3, [{}, {}, instance]) as [string, string];
    stage.holdsWrites = true;
    const back = await stage.join(instance);
    await stage.join({ memberId: leader });
    await stage.release();
    expect(back.isThere).toBe(false);
    await stage.join({ memberId: third });
    expect(back.value).toMatchObject({ errorCode: NONE, generationId: 2 });
  });

  test("whose new id turns out to be lost after a rebalance keeps it: the next record has it", async () => {
    const stage = new Stage();
    const [leader] = await stage.stable(2, [{}, instance]) as [string, string];
    stage.holdsWrites = true;
    const back = await stage.join(instance);
    await stage.join({ memberId: leader });
    await stage.release(new KafkaError(ErrorCode.MESSAGE_TOO_LARGE, "too large"));
    expect(back.answers).toBe(1);
    expect(stage.state.statics.get("i1")).toBe(back.value.memberId);
  });
});

describe("the size of a group", () => {
  const small = { "group.max.size": "2" };

  test("turns new members away, and not those who are in it", async () => {
    const stage = new Stage(small);
    const [anna] = await stage.stable(2) as [string, string];
    expect((await stage.join()).value).toMatchObject({ errorCode: GROUP_MAX_SIZE_REACHED, memberId: "" });
    await stage.join({ memberId: anna });
    expect(stage.state.phase).toBe("PreparingRebalance");
    // While members gather, those who have come count.
    expect((await stage.join()).value.errorCode).toBe(MEMBER_ID_REQUIRED);
  });

  test("turns away the last to join again when it shrank over a restart", async () => {
    const before = new Stage();
    const [anna, bert, carl] = await before.stable(3) as [string, string, string];
    const stage = before.restarted(small);
    expect(stage.state.phase).toBe("PreparingRebalance");
    const joins = [await stage.join({ memberId: anna }), await stage.join({ memberId: carl })];
    const late = (await stage.join({ memberId: bert })).value;
    expect(late).toMatchObject({ errorCode: GROUP_MAX_SIZE_REACHED, memberId: "" });
    await stage.advance(REBALANCE_MS);
    expect(joins.map((join) => join.value.generationId)).toEqual([2, 2]);
  });

  /**
   * They count for nothing, so there may be any number of them: a client that never comes back, and tries on.
   * If each cost the others something, so many would take minutes.
   */
  test("ids that were given out cost the next one nothing", async () => {
    const stage = new Stage();
    const ids: string[] = [];
    for (let index = 0; index < 30_000; index++) ids.push((await stage.classic.join(joinRequest({}))).memberId);
    for (const memberId of ids) expect((await stage.leave(memberId)).members[0]!.errorCode).toBe(NONE);
    expect(stage.classic.timerCount).toBe(0);
  }, 45_000);
});

describe("a restart", () => {
  test("after which nobody comes back empties the group in one step", async () => {
    const stage = new Stage();
    await stage.stable(50);
    const again = stage.restarted();
    const group = again.classic.find(GROUP)!;
    let steps = 0;
    const replaceState = group.replaceState.bind(group);
    group.replaceState = (state) => {
      steps++;
      replaceState(state);
    };
    await again.advance(SESSION_MS);
    expect([again.state.phase, again.state.members.size, again.classic.timerCount]).toEqual(["Empty", 0, 0]);
    expect(steps).toBe(2); // and one when that is stored
  });

  test("finds the group stable; members go on with their generation, and have a whole session for it", async () => {
    const before = new Stage();
    const [anna, bert] = await before.stable(2, [{}, { groupInstanceId: "i1" }]) as [string, string];
    const stage = before.restarted();
    expect(stage.state).toMatchObject({ phase: "Stable", generation: 1, leaderId: anna, protocolName: "range" });
    await stage.advance(SESSION_MS - 1);
    expect(await stage.heartbeat(anna, 1)).toBe(NONE);
    expect(await stage.heartbeat(bert, 1, "i1")).toBe(NONE);
    expect(textOf((await stage.sync(bert, 1)).value.assignment)).toBe("a1");
    expect(stage.classic.find(GROUP)!.isSubscribedTo("t")).toBe(true);
    await stage.advance(SESSION_MS);
    expect(stage.state).toMatchObject({ phase: "Empty", generation: 2 });
  });

  test("to which nobody comes back leaves the group empty when the sessions have ended", async () => {
    const before = new Stage();
    await before.stable(2);
    const stage = before.restarted();
    await stage.advance(SESSION_MS - 1);
    expect(stage.state.phase).toBe("Stable");
    await stage.advance(1);
    expect(stage.state).toMatchObject({ phase: "Empty", generation: 2 });
  });

  test("forgets a rebalance under way: members join again into the generation after the stored one", async () => {
    const before = new Stage();
    const [anna] = await before.stable(1) as [string];
    await before.joinTwice();
    const stage = before.restarted();
    expect(stage.state).toMatchObject({ phase: "Stable", generation: 1 });
    expect((await stage.join({ memberId: anna })).value.generationId).toBe(2);
  });

  test("finds an empty group empty, with the time it became so", async () => {
    const before = new Stage();
    const [anna] = await before.stable(1) as [string];
    await before.leave(anna);
    const emptiedAt = before.clock.now;
    before.clock.advance(5_000);
    const stage = before.restarted();
    expect(stage.state).toMatchObject({ phase: "Empty", generation: 2, changedAtMs: emptiedAt });
    expect(stage.classic.find(GROUP)!.offsetExpiryStartMs(1)).toBe(emptiedAt);
  });
});

describe("bytes of a request or a record", () => {
  test("are copied: what they lay in is used again", async () => {
    const stage = new Stage({ "group.initial.rebalance.delay.ms": "0" });
    const request = { protocols: [protocol("range")], apiVersion: 0 };
    const join = await stage.join(request);
    request.protocols[0]!.metadata.fill(9);
    await stage.advance(0);
    const { memberId, generationId, members } = join.value;
    expect(members[0]!.metadata).toEqual(protocol("range").metadata);
    const assignment = bytesOf("mine");
    const names = { groupId: GROUP, groupInstanceId: null, protocolType: null, protocolName: null };
    const assignments = [{ memberId, assignment }];
    const synced = stage.classic.sync({ ...names, memberId, generationId, assignments });
    assignment.fill(9);
    expect(textOf((await synced).assignment)).toBe("mine");

    const value = lastValue(stage)!;
    stage.classic.replay({ group: GROUP }, value);
    value.members[0]!.subscription.fill(9);
    value.members[0]!.assignment.fill(9);
    const [member] = stage.state.members.values();
    expect(member!.protocols).toEqual([protocol("range")]);
    expect(textOf(member!.assignment)).toBe("mine");
  });
});

describe("the end of the shard", () => {
  test("answers whoever waits NOT_COORDINATOR, and stops every timer", async () => {
    const stage = new Stage();
    const [anna] = await stage.stable(1) as [string];
    const bert = await stage.joinTwice();
    await stage.join({ groupId: "second", apiVersion: 0 });
    stage.classic.unloaded();
    await settle();
    expect(bert.join.value.errorCode).toBe(NOT_COORDINATOR);
    expect(stage.classic.waitingCount).toBe(0);
    expect([stage.classic.timerCount, stage.clock.timerCount]).toEqual([0, 0]);
    expect(await stage.heartbeat(anna, 1).catch((error: KafkaError) => error.errorCode)).toBe(NOT_COORDINATOR);
  });

  test("while an assignment is being stored answers once", async () => {
    const stage = new Stage();
    const { id } = await stage.joinTwice();
    await stage.advance(DELAY_MS);
    stage.holdsWrites = true;
    const sync = await stage.sync(id, 1, { [id]: "x" });
    stage.classic.unloaded();
    await stage.release(new KafkaError(NOT_COORDINATOR, "the disk is gone"));
    expect(sync.value.errorCode).toBe(NOT_COORDINATOR);
    expect(sync.answers).toBe(1);
  });

  test("of a group, by a tombstone, tells its members to join again", async () => {
    const stage = new Stage();
    await stage.stable(1);
    const bert = await stage.joinTwice();
    stage.classic.replay({ group: GROUP }, null);
    await settle();
    expect(bert.join.value.errorCode).toBe(REBALANCE_IN_PROGRESS);
    expect(stage.groups.size).toBe(0);
    expect(stage.clock.timerCount).toBe(0);
  });
});
