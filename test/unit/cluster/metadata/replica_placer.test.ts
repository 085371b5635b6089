/** Replica placement for new partitions. */
import { describe, expect, test } from "bun:test";
import { ReplicaPlacer } from "../../../../engine/cluster/metadata/plans/replica_placer.ts";
import type { UsableBroker } from "../../../../engine/cluster/metadata/plans/replica_placer.ts";
import { Refusal } from "../../../../engine/cluster/metadata/plans/plan.ts";
import { Chance } from "../../../support/chance.ts";

const brokers = (racks: Readonly<Record<string, readonly number[]>>, fenced: readonly number[] = []): UsableBroker[] =>
  Object.entries(racks).flatMap(([rack, ids]) => ids.map((id) => ({ id, rack, isFenced: fenced.includes(id) })));

function placed(count: number, factor: number, given: readonly UsableBroker[], seed = 1): number[][] {
  const placer = new ReplicaPlacer(given, new Chance(seed).below);
  return Array.from({ length: count }, () => placer.place(factor));
}

const counts = (ids: readonly number[]) => Object.groupBy(ids, (id) => id);

describe("replicas", () => {
  test("are different brokers, in different racks while there are enough", () => {
    const given = brokers({ a: [1, 4], b: [2, 5], c: [3, 6] });
    const rackOf = new Map(given.map(({ id, rack }) => [id, rack]));
    for (let seed = 0; seed < 50; seed++) {
      for (const replicas of placed(20, 3, given, seed)) {
        expect(new Set(replicas).size).toBe(3);
        expect(new Set(replicas.map((id) => rackOf.get(id))).size).toBe(3);
      }
    }
  });

  test("take a rack twice when there are more of them than racks", () => {
    for (const replicas of placed(20, 4, brokers({ a: [1, 4], b: [2, 5] }))) {
      expect(replicas.toSorted()).toEqual([1, 2, 4, 5]);
    }
  });

  test("spread, and so do their leaders", () => {
    const all = placed(600, 3, brokers({ a: [1, 2], b: [3, 4], c: [5, 6] }));
    for (const list of Object.values(counts(all.map((replicas) => replicas[0]!)))) expect(list!.length).toBe(100);
    for (const list of Object.values(counts(all.flat()))) expect(Math.abs(list!.length - 300)).toBeLessThan(30);
  });

  test("begin with a broker in service; a fenced one may follow", () => {
    const given = brokers({ a: [1], b: [2], c: [3] }, [2, 3]);
    for (const replicas of placed(9, 3, given)) expect([replicas[0], replicas.length]).toEqual([1, 3]);
  });

  test.each([
    [0, [1]],
    [3, [1, 2]],
  ])("factor %p for brokers %p is refused", (factor, ids) => {
    expect(() => placed(1, factor, brokers({ a: ids }))).toThrow(Refusal);
  });

  test("need somebody in service", () => {
    expect(() => placed(1, 1, brokers({ a: [1] }, [1]))).toThrow("fenced");
  });
});
