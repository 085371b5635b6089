/** Stories of groups of the consumer protocol, told with a clock that the test moves. */
import { describe, expect, test } from "bun:test";
import { ErrorCode } from "../../../../../../engine/core/model/error_code.ts";
import { REBALANCE_MS, SESSION_MS, Stage, contentOf } from "../../../../../support/group/consumer/stage.ts";

const HEARTBEAT_MS = 5_000;

function stageWith(topics: Record<string, number>, settings: Record<string, string> = {}): Stage {
  const stage = new Stage(settings);
  for (const [name, count] of Object.entries(topics)) stage.topics.set(name, count);
  return stage;
}

describe("joining", () => {
  test("the first member gets everything, at once", async () => {
    const stage = stageWith({ a: 3 });
    const answer = await stage.join("m1", ["a"]);
    expect(answer).toMatchObject({ memberId: "m1", memberEpoch: 2, heartbeatIntervalMs: HEARTBEAT_MS });
    expect(stage.named(answer.assignment)).toEqual({ a: [0, 1, 2] });
    expect(stage.group.stateName).toBe("Stable");
  });

  test("a second one waits for what the first gives up, step by step", async () => {
    const stage = stageWith({ a: 4 });
    await stage.join("m1", ["a"]);
    const late = await stage.join("m2", ["a"]);
    expect(late.memberEpoch).toBe(3);
    expect(stage.named(late.assignment)).toEqual({});
    expect(stage.group.stateName).toBe("Reconciling");
    // The first is told to keep half; it stays at its epoch until it says so.
    const told = await stage.heartbeat({ memberId: "m1", memberEpoch: 2 });
    expect([told.memberEpoch, stage.named(told.assignment)]).toEqual([2, { a: [0, 1] }]);
    expect((await stage.heartbeat({ memberId: "m2", memberEpoch: 3 })).assignment).toBeNull();
    const freed = await stage.heartbeat({ memberId: "m1", memberEpoch: 2, owned: stage.listed({ a: [0, 1] }) });
    expect([freed.memberEpoch, freed.assignment]).toEqual([3, null]);
    const gets = await stage.heartbeat({ memberId: "m2", memberEpoch: 3 });
    expect(stage.named(gets.assignment)).toEqual({ a: [2, 3] });
    expect(stage.group.stateName).toBe("Stable");
  });

  test("topics that do not exist yet are part of the subscription", async () => {
    const stage = stageWith({});
    expect(stage.named((await stage.join("m1", ["later"])).assignment)).toEqual({});
    stage.topics.set("later", 2);
    const answer = await stage.heartbeat({ memberId: "m1", memberEpoch: 2 });
    expect([answer.memberEpoch, stage.named(answer.assignment)]).toEqual([3, { later: [0, 1] }]);
    stage.topics.set("later", 3);
    expect(stage.named((await stage.heartbeat({ memberId: "m1", memberEpoch: 3 })).assignment)).toEqual({ later: [0, 1, 2] });
    stage.topics.set("other", 3);
    expect((await stage.heartbeat({ memberId: "m1", memberEpoch: 4 })).memberEpoch).toBe(4);
    stage.topics.delete("later");
    const gone = await stage.heartbeat({ memberId: "m1", memberEpoch: 4 });
    expect([gone.memberEpoch, stage.named(gone.assignment)]).toEqual([4, {}]);
  });

  test("an assignment is held back for the interval after the last", async () => {
    const stage = stageWith({ a: 2 }, { "group.consumer.assignment.interval.ms": "1000" });
    await stage.join("m1", ["a"]);
    const late = await stage.join("m2", ["a"]);
    expect([late.memberEpoch, stage.group.epoch, stage.group.targetEpoch]).toEqual([2, 3, 2]);
    expect(stage.group.stateName).toBe("Assigning");
    await stage.advance(999);
    await stage.heartbeat({ memberId: "m2", memberEpoch: 2 });
    expect(stage.group.targetEpoch).toBe(2);
    await stage.advance(1);
    await stage.heartbeat({ memberId: "m2", memberEpoch: 2 });
    expect(stage.group.targetEpoch).toBe(3);
  });

  test("a member without an id is given one, before version 1", async () => {
    const stage = stageWith({ a: 1 });
    const { memberId } = await stage.join("", ["a"], { apiVersion: 0 });
    expect(memberId).toMatch(/^[A-Za-z0-9_-]{22}$/);
    expect(await stage.refusal({ memberId: "", memberEpoch: 0, apiVersion: 1 })).toBe("INVALID_REQUEST");
  });

  test("assignors that are not there leave Kafka's own", async () => {
    const stage = stageWith({ a: 1 }, { "group.consumer.assignors": "org.example.Best" });
    await stage.join("m1", ["a"]);
    expect(stage.consumer.describe(stage.group).assignorName).toBe("uniform");
  });

  test("most members' assignor is used", async () => {
    const stage = stageWith({ a: 2, b: 2 });
    await stage.join("m1", ["a", "b"], { assignor: "range" });
    await stage.join("m2", ["a", "b"], { assignor: "range" });
    await stage.join("m3", ["a", "b"]);
    expect(stage.consumer.describe(stage.group).assignorName).toBe("range");
    expect(stage.named([...stage.group.targetOf("m3")].map(([topicId, p]) => ({ topicId, partitions: [...p] })))).toEqual({});
  });
});

