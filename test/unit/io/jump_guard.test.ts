import { expect, test } from "bun:test";
import type { MonotonicMs, TimestampMs } from "../../../engine/core/model/offsets.ts";
import { JumpGuard, JUMP_HOLD_MS } from "../../../engine/io/jump_guard.ts";

const HOUR_MS = 3_600_000;

function machine() {
  const time = { elapsedMs: 0, shiftMs: 0 };
  const clock = {
    wallMs: () => (time.elapsedMs + time.shiftMs) as TimestampMs,
    monotonicMs: () => time.elapsedMs as MonotonicMs,
  };
  return { time, guard: new JumpGuard(clock) };
}

test("a small correction is followed at once", () => {
  const { time, guard } = machine();
  time.shiftMs = 30_000;
  expect([guard.earliestMs(), guard.latestMs(), guard.jumpMs()]).toEqual([30_000, 30_000, 0]);
});

test.each([HOUR_MS, -HOUR_MS])("a jump of %d ms is believed once it has lasted", (shiftMs) => {
  const { time, guard } = machine();
  time.shiftMs = shiftMs;
  expect(guard.jumpMs()).toBe(shiftMs);
  const elapsedMs = (time.elapsedMs = JUMP_HOLD_MS - 1);
  expect<number[]>([guard.earliestMs(), guard.latestMs()]).toEqual([
    elapsedMs + Math.min(0, shiftMs),
    elapsedMs + Math.max(0, shiftMs),
  ]);
  time.elapsedMs++;
  expect([guard.earliestMs(), guard.jumpMs()]).toEqual([JUMP_HOLD_MS + shiftMs, 0]);
});

test("a further jump has its own wait, and does not prolong that of the first", () => {
  const { time, guard } = machine();
  time.shiftMs = HOUR_MS;
  guard.jumpMs();
  Object.assign(time, { elapsedMs: JUMP_HOLD_MS - 1, shiftMs: 500 * HOUR_MS });
  guard.jumpMs();
  time.elapsedMs++;
  expect<number>(guard.earliestMs()).toBe(JUMP_HOLD_MS + HOUR_MS);
  time.elapsedMs = 2 * JUMP_HOLD_MS - 1;
  expect(guard.jumpMs()).toBe(0);
});
