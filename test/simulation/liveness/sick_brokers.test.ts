/** What follows a quick removal: the return, a second fault, and what the operator sees. */
import { expect, test } from "bun:test";
import { watchProbes } from "../../../engine/core/base/probes.ts";
import { planElections } from "../../../engine/cluster/controller/plan_reassignments.ts";
import { NodeMetrics } from "../../../engine/server/metrics/node_metrics.ts";
import { describeVoters } from "../../../engine/cluster/client/described_quorum.ts";
import { risksOf } from "../../../engine/tools/client/cluster_risks.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import { starve } from "./ailments.ts";
import { TOPIC, Ward } from "./ward.ts";
import type { WardOptions } from "./ward.ts";

function started(options: Partial<WardOptions> = {}) {
  const ward = new Ward({ seed: 1, ...options });
  const [victim, other] = ward.cluster.nodes.filter((node) => node !== ward.cluster.active);
  const isOut = () => ward.partitions.every(({ isr }) => !isr.includes(victim!.id));
  return { ward, victim: victim!, other: other!, isOut };
}

test("a broker returns when it keeps pace, delays nobody meanwhile, and waits longer after a relapse", () => {
  const { isOut, victim, ward } = started();
  const absenceMs = (): number => {
    const heal = starve(ward, victim);
    ward.until(() => isOut() && ward.sickIds.includes(victim.id));
    ward.advance(3_000);
    heal();
    const healedMs = ward.nowMs;
    ward.until(() => ward.isWhole);
    expect(ward.longestWaitMs(healedMs)).toBeLessThan(20);
    return ward.nowMs - healedMs;
  };
  const firstMs = absenceMs();
  expect(firstMs).toBeWithin(5_000, 13_000);
  expect(absenceMs()).toBeGreaterThan(firstMs + 3_000);
  ward.until(() => ward.partitions.every(({ leader, replicas }) => leader === replicas[0]), 300_000);
  expect(ward.lostValues()).toEqual([]);
}, 60_000);

test("one hiccup costs a follower its place for seconds, and moves no leader", () => {
  const { victim, ward } = started();
  victim.freeze(450);
  ward.until(() => !ward.isWhole, 450);
  ward.until(() => ward.isWhole, 4_000);
  expect(ward.partitions.map(({ leaderEpoch }) => leaderEpoch as number)).toEqual([0, 0, 0, 0, 0, 0]);
});

test("the same hiccup under heavy traffic costs nothing", () => {
  const ward = new Ward({ seed: 1, onlyLeader: 1, isApart: true });
  for (let count = 0; count < 5; count++) {
    ward.load.burst(1_000_000);
    ward.advance(70);
  }
  ward.node(2).freeze(450);
  ward.advance(1_000);
  expect(ward.changes).toEqual([]);
}, 60_000);

test.each([1, 2, 3])("a lossy broker that follows nothing finds the fault in itself, seed %d", (seed) => {
  const ward = new Ward({ seed, onlyLeader: 2, isApart: true });
  const probes = new Set<string>();
  using _ = watchProbes((name) => probes.add(name));
  ward.setLink(ward.node(2), { lossPercent: 10 });
  ward.until(() => ward.sickIds.includes(2), 10_000);
  expect(probes).toContain("a link loses packets");
  ward.until(() => ward.partitions.every(({ leader }) => leader !== 2), 1_000);
});

test.each([1, 2, 3])("a leader that has handed over does not rejoin before its probation ends, seed %d", (seed) => {
  const ward = new Ward({ seed, onlyLeader: 2, isApart: true });
  ward.setLink(ward.node(2), { lossPercent: 10 });
  ward.until(() => ward.partitions.every(({ leader }) => leader !== 2));
  // It stays in an ISR that would be too small without it, until another replica has joined.
  const endMs = ward.nowMs + 4_000;
  ward.until(() => ward.partitions.every(({ isr }) => !isr.includes(2)), 2_000);
  const count = ward.changes.length;
  ward.advance(endMs - ward.nowMs);
  expect(ward.changes.slice(count).filter(({ what }) => /ISR.*2/.test(what))).toEqual([]);
});

