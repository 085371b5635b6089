/** A broker that comes back after a cut delays nobody while it catches up, and changes nothing but its own ISRs. */
import { expect, test } from "bun:test";
import { planReassignments } from "../../../engine/cluster/controller/plan_reassignments.ts";
import { describeVoters } from "../../../engine/cluster/client/described_quorum.ts";
import { sicknessRisks } from "../../../engine/cluster/member/stop_safety.ts";
import { cutOff } from "./ailments.ts";
import { TOPIC, Ward } from "./ward.ts";
import type { WardOptions } from "./ward.ts";

function started(options: Partial<WardOptions> = {}) {
  const ward = new Ward({ seed: 1, ...options });
  const [victim, other] = ward.cluster.nodes.filter((node) => node !== ward.cluster.active);
  return { ward, victim: victim!, other: other! };
}

const THROTTLED = {
  properties: { "leader.replication.throttled.rate": "200000", "replica.fetch.max.bytes": "60000" },
  topicConfigs: { "leader.replication.throttled.replicas": "*" },
};

test.each(["true", "false"])(
  "commits do not wait for its throttled backlog, with avoidance %s",
  (enable) => {
    const properties = { ...THROTTLED.properties, "sick.broker.avoidance.enable": enable };
    const { victim, ward } = started({ ...THROTTLED, properties });
    const heal = cutOff(ward, victim);
    ward.until(() => ward.partitions.every(({ isr }) => !isr.includes(victim.id)));
    ward.advance(6_000);
    for (let count = 0; count < 20; count++) {
      ward.load.burst(50_000);
      ward.advance(100);
    }
    heal();
    const healedMs = ward.nowMs;
    ward.until(() => ward.isWhole);
    expect(ward.nowMs - healedMs).toBeGreaterThan(5_000);
    const isLedByOther = (partition: number): boolean => ward.partitions[partition]!.replicas[0] !== victim.id;
    expect(ward.longestWaitMs(healedMs, isLedByOther)).toBeLessThan(100);
  },
  60_000,
);

test.each([1, 2, 3])(
  "connections that resume late make nobody sick and depose nobody, seed %d",
  (seed) => {
    const { other, victim, ward } = started({ seed });
    const heal = cutOff(ward, victim);
    ward.advance(12_000);
    // TCP's retransmission timeout has grown on each open connection, and a new one waits for its next SYN.
    heal([other]);
    ward.advance(3_000);
    heal();
    const healedMs = ward.nowMs;
    ward.world.network.holdConnections(victim.name, other.name, 2_000);
    ward.until(() => ward.isWhole || ward.sickIds.length > 0);
    expect(ward.sickIds).toEqual([]);
    expect(ward.changes.filter(({ what }) => what.includes("leads the quorum"))).toEqual([]);
    expect(ward.longestWaitMs(healedMs, (partition) => partition % 3 !== victim.id - 1)).toBeLessThan(100);
  },
  60_000,
);

test("a stall just after its return costs it the ISRs, but brings no verdict", () => {
  const { other, victim, ward } = started();
  const heal = cutOff(ward, victim);
  ward.advance(12_000);
  heal();
  ward.until(() => ward.isWhole);
  expect(ward.sickIds).toEqual([]);
  victim.freeze(900);
  ward.until(() => !ward.isWhole);
  ward.until(() => ward.isWhole || other.member!.isSick(victim.id));
  expect(ward.sickIds).toEqual([]);
});

test("a replica that is still being added does not keep a sick follower in the ISR", () => {
  const properties = { "follower.replication.throttled.rate": "1" };
  const topicConfigs = { "follower.replication.throttled.replicas": "*" };
  const ward = new Ward({ seed: 1, brokers: 4, isApart: true, onlyLeader: 1, properties, topicConfigs });
  for (let count = 0; count < 4; count++) {
    ward.load.burst(600_000);
    ward.advance(200);
  }
  const moves = ward.partitions.map((_, partitionIndex) => ({ topic: TOPIC, partitionIndex, replicas: [1, 2, 3, 4] }));
  const controller = ward.cluster.active!.controller!.role.require();
  ward.world.wait(controller.change((context) => planReassignments(context, moves, true)));
  ward.advance(20_000);
  expect(ward.partitions.map(({ isr, replicas }) => [isr.length, replicas.length])).toEqual(moves.map(() => [3, 4]));
  ward.node(3).slowDisk(600);
  ward.until(() => ward.partitions.every(({ isr }) => isr.join() === "1,2"), 3_000);
}, 60_000);

test("the brokers that cannot reach a peer have a problem with the cause, and it stays sick, until they can", () => {
  const { other, victim, ward } = started();
  const problems = () => other.store!.problems.list(9).problems;
  const { network } = ward.world;
  network.misdirect(victim.name, other.name);
  for (const node of ward.cluster.nodes) network.resetConnections(node.name, victim.name);
  ward.advance(20_000);
  const reason = expect.stringMatching(new RegExp(`broker ${victim.id}.*is not node ${victim.id}`));
  expect(problems()).toContainEqual(expect.objectContaining({ kind: "broker_unreachable", reason }));
  expect(ward.sickIds).toEqual([victim.id]);
  expect(ward.changes.filter(({ what }) => what.includes("fenced"))).toEqual([]);
  network.correctName(victim.name);
  ward.until(() => problems().length === 0, 10_000);
  ward.until(() => ward.isWhole && ward.sickIds.length === 0);
});

test("a rolling restart stops at a broker that its peers cannot reach", () => {
  const ward = new Ward({ seed: 1 });
  const victim = ward.cluster.nodes.find((node) => node !== ward.cluster.active)!;
  const client = ward.world.connect(victim.name);
  const risks = () => sicknessRisks(ward.world.wait(describeVoters({ any: client.call.bind(client) })));
  expect(risks()).toEqual([]);
  ward.world.network.misdirect(victim.name, ward.cluster.active!.name);
  for (const node of ward.cluster.nodes) ward.world.network.resetConnections(node.name, victim.name);
  ward.until(() => ward.sickIds.includes(victim.id));
  expect(risks()).toEqual([`broker ${victim.id} is sick: it does not respond to other brokers`]);
});
