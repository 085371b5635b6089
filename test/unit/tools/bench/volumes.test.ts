import { expect, test } from "bun:test";
import { VOLUME_ROWS, volumesTable } from "../../../../bench/release/volume_table.ts";
import { resultOf, rowText } from "../../../../bench/zones/report.ts";
import { parseRows, setupsOf } from "../../../../bench/zones/rows.ts";
import type { Row } from "../../../../bench/zones/rows.ts";
import type { Sample } from "../../../../bench/zones/slice.ts";
import { boundOf, volumeFigures } from "../../../../bench/zones/volume_figures.ts";
import { MIB, limitsOf } from "../../../../bench/zones/volume_kinds.ts";
import { volumeMib } from "../../../../bench/zones/volumes.ts";

const rowOf = (title: string): Row => parseRows([title], false)[0]!;

/** Each node's volume is given as its percentage of the limit of bytes, and writes a fiftieth of that per byte. */
function sample(rate: number, busyPercent: number, ...percents: number[]): Sample {
  const volumes = percents.map((bytesPercent) => ({
    bytesPercent,
    writtenPerByte: bytesPercent / 50,
    readPerByte: 0,
    requestsPerMib: 8,
    requestsPerSecond: 1,
    requestsPercent: 1,
  }));
  const cpu = { cpuMicrosPerRecord: 1, loopMicrosPerRecord: 1, busiestMicrosPerRecord: 1, jitPercent: 0 };
  const rates = { recordsPerSecond: rate, megabytesPerSecond: rate, projectedMegabytesPerSecond: 1 };
  return { ...cpu, ...rates, ackP50Ms: 1.234, ackP99Ms: 5, errors: 0, busyPercent, stealPercent: 0, volumes };
}

test("a row names its volume, nodes, leader and pause in any order", () => {
  expect(["keyed@2", "keyed@0:xfs:one:small:idle60", "keyed@2:leader:1/3:gp3"].map(rowOf)).toMatchObject([
    { nodes: 3, volume: null, hasOneLeader: false, idleSeconds: 0 },
    { nodes: 1, volume: { kind: "small", fileSystem: "xfs", divisor: 1 }, idleSeconds: 60 },
    { nodes: 3, volume: { kind: "gp3", fileSystem: "ext4", divisor: 3 }, hasOneLeader: true },
  ]);
});

test.each([
  ["keyed@0:xfs", "name one volume"],
  ["keyed@0:1/3", "name one volume"],
  ["keyed@0:gp3:fast", "name one volume"],
  ["keyed@0:gp3:1/0", "WORKLOAD@RTT_MS"],
  ["keyed@0:weak:one", "one of three"],
  ["keyed@0:weak:idle5", "one of three"],
  ["rdkafka@0:idle5", "only the Java workloads"],
])("the row %s is refused", (title, reason) => {
  expect(() => rowOf(title)).toThrow(reason);
});

test("rows share their brokers unless the node count or the file system differs", () => {
  const titles = ["many@0:one:gp3", "many@0:gp3", "many@0:one:fast", "many@0:one:gp3:xfs", "many@0", "many@2:weak"];
  expect(setupsOf(parseRows(titles, false)).map((rows) => rows.map(({ title }) => title))).toEqual([
    ["many@2:weak", "many@0:gp3"],
    ["many@0:one:gp3", "many@0:one:fast"],
    ["many@0:one:gp3:xfs"],
    ["many@0"],
  ]);
});

test("scaling a volume down keeps its latency", () => {
  const volume = rowOf("keyed@2:weak:1/5").volume!;
  expect(limitsOf(volume)).toEqual({ latencyMs: 1, bytesPerSecond: 25 * MIB, requestsPerSecond: 600 });
  expect(limitsOf(volume, true)).toEqual({ latencyMs: 1, bytesPerSecond: 6 * MIB, requestsPerSecond: 600 });
});

test("a volume holds the longest slice, be it one of the warm-up or one with a weak volume", () => {
  const timing = { leadSeconds: 1, transitionSeconds: 10, seconds: 3, warmKafkaSeconds: 600, warmMillraceSeconds: 6 };
  const mib = (title: string, side: string): number => volumeMib([rowOf(title)], { ...timing, sides: [side] }) - 1_024;
  expect(mib("keyed@0:gp3", "millrace")).toBe(4 * 125);
  expect(mib("keyed@0:gp3", "kafka")).toBe(8 * 125);
  expect(mib("steady-100@0:weak", "millrace")).toBe(Math.ceil((14 * 102_400_000) / MIB));
});