describe("refusals", () => {
  const joining = { rebalanceTimeoutMs: REBALANCE_MS, owned: [], topicNames: ["a"] };
  const cases: [string, string, Parameters<Stage["refusal"]>[0]][] = [
    ["no group id", "INVALID_REQUEST", { ...joining, groupId: " ", memberId: "m" }],
    ["no member id", "INVALID_REQUEST", { ...joining }],
    ["an empty instance id", "INVALID_REQUEST", { ...joining, memberId: "m", instanceId: "" }],
    ["an empty rack", "INVALID_REQUEST", { ...joining, memberId: "m", rackId: "" }],
    ["no rebalance timeout", "INVALID_REQUEST", { ...joining, memberId: "m", rebalanceTimeoutMs: -1 }],
    ["partitions owned by who joins", "INVALID_REQUEST", { ...joining, memberId: "m", owned: null }],
    ["no subscription", "INVALID_REQUEST", { ...joining, memberId: "m", topicNames: null }],
    ["a strange epoch", "INVALID_REQUEST", { memberId: "m", memberEpoch: -3 }],
    ["a pause without an instance id", "INVALID_REQUEST", { memberId: "m", memberEpoch: -2 }],
    ["an assignor that is not there", "UNSUPPORTED_ASSIGNOR", { ...joining, memberId: "m", assignor: "best" }],
    ["a group that is not there", "GROUP_ID_NOT_FOUND", { memberId: "m", memberEpoch: 1 }],
    ["leaving a group that is not there", "GROUP_ID_NOT_FOUND", { memberId: "m", memberEpoch: -1 }],
    ["a pattern that is none", "INVALID_REGULAR_EXPRESSION", { ...joining, memberId: "m", topicRegex: "a[" }],
    ["a pattern that looks back", "INVALID_REGULAR_EXPRESSION", { ...joining, memberId: "m", topicRegex: "(a)\\1" }],
    ["a pattern that is huge", "INVALID_REGULAR_EXPRESSION", { ...joining, memberId: "m", topicRegex: "(.{1,10}b?){300}" }],
  ];
  for (const [what, code, request] of cases) {
    test(what, async () => expect(await stageWith({ a: 1 }).refusal(request)).toBe(code));
  }

  test("nothing is left of what was refused", async () => {
    const stage = stageWith({ a: 1 });
    await stage.refusal({ ...joining, memberId: "m", topicRegex: "a[" });
    expect([stage.log.length, stage.groups.size, stage.consumer.timerCount]).toEqual([0, 0, 0]);
  });

  test("a full group takes nobody new", async () => {
    const stage = stageWith({ a: 1 }, { "group.consumer.max.size": "1" });
    await stage.join("m1", ["a"]);
    expect(await stage.refusal({ ...joining, memberId: "m2" })).toBe("GROUP_MAX_SIZE_REACHED");
    expect(await stage.refusal({ ...joining, memberId: "m1" })).toBe("");
  });

  test("epochs: ahead, behind, and one behind after a lost answer", async () => {
    const stage = stageWith({ a: 2 });
    await stage.join("m1", ["a"]);
    stage.topics.set("a", 3);
    await stage.heartbeat({ memberId: "m1", memberEpoch: 2 }); // the answer with epoch 3 is lost
    const one = { memberId: "m1", memberEpoch: 2 };
    expect(await stage.refusal(one)).toBe("FENCED_MEMBER_EPOCH");
    expect(await stage.refusal({ ...one, owned: stage.listed({ a: [7] }) })).toBe("FENCED_MEMBER_EPOCH");
    expect(await stage.refusal({ ...one, memberEpoch: 9 })).toBe("FENCED_MEMBER_EPOCH");
    expect(await stage.refusal({ ...one, memberEpoch: 1, owned: [] })).toBe("FENCED_MEMBER_EPOCH");
    expect(await stage.refusal({ memberId: "m2", memberEpoch: 2 })).toBe("UNKNOWN_MEMBER_ID");
    const again = { ...one, owned: stage.listed({ a: [0, 1] }), topicNames: ["a"], rebalanceTimeoutMs: REBALANCE_MS };
    const answer = await stage.heartbeat(again);
    expect([answer.memberEpoch, stage.named(answer.assignment)]).toEqual([3, { a: [0, 1, 2] }]);
  });
});

