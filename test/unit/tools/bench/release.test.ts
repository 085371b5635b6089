import { describe, expect, test } from "bun:test";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { lineOf, linesOf } from "../../../../bench/load/lines.ts";
import type { Goal } from "../../../../bench/load/lines.ts";
import { withCalmestRounds } from "../../../../bench/load/measurement.ts";
import type { Measured, Slice } from "../../../../bench/load/measurement.ts";
import { NETWORK_SCENARIOS } from "../../../../bench/load/scenarios.ts";
import { SPECIAL_SCENARIOS } from "../../../../bench/load/special_scenarios.ts";
import { progressLine } from "../../../../bench/release/measure.ts";
import { singleNodePlots } from "../../../../bench/release/plots.ts";
import { processorsText } from "../../../../bench/release/processors.ts";
import { readResult, writeResult } from "../../../../bench/release/results.ts";
import { ROWS, WHOLE_MINUTES } from "../../../../bench/release/rows.ts";
import type { Measurement, SingleNode } from "../../../../bench/release/rows.ts";
import { embeddedTable, longTable, singleNodeText } from "../../../../bench/release/single_node_tables.ts";
import { scratchDirectory } from "../../../../engine/io/system/disk_scratch.ts";
import { FACTS } from "./load_results.ts";

const NAMES = { millrace: "millrace", kafka: "kafka 4.3.1", floor: "floor produce" };

function slice(target: string, round: number, requestsPerSecond: number, thrownOut: string | null = null): Slice {
  const latencyUs = { count: 1, mean: 1, p50: 1, p90: 1, p99: 1, p999: 1, max: 1 };
  const cpu = { brokerUserSeconds: 1, brokerSystemSeconds: 0 };
  const measured: Measured = { seconds: 1, requests: requestsPerSecond, requestsPerSecond, latencyUs, ...cpu };
  return { target, round, measured, thrownOut };
}

const SLICES = [
  slice("millrace", 0, 200), slice("kafka 4.3.1", 0, 100), slice("floor produce", 0, 400),
  slice("millrace", 1, 300), slice("kafka 4.3.1", 1, 100), slice("floor produce", 1, 400),
  slice("millrace", 2, 9000), slice("kafka 4.3.1", 2, 1, "steal 4 %"),
];
const GOALS: readonly Goal<"requestsPerSecond" | "cpuUsPerRequest">[] = [
  { figure: "requestsPerSecond", of: "kafka", bound: "at least", value: 2 },
  { figure: "requestsPerSecond", of: "floor", bound: "at least", value: 0.9 },
  { figure: "cpuUsPerRequest", of: "kafka", bound: "at most", value: 0.5 },
];

function measurement(slices: readonly Slice[]): Measurement {
  return {
    scenario: "small-100x1",
    about: "",
    machine: {
      processor: "P", processors: 2, memoryGib: 8, kernel: "6", bun: "1", compiler: null, revision: "r", date: "d",
      conditions: FACTS.conditions,
    },
    commandLine: "bun bench/release.ts",
    tookSeconds: 3,
    lines: linesOf(slices, NAMES, ["requestsPerSecond", "cpuUsPerRequest", "p50Us"], GOALS, 1),
    notes: [],
    details: { slices },
  };
}

const RELEASE: SingleNode = { "small-100x1": measurement(SLICES) };

const withMeasurement = (measured: SingleNode, one: Measurement): SingleNode => ({ ...measured, [one.scenario]: one });

function resultOf(data: SingleNode) {
  return { version: "9.9.9", kafkaVersion: "4", command: [], machine: measurement([]).machine, tookSeconds: 1, data };
}

test("processors stand side by side, and a lead that the pairs do not show is called noise", () => {
  const close = [90, 130].flatMap((rate, round) => [slice("millrace", round, rate), slice("kafka 4.3.1", round, 100)]);
  using folder = scratchDirectory();
  writeResult("single-node", resultOf(RELEASE), folder.path);
  expect(processorsText(folder.path, "results/")).toEqual([]);
  mkdirSync(`${folder.path}/other`);
  const other = { "small-100x1": measurement(close), "small-10x10": measurement(close) };
  writeResult("single-node", resultOf(other), `${folder.path}/other`);
  expect(processorsText(folder.path, "results/")[1]!.split("\n")).toEqual([
    "| Millrace / Kafka | [P, d](results/single-node.md) | [P, d](results/other/single-node.md) |",
    "|---|---:|---:|",
    "| **Produce, one 100 B record per request** |  |  |",
    "| 100 connections, one in flight | 2.5 x at 0.417 x the CPU | 1.1 x at 0.94 x the CPU, within the noise |",
  ]);
});

describe("a line", () => {
  test("takes ratios within rounds that count, and judges the goals", () => {
    const [requests, cpu] = measurement(SLICES).lines;
    expect(requests!.toKafka).toMatchObject({ median: 2.5, count: 2 });
    expect(requests!.verdicts).toMatchObject([
      { goal: "requests: at least 2 x Kafka's", value: 2.5, met: true },
      { goal: "requests: at least 0.9 x the floor's", value: 0.625, met: false },
    ]);
    expect(cpu!.verdicts).toMatchObject([{ met: true }]);
  });

  test("judges no goal whose peer was not measured", () => {
    const alone = measurement([slice("millrace", 0, 5)]).lines[0]!;
    expect(alone).toMatchObject({ millrace: 5, kafka: null, toKafka: null, verdicts: [] });
  });

  test("of single figures divides them", () => {
    const found = { figure: "start", label: ["start", "ms", "less"], millrace: 30, kafka: 3000, floor: null } as const;
    const goal = { figure: "start", of: null, bound: "at most", value: 30 } as const;
    expect(lineOf(found, [goal])).toMatchObject({ toKafka: { median: 0.01 }, toFloor: null, verdicts: [{ met: true }] });
  });
});

