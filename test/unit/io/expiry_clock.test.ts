import { expect, test } from "bun:test";
import type { MonotonicMs, TimestampMs } from "../../../engine/core/model/offsets.ts";
import { ExpiryClock, JUMP_HOLD_MS } from "../../../engine/io/expiry_clock.ts";

const HOUR_MS = 3_600_000;

function machine() {
  const time = { elapsedMs: 0, shiftMs: 0 };
  const clock = {
    wallMs: () => (time.elapsedMs + time.shiftMs) as TimestampMs,
    monotonicMs: () => time.elapsedMs as MonotonicMs,
  };
  return { time, expiry: new ExpiryClock(clock) };
}

test("a small correction is followed at once", () => {
  const { time, expiry } = machine();
  time.shiftMs = 30_000;
  expect([expiry.earliestMs(), expiry.latestMs(), expiry.jumpMs()]).toEqual([30_000, 30_000, 0]);
});

test.each([HOUR_MS, -HOUR_MS])("a jump of %d ms is believed once it has lasted", (shiftMs) => {
  const { time, expiry } = machine();
  time.shiftMs = shiftMs;
  expect(expiry.jumpMs()).toBe(shiftMs);
  const elapsedMs = (time.elapsedMs = JUMP_HOLD_MS - 1);
  expect<number[]>([expiry.earliestMs(), expiry.latestMs()]).toEqual([
    elapsedMs + Math.min(0, shiftMs),
    elapsedMs + Math.max(0, shiftMs),
  ]);
  time.elapsedMs++;
  expect([expiry.earliestMs(), expiry.jumpMs()]).toEqual([JUMP_HOLD_MS + shiftMs, 0]);
});

test("a further jump has its own wait, and does not prolong that of the first", () => {
  const { time, expiry } = machine();
  time.shiftMs = HOUR_MS;
  expiry.jumpMs();
  Object.assign(time, { elapsedMs: JUMP_HOLD_MS - 1, shiftMs: 500 * HOUR_MS });
  expiry.jumpMs();
  time.elapsedMs++;
  expect<number>(expiry.earliestMs()).toBe(JUMP_HOLD_MS + HOUR_MS);
  time.elapsedMs = 2 * JUMP_HOLD_MS - 1;
  expect(expiry.jumpMs()).toBe(0);
});
