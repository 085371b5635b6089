import { expect, test } from "bun:test";
import { CleaningBudget, CleaningPace, MATCHED_SLICE_MS_MAX } from "../../../../engine/storage/cleaner/clean_pace.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

/** The length of the slice after each rest, during which others held the loop for so long. */
async function slicesAfter(turnsMs: readonly number[], sliceMsMax?: number): Promise<number[]> {
  const clock = new ManualClock();
  const pace = new CleaningPace(clock, new CleaningBudget(clock, Infinity), 1, sliceMsMax);
  return Array.fromAsync(turnsMs, async (turnMs) => {
    const resting = pace.rest();
    clock.advance(turnMs);
    await resting;
    let sliceMs = 0;
    for (; !pace.isOver; sliceMs++) clock.advance(1);
    return sliceMs;
  });
}

test("a cleaning matches the long turns of an embedding program, up to a limit", async () => {
  expect(await slicesAfter([1, 40, 5_000, 1], MATCHED_SLICE_MS_MAX)).toEqual([2, 40, 100, 2]);
});

test("a broker's cleaning keeps its short slices", async () => {
  expect(await slicesAfter([1, 40, 5_000])).toEqual([2, 2, 2]);
});