describe("leaving", () => {
  test("what a member had is free for others; the last one leaves an empty group", async () => {
    const stage = stageWith({ a: 2 });
    await stage.join("m1", ["a"]);
    await stage.join("m2", ["a"]);
    expect(await stage.heartbeat({ memberId: "m1", memberEpoch: -1 })).toMatchObject({ memberId: "m1", memberEpoch: -1 });
    const { assignment } = await stage.heartbeat({ memberId: "m2", memberEpoch: 3 });
    expect(stage.named(assignment)).toEqual({ a: [0, 1] });
    await stage.heartbeat({ memberId: "m2", memberEpoch: -1 });
    expect([stage.group.stateName, stage.group.isEmpty, stage.consumer.timerCount]).toEqual(["Empty", true, 0]);
    expect(stage.group.judgeDelete()).toBe(ErrorCode.NONE);
  });

  test("a silent member is removed after its session, not before", async () => {
    const stage = stageWith({ a: 2 });
    await stage.join("m1", ["a"]);
    await stage.advance(SESSION_MS - 1);
    await stage.heartbeat({ memberId: "m1", memberEpoch: 2 });
    await stage.advance(SESSION_MS - 1);
    expect(stage.group.members.size).toBe(1);
    await stage.advance(1);
    expect(stage.group.members.size).toBe(0);
    expect(await stage.refusal({ memberId: "m1", memberEpoch: 2 })).toBe("UNKNOWN_MEMBER_ID");
  });

  test("a member that does not give up its partitions is removed after its rebalance time", async () => {
    const stage = stageWith({ a: 2 });
    await stage.join("m1", ["a"], { rebalanceTimeoutMs: 12_000 });
    await stage.join("m2", ["a"]);
    for (let time = 0; time < 12_000; time += 2_000) {
      await stage.heartbeat({ memberId: "m1", memberEpoch: 2 });
      await stage.heartbeat({ memberId: "m2", memberEpoch: 3 });
      expect([...stage.group.members.keys()]).toContain("m1");
      await stage.advance(2_000);
    }
    expect([...stage.group.members.keys()]).toEqual(["m2"]);
  });

  test("a member that gave them up in time stays", async () => {
    const stage = stageWith({ a: 2 });
    await stage.join("m1", ["a"], { rebalanceTimeoutMs: 12_000 });
    await stage.join("m2", ["a"]);
    await stage.heartbeat({ memberId: "m1", memberEpoch: 2 });
    await stage.heartbeat({ memberId: "m1", memberEpoch: 2, owned: stage.listed({ a: [0] }) });
    await stage.advance(13_000);
    expect(stage.group.members.size).toBe(2);
  });
});

