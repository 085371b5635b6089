/** The few figures of a release that docs/performance/kafka.md shows. */
import { SIDE_NAMES, medianOf } from "../clients/table.ts";
import { markdownTable } from "./markdown.ts";
import { clientRows, valueText } from "./table.ts";
import type { Release } from "./release_file.ts";

interface Headline {
  readonly scenario: string;
  /** Selects one of the scenario's result lines. */
  readonly figure: string;
  readonly title: string;
}

const HEADLINES: readonly Headline[] = [
  {
    scenario: "produce-256k",
    figure: "megabytesPerSecond",
    title: "produce, 256 KiB batches, no fsync, one connection",
  },
  { scenario: "produce-256k-16p", figure: "megabytesPerSecond", title: "the same, 16 connections and partitions" },
  { scenario: "fetch-1m", figure: "megabytesPerSecond", title: "fetch throughput, 1 MiB responses, one consumer" },
  { scenario: "fetch-16k-100", figure: "requestsPerSecond", title: "fetch requests, 16 KiB responses, 100 consumers" },
  { scenario: "durable-128", figure: "requestsPerSecond", title: "1 KB records fsynced before the ack, 128 in flight" },
  { scenario: "latency-half", figure: "p99Us", title: "p99 end-to-end latency at half of Kafka's peak throughput" },
  { scenario: "life", figure: "startMs", title: "startup time to the first response" },
  { scenario: "life", figure: "idleMib", title: "memory, idle" },
];

export function headlineTable(release: Release): string {
  const rows = HEADLINES.flatMap(({ scenario, figure, title }) => {
    const line = release.measurements[scenario]?.lines.find((each) => each.figure === figure);
    return line === undefined ? [] : [[title, valueText(line.millrace, line.unit), valueText(line.kafka, line.unit)]];
  });
  const generated = markdownTable(["Load generator, same durability on both sides", "Millrace", "Apache Kafka"], rows);
  return [...clientHeadlines(release), generated].join("\n\n");
}

function clientHeadlines(release: Release): string[] {
  const names = [SIDE_NAMES.commit, SIDE_NAMES.os, SIDE_NAMES.kafka];
  const rows = clientRows(release)
    .filter(({ nodes }) => nodes === 1)
    .map(({ sides, title, unit }) => [
      title,
      ...names.map((name) =>
        valueText(
          medianOf(
            sides.find((side) => side.name === name)!,
            "value",
          ),
          unit,
        ),
      ),
    ]);
  const head = [
    "Real clients at their defaults",
    "Millrace (fsync before the ack)",
    SIDE_NAMES.os,
    "Apache Kafka (no fsync)",
  ];
  return rows.length === 0 ? [] : [markdownTable(head, rows)];
}