test("the device's counters are divided by the records and by the limits", () => {
  const before = { bytesRead: MIB, bytesWritten: 7 * MIB, requests: 50 };
  const after = { bytesRead: 51 * MIB, bytesWritten: 207 * MIB, requests: 1_550 };
  const limits = limitsOf(rowOf("keyed@0:gp3").volume!);
  expect(volumeFigures({ before, after, limits, seconds: 2 }, 50 * MIB)).toEqual({
    writtenPerByte: 2,
    readPerByte: 0.5,
    requestsPerMib: 15,
    requestsPerSecond: 750,
    bytesPercent: 100,
    requestsPercent: 25,
  });
});

test.each([
  ["load", "steady-2", 1_990, 5, [[99, 10]]],
  ["bytes", "keyed", 1_990, 5, [[99, 10]]],
  ["requests", "keyed", 1_990, 50, [[91, 99]]],
  ["CPUs", "keyed", 1_990, 5, [[70, 10]]],
  ["latency", "keyed", 1_990, 50, [[70, 10]]],
] as const)("the bound is %s", (bound, name, recordsPerSecond, idlePercent, percents) => {
  const volumes = percents.map(([bytesPercent, requestsPercent]) => ({ bytesPercent, requestsPercent }));
  expect(boundOf(rowOf(`${name}@0`).workload, { recordsPerSecond, ackP50Ms: 2, idlePercent, volumes })).toBe(bound);
});

test("the offered rate does not count as carried behind a backlog", () => {
  const observed = { recordsPerSecond: 3_000, idlePercent: 50, volumes: [{ bytesPercent: 100, requestsPercent: 0 }] };
  const { workload } = rowOf("steady-30@0:gp3");
  expect([20, 7_000].map((ackP50Ms) => boundOf(workload, { ...observed, ackP50Ms }))).toEqual(["load", "bytes"]);
});

test("one saturated volume of three is the bound only while the CPUs have room", () => {
  const volumes = [30, 30, 100].map((bytesPercent) => ({ bytesPercent, requestsPercent: 0 }));
  const { workload } = rowOf("steady-100@0:weak");
  const bounds = [60, 5].map((idlePercent) =>
    boundOf(workload, { recordsPerSecond: 5_000, ackP50Ms: 2, idlePercent, volumes }),
  );
  expect(bounds).toEqual(["bytes", "CPUs"]);
});

test("a row has each node's medians, and names the side that the CPUs bounded", () => {
  const ours = [sample(1, 40, 100, 50, 50), sample(1, 50, 95, 60, 10), sample(1, 60, 90, 70, 20)];
  const theirs = ours.map(() => sample(1, 97, 50, 50, 50));
  const result = resultOf(rowOf("keyed@2:gp3"), ["millrace", "kafka"], [ours, theirs]);
  expect(result.sides[0]!.onVolumes).toMatchObject({
    volumes: [{ writtenPerByte: 1.9 }, { writtenPerByte: 1.2 }, { writtenPerByte: 0.4 }],
    idlePercent: 50,
  });
  expect(rowText(result).match(/\w+ is BOUND BY THE CPUS/g)).toEqual(["kafka is BOUND BY THE CPUS"]);
});

test("the published table has the latency of a steady row, but the throughput of a weak one", () => {
  const result = (title: string, ours: Sample, theirs: Sample) =>
    resultOf(rowOf(title), ["millrace", "kafka"], [[ours], [theirs]]);
  const rows = [
    result("steady-2@0:one:fast", sample(2_000, 9, 55), { ...sample(2_000, 9, 50), ackP99Ms: 2 }),
    result("steady-30@2:weak", sample(3_000, 9, 55, 55, 10), sample(1_500, 9, 50, 50, 100)),
  ];
  const [steady, weak] = volumesTable({ rows }).split("\n").slice(2);
  expect(steady).toEndWith("| 1.23; 5 ms | 1.23; 2 ms | 2.50 (2.50-2.50) | 1.1 / 1 | 8 / 8 | load / load |");
  expect(weak).toContain("| 3,000 | 1,500 | 2.00 (2.00-2.00) | 1.1, 1.1, 0.2 / 1, 1, 2 |");
});

test("every published row is on a volume", () => {
  expect(parseRows(Object.keys(VOLUME_ROWS), false).filter(({ volume }) => volume === null)).toEqual([]);
});