describe("static members", () => {
  const asStatic = { instanceId: "i1" };

  test("leaves for a while, keeps its partitions, comes back under another id", async () => {
    const stage = stageWith({ a: 2 });
    await stage.join("m1", ["a"], asStatic);
    await stage.join("m2", ["a"]);
    await stage.heartbeat({ memberId: "m1", memberEpoch: 2, ...asStatic });
    await stage.heartbeat({ memberId: "m1", memberEpoch: 2, ...asStatic, owned: stage.listed({ a: [0] }) });
    expect(await stage.heartbeat({ memberId: "m1", memberEpoch: -2, ...asStatic })).toMatchObject({ memberEpoch: -2 });
    const { epoch } = stage.group;
    const back = await stage.join("m3", ["a"], asStatic);
    expect([back.memberEpoch, stage.named(back.assignment)]).toEqual([epoch, { a: [0] }]);
    expect([stage.group.epoch, [...stage.group.members.keys()].sort()]).toEqual([epoch, ["m2", "m3"]]);
    expect([...stage.group.targets.keys()].sort()).toEqual(["m2", "m3"]);
    // It may commit all that the one before it had.
    expect(stage.group.member("m3")!.assigned).toEqual(new Map([[stage.topics.idOf("a"), new Map([[0, 0]])]]));
    expect(await stage.refusal({ memberId: "m1", memberEpoch: epoch, ...asStatic })).toBe("FENCED_INSTANCE_ID");
    expect(await stage.refusal({ memberId: "m1", memberEpoch: -1, ...asStatic })).toBe("FENCED_INSTANCE_ID");
    expect(await stage.refusal({ memberId: "m1", memberEpoch: -1, instanceId: "i9" })).toBe("UNKNOWN_MEMBER_ID");
  });

  test("keeps its partitions though it comes back wanting more", async () => {
    const stage = stageWith({ a: 5 });
    await stage.join("m1", ["a"], asStatic);
    await stage.join("m2", ["a"]);
    await stage.join("m4", ["a"]);
    const had = stage.group.targetOf("m1");
    await stage.heartbeat({ memberId: "m1", memberEpoch: -2, ...asStatic });
    await stage.join("m3", ["a", "absent"], asStatic);
    const a = stage.topics.idOf("a");
    expect(stage.group.targetOf("m3").get(a)).toEqual(had.get(a)!);
    expect(had.get(a)!.size).toBe(2);
  });

  test("its place is not given away while it is there, and is once its session ends", async () => {
    const stage = stageWith({ a: 1 });
    await stage.join("m1", ["a"], asStatic);
    const other = { memberId: "m2", memberEpoch: 0, topicNames: ["a"], rebalanceTimeoutMs: 1, owned: [], ...asStatic };
    expect(await stage.refusal(other)).toBe("UNRELEASED_INSTANCE_ID");
    await stage.advance(SESSION_MS);
    expect(await stage.refusal(other)).toBe("");
  });

  test("one that does not come back is removed after its session", async () => {
    const stage = stageWith({ a: 1 });
    await stage.join("m1", ["a"], asStatic);
    await stage.heartbeat({ memberId: "m1", memberEpoch: -2, ...asStatic });
    await stage.advance(SESSION_MS);
    expect(stage.group.isEmpty).toBe(true);
  });
});

describe("a static member that is away", () => {
  test("keeps its place though it left in the middle of a rebalance", async () => {
    const stage = stageWith({ a: 2 });
    const own = { memberId: "m1", instanceId: "i1" };
    await stage.join("m1", ["a"], { instanceId: "i1", rebalanceTimeoutMs: 12_000 });
    await stage.join("m2", ["a"]);
    await stage.heartbeat({ ...own, memberEpoch: 2 });
    await stage.heartbeat({ ...own, memberEpoch: -2 });
    await stage.advance(13_000);
    expect(stage.group.member("m1")!.epoch).toBe(-2);
  });

  test("does not hide from others that topics changed", async () => {
    const stage = stageWith({ a: 2 });
    await stage.join("m1", ["a"], { instanceId: "i1" });
    await stage.join("m2", ["a"]);
    const { epoch } = stage.group;
    stage.topics.set("a", 4);
    await stage.heartbeat({ memberId: "m1", memberEpoch: -2, instanceId: "i1" });
    await stage.heartbeat({ memberId: "m2", memberEpoch: 3 });
    expect(stage.group.epoch).toBe(epoch + 1);
  });
});

