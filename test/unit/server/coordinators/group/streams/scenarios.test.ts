/** How a group handles misbehaving members. */
import { expect, test } from "bun:test";
import { MemberState } from "../../../../../../engine/server/coordinators/group/streams/streams_member.ts";
import { ErrorCode } from "../../../../../../engine/core/model/error_code.ts";
import { parseGroupRecord } from "../../../../../../engine/server/coordinators/group/group_records.ts";
import {
  currentRecord,
  groupEpochRecord,
} from "../../../../../../engine/server/coordinators/group/streams/streams_records.ts";
import { byKind, listTasks } from "../../../../../../engine/server/coordinators/group/streams/tasks.ts";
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

const JOINING = { topology, rebalanceTimeoutMs: REBALANCE_MS };
const offsetAt = (partition: number, offset = 10) => ({ subtopologyId: "0", partition, offset });

test("an empty group's target is up to date, and the interval does not delay its next member", async () => {
  const stage = new StreamsStage({ ...AT_ONCE, "group.streams.assignment.interval.ms": "1000" });
  stage.topics.set("lines", 1);
  await join(stage, "m1");
  await stage.heartbeat({ memberId: "m1", memberEpoch: -1 });
  expect([stage.group!.epoch, stage.group!.targetEpoch]).toEqual([3, 3]);
  expect((await join(stage, "m2")).tasks!.active.size).toBe(1);
});

test("after an application's restart, tasks go to the members that have their state", async () => {
  const stage = new StreamsStage({ "group.streams.initial.rebalance.delay.ms": "3000" });
  stage.topics.set("lines", 4);
  const states = { m1: [offsetAt(0, 5), offsetAt(1), offsetAt(2)], m2: [offsetAt(0), offsetAt(3)] };
  for (const [memberId, taskOffsets] of Object.entries(states)) {
    await stage.heartbeat({ ...JOINING, memberId, processId: memberId, taskOffsets });
  }
  await stage.advance(3000);
  const targets = ["m1", "m2"].map((memberId) => listTasks(stage.group!.targetOf(memberId).active)[0]!.partitions);
  expect(targets).toEqual([
    [1, 2],
    [0, 3],
  ]);
});

test("task offsets are described until they are replaced or their member leaves", async () => {
  const stage = stageWithLines();
  const described = () => stage.streams.describe(GROUP).members[0];
  const member = { memberId: "m1", memberEpoch: (await join(stage, "m1")).memberEpoch };
  await stage.heartbeat({ ...member, taskOffsets: [offsetAt(1), offsetAt(0)], taskEndOffsets: [offsetAt(0, 20)] });
  await stage.heartbeat({ ...member, taskEndOffsets: [offsetAt(1, 30)] });
  const twice = stage.heartbeat({ ...member, taskOffsets: [offsetAt(2), offsetAt(2, 5)] });
  await expect(twice).rejects.toMatchObject({ errorCode: ErrorCode.INVALID_REQUEST });
  expect(described()).toMatchObject({ taskOffsets: [offsetAt(0), offsetAt(1)], taskEndOffsets: [offsetAt(1, 30)] });
  await stage.heartbeat({ memberId: "m1", memberEpoch: -1 });
  await join(stage, "m1");
  expect(described()).toMatchObject({ taskOffsets: [], taskEndOffsets: [] });
});

test("missing client tags are reported from version 1 on", async () => {
  const stage = new StreamsStage({ ...AT_ONCE, "group.streams.rack.aware.assignment.tags": "zone, rack" });
  stage.topics.set("lines", 1);
  const statuses = async (apiVersion: number, ...tags: string[]) => {
    const clientTags = new Map(tags.map((tag) => [tag, "a"]));
    return (await stage.heartbeat({ ...JOINING, memberId: "m1", apiVersion, clientTags })).statuses;
  };
  expect(await statuses(1, "zone")).toEqual([
    { statusCode: 6, statusDetail: expect.stringContaining(": client.tag.rack.") },
  ]);
  expect(await statuses(0, "zone")).toEqual([]);
  expect(await statuses(1, "zone", "rack")).toEqual([]);
  expect(stage.group!.assignmentConfigs.get("rack.aware.assignment.tags")).toBe("zone,rack");
});

test("endpoints omit topics of which a member reads no partition", async () => {
  const stage = stageWithLines();
  stage.topics.set("few", 1);
  const joining = { ...JOINING, topology: topologyOf({ reads: ["lines", "few"] }), reported: byKind(() => []) };
  for (const memberId of ["m1", "m2", "m1"]) await stage.heartbeat({ ...joining, memberId, processId: memberId });
  const userEndpoint = { host: "two", port: 80 };
  const { endpoints } = await stage.heartbeat({ ...joining, memberId: "m2", userEndpoint });
  expect(endpoints).toEqual([
    { userEndpoint, activePartitions: [{ topic: "lines", partitions: [2, 3] }], standbyPartitions: [] },
  ]);
});

test("a warm-up task in a stored assignment is announced as a standby", async () => {
  const before = stageWithLines();
  await before.heartbeat({ ...JOINING, memberId: "m1", userEndpoint: { host: "one", port: 80 } });
  const member = before.group!.member("m1")!;
  const assigned = { ...member.assigned, active: new Map(), warmup: new Map([["0", new Map([[1, 0]])]]) };
  const log = [...before.log, currentRecord(GROUP, { ...member, assigned })];
  const stage = new StreamsStage(AT_ONCE, log, before.clock, before.topics);
  const { endpoints } = await stage.heartbeat({ ...JOINING, memberId: "m2", endpointEpoch: -1 });
  expect(endpoints).toMatchObject([{ standbyPartitions: [{ topic: "lines", partitions: [1] }] }]);
});

test("members learn of an endpoint that changes or is withdrawn", async () => {
  const stage = stageWithLines();
  const first = await stage.heartbeat({ ...JOINING, memberId: "m1", userEndpoint: { host: "one", port: 80 } });
  const userEndpoint = { host: "one", port: 81 };
  const { endpointEpoch, memberEpoch } = first;
  const moved = await stage.heartbeat({ memberId: "m1", memberEpoch, endpointEpoch, userEndpoint });
  expect(moved.endpoints).toMatchObject([{ userEndpoint }]);
  expect((await stage.heartbeat({ ...JOINING, memberId: "m1", endpointEpoch: moved.endpointEpoch })).endpoints).toEqual(
    [],
  );
});

test("the epochs of Kafka's topology description plugin survive joins and leaves", async () => {
  const descriptionEpochs = { storedDescriptionTopologyEpoch: 4, failedDescriptionTopologyEpoch: 5 };
  const value = { epoch: 7, metadataHash: 0n, validatedTopologyEpoch: 0, assignmentConfigs: new Map() };
  const stage = new StreamsStage(AT_ONCE, [groupEpochRecord(GROUP, { ...value, descriptionEpochs })]);
  await join(stage, "m1");
  await stage.heartbeat({ memberId: "m1", memberEpoch: -1 });
  const written = stage.log.map(parseGroupRecord).filter((record) => record?.kind === "streamsGroup");
  expect(written).toMatchObject([7, 8, 9].map((epoch) => ({ value: { epoch, ...descriptionEpochs } })));
});
