/** With several brokers on each machine, a broker replicates with few others, and the machine is what fails. */
import { expect, test } from "bun:test";
import { afterMoves, copiedBytes, loadsOf } from "../../../../engine/cluster/balance/layout.ts";
import { planBalance, planEvacuation } from "../../../../engine/cluster/balance/plan_balance.ts";
import { SickBrokers } from "../../../../engine/cluster/controller/sick_brokers.ts";
import { machineFeatures, machineOf } from "../../../../engine/cluster/metadata/plans/machines.ts";
import { ReplicaPlacer } from "../../../../engine/cluster/metadata/plans/replica_placer.ts";
import { planFactor } from "../../../../engine/cluster/metadata/plans/replication_factor.ts";
import { Symptom } from "../../../../engine/core/model/sickness.ts";
import { Chance } from "../../../support/chance.ts";
import { broker } from "../../../support/clusters.ts";

const MIB = 2 ** 20;

/** One letter for each broker's machine. IDs count from 0. */
const brokersOn = (hosts: string) =>
  hosts.split("").map((machine, id) => ({ id, machine, rack: null, isFenced: false, isCordoned: false }));

function placed(hosts: string, count: number, seed = 1) {
  const placer = new ReplicaPlacer(brokersOn(hosts), new Chance(seed).below);
  return Array.from({ length: count }, (_, partition) => ({
    topic: "t",
    partition,
    replicas: placer.place(3),
    bytes: 10 * MIB,
  }));
}

/** The most brokers of one machine that any broker shares a partition with. */
function mostPartners(hosts: string, partitions: readonly { replicas: readonly number[] }[]): number {
  const pairs = new Set(
    partitions.flatMap(({ replicas }) => replicas.flatMap((id) => replicas.map((to) => `${id} ${to}`))),
  );
  const groups = Map.groupBy(pairs, (pair) => pair.replace(/\d+$/, (to) => hosts[Number(to)]!));
  return Math.max(...Array.from(groups.values(), ({ length }) => length));
}

function spread(layout: Parameters<typeof loadsOf>[0], name: "leaders" | "replicas"): number {
  const counts = Array.from(loadsOf(layout).values(), (load) => load[name]);
  return Math.max(...counts) - Math.min(...counts);
}

test.each(["abcabc", "aaabbbccc", "abcabcabcabc", "aabbccddee"])(
  "new partitions on %s have one partner a machine",
  (hosts) => {
    for (let seed = 0; seed < 20; seed++) {
      const partitions = placed(hosts, 20 * hosts.length, seed);
      expect(mostPartners(hosts, partitions)).toBe(1);
      expect(spread({ brokers: brokersOn(hosts), partitions }, "leaders")).toBe(0);
      expect(spread({ brokers: brokersOn(hosts), partitions }, "replicas")).toBeLessThanOrEqual(
        hosts.includes("e") ? 20 : 0,
      );
    }
  },
);

test("with unequal counts, each machine's brokers get equal shares and few partners", () => {
  const hosts = "aabbbcccc";
  const partitions = placed(hosts, 1200);
  expect(mostPartners(hosts, partitions)).toBe(2);
  for (const [id, { replicas }] of loadsOf({ brokers: brokersOn(hosts), partitions })) {
    expect(Math.abs(replicas - 1200 / (hosts.split(hosts[id]!).length - 1))).toBeLessThan(12);
  }
});

test("a fenced partner gives way to another broker of its machine", () => {
  const brokers = brokersOn("abcabc").map((each) => ({ ...each, isFenced: each.id === 3 }));
  const placer = new ReplicaPlacer(brokers, new Chance(1).below);
  for (let count = 0; count < 30; count++) {
    expect(placer.place(3).filter((id) => brokers[id]!.machine === "a")).toEqual([0]);
  }
});

test.each(["abcabc", "abcabcabcabc", "abcdabcd"])(
  "a rebalance onto %s forms partners, evenly and for good",
  (hosts) => {
    const before = { brokers: brokersOn(hosts), partitions: placed("abc", 240) };
    const { moves } = planBalance(before);
    const after = afterMoves(before, moves);
    expect(mostPartners(hosts, after.partitions)).toBe(1);
    expect(spread(after, "replicas")).toBeLessThanOrEqual((0.1 * 720) / hosts.length);
    expect(spread(after, "leaders")).toBeLessThanOrEqual(2);
    expect(copiedBytes(moves)).toBeLessThanOrEqual(1.1 * 720 * 10 * MIB * (1 - 3 / hosts.length));
    expect(planBalance(after).moves).toEqual([]);
  },
);

