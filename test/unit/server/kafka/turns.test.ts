/** Requests that name thousands of groups let others have their turn. */
import { expect, test } from "bun:test";
import { forGroups } from "../../../../engine/server/kafka/turns.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

test("groups are taken up a few at a time, and waited for together", async () => {
  const clock = new ManualClock();
  const groups = Array.from({ length: 100 }, (_, index) => index);
  const ends: (() => void)[] = [];
  const answered = forGroups(clock, groups, (group) => new Promise<number>((resolve) => {
    ends.push(() => resolve(group));
  }));
  const begun: number[] = [];
  while (ends.length < groups.length) {
    begun.push(ends.length);
    clock.endTick();
    await new Promise((resolve) => setImmediate(resolve));
  }
  expect(begun).toEqual([32, 64, 96]);
  for (const end of ends.reverse()) end();
  expect(await answered).toEqual(groups);
});
