/** Selection of the valid rounds in the benchmark of a producer with concurrent readers. */
import { expect, test } from "bun:test";
import { countingRounds } from "../../../../bench/load/beside_scenario.ts";
import type { Measured } from "../../../../bench/load/measurement.ts";

const RULE = { stealShareMax: 0.01, foreignShareMax: 0.12, processors: 2 };

/** A one-second round in which the broker and both generators saturate two CPUs. `requests` identifies the round. */
function round(requests: number, beside: Partial<Measured> = {}, readers: Partial<Measured> = {}) {
  const calm = { seconds: 1, requests, stealSeconds: 0 } as Measured;
  const busy = { busySeconds: 2, brokerSystemSeconds: 1.2, generatorCpuSeconds: 0.1 };
  return {
    alone: calm,
    beside: { ...calm, ...busy, ...beside },
    readers: { ...calm, generatorCpuSeconds: 0.7, ...readers },
  };
}

function counting(ours: ReturnType<typeof round>[], theirs: ReturnType<typeof round>[], calmest = 0): number[][] {
  const results = [
    { name: "millrace", rounds: ours },
    { name: "kafka", rounds: theirs },
  ];
  return countingRounds(results, RULE, calmest).map(({ rounds }) => rounds.map(({ alone }) => alone.requests));
}

test("the readers' generator disturbs nobody", () => {
  expect(counting([round(0)], [round(0)])).toEqual([[0], [0]]);
});

test("a round in which the host took time from one broker counts for neither", () => {
  expect(counting([round(0), round(1)], [round(0, { stealSeconds: 0.3 }), round(1)])).toEqual([[1], [1]]);
});

test("where none is calm the calmest count, but never one whose readers failed", () => {
  const ours = [round(0, { stealSeconds: 0.5 }), round(1, { stealSeconds: 0.2 }), round(2, {}, { errors: 1 })];
  expect(counting(ours, [round(0), round(1), round(2)], 1)).toEqual([[1], [1]]);
});