test("a rebalance gathers scattered replicas, and separates those on one machine", () => {
  const hosts = "abcabcabc";
  const chance = new Chance(1);
  const partitions = placed(hosts, 90).map((each) => {
    const ids = brokersOn(hosts).map(({ id }) => id);
    return { ...each, replicas: each.replicas.map(() => ids.splice(chance.below(ids.length), 1)[0]!) };
  });
  const before = { brokers: brokersOn(hosts), partitions };
  const after = afterMoves(before, planBalance(before).moves);
  expect(mostPartners(hosts, after.partitions)).toBe(1);
  for (const { replicas } of after.partitions) expect(new Set(replicas.map((id) => hosts[id])).size).toBe(3);
});

test.each([planBalance, planEvacuation])("%p gives the replicas of a drained machine to partners", (plan) => {
  const hosts = "abcdabcd";
  const brokers = brokersOn(hosts).map((each) => ({ ...each, isCordoned: each.machine === "d" }));
  const before = { brokers, partitions: placed(hosts, 80) };
  const { partitions } = afterMoves(before, plan(before).moves);
  expect(mostPartners(hosts, partitions)).toBe(1);
  expect(partitions.flatMap(({ replicas }) => replicas).filter((id) => hosts[id] === "d")).toEqual([]);
});

test("a rebalance of 20,000 partitions onto six machines of eight brokers forms partners", () => {
  const hosts = "abcdef".repeat(8);
  const before = { brokers: brokersOn(hosts), partitions: placed("abcdef", 20_000) };
  const after = afterMoves(before, planBalance(before).moves);
  expect(mostPartners(hosts, after.partitions)).toBe(1);
  const mean = 60_000 / hosts.length;
  for (const { replicas } of loadsOf(after).values()) expect(Math.abs(replicas - mean)).toBeLessThan(0.07 * mean);
  expect(planBalance(after).moves).toEqual([]);
});

test("a higher replication factor adds partners", () => {
  const partition = { topic: "t", partition: 0, replicas: [3], isr: [3] };
  expect(planFactor([partition], () => true, brokersOn("abcabc"), 3)[0]!.replicas).toEqual([3, 4, 5]);
});

test("machine.name takes the place of the advertised host", () => {
  const named = (id: number, name: string) => broker(id, { features: machineFeatures(name) });
  expect([named(1, "one"), named(2, "two"), broker(3)].map(machineOf)).toEqual(["one", "two", "127.0.0.1"]);
});

test.each([
  ["all brokers of a large machine may be sick", "aaaabc", [0, 1, 2, 3], [0, 1, 2, 3]],
  ["brokers on two of three machines may not", "aabbcc", [0, 2], []],
  ["with two machines, one of four brokers may", "aabb", [0], [0]],
  ["one of two machines may not", "aabb", [0, 1], []],
  ["nor may it if it is the smaller one", "aaab", [3], []],
  ["brokers on both of two machines may not", "aaabbb", [0, 3], []],
])("%s", (_, hosts, slow, sick) => {
  const brokers = new Map(
    brokersOn(hosts).map(({ id, machine }) => [id, broker(id, { features: machineFeatures(machine) })]),
  );
  const verdicts = new SickBrokers();
  for (const id of slow) verdicts.report(brokers.get(id)!, [{ brokerId: id, symptom: Symptom.SLOW_DISK }]);
  verdicts.review(brokers, 0);
  expect(verdicts.verdicts.map(({ brokerId }) => brokerId)).toEqual(sick);
});

test.each(["aaa", "aab", "aaaab"])("with the racks %s, replicas within a rack stay on different machines", (racks) => {
  const hosts = "vwxyz".slice(0, racks.length);
  // One machine has a third broker, so that there are no columns.
  const brokers = brokersOn(`${hosts}${hosts}v`).map((each) => ({
    ...each,
    rack: racks[hosts.indexOf(each.machine)]!,
  }));
  const sharing = (all: readonly { replicas: readonly number[] }[]) =>
    all.filter(({ replicas }) => {
      const inRackA = replicas.filter((id) => brokers[id]!.rack === "a");
      return new Set(inRackA.map((id) => brokers[id]!.machine)).size < inRackA.length;
    });
  const named = (place: () => number[]) =>
    Array.from({ length: 60 }, (_, partition) => ({ topic: "t", partition, replicas: place(), isr: [], bytes: MIB }));

  const down = brokers.map((each) => ({ ...each, isFenced: each.machine === "w" }));
  for (const placer of [brokers, down].map((some) => new ReplicaPlacer(some, new Chance(1).below))) {
    expect(sharing(named(() => placer.place(3)))).toEqual([]);
  }
  expect(
    sharing(
      planFactor(
        named(() => [0]),
        () => true,
        brokers,
        3,
      ),
    ),
  ).toEqual([]);
  const crowded = { brokers, partitions: named(() => [0, racks.length, racks.length - 1]) };
  expect(sharing(afterMoves(crowded, planBalance(crowded).moves).partitions)).toEqual([]);
});
