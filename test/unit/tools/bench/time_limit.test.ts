import { expect, test } from "bun:test";
import { SystemClock } from "../../../../engine/io/clock.ts";
import { compareTimeOf } from "../../../../engine/tools/bench/compare_time.ts";
import { DEFAULT_PLANS } from "../../../../engine/tools/bench/plan.ts";
import { CLEANUP_MS, TimeLimit } from "../../../../engine/tools/bench/time_limit.ts";

const forever = (): Promise<never> => new Promise(() => {});

function limitOf(ms: number, interrupted: AbortSignal = new AbortController().signal): TimeLimit {
  return new TimeLimit({ clock: new SystemClock(), limitMs: CLEANUP_MS + ms, interrupted, tell: () => {} });
}

test("work that hangs is given up at the limit, and no more is begun", async () => {
  using limit = limitOf(1);
  await expect(limit.run(forever, 1)).rejects.toThrow("the time ran out");
  await expect(limit.run(async () => 1)).rejects.toThrow("the time ran out");
});

test("after Ctrl-C, work may still clean up", async () => {
  const ctrlC = new AbortController();
  using limit = limitOf(60_000, ctrlC.signal);
  let isClean = false;
  const running = limit.run(() => Bun.sleep(5).then(() => (isClean = true)), 60_000);
  ctrlC.abort();
  await expect(running).rejects.toThrow("interrupted");
  expect(isClean).toBe(true);
});

test("a comparison's limit follows from its flags, and its warm-up from a given limit", () => {
  const plan = { ...DEFAULT_PLANS.produce, warmupMs: 500, durationMs: 2_000 };
  const usual = { plan, pairs: 10, slicesPerRound: 3, hasKafka: true, minutes: undefined, firstWarmupMs: undefined };
  expect(compareTimeOf(usual).announcement).toStartWith("This takes about 4 minutes, and at most 6 ");
  expect(compareTimeOf({ ...usual, firstWarmupMs: 600_000 }).limitMs).toBe(24 * 60_000);
  expect(compareTimeOf({ ...usual, minutes: 2 })).toMatchObject({ limitMs: 120_000, firstWarmupMs: 30_000 });
});
