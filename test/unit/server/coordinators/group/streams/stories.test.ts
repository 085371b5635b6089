/** How a group handles misbehaving members. */
import { expect, test } from "bun:test";
import { MemberState } from "../../../../../../engine/server/coordinators/group/streams/streams_member.ts";
import { GROUP, StreamsStage } from "./stage.ts";
import { topologyOf } from "../../../../../support/group/streams/topologies.ts";

const REBALANCE_MS = 60_000;
const HEARTBEAT_MS = 5_000;
const topology = topologyOf({ reads: ["lines"] });
const AT_ONCE = { "group.streams.initial.rebalance.delay.ms": "0", "group.streams.assignment.interval.ms": "0" };

function stageWithLines(): StreamsStage {
  const stage = new StreamsStage(AT_ONCE);
  stage.topics.set("lines", 4);
  return stage;
}

const join = (stage: StreamsStage, memberId: string) =>
  stage.heartbeat({ memberId, topology, rebalanceTimeoutMs: REBALANCE_MS, processId: memberId });

for (const restarts of [false, true]) {
  test(`who keeps what it should give up is removed in time${restarts ? ", also by a broker that restarted" : ""}`, async () => {
    let stage = stageWithLines();
    const { memberEpoch } = await join(stage, "m1");
    await join(stage, "m2");
    // The member sends a heartbeat without reporting its tasks.
    await stage.heartbeat({ memberId: "m1", memberEpoch });
    expect(stage.group!.member("m1")!.state).toBe(MemberState.UNREVOKED_TASKS);
    if (restarts) {
      stage.streams.unloaded();
      stage = stage.restarted(true);
    }
    for (let passedMs = HEARTBEAT_MS; passedMs < REBALANCE_MS; passedMs += HEARTBEAT_MS) {
      await stage.advance(HEARTBEAT_MS);
      for (const [memberId, epoch] of [
        ["m1", memberEpoch],
        ["m2", stage.group!.member("m2")!.epoch],
      ] as const) {
        await stage.heartbeat({ memberId, memberEpoch: epoch });
      }
    }
    await stage.advance(HEARTBEAT_MS);
    expect([...stage.group!.members.keys()]).toEqual(["m2"]);
    const { tasks } = await stage.heartbeat({ memberId: "m2", memberEpoch: stage.group!.member("m2")!.epoch });
    expect([...tasks!.active.get("0")!.keys()].sort()).toEqual([0, 1, 2, 3]);
  });
}

test("timers go with the group, and with the broker's part of it", async () => {
  const stage = stageWithLines();
  await join(stage, "m1");
  expect(stage.streams.timerCount).toBe(1);
  await stage.heartbeat({ memberId: "m1", memberEpoch: -1 });
  expect([stage.streams.timerCount, stage.group!.isEmpty]).toEqual([0, true]);
  await join(stage, "m1");
  stage.streams.unloaded();
  expect(stage.streams.timerCount).toBe(0);
});

test("a state of a later release is left by whoever gives everything up", async () => {
  const stage = stageWithLines();
  const { memberEpoch } = await join(stage, "m1");
  const group = stage.streams.get(GROUP);
  group.putMember({ ...group.member("m1")!, state: 99 });
  await expect(stage.heartbeat({ memberId: "m1", memberEpoch })).rejects.toThrow("give up its tasks");
  const nothing = { active: [], standby: [], warmup: [] };
  const { tasks } = await stage.heartbeat({ memberId: "m1", memberEpoch, reported: nothing });
  expect([tasks!.active.get("0")!.size, group.member("m1")!.state]).toEqual([4, MemberState.STABLE]);
});
