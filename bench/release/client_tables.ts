/** The manual's tables of real clients on loopback. */
import type { Interval } from "../../engine/tools/bench/statistics.ts";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { SIDE_NAMES, isColdKafka, medianOf } from "../clients/table.ts";
import type { ClientRow, Sample, SideSamples } from "../clients/table.ts";
import { ratioOf } from "../pairs.ts";
import { intervalText, markdownTable } from "../table.ts";
import { WARM_UP_NOTE } from "./zone_tables.ts";

function sideOf({ sides }: ClientRow, wanted: string): SideSamples {
  return sides.find(({ name }) => name === wanted)!;
}

/** Millrace with fsync divided by Apache Kafka. */
export function clientRatio(row: ClientRow, figure: keyof Sample): Interval {
  const values = (name: string): number[] => sideOf(row, name).samples.map((sample) => sample[figure]);
  return ratioOf(values(SIDE_NAMES.commit), values(SIDE_NAMES.kafka));
}

function figureText(side: SideSamples): string {
  return `${shortNumber(medianOf(side, "value"))}${isColdKafka(side) ? "\\*" : ""}`;
}

export function clientsSummary(rows: readonly ClientRow[]): string {
  const cells = rows.map((row) => [
    `${row.title}${row.nodes === 1 ? "" : ", three nodes"}, ${row.unit}`,
    ...Object.values(SIDE_NAMES).map((name) => figureText(sideOf(row, name))),
    intervalText(clientRatio(row, "value")),
    clientRatio(row, "cpuSecondsPerGib").median.toFixed(2),
  ]);
  const table = markdownTable(["", "Millrace", "`flush.mode=os`", "Apache Kafka", "Ratio (95%)", "CPU ratio"], cells);
  return rows.some(({ sides }) => sides.some(isColdKafka)) ? `${table}\n\n${WARM_UP_NOTE}` : table;
}
