import { expect, test } from "bun:test";
import { Lifetime } from "../../../engine/io/async/lifetime.ts";
import { SystemClock } from "../../../engine/io/clock.ts";
import { Pacer } from "../../../engine/registry/pacer.ts";

/** Time passes only in a step, or when a timer is set. */
class SteppedClock extends SystemClock {
  nowMs = 0;
  readonly events: string[] = [];

  override monotonicMs() {
    return this.nowMs as ReturnType<SystemClock["monotonicMs"]>;
  }

  override after(ms: number, action: () => void) {
    const dueMs = this.nowMs + ms;
    return super.after(0, () => {
      if (dueMs > this.nowMs) this.events.push(`pause ${dueMs - this.nowMs}`);
      this.nowMs = Math.max(this.nowMs, dueMs);
      action();
    });
  }
}

async function eventsOf(stepsMs: readonly number[]): Promise<string[]> {
  const clock = new SteppedClock();
  const pacer = new Pacer(clock, new Lifetime(clock));
  const step = (ms: number) => {
    clock.nowMs += ms;
    clock.events.push(`step ${ms}`);
  };
  await Promise.all(stepsMs.map((ms) => pacer.run(() => step(ms))));
  return clock.events;
}

test("long steps of concurrent requests are separated by pauses, and short ones are not", async () => {
  expect(await eventsOf([100, 400, 100])).toEqual(["step 100", "pause 100", "step 400", "pause 250", "step 100"]);
  expect(await eventsOf([1, 10, 1])).toEqual(["step 1", "step 10", "step 1"]);
});
