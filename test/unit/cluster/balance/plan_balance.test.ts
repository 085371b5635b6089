/** Properties of the rebalance planner over random clusters. */
import { expect, test } from "bun:test";
import { afterMoves, copiedBytes, loadsOf } from "../../../../engine/cluster/balance/layout.ts";
import type { BalanceBroker, Layout } from "../../../../engine/cluster/balance/layout.ts";
import { planBalance, planEvacuation } from "../../../../engine/cluster/balance/plan_balance.ts";
import { Chance } from "../../../support/chance.ts";

const MIB = 2 ** 20;
const SEEDS = Array.from({ length: 300 }, (_, seed) => seed);

function brokersOf(count: number, more: (id: number) => Partial<BalanceBroker> = () => ({})): BalanceBroker[] {
  return Array.from({ length: count }, (_, id) => ({
    id,
    rack: null,
    isFenced: false,
    isCordoned: false,
    ...more(id),
  }));
}

/** Places the partitions round-robin on the first `used` brokers. */
function striped(brokers: BalanceBroker[], used: number, factor: number, count: number, bytes: () => number): Layout {
  const partitions = Array.from({ length: count }, (_, partition) => ({
    topic: "t",
    partition,
    replicas: Array.from({ length: factor }, (_, at) => (partition + at) % used),
    bytes: bytes(),
  }));
  return { brokers, partitions };
}

function randomLayout(chance: Chance): Layout {
  const racks = chance.below(5);
  const brokers = brokersOf(2 + chance.below(9), () => ({
    rack: racks === 0 ? null : `r${chance.below(racks)}`,
    isFenced: chance.is(0.05),
    isCordoned: chance.is(0.1),
  }));
  const scale = chance.one([0, 1_000, MIB, 1_000 * MIB]);
  const partitions = Array.from({ length: chance.below(120) }, (_, partition) => {
    const ids = brokers.map(({ id }) => id).slice(0, 1 + chance.below(brokers.length));
    const replicas = Array.from(
      { length: Math.min(ids.length, 1 + chance.below(4)) },
      () => ids.splice(chance.below(ids.length), 1)[0]!,
    );
    return { topic: "t", partition, replicas, bytes: chance.is(0.3) ? 0 : Math.floor(scale * chance.next() ** 3) };
  });
  return { brokers, partitions };
}

function balanced(layout: Layout): Layout {
  return afterMoves(layout, planBalance(layout).moves);
}

