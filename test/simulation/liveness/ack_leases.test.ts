/** No handover that the cluster starts by itself loses a record that was acknowledged with acks=1. */
import { expect, test } from "bun:test";
import { planElections, planReassignments } from "../../../engine/cluster/controller/plan_reassignments.ts";
import { isHeld } from "../../../engine/cluster/metadata/ack_leases.ts";
import { planCreateTopics } from "../../../engine/cluster/metadata/plans/plan_topics.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { readValues } from "../../support/log_harness.ts";
import type { WholeNode } from "../whole_node.ts";
import { cutOff } from "./ailments.ts";
import { SteadyLoad } from "./steady_load.ts";
import { TOPIC, Ward } from "./ward.ts";
import type { WardOptions } from "./ward.ts";

function started(options: Partial<WardOptions> = {}) {
  const ward = new Ward({ seed: 1, ...options });
  ward.load.acks = 1;
  ward.advance(1_000);
  const [victim, other] = ward.cluster.nodes.filter((node) => node !== ward.cluster.active);
  const led = () => [...ward.partitions.keys()].filter((index) => ward.partitions[index]!.leader === victim!.id);
  const controller = () => ward.cluster.active!.controller!.role.require();
  return { ward, victim: victim!, other: other!, led, controller };
}

/** For this long the broker reaches the controller and its clients, but not the other brokers. */
function delayFollowers(ward: Ward, leader: WholeNode, ms: number): void {
  const { network, time } = ward.world;
  for (const { name } of ward.cluster.nodes.filter((node) => node !== leader)) {
    network.cut(leader.name, name);
    time.after(ms, () => network.mend(leader.name, name));
  }
  ward.advance(150);
}

/** For this long the broker hears nothing from the controllers, and so goes on leading after a handover. */
function delayMetadata(ward: Ward, leader: WholeNode, ms: number): void {
  const { network, time } = ward.world;
  for (const { identity } of ward.cluster.controllers) {
    network.cut(identity.controllerHost!, leader.name);
    time.after(ms, () => network.mend(identity.controllerHost!, leader.name));
  }
}

function expectNoLoss(ward: Ward): void {
  ward.advance(3_000);
  expect(ward.lostValues()).toEqual([]);
}

function createTopic(ward: Ward, name: string, brokerIds: number[]): void {
  const assignments = [{ partitionIndex: 0, brokerIds }];
  const topic = { name, numPartitions: -1, replicationFactor: -1, configs: [], assignments };
  const controller = ward.cluster.active!.controller!.role.require();
  ward.world.wait(controller.change((context) => planCreateTopics(context, [topic])));
}

test.each(["a broker", "the active controller"])("a cut of three seconds loses nothing on %s", (who) => {
  const { victim, ward } = started();
  const mend = cutOff(ward, who === "a broker" ? victim : ward.cluster.active!);
  ward.advance(3_000);
  mend();
  ward.advance(10_000);
  expectNoLoss(ward);
});

test("a firewall that refuses connections to a live leader loses nothing", () => {
  const { victim, ward } = started();
  const { network } = ward.world;
  for (const host of victim.hosts) network.refuse(host, 3_000);
  const others = ward.cluster.nodes.filter((node) => node !== victim).flatMap(({ hosts }) => hosts);
  for (const host of victim.hosts) for (const peer of others) network.resetConnections(host, peer);
  const mend = cutOff(ward, victim);
  ward.advance(200);
  mend();
  delayFollowers(ward, victim, 2_000);
  ward.advance(10_000);
  expectNoLoss(ward);
});

test("a sick leader hands over once its followers have caught up", () => {
  const { led, victim, ward } = started();
  delayFollowers(ward, victim, 2_500);
  ward.until(() => led().length === 0, 10_000);
  expectNoLoss(ward);
});

test("a shutdown waits for the followers", () => {
  const { led, victim, ward } = started();
  delayFollowers(ward, victim, 600);
  ward.world.wait(victim.stop());
  expect(led()).toEqual([]);
  expectNoLoss(ward);
});

test.each([1, 2, 3, 4])(
  "a leader that has stopped with records of its own leads again after its restart, seed %d",
  (seed) => {
    const { led, victim, ward } = started({ seed, isApart: true });
    const before = led();
    delayFollowers(ward, victim, 8_000);
    ward.world.wait(victim.stop());
    ward.advance(10_000);
    expect(before.map((index) => ward.partitions[index]!.leader)).toEqual([-1, -1]);
    ward.world.wait(victim.start());
    ward.until(() => ward.isWhole);
    expectNoLoss(ward);
  },
);

test("a reassignment that only removes the leader waits for the followers", () => {
  const { controller, led, victim, ward } = started();
  const moves = led().map((partitionIndex) => {
    const replicas = ward.partitions[partitionIndex]!.replicas.filter((id) => id !== victim.id);
    return { topic: TOPIC, partitionIndex, replicas };
  });
  delayFollowers(ward, victim, 600);
  const { results } = ward.world.wait(controller().change((context) => planReassignments(context, moves, true)));
  expect(results.map(({ errorCode }) => errorCode)).toEqual([ErrorCode.NONE, ErrorCode.NONE]);
  ward.until(() => led().length === 0, 100);
  expectNoLoss(ward);
});