describe("patterns", () => {
  test("are resolved at once, and with names make one subscription", async () => {
    const stage = stageWith({ apple: 1, pear: 1, plum: 1 });
    const answer = await stage.join("m1", ["plum"], { topicRegex: ".*a.*" });
    expect(stage.named(answer.assignment)).toEqual({ apple: [0], pear: [0], plum: [0] });
    expect(stage.group.isSubscribedTo("apple")).toBe(true);
  });

  test("new topics are found a second after the last look, and old patterns forgotten", async () => {
    const stage = stageWith({ apple: 1 });
    await stage.join("m1", [], { topicRegex: "a.*" });
    await stage.advance(1_001);
    stage.topics.set("avocado", 2);
    const answer = await stage.heartbeat({ memberId: "m1", memberEpoch: 2 });
    expect([answer.memberEpoch, stage.named(answer.assignment)]).toEqual([3, { apple: [0], avocado: [0, 1] }]);
    stage.topics.set("banana", 1);
    const other = await stage.heartbeat({ memberId: "m1", memberEpoch: 3, topicRegex: "b.*" });
    expect(stage.named(other.assignment)).toEqual({});
    expect([...stage.group.resolved.keys()]).toEqual(["b.*"]);
    const given = await stage.heartbeat({ memberId: "m1", memberEpoch: other.memberEpoch, owned: [] });
    expect(stage.named(given.assignment)).toEqual({ banana: [0] });
    const none = await stage.heartbeat({ memberId: "m1", memberEpoch: given.memberEpoch, topicRegex: "" });
    expect([stage.named(none.assignment), stage.group.resolved.size]).toEqual([{}, 0]);
  });

  test("many topics are matched in slices; the assignment follows", async () => {
    const stage = stageWith({});
    for (let index = 0; index < 200; index++) stage.topics.set(`t${index}`, 1);
    const { clock } = stage;
    // Each look at the clock costs a millisecond: a slice ends after a few.
    clock.monotonicMs = () => ++clock.now as never;
    const first = await stage.join("m1", [], { topicRegex: "t.*5" });
    expect(stage.named(first.assignment)).toEqual({});
    expect(stage.group.resolved.size).toBe(0);
    await stage.advance(2000);
    expect(stage.group.resolved.get("t.*5")!.topics.size).toBe(20);
    const { assignment } = await stage.heartbeat({ memberId: "m1", memberEpoch: first.memberEpoch });
    expect(Object.keys(stage.named(assignment)!).length).toBe(20);
  });

  test("the last member of a pattern takes it along", async () => {
    const stage = stageWith({ apple: 1 });
    await stage.join("m1", [], { topicRegex: "a.*" });
    await stage.join("m2", [], { topicRegex: "a.*" });
    await stage.heartbeat({ memberId: "m1", memberEpoch: -1 });
    expect(stage.group.resolved.size).toBe(1);
    await stage.heartbeat({ memberId: "m2", memberEpoch: -1 });
    expect([stage.group.resolved.size, stage.group.isSubscribedTo("apple")]).toEqual([0, false]);
  });
});

describe("a large group", () => {
  const TOPICS = 50;
  const MEMBERS = 250;

  async function large(): Promise<{ stage: Stage; asked: () => number }> {
    const stage = stageWith(Object.fromEntries(Array.from({ length: TOPICS }, (_, index) => [`t${index}`, 1])));
    const { image } = stage.topics;
    let count = 0;
    const topic = (name: string) => {
      count++;
      return image.topic(name);
    };
    Object.defineProperty(stage.topics, "image", { get: () => ({ ...image, topic }) });
    const names = stage.topics.names();
    for (let index = 0; index < MEMBERS; index++) await stage.join(`m${index}`, names);
    return { stage, asked: () => count };
  }

  test("looks once for topics that all are subscribed to", async () => {
    const { asked, stage } = await large();
    const before = asked();
    await stage.join("late", stage.topics.names());
    expect(asked() - before).toBeLessThan(10 * TOPICS);
  });

  /** Counting them takes 20 ms: with each of so many heartbeats that would be minutes. */
  test("pays for its topics when something changes, not with each heartbeat", async () => {
    const stage = stageWith({ t: 1 });
    const names = ["t", ...Array.from({ length: 50_000 }, (_, index) => `none${index}`)];
    const { memberEpoch } = await stage.join("m1", names);
    await stage.heartbeat({ memberId: "m1", memberEpoch });
    const before = stage.topics.lookups;
    expect(before).toBeGreaterThan(50_000);
    for (let beat = 0; beat < 100; beat++) await stage.heartbeat({ memberId: "m1", memberEpoch });
    expect(stage.topics.lookups - before).toBeLessThanOrEqual(100);
  });

  test("of which nobody is heard of after a restart goes in a few steps", async () => {
    const { stage } = await large();
    const again = stage.restarted();
    let batches = 0;
    again.onBatch = () => batches++;
    await again.advance(SESSION_MS);
    expect([again.group.members.size, again.consumer.timerCount, again.clock.timerCount]).toEqual([0, 0, 0]);
    expect(batches).toBe(3);
  });
});

