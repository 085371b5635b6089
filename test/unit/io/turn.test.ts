/** Long work goes in slices, and gives way to others between them. */
import { describe, expect, test } from "bun:test";
import type { Stepwise } from "../../../engine/core/base/steps.ts";
import { Lifetime } from "../../../engine/io/async/lifetime.ts";
import { SLICE_MS, Turn } from "../../../engine/io/async/turn.ts";
import { outcomeOf } from "../../support/log_harness.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const ITEMS = [1, 2, 3, 4, 5];

/** Work of which two items fill a slice. */
function slowWork(): { clock: ManualClock; done: number[]; work: (item: number) => void; steps: Stepwise<string> } {
  const clock = new ManualClock();
  const done: number[] = [];
  const work = (item: number): void => {
    done.push(item);
    clock.now += SLICE_MS / 2;
  };
  function* steps(): Stepwise<string> {
    for (const item of ITEMS) yield work(item);
    return "result";
  }
  return { clock, done, work, steps: steps() };
}

/** How many items were done at each point where the work had to be resumed, and at its end. */
async function progressOf(all: Promise<unknown>, done: readonly number[], resume: () => void): Promise<number[]> {
  const seen: number[] = [];
  for (; (await outcomeOf(all)) === "pending"; resume()) seen.push(done.length);
  return [...seen, done.length];
}

describe("a turn", () => {
  test("stops for others whenever it is over, and keeps the order", async () => {
    const { clock, done, work } = slowWork();
    const all = new Turn(clock).map(ITEMS, (item) => {
      work(item);
      return item % 2 === 0 ? Promise.resolve(item * 10) : item * 10;
    });
    expect(await progressOf(all, done, () => clock.endTick())).toEqual([2, 4, 5]);
    expect(await all).toEqual([10, 20, 30, 40, 50]);
  });

  test("finishes a generator", async () => {
    const { clock, done, steps } = slowWork();
    const all = new Turn(clock).finish(steps);
    expect(await progressOf(all, done, () => clock.endTick())).toEqual([2, 4, 5]);
    expect(await all).toBe("result");
  });

  test("ends with the error of its pause", async () => {
    const { clock, done, steps } = slowWork();
    const all = new Turn(clock, SLICE_MS, { pause: () => Promise.reject(new Error("deposed")) }).finish(steps);
    expect(String(await outcomeOf(all))).toBe("Error: deposed");
    expect(done).toEqual([1, 2]);
  });
});

describe("the turn of a lifetime", () => {
  test("sleeps between its slices", async () => {
    const { clock, done, work } = slowWork();
    const all = new Lifetime(clock).turn(20).each(ITEMS, work);
    expect(done).toEqual([1, 2]);
    expect(await progressOf(all, done, () => clock.advance(10))).toEqual([2, 2, 4, 4, 5]);
    expect(done).toEqual(ITEMS);
    expect(await outcomeOf(all)).toBe("done");
    expect(clock.timerCount).toBe(0);
  });

  test("does not sleep after an item that has waited", async () => {
    const { clock, done, work } = slowWork();
    await new Lifetime(clock).turn(20).each(ITEMS, (item) => Promise.resolve(item).then(work));
    expect(done).toEqual(ITEMS);
  });

  test("stops in the middle when told", async () => {
    const { clock, done, work } = slowWork();
    const lifetime = new Lifetime(clock);
    const all = lifetime.turn().each(ITEMS, work);
    lifetime.stop();
    expect(clock.timerCount).toBe(0);
    expect(await outcomeOf(all)).toBe("done");
    expect(done).toEqual([1, 2]);
  });

  test("waits for the item that is under way at the stop", async () => {
    const { clock, done, work } = slowWork();
    const lifetime = new Lifetime(clock);
    const disk = Promise.withResolvers<void>();
    const all = lifetime.turn().each(ITEMS, (item) => disk.promise.then(() => work(item)));
    lifetime.stop();
    expect(await outcomeOf(all)).toBe("pending");
    disk.resolve();
    await all;
    expect(done).toEqual([1]);
  });

  test("finishes a generator in spite of the stop", async () => {
    const { clock, done, steps } = slowWork();
    const lifetime = new Lifetime(clock);
    const all = lifetime.turn().finish(steps);
    lifetime.stop();
    expect(await all).toBe("result");
    expect(done).toEqual(ITEMS);
  });

  test("hands on what the work throws", async () => {
    const all = new Lifetime(new ManualClock()).turn().each([1], () => {
      throw new Error("broken");
    });
    expect(String(await outcomeOf(all))).toBe("Error: broken");
  });
});