test("a move to another broker completes when that one has every acknowledged record", () => {
  const { controller, ward } = started({ brokers: 4, isApart: true });
  ward.setLink(ward.node(4), { extraLatencyMs: 100 });
  const moves = [{ topic: TOPIC, partitionIndex: 0, replicas: [4, 2, 3] }];
  ward.world.wait(controller().change((context) => planReassignments(context, moves, false)));
  ward.until(() => ward.node(1).store!.image.topic(TOPIC)!.partitions[0]!.replicas.includes(4));
  delayMetadata(ward, ward.node(1), 2_000);
  ward.until(() => ward.partitions[0]!.leader === 4, 10_000);
  expectNoLoss(ward);
});

test("the only replica moves to a broker that is slow enough to be avoided", () => {
  const ward = new Ward({ seed: 1, isApart: true, properties: { "min.insync.replicas": "2" } });
  createTopic(ward, "one", [1]);
  const load = new SteadyLoad(ward.world, ["n1"], "one", 1);
  load.acks = 1;
  ward.advance(500);
  ward.setLink(ward.node(2), { extraLatencyMs: 100 });
  const moves = [{ topic: "one", partitionIndex: 0, replicas: [2] }];
  const controller = ward.cluster.active!.controller!.role.require();
  ward.world.wait(controller.change((context) => planReassignments(context, moves, false)));
  ward.until(() => ward.cluster.image.topic("one")!.partitions[0]!.leader === 2, 10_000);
  ward.world.wait(load.stop());
  const stored = readValues(ward.node(2).store!.partitions.find("one", 0)!.log);
  expect(stored).toEqual(expect.arrayContaining(load.writes.map(({ value }) => value)));
});

test.each(["on request", "by the controller"])("a preferred election %s waits for the leader", (how) => {
  const properties = { "leader.imbalance.check.interval.seconds": how === "on request" ? "300" : "2" };
  const { controller, ward } = started({ isApart: true, properties });
  delayMetadata(ward, ward.node(1), 2_500);
  const moves = [{ topic: TOPIC, partitionIndex: 0, replicas: [2, 1, 3] }];
  ward.world.wait(controller().change((context) => planReassignments(context, moves, false)));
  if (how === "on request") {
    const wanted = [0, 1].map((partitionIndex) => ({ topic: TOPIC, partitionIndex }));
    const { results } = ward.world.wait(controller().request((context) => planElections(context, wanted, "preferred")));
    expect(results.map(({ errorCode }) => errorCode)).toEqual([ErrorCode.NONE, ErrorCode.ELECTION_NOT_NEEDED]);
  }
  ward.until(() => ward.partitions[0]!.leader === 2, 8_000);
  expectNoLoss(ward);
});

test("acks=1 does not wait for a paused follower, from the first write on", () => {
  const ward = new Ward({ seed: 1, isApart: true });
  createTopic(ward, "two", [1, 2]);
  ward.advance(1_000);
  ward.node(2).freeze(5_000);
  const load = new SteadyLoad(ward.world, ["n1"], "two", 1);
  load.acks = 1;
  ward.advance(2_000);
  const waitsMs = load.writes.slice(0, -1).map(({ waitedMs }) => waitedMs);
  expect(waitsMs.length).toBeGreaterThan(20);
  expect(Math.max(...waitsMs)).toBeLessThan(100);
});

test("a topic with acks=all fails over quickly beside one with acks=1, which waits for the session timeout", () => {
  const { led, other, victim, ward } = started();
  createTopic(ward, "strict", [victim.id, other.id, ward.cluster.active!.id]);
  const load = new SteadyLoad(ward.world, [other.name], "strict", 1);
  ward.advance(1_000);
  expect(load.writes.length).toBeGreaterThan(5);
  victim.powerOff(ward.chance);
  ward.until(() => ward.cluster.image.topic("strict")!.partitions[0]!.leader === other.id, 1_500);
  ward.advance(5_000);
  expect(led()).toHaveLength(2);
  ward.until(() => led().length === 0, 4_000);
});

test("a topic fails over quickly again when its acks=1 writes have ended", () => {
  const { led, victim, ward } = started();
  const isLeased = () =>
    isHeld(ward.cluster.image, { brokerId: victim.id, topicId: ward.cluster.image.topic(TOPIC)!.id });
  expect(isLeased()).toBe(true);
  ward.load.acks = -1;
  ward.until(() => !isLeased(), 33_000);
  victim.powerOff(ward.chance);
  ward.until(() => led().length === 0, 1_500);
}, 60_000);

test("a follower's pause leaves a partition with two replicas on both", () => {
  const ward = new Ward({ seed: 1 });
  const [leader, follower] = ward.cluster.nodes.filter((node) => node !== ward.cluster.active);
  createTopic(ward, "two", [leader!.id, follower!.id]);
  const two = () => ward.cluster.image.topic("two")!.partitions[0]!;
  ward.advance(1_000);
  follower!.freeze(4_000);
  ward.advance(3_900);
  expect(ward.partitions.map(({ leader: id }) => id)).not.toContain(follower!.id);
  expect(two().isr).toHaveLength(2);
  leader!.kill();
  ward.until(() => two().leader === follower!.id);
});
