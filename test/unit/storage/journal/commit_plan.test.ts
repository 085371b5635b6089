import { expect, test } from "bun:test";
import { COMMIT_RULES, firstPlan, planCommit } from "../../../../engine/storage/journal/commit_plan.ts";
import type { CommitFacts } from "../../../../engine/storage/journal/commit_plan.ts";
import { VOLUMES } from "../../../support/simulated/volumes.ts";

const KIB = 1024;
const GP3_BYTES_PER_MS = 131_000;
const limit = (perMs: number, reachedMs = 0) => ({ perMs, reachedMs });
const FACTS = { nowMs: 0, volume: VOLUMES.near, logs: 1, bytes: KIB, ownSyncs: 0, hasJournal: true, spentBytes: 0 };
const plan = (facts: Partial<CommitFacts>) => planCommit(firstPlan(COMMIT_RULES), { ...FACTS, ...facts }, COMMIT_RULES);

const GP3 = { ...VOLUMES.distant, bytesLimit: limit(GP3_BYTES_PER_MS) };
const QUEUED = { ...GP3, bound: "bytes", queuedWindows: 1 } as const;
const LOCAL = { ...VOLUMES.near, bytesLimit: limit(500_000), bound: "bytes", queuedWindows: 1 } as const;

test.each([
  ["one log on a near volume", {}, "file"],
  ["three of them", { logs: 3 }, "journal"],
  ["three without a journal yet", { logs: 3, hasJournal: false }, "file"],
  ["one log on a distant volume", { volume: VOLUMES.distant }, "journal"],
  ["a known limit with room", { volume: GP3, logs: 6, bytes: 480 * KIB }, "journal"],
  ["a backlog at a known limit", { volume: GP3, logs: 100, bytes: 10_000 * KIB }, "round"],
  ["a queue", { volume: QUEUED, logs: 6, bytes: 480 * KIB }, "round"],
  ["a queue of tiny appends", { volume: QUEUED, logs: 1_000, bytes: 2_000 * KIB }, "journal"],
  ["few requests", { volume: { ...QUEUED, requestsLimit: limit(0.5) }, logs: 6, bytes: 480 * KIB }, "journal"],
  ["a full drive that flushes for each log", { volume: LOCAL, logs: 100, bytes: 5_000 * KIB }, "journal"],
  ["a throttled one", { volume: { ...LOCAL, bytesLimit: GP3.bytesLimit }, logs: 100, bytes: 5_000 * KIB }, "round"],
] as const)("the route of %s", (_, facts, route) => {
  expect(plan(facts).route).toBe(route);
});

test("blocks overlap on a distant volume, as far as it has requests", () => {
  const depthAt = (perMs: number) => plan({ volume: { ...VOLUMES.distant, requestsLimit: limit(perMs) } }).depth;
  expect([plan({}).depth, plan({ volume: VOLUMES.distant }).depth, depthAt(3), depthAt(0.5)]).toEqual([1, 5, 2, 1]);
});

/** A producer that sends `bytes` and waits, for ten seconds, at a limit that stays confirmed. */
function closedLoop(bytes: number, journalMs: number, roundMs: number) {
  const totals = { journal: 0, round: 0, file: 0, switches: 0, spentBytes: 0 };
  let last = firstPlan(COMMIT_RULES);
  for (let nowMs = 0, spentBytes = 0; nowMs < 10_000; nowMs += last.route === "round" ? roundMs : journalMs) {
    const volume = { ...GP3, bytesLimit: limit(GP3_BYTES_PER_MS, nowMs) };
    const next = planCommit(last, { ...FACTS, nowMs, volume, logs: 6, bytes, spentBytes }, COMMIT_RULES);
    if (next.route !== last.route) totals.switches++;
    totals[next.route]++;
    totals.spentBytes += spentBytes = next.route === "journal" ? 2 * bytes : bytes;
    last = next;
  }
  return { ...totals, share: totals.spentBytes / 10_000 / GP3_BYTES_PER_MS };
}

test("the journal gets what the records leave of the bandwidth, in stretches of several commits", () => {
  const { journal, round, share, switches } = closedLoop(480 * KIB, 2.3, 7);
  expect(share).toBeCloseTo(1, 1);
  expect(Math.min(journal, round) / (switches / 2)).toBeGreaterThan(4);
});

test("a load that fits twice never leaves the journal, and one that fills the volume never returns", () => {
  expect(closedLoop(128 * KIB, 2.3, 7)).toMatchObject({ round: 0, switches: 1 });
  expect(closedLoop(12_800 * KIB, 200, 100)).toMatchObject({ journal: 0, switches: 1 });
});
