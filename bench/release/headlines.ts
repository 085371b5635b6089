/** The few figures of a release that the README shows. */
import { markdownTable, valueText } from "./table.ts";
import type { Release } from "./release_file.ts";

interface Headline {
  readonly scenario: string;
  /** A line of it by its `figure`. */
  readonly figure: string;
  readonly title: string;
}

const HEADLINES: readonly Headline[] = [
  { scenario: "produce-256k", figure: "megabytesPerSecond", title: "produce batches of 256 KiB into the page cache" },
  { scenario: "fetch-1m", figure: "megabytesPerSecond", title: "fetch 1 MiB at a time, one consumer" },
  { scenario: "fetch-16k-100", figure: "requestsPerSecond", title: "fetch 16 KiB at a time, 100 consumers" },
  {
    scenario: "durable-128",
    figure: "requestsPerSecond",
    title: "records of 1 KB acknowledged when they are on the device, 128 in flight",
  },
  { scenario: "latency-half", figure: "p99Us", title: "latency to the consumer at half of Kafka's top rate, p99" },
  { scenario: "life", figure: "startMs", title: "start until the first answer" },
  { scenario: "life", figure: "idleMib", title: "memory, idle" },
];

export function headlineTable(release: Release): string {
  const rows = HEADLINES.flatMap(({ scenario, figure, title }) => {
    const line = release.measurements[scenario]?.lines.find((each) => each.figure === figure);
    return line === undefined ? [] : [[title, valueText(line.millrace, line.unit), valueText(line.kafka, line.unit)]];
  });
  return markdownTable(["", "Millrace", "Apache Kafka"], rows);
}
