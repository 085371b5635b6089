import { expect, test } from "bun:test";
import { nextPartition } from "../../../../engine/cluster/controller/partition_change.ts";
import type { PartitionRules } from "../../../../engine/cluster/controller/partition_change.ts";
import { confirmedWitness } from "../../../../engine/cluster/controller/witnesses.ts";
import { lastKnownReplicas, parseLastKnown, withoutReplicas } from "../../../../engine/cluster/metadata/last_known.ts";
import type { LogReport } from "../../../../engine/core/model/log_report.ts";
import { partition } from "../../../support/clusters.ts";

/** `starts` has the start offset of each epoch. */
function log(endOffset: number, starts: Record<number, number>, more: Partial<LogReport> = {}) {
  const epochs = Object.entries(starts).map(([epoch, startOffset]) => ({ epoch: Number(epoch), startOffset }));
  return { endOffset, epochs, isLost: false, damagedEnd: -1, ...more } as LogReport;
}

test.each([
  ["equal logs", log(5, { 1: 0 }), log(5, { 1: 0 }), 1],
  ["a longer log", log(5, { 1: 0 }), log(9, { 1: 0, 2: 5 }), 2],
  ["empty logs", log(0, {}), log(0, {}), 1],
  ["logs whose records are all deleted", log(5, { 1: 5 }), log(5, { 2: 5 }), 1],
  ["logs that have diverged", log(9, { 1: 0 }), log(7, { 1: 0, 2: 5 }), null],
  ["logs that have diverged, of one length", log(7, { 1: 0 }), log(7, { 1: 0, 2: 5 }), null],
  ["a damaged log", log(5, { 1: 0 }), log(5, { 1: 0 }, { damagedEnd: 9 }), null],
  ["a lost log", log(5, { 1: 0 }), log(0, {}, { isLost: true }), null],
  ["a log that is not open", log(5, { 1: 0 }), log(-1, {}), null],
])("two witnesses with %s", (_, first, second, expected) => {
  const reports = new Map([first, second].map((each, at) => [at + 1, each]));
  expect(confirmedWitness([1, 2], { reports, wait: "over" }, Number)).toBe(expected);
  expect(confirmedWitness([1, 2], { reports, wait: "overdue" }, Number)).toBe(expected);
  expect(confirmedWitness([1, 2], { reports, wait: "due" }, Number)).toBeNull();
  expect(confirmedWitness([1], { reports, wait: "over" }, Number)).toBeNull();
});

test("no witness takes the place of a last leader that has lost its log, and clients see only broker IDs", () => {
  const lastKnownElr = withoutReplicas([3, 1, 2], (id) => id === 3);
  expect(parseLastKnown(lastKnownElr)).toEqual({ leader: -1, witnesses: [1, 2], absent: [], restarted: [] });
  expect(withoutReplicas([3], (id) => id === 3)).toEqual([]);
  const told = [lastKnownElr, [1, 2, 1], [-2, 3]].map((list) => lastKnownReplicas({ lastKnownElr: list }));
  expect(told).toEqual([[1, 2], [1, 2], []]);
});

test("no unclean election passes over an ISR member that the controller has yet to hear from", () => {
  const before = partition([1, 2, 3], { isr: [3], leader: -1, lastKnownElr: [1, 1] });
  const rules = { minIsr: 1, hasElr: true, election: "unclean", canLead: () => true } as unknown as PartitionRules;
  expect(nextPartition(before, {}, { ...rules, hasReported: (id) => id !== 3 }).leader).toBe(-1);
  expect(nextPartition(before, {}, rules)).toMatchObject({ leader: 3, lastKnownElr: [] });
});

test("the last leader does not lead alone while a witness is slow to report, or is down again", () => {
  const before = partition([1, 2], { isr: [], leader: -1, lastKnownElr: [1, 2] });
  const leaderWith = (reports: Map<number, LogReport>, inService: number[]) => {
    const canLead = (id: number) => inService.includes(id);
    const rules = { minIsr: 1, hasElr: true, election: "online", canLead } as unknown as PartitionRules;
    return nextPartition(before, {}, rules, { reports, wait: "over" }).leader;
  };
  const own = new Map([[1, log(5, { 1: 0 })]]);
  const both = new Map([...own, [2, log(9, { 1: 0 })]]);
  expect([leaderWith(own, [1, 2]), leaderWith(both, [1]), leaderWith(both, [1, 2])]).toEqual([-1, -1, 2]);
});

test("a replica that restarts uncleanly is remembered, unless a leader is known to commit without it", () => {
  const rules = { minIsr: 1, hasElr: true, election: "online", canLead: () => true } as unknown as PartitionRules;
  const afterOutage = { ...rules, hasReported: () => false };
  const before = partition([1, 2], { isr: [1, 2], leader: 1 });
  const edit = { isr: [1], lostReplicas: [2] };
  expect(nextPartition(before, edit, rules).lastKnownElr).toEqual([]);
  const led = nextPartition(before, edit, afterOutage);
  expect(nextPartition(led, { isr: [1, 2] }, afterOutage).lastKnownElr).toEqual([]);
  const offline = nextPartition(led, { isr: [], lostReplicas: [1] }, afterOutage);
  expect(parseLastKnown(offline.lastKnownElr)).toEqual({ leader: 1, witnesses: [], absent: [], restarted: [2] });
});