test("packet loss is found soon after the broker was out of service", () => {
  const ward = new Ward({ seed: 1, onlyLeader: 1, isApart: true });
  const probes = new Set<string>();
  ward.advance(30_000);
  ward.world.wait(
    ward
      .node(3)
      .stop()
      .then(() => ward.node(3).start()),
  );
  ward.until(() => ward.isWhole);
  ward.advance(1_500);
  using _ = watchProbes((name) => probes.add(name));
  ward.setLink(ward.node(2), { lossPercent: 10 });
  ward.until(() => probes.has("a link loses packets"), 6_000);
  expect(probes).toContain("a link loses packets");
}, 60_000);

test("a preferred leader election does not return partitions to a sick broker", () => {
  const { victim, ward } = started();
  starve(ward, victim);
  ward.until(() => ward.partitions.every(({ leader }) => leader !== victim.id));
  const wanted = [
    { topic: TOPIC, partitionIndex: ward.partitions.findIndex(({ replicas }) => replicas[0] === victim.id) },
  ];
  const planned = ward.cluster.active!.controller!.role.active!.change((context) =>
    planElections(context, wanted, "preferred"),
  );
  expect(ward.world.wait(planned).results[0]!.errorMessage).toContain(`broker ${victim.id}, is sick`);
});

test("a starved broker stays out after it was fenced", () => {
  const { victim, ward } = started();
  victim.freeze(2_000);
  ward.advance(2_000);
  expect(ward.cluster.image.brokers.get(victim.id)!.fenced).toBe(true);
  starve(ward, victim, 500, 0.5);
  ward.advance(30_000);
  expect(ward.longestWaitMs(ward.nowMs - 25_000)).toBeLessThan(20);
  expect(ward.sickIds).toEqual([victim.id]);
});

test("a paused voter does not take its own pause for the leader's silence", () => {
  const lines: string[] = [];
  const log = (message: string) => void lines.push(message);
  const { victim, ward } = started({ logger: () => ({ debug: log, info: log, warn: log, error: log }) });
  victim.freeze(3_000);
  ward.advance(6_000);
  expect(lines).not.toContain("an election begins");
});

test("a sick broker is taken back at once when another one dies", () => {
  const { isOut, other, victim, ward } = started();
  victim.slowDisk(150);
  ward.until(isOut);
  other.kill();
  ward.until(() => ward.partitions.every(({ isr }) => isr.includes(victim.id)), 20_000);
  expect(ward.lostValues()).toEqual([]);
});

test.each(["kill", "powerOff"] as const)(
  "a broker that is needed in the ISRs again stays sick, and leads nothing: %s",
  (end) => {
    const { isOut, other, victim, ward } = started({ isApart: true });
    victim.slowDisk(400);
    ward.until(() => isOut() && ward.sickIds.includes(victim.id));
    ward.advance(3_000);
    other[end](ward.chance);
    ward.advance(30_000);
    expect(ward.sickIds).toEqual([victim.id]);
    expect(ward.partitions.map(({ leader }) => leader)).not.toContain(victim.id);
  },
  60_000,
);

test("with acks=1 alone, a leader with a slow disk hands over, and stays sick while it is slow", () => {
  const { victim, ward } = started();
  ward.load.acks = 1;
  ward.advance(1_000);
  victim.slowDisk(400);
  ward.advance(10_000);
  const sinceMs = ward.nowMs;
  ward.advance(20_000);
  expect(ward.sickIds).toEqual([victim.id]);
  expect(ward.longestWaitMs(sinceMs)).toBeLessThan(20);
  victim.slowDisk(0);
  ward.until(() => ward.isWhole && ward.sickIds.length === 0);
}, 60_000);

test("with acks=1 alone, slow disks everywhere change nothing", () => {
  const { ward } = started();
  ward.load.acks = 1;
  for (const node of ward.cluster.nodes) node.slowDisk(400);
  ward.advance(20_000);
  expect(ward.changes).toEqual([]);
}, 60_000);

