/** The figures that the manual shows come from the raw data in bench/results. */
import { expect, test } from "bun:test";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { failuresTable } from "../../../../bench/release/failure_table.ts";
import { comparisons, headlineChart, headlineText } from "../../../../bench/release/headline.ts";
import { PLAN } from "../../../../bench/release/plan.ts";
import { marksOf, renderedFiles } from "../../../../bench/release/render.ts";
import { RESULTS, ROOT, readResult } from "../../../../bench/release/results.ts";
import { zonesTable } from "../../../../bench/release/zone_tables.ts";
import { resultOf } from "../../../../bench/zones/report.ts";
import { parseRows } from "../../../../bench/zones/rows.ts";
import type { Sample } from "../../../../bench/zones/slice.ts";

test("the pages and charts are what the raw data gives", () => {
  const files = renderedFiles(RESULTS);
  expect([...files.keys()]).toContain(join(ROOT, "README.md"));
  for (const [path, text] of files) expect(readFileSync(path, "utf8"), path).toBe(text);
});

test("the stored results are the planned ones, and each has its place in the manual", () => {
  const stored = readdirSync(RESULTS).filter((name) => name.endsWith(".json"));
  expect(stored.toSorted()).toEqual(PLAN.map(({ name }) => `${name}.json`).toSorted());
  for (const { name, page } of PLAN.flatMap(({ sections }) => sections)) {
    for (const mark of marksOf(name)) expect(readFileSync(join(ROOT, page), "utf8"), page).toContain(mark);
  }
});

/** Each figure is a side's throughput, and its latency as well. */
function zoneRow(title: string, ...figures: number[]) {
  const sample = (figure: number) =>
    ({
      recordsPerSecond: figure,
      megabytesPerSecond: figure,
      ackP99Ms: figure,
      cpuMicrosPerRecord: 1,
      jitPercent: 0,
      volumes: [] as Sample["volumes"],
    }) as Sample;
  return resultOf(
    parseRows([title], false)[0]!,
    ["millrace", "kafka", "kafka-tuned"],
    figures.map((one) => [sample(one)]),
  );
}

const ZONES = {
  rows: [zoneRow("defaults@2", 30, 10, 20), zoneRow("keyed@2", 10, 20, 5), zoneRow("steady@20", 10, 40, 80)],
};

test("a ratio is to the better Kafka", () => {
  const ratios = zonesTable(ZONES)
    .split("\n")
    .slice(2)
    .map((line) => line.split(" | ")[4]);
  expect(ratios).toEqual(["1.50 (1.50-1.50)", "0.50 (0.50-0.50)", "0.25 (0.25-0.25)"]);
});

const HEADLINE = {
  kafkaVersion: "9.9",
  ratio: { median: 2.24, low: 2, high: 3, count: 10 },
  disk: {
    fileSystem: "xfs",
    device: "/dev/sdz",
    fsyncP50Ms: 0.123,
    fsyncP99Ms: 1,
    fsyncsPerSecond: 1,
    megabytesPerSecond: 900,
  },
};

test("the headline has its own figure, its disk and the losses, and a lower latency is a win", () => {
  const volumes = [
    zoneRow("keyed@0:one:gp3", 6, 10, 1),
    zoneRow("many@0:one:gp3", 12, 10, 1),
    zoneRow("steady-2@0:one:fast", 4, 1, 1),
  ];
  const all = comparisons(HEADLINE, { zones: ZONES.rows, clients: [], volumes });
  expect(all.map(({ factor }) => factor)).toEqual([2.24, 0.5, 4, 0.6, 1.2, 0.25]);
  const text = headlineText(all, HEADLINE, "");
  expect(text).toContain("**2.2 times the throughput of Apache Kafka 9.9**");
  expect(text).toContain("(xfs on /dev/sdz, 0.12 ms per fsync, 900 MB/s), Millrace loses 1 of 3 comparisons.");
  expect(text).toContain("loses 2 of 3, with 0.6 to 1.2 times Kafka's throughput and up to 4 times its p99.");
  const chart = headlineChart(all, HEADLINE);
  expect(chart).toContain("On simulated cloud volumes");
  expect(chart.match(/(?<=<rect [^>]*class="f)\d/g)!.join("")).toBe("010101");
});

test("the headline fits into the README", () => {
  const rowsOf = <Row>(name: string): Row[] => readResult<{ rows: Row[] }>(name, RESULTS)!.data.rows;
  const all = comparisons(HEADLINE, { zones: rowsOf("zones"), clients: rowsOf("clients"), volumes: rowsOf("volumes") });
  expect(headlineText(all, HEADLINE, "").split(/\s+/).length).toBeLessThanOrEqual(75);
});

test("the table of failures has both sides in each cell, and counts failed records", () => {
  const row = (side: string, ms: number, failed: number) => {
    const figures = { othersLongestMs: ms, ownLongestMs: 2 * ms, steadyP50Ms: 0, steadyP99Ms: 3 * ms, failed };
    const clients = (["java", "java-2s", "librdkafka"] as const).map((client) => ({ client, ...figures }));
    return { side, row: "kill", beganMs: 0, endedMs: 1, sickId: 1, figures: clients };
  };
  const text = failuresTable({ rows: [row("millrace", 1, 1), row("kafka", 10, 0)] });
  expect(text).toContain("| Process killed | 1 / 10 | 2 / 20 | 3 / 30 | 3 / 30 | 3 / 30 |");
  expect(text).toEndWith("Failed records: 3 / 0.");
});
