import { expect, test } from "bun:test";
import { ClockReports, clusterTimeFields, clusterTimeOf } from "../../../engine/cluster/controller/clock_reports.ts";
import type { MonotonicMs, TimestampMs } from "../../../engine/core/model/offsets.ts";
import { ExpiryClock } from "../../../engine/io/expiry_clock.ts";
import { JUMP_HOLD_MS } from "../../../engine/io/jump_guard.ts";

const TRUE_MS = 1_800_000_000_000;
const WEEK_MS = 7 * 86_400_000;

/** Node 1 is a broker and the controller. `errors` has the errors of the clocks that are running, by node ID. */
function cluster(registered: number[], errors: Record<number, number | null>, machineOf = (id: number) => id) {
  const time = { elapsedMs: 0 };
  const clock = {
    wallMs: () => (TRUE_MS + time.elapsedMs + errors[1]!) as TimestampMs,
    monotonicMs: () => time.elapsedMs as MonotonicMs,
  };
  const expiry = new ExpiryClock(clock, true);
  const reports = new ClockReports(clock, 1);
  const machines = new Map(registered.map((id) => [id, machineOf(id)]));
  const after = (ms: number) => {
    time.elapsedMs += ms;
    const nowMs = TRUE_MS + time.elapsedMs;
    for (const [id, error] of Object.entries(errors)) reports.take(Number(id), error === null ? null : nowMs + error);
    expiry.hear(clusterTimeOf(clusterTimeFields(reports.clusterTime(() => machines))));
    const earliest = expiry.earliestMs();
    const latest = expiry.latestMs();
    const stamp = expiry.stampMs();
    return { earliest: earliest - nowMs, latest: latest - nowMs, stamp: stamp - nowMs, doubt: expiry.doubt()?.kind };
  };
  return { after, errors, scheduleError: () => expiry.scheduleMs() - TRUE_MS - time.elapsedMs };
}

const RIGHT = { earliest: 0, latest: 0, stamp: 0, doubt: undefined };

test("a wrong clock among three is outvoted for good", () => {
  const { after } = cluster([1, 2, 3], { 1: WEEK_MS, 2: 0, 3: 0 });
  for (const ms of [0, 3 * JUMP_HOLD_MS]) expect(after(ms)).toEqual({ ...RIGHT, doubt: "differs" });
});

test("the brokers of one machine have one clock", () => {
  const errors = { 1: 0, 2: 0, 3: WEEK_MS, 4: WEEK_MS, 5: WEEK_MS };
  const { after } = cluster([1, 2, 3, 4, 5], errors, (id) => Math.min(id, 3));
  for (const ms of [0, 3 * JUMP_HOLD_MS]) expect(after(ms)).toEqual(RIGHT);
});

test("of two clocks that never agreed, each decision takes the one that deletes less", () => {
  const { after, errors } = cluster([1, 2], { 1: -WEEK_MS, 2: 0 });
  expect(after(2 * JUMP_HOLD_MS)).toEqual({ earliest: -WEEK_MS, latest: 0, stamp: 0, doubt: "differs" });
  errors[1] = 0;
  expect(after(2_000)).toEqual(RIGHT);
});

test.each([WEEK_MS, -WEEK_MS])("the time on which two clocks agreed outlasts a jump of one by %d ms", (errorMs) => {
  const { after, errors } = cluster([1, 2], { 1: 0, 2: 0 });
  after(0);
  errors[2] = errorMs;
  for (const ms of [2_000, 2 * JUMP_HOLD_MS]) expect(after(ms)).toEqual(RIGHT);
});

test("a node that starts without its peers expires nothing for a day, and says so", () => {
  const { after } = cluster([1, 2, 3], { 1: 0 });
  expect(after(JUMP_HOLD_MS - 1)).toMatchObject({ latest: Infinity, stamp: 0, doubt: "unconfirmed" });
  expect(after(0).earliest).toBeLessThan(-TRUE_MS);
  expect(after(1)).toEqual(RIGHT);
});

test("a node whose peers have stopped goes on from the agreed time", () => {
  const { after, errors } = cluster([1, 2], { 1: 0, 2: 0 });
  after(0);
  delete errors[2];
  errors[1] = WEEK_MS;
  expect(after(2 * JUMP_HOLD_MS)).toMatchObject({ earliest: 0, doubt: "differs" });
});

test.each([
  ["no other node", [1], { 1: 0 }],
  ["only brokers that report no clock", [1, 2], { 1: 0, 2: null }],
])("with %s, a node's own clock decides", (_what, registered, errors) => {
  expect(cluster(registered, errors).after(0)).toEqual(RIGHT);
});

test.each([
  [500, [500, 500]],
  [30_000, [30_000, 0]],
  [-30_000, [-30_000, 0]],
  [WEEK_MS, [0, 0]],
])("delayed jobs do not follow a clock that is off by %d ms, unless that is little", (errorMs, expected) => {
  const { after, scheduleError } = cluster([1, 2, 3], { 1: errorMs, 2: 0, 3: 0 });
  expect(expected.map(() => (after(2_000), scheduleError()))).toEqual(expected);
});