function column(layout: Layout, name: "bytes" | "replicas" | "leaders"): number[] {
  return Array.from(loadsOf(layout).values(), (load) => load[name]);
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

test("from 3 to 5 nodes, all end within 10 % of the mean, and at most 1.2 times the minimum is moved", () => {
  for (const seed of SEEDS) {
    const chance = new Chance(seed);
    const size = chance.one([
      () => 100 * MIB,
      () => MIB * (1 + chance.below(100)),
      () => Math.ceil(MIB * 100 ** chance.next()),
    ]);
    const layout = striped(brokersOf(5), 3, 1 + chance.below(3), 90 + chance.below(200), size);
    const { moves } = planBalance(layout);
    const mean = sum(column(layout, "bytes")) / 5;
    for (const bytes of column(afterMoves(layout, moves), "bytes"))
      expect(Math.abs(bytes / mean - 1), `seed ${seed}`).toBeLessThan(0.1);
    expect(copiedBytes(moves), `seed ${seed}`).toBeLessThanOrEqual(1.2 * 2 * mean);
  }
});

test("a plan keeps replication factors, empties cordoned brokers, spares fenced ones, and spreads racks", () => {
  for (const seed of SEEDS) {
    const layout = randomLayout(new Chance(seed));
    const { brokers } = layout;
    const { moves, stuck } = planBalance(layout);
    const usable = brokers.filter(({ isCordoned, isFenced }) => !isCordoned && !isFenced).map(({ id }) => id);
    const racksOf = (ids: readonly number[]): number => new Set(ids.map((id) => brokers[id]!.rack ?? id)).size;
    for (const [at, { replicas }] of afterMoves(layout, moves).partitions.entries()) {
      const before = layout.partitions[at]!;
      expect(new Set(replicas).size).toBe(before.replicas.length);
      expect(replicas.filter((id) => !before.replicas.includes(id) && !usable.includes(id))).toEqual([]);
      expect(replicas.some((id) => brokers[id]!.isCordoned)).toBe(stuck.includes(before));
      if (stuck.includes(before)) expect(replicas).toEqual(expect.arrayContaining(usable));
      if (before.replicas.every((id) => !brokers[id]!.isCordoned)) {
        expect(racksOf(replicas)).toBeGreaterThanOrEqual(racksOf(before.replicas));
        expect(replicas).toEqual(expect.arrayContaining(before.replicas.filter((id) => brokers[id]!.isFenced)));
      }
      if (replicas.every((id) => usable.includes(id)))
        expect(racksOf(replicas)).toBe(Math.min(replicas.length, racksOf(usable)));
    }
  }
});

test("a second plan has no moves", () => {
  for (const seed of SEEDS)
    expect(planBalance(balanced(randomLayout(new Chance(seed)))).moves, `seed ${seed}`).toEqual([]);
});

test("partitions that keep growing at their own rates, give or take, do not move again", () => {
  for (const seed of SEEDS.slice(0, 50)) {
    const chance = new Chance(seed);
    let layout = balanced(striped(brokersOf(5), 3, 2, 60, () => MIB * (1 + chance.below(50))));
    for (let step = 0; step < 20; step++) {
      const partitions = layout.partitions.map((each) => ({
        ...each,
        bytes: Math.round(each.bytes * (1.1 + 0.004 * chance.next())),
      }));
      layout = { ...layout, partitions };
      expect(planBalance(layout).moves, `seed ${seed}`).toEqual([]);
    }
  }
});

test.each([0, 500])("partitions of %i bytes are spread by count, with their leaders", (bytes) => {
  const layout = balanced(striped(brokersOf(5), 3, 3, 50, () => bytes));
  expect(column(layout, "replicas")).toEqual([30, 30, 30, 30, 30]);
  expect(column(layout, "leaders")).toEqual([10, 10, 10, 10, 10]);
});

test("leaders are spread without copying", () => {
  const partitions = Array.from({ length: 30 }, (_, partition) => ({
    topic: "t",
    partition,
    replicas: [0, 1, 2],
    bytes: MIB,
  }));
  const layout = { brokers: brokersOf(3), partitions };
  expect(copiedBytes(planBalance(layout).moves)).toBe(0);
  expect(column(balanced(layout), "leaders")).toEqual([10, 10, 10]);
});

test("with as many racks as replicas, the brokers of each rack share its data", () => {
  const layout = balanced(
    striped(
      brokersOf(5, (id) => ({ rack: `r${id % 3}` })),
      3,
      3,
      60,
      () => MIB,
    ),
  );
  expect(column(layout, "replicas")).toEqual([30, 30, 60, 30, 30]);
});

test("an evacuation moves only what the cordoned brokers have", () => {
  const layout = striped(
    brokersOf(6, (id) => ({ isCordoned: id === 0 })),
    4,
    2,
    40,
    () => MIB,
  );
  expect(copiedBytes(planEvacuation(layout).moves)).toBe(column(layout, "bytes")[0]!);
});

test("100,000 partitions are balanced from 60 to 100 brokers in three racks", () => {
  const chance = new Chance(1);
  const brokers = brokersOf(100, (id) => ({ rack: `r${id % 3}` }));
  const layout = striped(brokers, 60, 3, 100_000, () => (chance.is(0.2) ? 0 : chance.below(1_000 * MIB)));
  const { moves } = planBalance(layout);
  const mean = sum(column(layout, "bytes")) / 100;
  for (const bytes of column(afterMoves(layout, moves), "bytes")) expect(Math.abs(bytes / mean - 1)).toBeLessThan(0.1);
  expect(copiedBytes(moves)).toBeLessThanOrEqual(1.2 * 40 * mean);
}, 300_000);
