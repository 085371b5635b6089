/** Static members, changes of the assignor, and groups that become empty. */
import { expect, test } from "bun:test";
import { ErrorCode } from "../../../../../../engine/core/model/error_code.ts";
import { REBALANCE_MS, Stage, classicJoin } from "../../../../../support/group/consumer/stage.ts";

const JOINING = { rebalanceTimeoutMs: REBALANCE_MS, owned: [], topicNames: ["a"] };

function stageWith(settings: Record<string, string> = {}): Stage {
  const stage = new Stage(settings);
  stage.topics.set("a", 3);
  stage.topics.set("b", 3);
  return stage;
}

test("a static member returns to a full group", async () => {
  const stage = stageWith({ "group.consumer.max.size": "1" });
  await stage.join("m1", ["a"], { instanceId: "one" });
  expect(await stage.refusal({ ...JOINING, memberId: "m2", instanceId: "one" })).toBe("UNRELEASED_INSTANCE_ID");
  await stage.heartbeat({ memberId: "m1", memberEpoch: -2, instanceId: "one" });
  expect(await stage.refusal({ ...JOINING, memberId: "m2", instanceId: "two" })).toBe("GROUP_MAX_SIZE_REACHED");
  expect(stage.named((await stage.join("m2", ["a"], { instanceId: "one" })).assignment)).toEqual({ a: [0, 1, 2] });
});

test("a static member of the classic protocol returns to a full group", async () => {
  const stage = stageWith({ "group.consumer.max.size": "2" });
  await stage.join("m1", ["a"]);
  const join = () => stage.consumer.join(stage.group, classicJoin({ groupInstanceId: "one" }, ["a"]));
  await join();
  expect((await join()).errorCode).toBe(ErrorCode.NONE);
  expect(stage.group.memberCount).toBe(2);
});

test("a member that joins again with another instance id frees its former one", async () => {
  const stage = stageWith();
  await stage.join("m1", ["a"], { instanceId: "one" });
  await stage.join("m1", ["a"], { instanceId: "two" });
  expect(await stage.refusal({ ...JOINING, memberId: "m2", instanceId: "one" })).toBe("");
});

test("a member that joins again with an absent member's instance id leaves no partition without a target", async () => {
  const stage = stageWith();
  await stage.join("m1", ["a"], { instanceId: "one" });
  await stage.join("m2", ["a"], { instanceId: "two" });
  await stage.heartbeat({ memberId: "m1", memberEpoch: -2, instanceId: "one" });
  await stage.join("m2", ["a"], { instanceId: "one" });
  expect(stage.group.targetOf("m2").get(stage.topics.idOf("a"))!.size).toBe(3);
});

test("the assignment is computed again when most members ask for another assignor", async () => {
  const stage = stageWith();
  const join = (memberId: string, instanceId: string, assignor: string) =>
    stage.join(memberId, ["a", "b"], { instanceId, assignor });
  await join("m1", "one", "uniform");
  await join("m2", "two", "uniform");
  const { epoch } = stage.group;
  await stage.heartbeat({ memberId: "m1", memberEpoch: -2, instanceId: "one" });
  await join("m3", "one", "range");
  // The default wins a tie.
  expect([stage.group.epoch, stage.consumer.describe(stage.group).assignorName]).toEqual([epoch, "uniform"]);
  await stage.heartbeat({ memberId: "m2", memberEpoch: -2, instanceId: "two" });
  await join("m4", "two", "range");
  expect([stage.group.epoch, stage.group.targetEpoch]).toEqual([epoch + 1, epoch + 1]);
  const [a, b] = stage.group.targetOf("m3").values();
  expect(a).toEqual(b);
});

test("an empty group's target is up to date, and the interval does not delay its next member", async () => {
  const stage = stageWith({ "group.consumer.assignment.interval.ms": "1000" });
  await stage.join("m1", ["a"]);
  await stage.heartbeat({ memberId: "m1", memberEpoch: -1 });
  expect([stage.group.epoch, stage.group.targetEpoch]).toEqual([3, 3]);
  expect(stage.named((await stage.join("m2", ["a"])).assignment)).toEqual({ a: [0, 1, 2] });
});
