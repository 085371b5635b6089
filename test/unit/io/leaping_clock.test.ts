import { expect, test } from "bun:test";
import { LeapingClock } from "../../../engine/io/leaping_clock.ts";

const HOUR_MS = 3_600_000;

test("a leap runs the due timers, then the work that they defer", () => {
  const clock = new LeapingClock();
  const calls: string[] = [];
  clock.after(2 * HOUR_MS, () => calls.push("second"));
  clock.after(HOUR_MS, () => {
    calls.push("first");
    clock.after(1, () => calls.push("not due"));
    clock.after(0, () => {
      calls.push("deferred");
      cancel();
      clock.after(0, () => calls.push("deferred twice"));
    });
    const cancel = clock.after(0, () => calls.push("cancelled"));
  });
  clock.leap(3 * HOUR_MS);
  expect(calls).toEqual(["first", "second", "deferred", "deferred twice"]);
});

test("a leap leaves endless deferred work to the event loop", async () => {
  const clock = new LeapingClock();
  const { promise, resolve } = Promise.withResolvers<string>();
  let hasReturned = false;
  const again = () => (hasReturned ? resolve("continued") : void clock.after(0, again));
  clock.after(HOUR_MS, again);
  clock.leap(HOUR_MS);
  hasReturned = true;
  expect(await promise).toBe("continued");
});
