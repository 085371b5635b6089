/** The manual's table of simulated cloud volumes. */
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { markdownTable } from "../table.ts";
import { ratioText } from "../zones/report.ts";
import type { RowResult } from "../zones/report.ts";
import { isLatencyRow, withWarmUpNote } from "./zone_tables.ts";
import type { SideResult, Zones } from "./zone_tables.ts";

/** The published rows. A broker remembers a limit for half a minute, so each file system's fast volume comes first. */
export const VOLUME_ROWS: Readonly<Record<string, string>> = {
  "defaults@0:one:fast": "fast volume, a default producer",
  "defaults@0:one:fast:idle60": "its first second after an idle minute",
  "steady-2@0:one:fast": "fast volume, ack p50 and p99 at 2 MB/s",
  "keyed@0:one:gp3": "gp3, keyed records over 100 partitions",
  "many@0:one:gp3": "gp3, 16 producers",
  "defaults@0:one:gp3": "gp3, a default producer",
  "keyed@0:one:small": "500 requests/s, keyed records",
  "steady-2@0:one:fast:xfs": "XFS on a fast volume, ack p50 and p99",
  "keyed@0:one:gp3:xfs": "XFS on gp3, keyed records",
  "defaults@0:one:gp3:xfs": "XFS on gp3, a default producer",
  "keyed@2:gp3:1/3:leader": "a leader and two followers on a third of gp3",
  "steady-30@2:weak": "one weak volume of three, 31 MB/s offered",
  "steady-100@0:weak": "one weak volume of three, 102 MB/s offered",
};

/** A weak row has a fixed rate too, but the question there is how much of it is carried. */
export function isComparedByLatency(row: RowResult): boolean {
  return isLatencyRow(row) && row.volume!.kind !== "weak";
}

function figureText(row: RowResult, { isWarm, medians }: SideResult): string {
  const text = isComparedByLatency(row)
    ? `${shortNumber(medians["ackP50Ms"]!)}; ${shortNumber(medians["ackP99Ms"]!)} ms`
    : shortNumber(medians["megabytesPerSecond"]!);
  return isWarm ? text : `${text}\\*`;
}

/** Millrace divided by Kafka, which are the sides in that order. */
export function volumeRatio(row: RowResult): SideResult["ratios"][string] {
  return row.sides[1]!.ratios[isComparedByLatency(row) ? "ackP99Ms" : "recordsPerSecond"]!;
}

export function volumesTable({ rows }: Zones): string {
  const cells = rows.map((row) => {
    const bySide = (text: (result: NonNullable<SideResult["onVolumes"]>) => string): string =>
      row.sides.map(({ onVolumes }) => text(onVolumes!)).join(" / ");
    const byNode = (key: "writtenPerByte" | "requestsPerMib"): string =>
      bySide(({ volumes }) => volumes.map((figures) => shortNumber(figures[key])).join(", "));
    return [
      `\`${row.title}\`: ${VOLUME_ROWS[row.title]}`,
      ...row.sides.map((side) => figureText(row, side)),
      ratioText(volumeRatio(row)),
      byNode("writtenPerByte"),
      byNode("requestsPerMib"),
      bySide(({ bound }) => bound),
    ];
  });
  const header = ["MB/s", "Millrace", "Apache Kafka", "Ratio (range)", "Written per byte", "Requests per MiB", "Bound"];
  return withWarmUpNote(markdownTable(header, cells), rows);
}
