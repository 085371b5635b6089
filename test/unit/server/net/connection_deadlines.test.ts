import { expect, test } from "bun:test";
import type { MonotonicMs } from "../../../../engine/core/model/offsets.ts";
import {
  LINGER_MS_MAX,
  RECEIVE_BYTES_PER_SECOND_MIN,
  RECEIVE_GRACE_MS,
  STALL_MS_MIN,
} from "../../../../engine/server/net/broker_limits.ts";
import { checkDeadlines, newProgress } from "../../../../engine/server/net/connection_deadlines.ts";
import type { ConnectionFacts, Deadline, Progress } from "../../../../engine/server/net/connection_deadlines.ts";

const START = 0 as MonotonicMs;
const IDLE_MS = 2 * RECEIVE_GRACE_MS;
const QUIET: ConnectionFacts = {
  receivedAt: START,
  sentBytes: 0,
  frames: 0,
  partialBytes: 0,
  inFlight: 0,
  output: "nothing",
  holdsClosedFile: false,
  isPaused: false,
  isHeldBack: false,
};
const OPEN = newProgress(START);
const ENDED: Progress = { ...OPEN, endedAt: START };
const PINNED: Partial<ConnectionFacts> = { output: "socket", holdsClosedFile: true };
/** Lasts until the end of the grace period, and one second more. */
const ENOUGH_BYTES = (RECEIVE_GRACE_MS / 1000 + 1) * RECEIVE_BYTES_PER_SECOND_MIN;

function check(last: Progress, facts: Partial<ConnectionFacts>, now: number, idleMsMax = IDLE_MS): Deadline | null {
  return checkDeadlines(last, { ...QUIET, ...facts }, now as MonotonicMs, idleMsMax).missed;
}

test.each<[string, Deadline, Progress, Partial<ConnectionFacts>, number]>([
  ["does nothing", "idle", OPEN, {}, IDLE_MS],
  ["has received bytes since", "idle", OPEN, { receivedAt: 7 as MonotonicMs }, IDLE_MS + 7],
  ["is paused behind a parked request", "idle", OPEN, { inFlight: 1, isPaused: true }, IDLE_MS],
  ["waits for the disk to send", "idle", OPEN, { inFlight: 1, output: "disk" }, IDLE_MS],
  ["is not read from", "unread response", OPEN, { inFlight: 1, output: "peer" }, IDLE_MS],
  ["has ended and is not read from", "unread response", ENDED, { output: "socket" }, IDLE_MS],
  ["stops after a large part of a request", "incomplete request", OPEN, { partialBytes: 3 * ENOUGH_BYTES }, IDLE_MS],
  ["is paused within a request", "incomplete request", OPEN, { partialBytes: 1, isPaused: true }, IDLE_MS],
  ["has one byte of a request", "slow request", OPEN, { partialBytes: 1 }, RECEIVE_GRACE_MS],
  ["falls below the rate", "slow request", OPEN, { partialBytes: ENOUGH_BYTES }, RECEIVE_GRACE_MS + 1000],
  ["pins a deleted segment", "deleted file", OPEN, PINNED, STALL_MS_MIN],
  ["pins one while it is throttled", "deleted file", OPEN, { ...PINNED, isHeldBack: true }, STALL_MS_MIN],
  ["pins one after its end", "deleted file", ENDED, PINNED, STALL_MS_MIN],
  ["has ended", "linger", ENDED, {}, LINGER_MS_MAX],
])("a connection that %s misses the deadline '%s'", (_, deadline, last, facts, atMs) => {
  expect(check(last, facts, atMs)).toBeNull();
  expect(check(last, facts, atMs + 1)).toBe(deadline);
});

test.each<[string, Partial<ConnectionFacts>]>([
  ["has a parked request", { inFlight: 1 }],
  ["has part of a request behind a parked one", { inFlight: 1, partialBytes: 1 }],
  ["is paused, but has taken up a request", { inFlight: 1, isPaused: true, frames: 1 }],
  ["is read from slowly", { output: "peer", sentBytes: 1 }],
  ["is read from slowly, out of a deleted segment", { ...PINNED, sentBytes: 1 }],
  ["waits for a quota or for memory", { isHeldBack: true, isPaused: true, partialBytes: 1 }],
])("a connection that %s has no deadline", (_, facts) => {
  expect(check(OPEN, facts, 100 * IDLE_MS)).toBeNull();
});

test("without an idle limit, only the other deadlines hold", () => {
  expect(check(OPEN, {}, 100 * IDLE_MS, -1)).toBeNull();
  expect(check(OPEN, { output: "peer" }, 100 * IDLE_MS, -1)).toBeNull();
  expect(check(OPEN, { partialBytes: 1 }, 100 * IDLE_MS, -1)).toBe("slow request");
});

test.each<[Deadline, Progress, Partial<ConnectionFacts>, Partial<ConnectionFacts>, number]>([
  ["idle", OPEN, { inFlight: 1 }, {}, IDLE_MS],
  ["unread response", OPEN, { output: "peer", sentBytes: 1 }, { output: "peer", sentBytes: 1 }, IDLE_MS],
  ["slow request", OPEN, { partialBytes: 1, frames: 1 }, { partialBytes: 2, frames: 1 }, RECEIVE_GRACE_MS],
  ["deleted file", OPEN, { ...PINNED, sentBytes: 1 }, { ...PINNED, sentBytes: 1 }, STALL_MS_MIN],
  ["linger", ENDED, { output: "socket" }, {}, LINGER_MS_MAX],
])("progress restarts the deadline '%s'", (deadline, first, moving, still, limitMs) => {
  const movedAt = 500 as MonotonicMs;
  const { progress } = checkDeadlines(first, { ...QUIET, ...moving }, movedAt, IDLE_MS);
  expect(check(progress, still, movedAt + limitMs)).toBeNull();
  expect(check(progress, still, movedAt + limitMs + 1)).toBe(deadline);
});
