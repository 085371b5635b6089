/** The assignor of share groups, over random groups that change: everybody has a fair part, and keeps what he can. */
import { expect, test } from "bun:test";
import type { Uuid } from "../../../../../engine/core/base/uuid.ts";
import { countPartitions } from "../../../../../engine/server/coordinators/group/consumer/partitions.ts";
import type { Partitions } from "../../../../../engine/server/coordinators/group/consumer/partitions.ts";
import { assignSimple } from "../../../../../engine/server/coordinators/group/share/assign_simple.ts";
import { numberedId } from "../../../../support/images.ts";
import { Dice } from "../../../../support/wire/random_values.ts";

const IDS = [1, 2, 3].map(numberedId);

function assign(wanted: ReadonlyMap<string, readonly Uuid[]>, counts: ReadonlyMap<Uuid, number>, former: ReadonlyMap<string, Partitions>) {
  const members = [...wanted].map(([memberId, topics]) => ({
    memberId,
    topics: new Set(topics),
    assigned: former.get(memberId) ?? new Map(),
  }));
  return assignSimple(members, (topicId) => new Set(Array.from({ length: counts.get(topicId) ?? 0 }, (_, index) => index)));
}

for (const seed of [1, 2, 3, 4]) {
  test(`assigns fairly (seed ${seed})`, () => {
    const dice = new Dice(seed);
    const isAlike = dice.below(2) === 0;
    const wanted = new Map<string, readonly Uuid[]>();
    const counts = new Map<Uuid, number>(IDS.map((id) => [id, dice.below(5)]));
    let former: ReadonlyMap<string, Partitions> = new Map();
    for (let step = 0; step < 60; step++) {
      if (dice.below(3) === 0) wanted.delete([...wanted.keys()][dice.below(wanted.size + 1)] ?? "");
      else if (dice.below(3) === 0) counts.set(IDS[dice.below(3)]!, dice.below(7));
      else wanted.set(`m${step}`, isAlike ? IDS : IDS.filter(() => dice.below(2) === 0));
      const assigned = assign(wanted, counts, former);
      expect([...assigned.keys()].sort()).toEqual([...wanted.keys()].sort());
      const holders = new Map<string, number>();
      for (const [memberId, partitions] of assigned) {
        for (const [topicId, numbers] of partitions) {
          expect(wanted.get(memberId)!).toContain(topicId);
          for (const number of numbers) {
            expect(number).toBeLessThan(counts.get(topicId)!);
            holders.set(`${topicId}:${number}`, (holders.get(`${topicId}:${number}`) ?? 0) + 1);
          }
        }
      }
      for (const [topicId, count] of counts) {
        const isWanted = [...wanted.values()].some((topics) => topics.includes(topicId));
        for (let number = 0; number < count && isWanted; number++) {
          expect(holders.get(`${topicId}:${number}`) ?? 0, "somebody has it").toBeGreaterThan(0);
        }
      }
      if (isAlike && wanted.size > 0) {
        const sizes = [...assigned.values()].map(countPartitions);
        expect(Math.max(...sizes) - Math.min(...sizes)).toBeLessThanOrEqual(1);
      }
      const again = assign(wanted, counts, assigned);
      for (const [memberId, partitions] of again) expect(partitions).toBe(assigned.get(memberId)!);
      former = assigned;
    }
  });
}
