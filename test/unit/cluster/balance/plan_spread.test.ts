import { expect, test } from "bun:test";
import { afterMoves, loadsOf } from "../../../../engine/cluster/balance/layout.ts";
import type { Layout } from "../../../../engine/cluster/balance/layout.ts";
import { planSpread } from "../../../../engine/cluster/balance/plan_spread.ts";

/** The last digit of an ID is its machine, and the tens are its rank there. */
const broker = (id: number) => ({ id, rack: null, machine: `m${id % 10}`, isFenced: false, isCordoned: false });
const idsOn = (machine: number, count: number) => Array.from({ length: count }, (_, rank) => 10 * rank + machine);
const machinesOf = ({ partitions }: Layout) => partitions.map(({ replicas }) => replicas.map((id) => id % 10));

function threeMachines(partitions: number, factor = 3): Layout {
  return {
    brokers: [1, 2, 3].map(broker),
    partitions: Array.from({ length: partitions }, (_, partition) => ({
      topic: "events",
      partition,
      replicas: Array.from({ length: factor }, (_, at) => 1 + ((partition + at) % 3)),
      bytes: 2 ** 30,
    })),
  };
}

function withCount(layout: Layout, machine: number, count: number): Layout {
  const kept = idsOn(machine, count);
  const surplus = layout.brokers.map(({ id }) => id).filter((id) => id % 10 === machine && !kept.includes(id));
  const before = { ...layout, brokers: [...new Set([...layout.brokers.map(({ id }) => id), ...kept])].map(broker) };
  const after = afterMoves(before, planSpread(before, kept, surplus));
  return { ...after, brokers: after.brokers.filter(({ id }) => !surplus.includes(id)) };
}

test("machines that change one after another end up even and aligned, and no replica leaves its machine", () => {
  const start = threeMachines(120);
  let layout = start;
  for (const count of [2, 4, 3, 1]) {
    for (const machine of [2, 3, 1]) layout = withCount(layout, machine, count);
    expect(machinesOf(layout)).toEqual(machinesOf(start));
    const sizes = Array.from(loadsOf(layout).values(), ({ replicas }) => replicas);
    expect(Math.max(...sizes), `${count} brokers`).toBeLessThanOrEqual((1.1 * 120) / count);
    const ranks = layout.partitions.map(({ replicas }) => new Set(replicas.map((id) => Math.floor(id / 10))).size);
    expect(Math.max(...ranks), `${count} brokers`).toBe(1);
    const leaders = Array.from(loadsOf(layout).values(), (load) => load.leaders);
    expect(Math.max(...leaders), `${count} brokers`).toBeLessThanOrEqual(Math.ceil(40 / count) + 1);
  }
});

test("a machine spreads although the others have the new brokers and have not used them yet", () => {
  const layout = { ...threeMachines(12), brokers: [1, 2, 3, 11, 12, 13].map(broker) };
  expect(planSpread(layout, [1, 11], [])).toHaveLength(6);
});

test("a machine with more brokers takes no replicas from the others", () => {
  const start = threeMachines(30, 1);
  expect(machinesOf(withCount(start, 1, 4))).toEqual(machinesOf(start));
});

test("a replica stays on a surplus broker if every kept one has its partition", () => {
  const partitions = [[1, 11, 21], [21]].map((replicas, partition) => ({ topic: "t", partition, replicas, bytes: 0 }));
  const layout = { brokers: idsOn(1, 3).map(broker), partitions };
  const after = afterMoves(layout, planSpread(layout, [1, 11], [21])).partitions;
  expect(after.map(({ replicas }) => replicas.includes(21))).toEqual([true, false]);
});
