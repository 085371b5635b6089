/** Drives a broker through every order of what can happen to a fetch, and compares the wire with a model. */
import { expect, test } from "bun:test";
import { sampled, testUsuallyIf } from "../support/runner/form.ts";
import { PRELUDES, explore } from "../support/scripted_fetch/explore.ts";
import { PLAIN } from "../support/scripted_fetch/setting.ts";
import type { Setting } from "../support/scripted_fetch/setting.ts";
import { exploreSending } from "../support/scripted_fetch/slow_reader.ts";
import { Transitions } from "../support/scripted_fetch/transitions.ts";

const SETTINGS: Record<string, Setting> = {
  "a consumer": PLAIN,
  "a consumer that wants three batches": { ...PLAIN, minBatches: 3 },
  "a consumer with a session": { ...PLAIN, hasSession: true, isRecent: true, minBatches: 2 },
  "a consumer of large batches": { ...PLAIN, batches: "large", minBatches: 2, maxWaitMs: 600 },
  "a consumer of the only replica": { ...PLAIN, commit: "fsync", isRecent: true },
  "a consumer that does not wait": { ...PLAIN, maxWaitMs: 0 },
  "a consumer of a log that is not open": { ...PLAIN, hasClosedLog: true, hasSession: true },
  "a follower": { ...PLAIN, reader: "follower", minBatches: 2 },
  "a follower with a session": { ...PLAIN, reader: "follower", hasSession: true, isRecent: true },
};

/** The others usually begin only with a fetch that waits, because each script has to start a broker. */
const THOROUGH = ["a consumer that wants three batches", "a consumer with a session"];
const ALL_PRELUDES = Object.keys(PRELUDES);
const WAITING_PRELUDES = ["at the end of the log", "sent for evicted batches"];

/** Downloads, and what takes several turns, are in unit/server/kafka/fetch/fetch_call.test.ts. */
function transitionsOf({ hasClosedLog, maxWaitMs }: Setting): string[] {
  const waits = ["loading", ...(maxWaitMs > 0 ? ["parked"] : []), ...(hasClosedLog ? ["opening"] : [])];
  return [
    ...["decoding > planning", "planning > encoding", "encoding > responded"],
    ...waits.flatMap((wait) => [`planning > ${wait}`, `${wait} > planning`, `${wait} > abandoned`]),
  ];
}

async function exploreTo(depth: number, setting: Setting, preludes: readonly string[]): Promise<void> {
  using transitions = new Transitions();
  let count = 0;
  for (const prelude of preludes) count += explore(setting, PRELUDES[prelude]!, depth, transitions);
  expect(count).toBeGreaterThan(8 ** depth);
  expect([...transitions.seen].sort()).toEqual(transitionsOf(setting).sort());
}

for (const [reader, setting] of sampled(Object.entries(SETTINGS))) {
  const preludes = THOROUGH.includes(reader) ? ALL_PRELUDES : WAITING_PRELUDES;
  test(`every 2 steps around a fetch of ${reader}`, () => exploreTo(2, setting, preludes));
  testUsuallyIf(false)(`every 3 steps around a fetch of ${reader}`, () => exploreTo(3, setting, ALL_PRELUDES));
}

async function exploreSendingTo(depth: number): Promise<void> {
  const outcomes = exploreSending(depth);
  expect(new Set(outcomes)).toEqual(new Set(["whole", "closed"]));
}

test("every 3 steps while a response waits for a slow reader", () => exploreSendingTo(3));
testUsuallyIf(false)("every 5 steps while a response waits for a slow reader", () => exploreSendingTo(5));
