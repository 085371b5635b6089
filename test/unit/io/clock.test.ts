import { afterEach, describe, expect, jest, test } from "bun:test";
import { SystemClock } from "../../../engine/io/clock.ts";

const DAY_MS = 24 * 60 * 60 * 1000;
const DECADES_MS = 999_999_999_999;

/** The runtime's timers support delays of up to 24.8 days, and fire immediately for longer ones. */
describe("timers of the system's clock", () => {
  afterEach(() => {
    jest.useRealTimers();
  });

  function start(): SystemClock {
    jest.useFakeTimers();
    return new SystemClock();
  }

  /** Advances one day at a time, because the fake timers accept at most 49 days. */
  function passDays(count: number): void {
    for (let day = 0; day < count; day++) jest.advanceTimersByTime(DAY_MS);
  }

  test("a delay of more than 24.8 days is waited for", () => {
    const clock = start();
    let calls = 0;
    clock.after(60 * DAY_MS, () => calls++);
    passDays(59);
    jest.advanceTimersByTime(DAY_MS - 1);
    expect(calls).toBe(0);
    jest.advanceTimersByTime(1);
    expect(calls).toBe(1);
  });

  test("it can be called off at any time", () => {
    const clock = start();
    let calls = 0;
    const cancel = clock.after(60 * DAY_MS, () => calls++);
    passDays(50);
    cancel();
    passDays(50);
    expect(calls).toBe(0);
  });

  test("so is a longer period, again and again, until it is called off", () => {
    const clock = start();
    let calls = 0;
    const cancel = clock.every(30 * DAY_MS, () => {
      if (++calls === 3) cancel();
    });
    jest.advanceTimersByTime(30 * DAY_MS - 1);
    expect(calls).toBe(0);
    jest.advanceTimersByTime(1);
    expect(calls).toBe(1);
    passDays(120);
    expect(calls).toBe(3);
  });

  test("what lies beyond every calendar never comes", () => {
    const clock = start();
    let calls = 0;
    clock.after(Infinity, () => calls++);
    clock.after(DECADES_MS, () => calls++);
    clock.every(Number.MAX_SAFE_INTEGER, () => calls++);
    passDays(100);
    expect(calls).toBe(0);
  });
});
