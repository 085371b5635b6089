import { expect, test } from "bun:test";
import { stageAfterPlan, timeoutMsOf } from "../../../../../engine/server/kafka/fetch/stage.ts";
import type { Findings, Patience, WaitStage } from "../../../../../engine/server/kafka/fetch/stage.ts";

const NOTHING: Findings = { isDue: false, hasOutcome: false, hasClosed: false, hasCold: false, hasDownload: false };
const ENOUGH = { isDue: true, hasOutcome: true };
const USUAL: Patience = { maxWaitMs: 100, remoteWaitMs: 700, isHurried: false };

type Row = [title: string, found: Partial<Findings>, patience: Partial<Patience>, stage: WaitStage, timeoutMs: number];

const WAITS: Row[] = [
  ["nothing", {}, {}, "parked", 100],
  ["too little", { hasOutcome: true }, {}, "parked", 100],
  ["too little, and a download", { hasOutcome: true, hasDownload: true }, {}, "parked", 100],
  ["only a download", { hasDownload: true }, {}, "downloading", 700],
  ["only a download, and much patience", { hasDownload: true }, { maxWaitMs: 900 }, "downloading", 900],
  ["only a download, and no patience", { hasDownload: true, isDue: true }, { maxWaitMs: 0 }, "downloading", 700],
  ["only cold records", { hasCold: true }, {}, "loading", 500],
  ["only cold records, and much patience", { hasCold: true }, { maxWaitMs: 900 }, "loading", 900],
  ["only cold records, in a hurry", { hasCold: true }, { isHurried: true }, "loading", 500],
  ["cold records and a download", { hasCold: true, hasDownload: true }, {}, "loading", 500],
  ["enough, and cold records", { ...ENOUGH, hasCold: true }, {}, "loading", 100],
  ["enough, cold records, and no patience", { ...ENOUGH, hasCold: true }, { maxWaitMs: 0 }, "loading", 10_000],
  ["only cold records, and a wait below 0", { hasCold: true }, { maxWaitMs: -1 }, "loading", 10_000],
  ["a closed log, before all else", { hasClosed: true, hasCold: true, hasDownload: true }, {}, "opening", 500],
  ["enough, and a closed log", { ...ENOUGH, hasClosed: true }, {}, "opening", 100],
  ["a closed log, and no patience", { hasClosed: true }, { maxWaitMs: 0 }, "opening", 10_000],
];

test.each(WAITS)("a plan with %s waits until its timeout", (_, found, differences, stage, timeoutMs) => {
  const findings = { ...NOTHING, ...found };
  const patience = { ...USUAL, ...differences };
  expect(timeoutMsOf(stage, findings, patience)).toBe(timeoutMs);
  const stages = [0, timeoutMs - 1, timeoutMs].map((expiredMs) => stageAfterPlan(findings, patience, expiredMs));
  expect(stages).toEqual([stage, stage, "encoding"]);
});

test.each<[string, Partial<Findings>, Partial<Patience>]>([
  ["enough", ENOUGH, {}],
  ["enough, and a download", { ...ENOUGH, hasDownload: true }, {}],
  ["nothing, for minBytes 0", { isDue: true }, {}],
  ["nothing, and no patience", {}, { maxWaitMs: 0 }],
  ["nothing, and a wait below 0", {}, { maxWaitMs: -1 }],
  ["nothing, in a hurry", {}, { isHurried: true }],
  ["only a download, in a hurry", { hasDownload: true }, { isHurried: true }],
])("a plan with %s is sent at once", (_, found, differences) => {
  expect(stageAfterPlan({ ...NOTHING, ...found }, { ...USUAL, ...differences }, 0)).toBe("encoding");
});
