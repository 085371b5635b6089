/** The manual's table of what failures cost. */
import { shortNumber } from "../../engine/tools/shell/units.ts";
import type { ClientName } from "../sick/clients.ts";
import { FAULTS } from "../sick/faults.ts";
import type { Figures, SickRow } from "../sick/figures.ts";
import { markdownTable } from "../table.ts";

const COLUMNS: readonly (readonly [title: string, client: ClientName, figure: keyof Figures])[] = [
  ["Longest ack, healthy leaders", "java", "othersLongestMs"],
  ["Longest ack, its own partitions", "java", "ownLongestMs"],
  ["p99 after 10 s", "java", "steadyP99Ms"],
  ["p99, 2 s timeout", "java-2s", "steadyP99Ms"],
  ["p99, librdkafka", "librdkafka", "steadyP99Ms"],
];

export function failuresTable({ rows }: { readonly rows: readonly SickRow[] }): string {
  const cells = Array.from(
    Map.groupBy(rows, ({ row }) => row),
    ([row, sides]) => {
      const [fault, place] = row.split("@") as [string, string?];
      const cell = (wanted: ClientName, figure: keyof Figures): string =>
        sides.map(({ figures }) => shortNumber(figures.find(({ client }) => client === wanted)![figure])).join(" / ");
      const title = place === undefined ? FAULTS.get(fault)!.title : "The same, active controller";
      return [title, ...COLUMNS.map(([, client, figure]) => cell(client, figure))];
    },
  );
  const failed = (name: string): number =>
    rows.flatMap(({ figures, side }) => (side === name ? figures : [])).reduce((sum, one) => sum + one.failed, 0);
  const table = markdownTable(["ms, Millrace / Kafka", ...COLUMNS.map(([title]) => title)], cells);
  return `${table}\n\nFailed records: ${failed("millrace")} / ${failed("kafka")}.`;
}
