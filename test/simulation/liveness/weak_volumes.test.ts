/** One weak volume is routed around, and an overloaded cluster is left alone. */
import { expect, test } from "bun:test";
import { Symptom } from "../../../engine/core/model/sickness.ts";
import { NodeMetrics } from "../../../engine/server/metrics/node_metrics.ts";
import { GP3, HEAVY_LOAD, SCALED, WEAK, loadVolumes, scaledStalls } from "./volumes.ts";
import { Ward } from "./ward.ts";

const MODERATE_LOAD = 1.1 * WEAK;

function started(load: number, isOnController = false, seed = 1) {
  const ward = new Ward({ ...SCALED, seed });
  const victim = ward.cluster.nodes.find((node) => (node === ward.cluster.active) === isOnController)!;
  loadVolumes(ward, [GP3, GP3, GP3], load);
  ward.advance(3_000);
  const writesIn = (ms: number): number => {
    const count = ward.load.writes.length;
    ward.advance(ms);
    return ward.load.writes.length - count;
  };
  const isOut = (): boolean => ward.partitions.every(({ isr }) => !isr.includes(victim.id));
  return { ward, victim, writesIn, isOut };
}

test.each([
  ["a moderate load", MODERATE_LOAD, false],
  ["a heavy load", HEAVY_LOAD, false],
  ["a heavy load, at the active controller", HEAVY_LOAD, true],
])(
  "a weak volume is out after 10 s, stays out, and returns when it can keep up: %s",
  (_, load, isOnController) => {
    using _stalls = scaledStalls();
    const { isOut, victim, ward, writesIn } = started(load, isOnController);
    const healthyCount = writesIn(4_000);
    victim.throttleVolume(WEAK);
    ward.advance(10_000);
    expect(isOut()).toBe(true);
    const changeCount = ward.changes.length;
    // The median, because the healthy volumes now and then write zeros or checkpoints that are not scaled down.
    const counts = Array.from({ length: 3 }, () => writesIn(4_000)).toSorted((one, other) => one - other);
    expect(counts[1]!).toBeGreaterThan(0.95 * healthyCount);
    expect(ward.changes.slice(changeCount)).toEqual([]);
    expect(ward.cluster.active!.controller!.role.active!.sickBrokers).toEqual([
      { brokerId: victim.id, symptom: Symptom.WEAK_VOLUME },
    ]);
    victim.throttleVolume(10 * GP3);
    ward.until(() => ward.isWhole && ward.sickIds.length === 0, 20_000);
    expect(ward.lostValues()).toEqual([]);
  },
  120_000,
);

test("with acks=1, a leader on a weak volume hands over and loses nothing, and the operator learns why", () => {
  using _stalls = scaledStalls();
  const { victim, ward } = started(2 * WEAK);
  ward.load.acks = 1;
  ward.advance(1_000);
  victim.throttleVolume(WEAK);
  ward.until(() => ward.partitions.every(({ leader }) => leader !== victim.id), 10_000);
  ward.advance(8_000);
  expect(victim.store!.problems.list(9).problems).toMatchObject([
    { kind: "broker_sick", reason: expect.stringContaining("its volume is at its limit") },
  ]);
  const other = ward.cluster.nodes.find((node) => node !== victim)!;
  const page = ward.world.wait(NodeMetrics.ofBroker(other.broker!, null, undefined, other.member).text());
  expect(Buffer.concat(page).toString()).toContain(`sick_broker{broker="${victim.id}",symptom="weak_volume"} 1`);
  expect(ward.lostValues()).toEqual([]);
}, 120_000);

test.each([2, 4, 5])(
  "volumes that carry a weak leader's load twice over count against it while they are full: seed %d",
  (seed) => {
    using _stalls = scaledStalls();
    const { victim, ward } = started(2 * WEAK, false, seed);
    ward.load.acks = 1;
    ward.advance(1_000);
    victim.throttleVolume(WEAK);
    ward.advance(8_000);
    expect(ward.partitions.map(({ leader }) => leader)).not.toContain(victim.id);
  },
  120_000,
);

test.each([
  ["equal volumes", [WEAK, WEAK, WEAK], 30_000],
  ["volumes that differ by a tenth or two", [1.2 * WEAK, 1.1 * WEAK, WEAK], 120_000],
  ["one volume that is a fifth smaller", [WEAK, 0.8 * WEAK, WEAK], 30_000],
  ["two weak volumes of three", [GP3, 1.1 * WEAK, WEAK], 30_000],
])(
  "an overload removes nobody: %s",
  (_, volumes, ms) => {
    using _stalls = scaledStalls();
    const ward = new Ward({ ...SCALED, seed: 1 });
    loadVolumes(ward, volumes, HEAVY_LOAD);
    ward.advance(ms);
    expect(ward.changes).toEqual([]);
    expect(ward.longestWaitMs(ward.nowMs - 1_000)).toBeGreaterThan(80);
  },
  120_000,
);

test("a broker that reports nothing is no evidence against a weak volume", () => {
  using _stalls = scaledStalls();
  const ward = new Ward({ ...SCALED, seed: 1, isApart: true });
  const silent = ward.node(2);
  ward.cluster.reconfigure(silent, { "sick.broker.avoidance.enable": "false" });
  ward.world.wait(silent.stop().then(() => silent.start()));
  ward.until(() => ward.isWhole);
  const changeCount = ward.changes.length;
  loadVolumes(ward, [GP3, GP3, WEAK], HEAVY_LOAD);
  ward.advance(15_000);
  expect(ward.changes.slice(changeCount)).toEqual([]);
}, 120_000);
