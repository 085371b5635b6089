/** The README's summary of the runs with real clients: the headline, the losses, and a chart with both. */
import { mountText } from "../../engine/tools/bench/disk_facts.ts";
import { headlineSentence } from "../../engine/tools/bench/headline_report.ts";
import type { HeadlineReport } from "../../engine/tools/bench/headline_report.ts";
import { opening, plotFile, text } from "../../engine/tools/bench/plot.ts";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import type { ClientRow } from "../clients/table.ts";
import type { RowResult } from "../zones/report.ts";
import { clientRatio } from "./client_tables.ts";
import { VOLUME_ROWS, isComparedByLatency, volumeRatio } from "./volume_table.ts";
import { ZONE_ROWS, isLatencyRow, ratioToKafka } from "./zone_tables.ts";

/** A stored one has its ratio and its disk, because a run with a warning is not stored. */
export type Headline = Pick<HeadlineReport, "ratio" | "disk" | "kafkaVersion">;

export interface OtherRows {
  readonly zones: readonly RowResult[];
  readonly clients: readonly ClientRow[];
  readonly volumes: readonly RowResult[];
}

export interface Comparison {
  readonly place: string;
  readonly load: string;
  readonly isLatency: boolean;
  /** Above 1 Millrace is better: its throughput over Kafka's, or Kafka's latency over its own. */
  readonly factor: number;
}

/** The row of `zones` with the headline's load. The chart shows the headline's own figure in its place. */
const HEADLINE_ROW = "defaults@2";
const VOLUMES = "simulated cloud volumes";
export const HEADLINE_CHART = "kafka.svg";

const CLIENT_LOADS: Readonly<Record<string, string>> = {
  "kafka-producer-perf-test": "a default Java producer",
  "kafka-consumer-perf-test": "a default Java consumer",
  "kafka-e2e-latency, mean": "end-to-end latency",
  "rdkafka_performance -P": "librdkafka's producer",
  "rdkafka_performance -C": "librdkafka's consumer",
  "kafka-producer-perf-test, TLS": "a TLS producer",
  "kafka-consumer-perf-test, TLS": "a TLS consumer",
  "kafka-producer-perf-test, zstd": "a zstd producer",
};

function comparison(place: string, load: string, ratio: number, isLatency: boolean): Comparison {
  return { place, load, isLatency, factor: isLatency ? 1 / ratio : ratio };
}

/** The first is the headline. */
export function comparisons({ ratio }: Headline, { clients, volumes, zones }: OtherRows): Comparison[] {
  const ofZones = zones
    .filter(({ title }) => title !== HEADLINE_ROW)
    .map((row) => comparison("three nodes", ZONE_ROWS[row.title]!, ratioToKafka(row).median, isLatencyRow(row)));
  const ofClients = clients.map((row) => {
    const place = row.nodes === 1 ? "one node" : "three nodes without a delay";
    return comparison(place, CLIENT_LOADS[row.title]!, clientRatio(row, "value").median, row.unit === "ms");
  });
  const ofVolumes = volumes.map((row) => {
    const load = VOLUME_ROWS[row.title]!.replace("p50 and p99", "p99");
    return comparison(VOLUMES, load, volumeRatio(row).median, isComparedByLatency(row));
  });
  return [
    comparison("three nodes", ZONE_ROWS[HEADLINE_ROW]!, ratio!.median, false),
    ...ofZones,
    ...ofClients,
    ...ofVolumes,
  ];
}

/** The README has room for about 75 words, so the losses are only counted. The chart names each. */
export function headlineText(all: readonly Comparison[], headline: Headline, results: string): string {
  const onVolumes = all.filter(({ place }) => place === VOLUMES);
  const onDisk = all.filter(({ place }) => place !== VOLUMES);
  const lost = (own: readonly Comparison[]): string =>
    `${own.filter(({ factor }) => factor < 1).length} of ${own.length}`;
  return [
    headlineSentence(all[0]!.factor, headline.kafkaVersion, "**"),
    `On the local disk (${diskText(headline)}), Millrace loses ${lost(onDisk)} comparisons.`,
    ...(onVolumes.length === 0 ? [] : [`On ${VOLUMES} it loses ${lost(onVolumes)}, with ${rangesText(onVolumes)}.`]),
    `\n![Millrace relative to Kafka](${results}${HEADLINE_CHART})`,
  ].join("\n");
}

function diskText({ disk }: Headline): string {
  const { fsyncP50Ms, megabytesPerSecond } = disk!;
  return `${mountText(disk!)}, ${twoDigits(fsyncP50Ms)} ms per fsync, ${shortNumber(megabytesPerSecond)} MB/s`;
}

function rangesText(own: readonly Comparison[]): string {
  const rates = own.flatMap(({ factor, isLatency }) => (isLatency ? [] : factor));
  const latencies = own.flatMap(({ factor, isLatency }) => (isLatency ? 1 / factor : []));
  const range = `${twoDigits(Math.min(...rates))} to ${twoDigits(Math.max(...rates))} times Kafka's throughput`;
  return latencies.length === 0 ? range : `${range} and up to ${twoDigits(Math.max(...latencies))} times its p99`;
}

function twoDigits(value: number): string {
  return String(Number(value.toPrecision(2)));
}

const WIDTH = 640;
const LEFT = 280;
const RIGHT = 44;
const TOP = 62;
const ROW = 20;
const GROUP = 26;

/** A bar for each load, from Kafka's line to the right for a win and to the left for a loss. */
export function headlineChart(all: readonly Comparison[], headline: Headline): string {
  const factors = all.map(({ factor }) => factor);
  // The longest loss needs room for its figure.
  const low = 0.65 * Math.min(0.75, ...factors);
  const high = Math.max(2, ...factors);
  const xOf = (factor: number): number =>
    LEFT + (Math.log(factor / low) / Math.log(high / low)) * (WIDTH - LEFT - RIGHT);
  const content: string[] = [];
  let y = TOP;
  for (const [place, own] of Map.groupBy(all, (one) => one.place)) {
    content.push(text(4, y + 14, `On ${place}`, "start", "value"));
    y += GROUP - 6;
    for (const { factor, load } of own) {
      const from = xOf(Math.min(factor, 1));
      const to = xOf(Math.max(factor, 1));
      const box = `x="${from.toFixed(1)}" y="${y + 3}" width="${Math.max(1, to - from).toFixed(1)}" height="13"`;
      const figure = `${factor.toFixed(2)} x`;
      content.push(
        text(16, y + 14, load, "start"),
        `<rect ${box} class="f${factor < 1 ? 1 : 0}"/>`,
        factor < 1 ? text(from - 5, y + 14, figure, "end", "value") : text(to + 5, y + 14, figure, "start", "value"),
      );
      y += ROW;
    }
    y += 6;
  }
  const x = xOf(1).toFixed(1);
  content.push(
    `<line x1="${x}" x2="${x}" y1="${TOP}" y2="${y}" class="axis"/>`,
    text(xOf(1), TOP - 6, "Kafka", "middle"),
  );
  const title = `Millrace with fsync, relative to Apache Kafka ${headline.kafkaVersion} without`;
  const about = "Real clients on two shared cores; further right is better; log scale";
  return plotFile(`${opening(title, about, y + 4, WIDTH)}${content.join("")}</svg>`);
}
