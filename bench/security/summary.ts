/** The manual's table, from what the rows have told. */
import { shortNumber } from "../../engine/tools/shell/units.ts";
import type { Table } from "../table.ts";

export interface Told {
  readonly row: string;
  readonly figures: Readonly<Record<string, number>>;
}

const COMPARISONS = [
  ["TLS fetch of 1 MiB, relative to plaintext", "TLS, fetch 1 MiB: millrace / plain"],
  ["The same, relative to Kafka with TLS", "TLS, fetch 1 MiB: millrace / kafka"],
  ["TLS produce of 256 KiB, relative to plaintext", "TLS, produce 256 KiB: millrace / plain"],
  ["The same, relative to Kafka with TLS", "TLS, produce 256 KiB: millrace / kafka"],
  ["Full handshakes, relative to Kafka", "new handshakes: millrace / kafka"],
  ["Resumed handshakes, relative to Kafka", "resumed handshakes: millrace / kafka"],
  ["Small produce requests with 10,000 ACLs, relative to none", "one record a request: ACLs / none"],
] as const;

export function summaryOf(told: readonly Told[]): Table {
  const values = (start: string, figure: string): number[] =>
    told.filter(({ row }) => row.startsWith(start)).flatMap(({ figures }) => figures[figure] ?? []);
  const worst = (start: string, figure: string): string => shortNumber(Math.max(...values(start, figure)));
  const ratios = COMPARISONS.flatMap(([title, wanted]) => {
    const [rate, cpu] = told.filter(({ row }) => row === wanted).map(({ figures }) => Object.values(figures)[0]!);
    if (rate === undefined) return [];
    const isCold = values(wanted.replace("millrace / kafka", "kafka, warm-up"), "isWarm").includes(0);
    const note = isCold ? "; Kafka was not warm" : "";
    return [[title, `${shortNumber(rate)} x, at ${shortNumber(cpu!)} x the CPU time${note}`]];
  });
  const rows = [
    ...ratios,
    ["Start with TLS and SCRAM", `${worst("start", "moreMs")} ms more`],
    ["Memory per unauthenticated connection, worst behavior", `${worst("unauthenticated", "kibEach")} KiB`],
    ["Producer p99 with 500 such connections a second, worst behavior", `${worst("unauthenticated", "ratio")} x`],
  ];
  return { header: ["Measure", "Result"], rows };
}