describe("on a machine that is never calm", () => {
  const disturbed = (round: number, stealSeconds: number, errors = 0): Slice => {
    const one = slice("millrace", round, 100, "steal");
    return { ...one, measured: { ...one.measured, stealSeconds, errors } };
  };

  test("the calmest rounds count after all, but none with errors", () => {
    const slices = [disturbed(0, 0.9), disturbed(1, 0.2), disturbed(2, 0.1, 1), disturbed(3, 0.3)];
    const counted = withCalmestRounds(slices, 2, 2).filter(({ thrownOut }) => thrownOut === null);
    expect(counted.map(({ round }) => round)).toEqual([1, 3]);
  });

  test("nothing changes when enough of them do by the rule", () => {
    const slices = [slice("millrace", 0, 100), disturbed(1, 0.5)];
    expect(withCalmestRounds(slices, 1, 2)).toBe(slices);
    expect(withCalmestRounds(slices.slice(0, 1), 3, 2)).toEqual(slices.slice(0, 1));
  });
});

describe("a release", () => {
  test("names scenarios that exist, each once, and fits its time", () => {
    const known = [...NETWORK_SCENARIOS, ...SPECIAL_SCENARIOS].map(({ name }) => name);
    const named = ROWS.map(({ scenario }) => scenario);
    expect(known).toEqual(expect.arrayContaining(named));
    expect(new Set(named).size).toBe(named.length);
    expect(ROWS.reduce((sum, { seconds }) => sum + seconds, 0)).toBeLessThanOrEqual(WHOLE_MINUTES * 60);
  });

  test("is written with a line for each slice, and read back as it was", () => {
    using folder = scratchDirectory();
    writeResult("one", resultOf(RELEASE), folder.path);
    const text = readFileSync(join(folder.path, "one.json"), "utf8");
    expect(readResult("one", folder.path)).toEqual(resultOf(RELEASE));
    expect(text.split("\n").filter((line) => line.includes('"latencyUs"'))).toHaveLength(SLICES.length);
  });

  test("says why a row was not measured, and keeps the others", () => {
    const { lines: _, ...about } = measurement(SLICES);
    const failed = { ...about, scenario: "produce-1m", lines: [], failure: "a connection ended | or so" };
    const release = withMeasurement(RELEASE, failed);
    const cells = "not measured: a connection ended / or so |";
    expect(longTable(release)).toContain(`| 1 MiB batches | ${cells} - | - | - | - | - |\n`);
    expect(longTable(release)).toContain("| 100 connections, one in flight | requests | 250/s |");
  });

  test("tells how much is left by how long the rows before took", () => {
    const rows = [10, 20, 30].map((seconds, index) => ({ ...ROWS[0]!, scenario: `s${index}`, title: "t", seconds: seconds * 60 }));
    expect(progressLine(rows, 0, 0)).toContain("[1 of 3, about 60 min left] s0: t");
    expect(progressLine(rows, 1, 1200)).toContain("[2 of 3, about 100 min left] s1: t");
  });

  test("has a table whose ratios are those of its figures, without goals, and without the intervals of two rounds", () => {
    expect(longTable(RELEASE)).toContain("| requests | 250/s | 100/s | 2.5 | 400/s | 0.625 |\n");
    expect(longTable(RELEASE)).not.toMatch(/goal|missed|at least/);
  });

  test("is drawn: Kafka in the middle, latencies and growth where they were measured", () => {
    const percentiles = [{ percentile: 50, ms: 1 }, { percentile: 99, ms: 9 }];
    const growth = { title: "reads", xTitle: "segments of 1 MiB", sizes: [1, 1000], millrace: [5, 6], kafka: null };
    const withDetails = (scenario: string, details: Measurement["details"]): Measurement =>
      ({ ...measurement([]), scenario, details });
    const release = [
      withDetails("latency-1k", { curves: { millrace: percentiles, kafka: percentiles } }),
      withDetails("grow", { curves: [growth] }),
    ].reduce(withMeasurement, RELEASE);
    const plots = singleNodePlots(release);
    expect([...plots.keys()]).toEqual(["speed.svg", "latency-1k.svg", "grow-segments.svg"]);
    expect(plots.get("speed.svg")).toContain(">2.5 x</text>");
    for (const plot of plots.values()) {
      expect(plot).toStartWith("<svg xmlns=");
      expect(plot).not.toMatch(/NaN|Infinity|undefined/);
    }
    const text = singleNodeText(release, "../bench/results/");
    expect(text).toContain('<img src="../bench/results/speed.svg" width="100%" alt="speed">');
    expect(text).toContain("(../bench/results/single-node.md)");
  });

  test("shows the embedded log beside its peers", () => {
    const table = { stores: ["millrace", "lmdb"], rows: [{ title: "read back", recordsPerSecond: [2_000_000, 100] }] };
    const release = withMeasurement(RELEASE, { ...measurement([]), scenario: "embedded", details: { table } });
    expect(embeddedTable(release)).toContain("| read back | 2,000,000 | 100 |");
    expect(embeddedTable(RELEASE)).toBe("");
  });
});
