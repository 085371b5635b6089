/** The README's summary of the runs with real clients: the headline, the losses, and a chart with both. */
import { opening, plotFile, text } from "../../engine/tools/bench/plot.ts";
import type { ClientRow } from "../clients/table.ts";
import { clientRatio } from "./client_tables.ts";
import { ZONE_ROWS, isLatencyRow, ratioToKafka } from "./zone_tables.ts";
import type { Zones } from "./zone_tables.ts";

export interface Comparison {
  readonly place: string;
  readonly load: string;
  /** Above 1 Millrace is better: its throughput over Kafka's, or Kafka's latency over its own. */
  readonly factor: number;
}

export const HEADLINE_CHART = "kafka.svg";
/** A smaller deficit is within the difference between two runs. */
const LOSS_BELOW = 0.95;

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

/** The first is the headline. */
export function comparisons(zones: Zones, clients: readonly ClientRow[]): Comparison[] {
  const ofZones = zones.rows.map((row) => {
    const { median } = ratioToKafka(row);
    return { place: "three nodes", load: ZONE_ROWS[row.title]!, factor: isLatencyRow(row) ? 1 / median : median };
  });
  const ofClients = clients.map((row) => {
    const { median } = clientRatio(row, "value");
    const place = row.nodes === 1 ? "one node" : "three nodes without a delay";
    return { place, load: CLIENT_LOADS[row.title]!, factor: row.unit === "ms" ? 1 / median : median };
  });
  return [...ofZones, ...ofClients];
}

export function headlineText(all: readonly Comparison[], kafkaVersion: string, results: string): string {
  const losses = Map.groupBy(
    all.filter(({ factor }) => factor < LOSS_BELOW),
    ({ place }) => place,
  );
  const list = new Intl.ListFormat("en");
  const lost = Array.from(losses, ([place, own]) => `on ${place} with ${list.format(own.map(({ load }) => load))}`);
  return [
    "On three nodes with a 2 ms round trip, a default Java producer gets " +
      `**${all[0]!.factor.toFixed(1)} times the throughput of Apache Kafka ${kafkaVersion}**,`,
    "although only Millrace fsyncs.",
    ...(lost.length === 0 ? [] : [`Millrace loses ${lost.join("; ")}.`]),
    `\n![Millrace relative to Kafka](${results}${HEADLINE_CHART})`,
  ].join("\n");
}

const [WIDTH, LEFT, RIGHT, TOP, ROW, GROUP] = [640, 280, 44, 62, 20, 26];

/** A bar for each load, from Kafka's line to the right for a win and to the left for a loss. */
export function headlineChart(all: readonly Comparison[], kafkaVersion: string): string {
  const factors = all.map(({ factor }) => factor);
  const [low, high] = [Math.min(0.5, ...factors), Math.max(2, ...factors)];
  const xOf = (factor: number): number =>
    LEFT + (Math.log(factor / low) / Math.log(high / low)) * (WIDTH - LEFT - RIGHT);
  const content: string[] = [];
  let y = TOP;
  for (const [place, own] of Map.groupBy(all, (one) => one.place)) {
    content.push(text(4, y + 14, `On ${place}`, "start", "value"));
    y += GROUP - 6;
    for (const { factor, load } of own) {
      const [from, to] = [xOf(Math.min(factor, 1)), xOf(Math.max(factor, 1))];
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
  const title = `Millrace with fsync, relative to Apache Kafka ${kafkaVersion} without`;
  const about = "Real clients on two shared cores; further right is better; log scale";
  return plotFile(`${opening(title, about, y + 4, WIDTH)}${content.join("")}</svg>`);
}