test.each([1, 2, 3, 4])("a power cut of all nodes right after the removal loses nothing, seed %d", (seed) => {
  const { victim, ward } = started({ seed });
  victim.slowDisk(1_500);
  ward.until(() => !ward.isWhole);
  ward.advance(ward.chance.below(300));
  for (const node of ward.cluster.nodes) node.powerOff(ward.chance);
  victim.slowDisk(0);
  for (const node of ward.cluster.nodes) node.powerOn();
  ward.cluster.startAll();
  ward.until(() => ward.isWhole && ward.partitions.every(({ leader }) => leader > 0));
  expect(ward.lostValues()).toEqual([]);
});

test("a silent machine is fenced in about a second, unless fast.failover.enable is false", () => {
  const fencedAfterMs = (properties: Record<string, string>): number => {
    const { victim, ward } = started({ properties });
    const offMs = ward.nowMs;
    victim.powerOff(ward.chance);
    ward.until(() => ward.cluster.image.brokers.get(victim.id)!.fenced);
    return ward.nowMs - offMs;
  };
  expect(fencedAfterMs({})).toBeWithin(900, 1_500);
  expect(fencedAfterMs({ "fast.failover.enable": "false" })).toBeGreaterThan(7_000);
});

test("with sick.broker.avoidance.enable=false, producers wait for the slow disk", () => {
  const { victim, ward } = started({ properties: { "sick.broker.avoidance.enable": "false" } });
  victim.slowDisk(400);
  ward.advance(10_000);
  expect(ward.changes).toEqual([]);
  expect(ward.longestWaitMs(ward.nowMs - 1_000)).toBeGreaterThan(400);
});

test("under a controller that gives no verdicts, leaders still commit without the follower", () => {
  const ward = new Ward({ seed: 1, isApart: true, controllers: 1 });
  const [controller] = ward.cluster.controllers;
  ward.cluster.reconfigure(controller!, { "sick.broker.avoidance.enable": "false" });
  ward.world.wait(controller!.stop().then(() => controller!.start()));
  ward.node(3).slowDisk(400);
  ward.advance(10_000);
  const sinceMs = ward.nowMs;
  ward.advance(10_000);
  expect(ward.sickIds).toEqual([]);
  expect(ward.longestWaitMs(sinceMs, (partition) => partition % 3 !== 2)).toBeLessThan(20);
});

test("the sick broker's problems, every broker's metrics and the cluster's risks name it and the cause", () => {
  const { other, victim, ward } = started();
  victim.slowDisk(400);
  ward.until(() => other.member!.isSick(victim.id) && victim.member!.isSick(victim.id));
  ward.advance(2_000);
  const problemsOf = ({ store }: typeof victim) => store!.problems.list(9).problems;
  expect(problemsOf(victim)).toMatchObject([{ kind: "broker_sick", reason: expect.stringContaining("its fsyncs") }]);
  expect(problemsOf(other)).toEqual([]);
  const page = ward.world.wait(NodeMetrics.ofBroker(other.broker!, null, undefined, other.member).text());
  expect(Buffer.concat(page).toString()).toContain(`millrace_sick_broker{broker="${victim.id}",symptom="slow_disk"} 1`);
  const client = ward.world.connect(other.name);
  const { leaderId, sickBrokers = [] } = ward.world.wait(describeVoters({ any: client.call.bind(client) }));
  const quorum = { leaderId, voters: [], sickBrokers };
  expect(risksOf({ brokers: [], partitions: [], quorum })).toMatchObject([
    { what: expect.stringMatching(new RegExp(`node ${victim.id} is sick.*its fsyncs`)) },
  ]);
});

test.each([
  ["true", "it delays acks that most replicas have given"],
  ["false", "it is more than replica.lag.time.max.ms (3000) behind"],
])("with sick.broker.avoidance.enable=%s, a leader logs why it removes a follower", (enable, reason) => {
  const lines: unknown[] = [];
  const warn = (message: string, fields: unknown) =>
    void (message.includes("removed a follower") && lines.push(fields));
  const properties = { "sick.broker.avoidance.enable": enable, "replica.lag.time.max.ms": "3000" };
  const ward = new Ward({
    seed: 1,
    onlyLeader: 1,
    isApart: true,
    properties,
    logger: () => ({ ...SILENT_LOGGER, warn }),
  });
  ward.node(3).freeze(8_000);
  ward.until(() => lines.length > 0);
  expect(lines[0]).toEqual({ brokerId: 3, reason, count: expect.any(Number) });
});
