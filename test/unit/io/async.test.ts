import { expect, test } from "bun:test";
import { Lifetime } from "../../../engine/io/async/lifetime.ts";
import { Semaphore } from "../../../engine/io/async/semaphore.ts";
import { nextBackoffMs, within } from "../../../engine/io/async/wait.ts";
import { ManualClock } from "../../support/manual_clock.ts";

test("a stop ends sleeps, cancels timers and admits no new ones", async () => {
  const clock = new ManualClock();
  const lifetime = new Lifetime(clock);
  const fired: number[] = [];
  for (const ms of [1, 10]) lifetime.after(ms, () => fired.push(ms));
  const sleeps = [lifetime.sleep(10), lifetime.sleep(Infinity)];
  clock.advance(1);
  lifetime.stop();
  lifetime.after(0, () => fired.push(0));
  await Promise.all([...sleeps, lifetime.sleep(10)]);
  expect(clock.timerCount).toBe(0);
  expect(fired).toEqual([1]);
});

test("a wake ends sleeps but not timers", async () => {
  const clock = new ManualClock();
  const lifetime = new Lifetime(clock);
  lifetime.after(10, () => {});
  const sleeping = lifetime.sleep(10);
  lifetime.wake();
  await sleeping;
  expect(clock.timerCount).toBe(1);
});

test("idle waits for a task that another task starts", async () => {
  const lifetime = new Lifetime(new ManualClock());
  let isDone = false;
  const second = () => new Promise((resolve) => setImmediate(resolve)).then(() => (isDone = true));
  lifetime.track(Promise.resolve().then(() => lifetime.track(second())));
  await lifetime.idle();
  expect(isDone).toBe(true);
});

test("within passes on a timely result or error, and leaves no timer", async () => {
  const clock = new ManualClock();
  expect(await within(clock, 5, Promise.resolve(1))).toBe(1);
  await expect(within(clock, 5, Promise.reject(new Error("failed")))).rejects.toThrow("failed");
  expect(clock.timerCount).toBe(0);
});

test("within times out, and drops a late rejection", async () => {
  const clock = new ManualClock();
  const work = Promise.withResolvers<never>();
  const waiting = within(clock, 5, work.promise, () => "late");
  clock.advance(5);
  expect(await waiting).toBe("late");
  work.reject(new Error("too late"));
});

test("backoff doubles between its bounds", () => {
  expect([0, 5, 10, 20, 30].map((ms) => nextBackoffMs(ms, 5, 30))).toEqual([5, 10, 20, 30, 30]);
  expect(nextBackoffMs(0, 5, 2)).toBe(2);
});

test("a semaphore serves in order, and a failure releases its permit", async () => {
  const semaphore = new Semaphore(1);
  const events: number[] = [];
  const work = async (id: number) => {
    events.push(id);
    await Promise.resolve();
    events.push(-id);
    throw new Error("failed");
  };
  await Promise.allSettled([1, 2, 3].map((id) => semaphore.run(() => work(id))));
  expect(events).toEqual([1, -1, 2, -2, 3, -3]);
});