describe("offsets", () => {
  const claim = { memberId: "m1", groupInstanceId: null, epoch: 2, isTransactional: false, apiVersion: 9 };

  test("are taken from a member at its epoch, and of what it had when it is behind", async () => {
    const stage = stageWith({ a: 2 });
    await stage.join("m1", ["a"]);
    const { group } = stage;
    expect(group.judgeOffsetCommit(claim)).toBe(ErrorCode.NONE);
    expect(group.judgeOffsetCommit({ ...claim, apiVersion: 8 })).toBe(ErrorCode.UNSUPPORTED_VERSION);
    expect(group.judgeOffsetCommit({ ...claim, epoch: 3 })).toBe(ErrorCode.STALE_MEMBER_EPOCH);
    expect(group.judgeOffsetCommit({ ...claim, memberId: "m2" })).toBe(ErrorCode.UNKNOWN_MEMBER_ID);
    expect(group.judgeOffsetCommit({ ...claim, memberId: "", epoch: -1 })).toBe(ErrorCode.UNKNOWN_MEMBER_ID);
    expect(group.judgeOffsetCommit({ ...claim, memberId: "", epoch: -1, isTransactional: true })).toBe(ErrorCode.NONE);
    stage.topics.set("a", 3);
    await stage.heartbeat({ memberId: "m1", memberEpoch: 2 });
    const judge = group.judgeOffsetCommit(claim);
    if (typeof judge === "number") throw new Error(`judged as a whole: ${judge}`);
    const id = stage.topics.idOf("a");
    expect([0, 1, 2, 3].map((partition) => judge(id, partition, "a"))).toEqual([
      ErrorCode.NONE, ErrorCode.NONE, ErrorCode.STALE_MEMBER_EPOCH, ErrorCode.STALE_MEMBER_EPOCH,
    ]);
  });

  test("are told to members at their epoch, and to who names nobody", async () => {
    const stage = stageWith({ a: 2 });
    await stage.join("m1", ["a"]);
    const { group } = stage;
    expect(group.judgeOffsetFetch(null, -1)).toBe(ErrorCode.NONE);
    expect(group.judgeOffsetFetch("m1", 2)).toBe(ErrorCode.NONE);
    expect(group.judgeOffsetFetch("m1", 1)).toBe(ErrorCode.STALE_MEMBER_EPOCH);
    expect(group.judgeOffsetFetch("m2", 2)).toBe(ErrorCode.UNKNOWN_MEMBER_ID);
    await stage.heartbeat({ memberId: "m1", memberEpoch: -1 });
    expect(group.judgeOffsetCommit({ ...claim, memberId: "", epoch: -1 })).toBe(ErrorCode.NONE);
  });
});

describe("a restart", () => {
  test("finds members, assignments and patterns, and their time runs on", async () => {
    const stage = stageWith({ a: 2, b: 2 });
    await stage.join("m1", ["a"], { instanceId: "i1" });
    await stage.join("m2", ["a"], { topicRegex: "b", rackId: "r" });
    await stage.heartbeat({ memberId: "m1", memberEpoch: 2, instanceId: "i1" });
    for (const compacted of [false, true]) {
      const again = stage.restarted(compacted);
      expect(contentOf(again.group)).toEqual(contentOf(stage.group));
      const freed = await again.heartbeat({
        memberId: "m1", memberEpoch: 2, instanceId: "i1", owned: again.listed({ a: [0] }),
      });
      expect(freed.memberEpoch).toBe(3);
    }
    const later = stage.restarted();
    await later.advance(SESSION_MS);
    expect(later.group.members.size).toBe(0);
  });

  test("a deleted group leaves nothing", async () => {
    const stage = stageWith({ a: 1 });
    await stage.join("m1", [], { topicRegex: "a" });
    await stage.heartbeat({ memberId: "m1", memberEpoch: -1 });
    const tombstones = stage.group.tombstones();
    const again = new Stage({}, [...stage.log, ...tombstones]);
    expect(again.groups.size).toBe(0);
  });
});
