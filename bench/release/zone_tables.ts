/** The manual's tables of three-node clusters with a round trip. */
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { markdownTable } from "../table.ts";
import { ratioText } from "../zones/report.ts";
import type { RowResult } from "../zones/report.ts";

export interface Zones {
  readonly rows: readonly RowResult[];
}

/** The published rows, with their loads in words. */
export const ZONE_ROWS: Readonly<Record<string, string>> = {
  "defaults@2": "a default Java producer",
  "defaults@20": "a default Java producer at 20 ms",
  "keyed@2": "keyed records over 100 partitions",
  "bulk@2": "1 MB batches",
  "bulk@2:tls": "1 MB batches over TLS",
  "one-partition@20": "one partition at 20 ms",
  "one-partition@20:packets": "one partition, 20 ms below TCP",
  "steady@20": "p99 of 200 records/s at 20 ms",
  "transactions@20": "transactions at 20 ms",
  "rdkafka@0": "librdkafka on loopback",
};

const SIDE_TITLES: Readonly<Record<string, string>> = {
  millrace: "Millrace",
  os: "`flush.mode=os`",
  "four-brokers": "`--brokers 4`",
  kafka: "Apache Kafka",
  "kafka-tuned": "Tuned Kafka",
};

export const WARM_UP_NOTE = "\\* The JIT compilers still used over 5% of a core on each node.";

export type SideResult = RowResult["sides"][number];

/** A row at a fixed rate is compared by its latency, and any other by its throughput. */
export function isLatencyRow({ workload }: RowResult): boolean {
  return workload.settings.includes("rate=");
}

function figureText(row: RowResult, { isWarm, medians }: SideResult): string {
  const isCounted = row.workload.settings.includes("transaction=");
  const [metric, unit] = isLatencyRow(row)
    ? ["ackP99Ms", " ms"]
    : isCounted
      ? ["recordsPerSecond", "/s"]
      : ["megabytesPerSecond", ""];
  return `${shortNumber(medians[metric]!)}${unit}${isWarm ? "" : "\\*"}`;
}

/** The Kafka side that does best in this row. */
export function betterKafka(row: RowResult): SideResult {
  const score = ({ medians }: SideResult): number =>
    isLatencyRow(row) ? -medians["ackP99Ms"]! : medians["recordsPerSecond"]!;
  return row.sides
    .filter(({ name }) => name.startsWith("kafka"))
    .reduce((best, side) => (score(side) > score(best) ? side : best));
}

/** The first side divided by the better Kafka. */
export function ratioToKafka(row: RowResult): SideResult["ratios"][string] {
  return betterKafka(row).ratios[isLatencyRow(row) ? "ackP99Ms" : "recordsPerSecond"]!;
}

export function zonesTable({ rows }: Zones): string {
  const sides = rows[0]!.sides.map(({ name }) => SIDE_TITLES[name] ?? `\`${name}\``);
  const cells = rows.map((row) => {
    const load = ZONE_ROWS[row.title];
    return [
      `\`${row.title}\`${load === undefined ? "" : `: ${load}`}`,
      ...row.sides.map((side) => figureText(row, side)),
      ratioText(ratioToKafka(row)),
      betterKafka(row).ratios["cpuMicrosPerRecord"]!.median.toFixed(2),
    ];
  });
  return withWarmUpNote(markdownTable(["MB/s", ...sides, "Ratio (range)", "CPU ratio"], cells), rows);
}

export function withWarmUpNote(table: string, rows: readonly RowResult[]): string {
  const isWarm = rows.every((row) => row.sides.every((side) => side.isWarm));
  return isWarm ? table : `${table}\n\n${WARM_UP_NOTE}`;
}
