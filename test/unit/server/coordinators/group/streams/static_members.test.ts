/** Static members of streams groups. */
import { expect, test } from "bun:test";
import { ErrorCode } from "../../../../../../engine/core/model/error_code.ts";
import type { StreamsHeartbeatRequest } from "../../../../../../engine/server/coordinators/group/streams/streams_heartbeat.ts";
import { byKind, listTasks } from "../../../../../../engine/server/coordinators/group/streams/tasks.ts";
import { topologyOf } from "../../../../../support/group/streams/topologies.ts";
import { GROUP, StreamsStage } from "./stage.ts";

const SESSION_MS = 45_000;
const AT_ONCE = { "group.streams.initial.rebalance.delay.ms": "0", "group.streams.assignment.interval.ms": "0" };
const ALL = [{ subtopologyId: "0", partitions: [0, 1] }];

function join(stage: StreamsStage, memberId: string, fields: Partial<StreamsHeartbeatRequest> = {}) {
  const joining = {
    topology: topologyOf({ reads: ["lines"] }),
    rebalanceTimeoutMs: 60_000,
    reported: byKind(() => []),
  };
  return stage.heartbeat({ ...joining, memberId, instanceId: "one", processId: "p", ...fields });
}

const leave = (stage: StreamsStage, memberId: string, memberEpoch = -2) =>
  stage.heartbeat({ memberId, memberEpoch, instanceId: "one" });

/** Member m1 has the instance id "one" and all tasks, at epoch 2. */
async function stageWithMember(settings: Record<string, string> = {}): Promise<StreamsStage> {
  const stage = new StreamsStage({ ...AT_ONCE, ...settings });
  stage.topics.set("lines", 2);
  await join(stage, "m1");
  return stage;
}

test.each(["m1", "m2"])("a member returns as %s to its tasks, even to a full group after a restart", async (id) => {
  const before = await stageWithMember({ "group.streams.max.size": "1" });
  expect((await leave(before, "m1")).memberEpoch).toBe(-2);
  before.streams.unloaded();
  const stage = before.restarted(true);
  const { memberEpoch, tasks } = await join(stage, id, { clientId: "another", clientHost: "/10.0.0.1" });
  expect([memberEpoch, listTasks(tasks!.active)]).toEqual([2, ALL]);
  expect(stage.streams.describe(GROUP)).toMatchObject({
    groupState: "Stable",
    groupEpoch: 2,
    members: [{ memberId: id, instanceId: "one", clientId: "another", targetAssignment: { activeTasks: ALL } }],
  });
});

test.each([{ processId: "other" }, { rackId: "east" }, { clientTags: new Map([["zone", "a"]]) }])(
  "a member that returns with %p causes a new assignment",
  async (fields) => {
    const stage = await stageWithMember();
    await leave(stage, "m1");
    const { memberEpoch, tasks } = await join(stage, "m2", fields);
    expect([memberEpoch, listTasks(tasks!.active), [...stage.group!.targets.keys()]]).toEqual([3, ALL, ["m2"]]);
  },
);

test("an instance id has one member", async () => {
  const stage = await stageWithMember();
  await expect(join(stage, "m2")).rejects.toMatchObject({ errorCode: ErrorCode.UNRELEASED_INSTANCE_ID });
  await leave(stage, "m1");
  await join(stage, "m2");
  for (const memberEpoch of [2, -1, -2]) {
    const send = (instanceId: string) => stage.heartbeat({ memberId: "m1", memberEpoch, instanceId });
    await expect(send("one")).rejects.toMatchObject({ errorCode: ErrorCode.FENCED_INSTANCE_ID });
    await expect(send("two")).rejects.toMatchObject({ errorCode: ErrorCode.UNKNOWN_MEMBER_ID });
  }
  const dynamic = stage.heartbeat({ memberId: "m2", memberEpoch: -2 });
  await expect(dynamic).rejects.toMatchObject({ errorCode: ErrorCode.INVALID_REQUEST });
});

test("a member that changes its instance id frees the former one", async () => {
  const stage = await stageWithMember();
  await join(stage, "m1", { instanceId: "two" });
  await join(stage, "m2");
  expect(stage.group!.memberCount).toBe(2);
});

test("a member that takes an absent member's instance id gets the tasks of both", async () => {
  const stage = await stageWithMember();
  await join(stage, "m2", { instanceId: "two" });
  await leave(stage, "m1");
  await join(stage, "m2");
  expect(stage.streams.describe(GROUP).members).toMatchObject([{ targetAssignment: { activeTasks: ALL } }]);
});

test("a member is removed if it leaves for good or stays away for its session timeout", async () => {
  const stage = await stageWithMember();
  await leave(stage, "m1", -1);
  expect(stage.group!.isEmpty).toBe(true);
  await join(stage, "m2");
  await leave(stage, "m2");
  await stage.advance(SESSION_MS - 1);
  expect(stage.group!.memberCount).toBe(1);
  await stage.advance(1);
  await stage.advance(1);
  expect(stage.group!.isEmpty).toBe(true);
});
