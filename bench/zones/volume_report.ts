/** One side's medians at the simulated volumes of a row, and their text. */
import { median } from "../../engine/tools/bench/statistics.ts";
import { tableText } from "../../engine/tools/shell/table.ts";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import type { Row } from "./rows.ts";
import type { Sample } from "./slice.ts";
import { boundOf } from "./volume_figures.ts";
import type { Bound, VolumeFigures } from "./volume_figures.ts";

const LABELS: Readonly<Record<keyof VolumeFigures, string>> = {
  writtenPerByte: "written/byte",
  readPerByte: "read/byte",
  requestsPerMib: "requests/MiB",
  requestsPerSecond: "requests/s",
  bytesPercent: "bytes%",
  requestsPercent: "requests%",
};
const FIGURES = Object.keys(LABELS) as (keyof VolumeFigures)[];

export const VOLUME_LEGEND = `written/byte, read/byte and requests/MiB are counted at a node's device, and divided by the acknowledged values.
bytes% and requests% are shares of the volume's limits, and idle% is a share of all CPUs.`;

export interface VolumeResult {
  /** By node. */
  readonly volumes: readonly VolumeFigures[];
  readonly idlePercent: number;
  readonly bound: Bound;
  /** MB/s in each second after a volume turned weak. */
  readonly transition: readonly number[];
}

export function volumeResultOf({ workload }: Row, samples: readonly Sample[]): VolumeResult {
  const medianOf = (figure: (sample: Sample) => number): number => median(samples.map(figure).filter(Number.isFinite));
  const volumes = samples[0]!.volumes!.map((first, node) => ({
    ...first,
    ...Object.fromEntries(FIGURES.map((key) => [key, medianOf((sample) => sample.volumes![node]![key])])),
  }));
  const idlePercent = medianOf(({ busyPercent, stealPercent }) => Math.max(0, 100 - busyPercent - stealPercent));
  const recordsPerSecond = medianOf((sample) => sample.recordsPerSecond);
  const ackP50Ms = medianOf((sample) => sample.ackP50Ms ?? Number.NaN);
  const transition = (samples[0]!.transition ?? []).map((_, second) =>
    medianOf((sample) => sample.transition![second]!),
  );
  return {
    volumes,
    idlePercent,
    bound: boundOf(workload, { recordsPerSecond, ackP50Ms, idlePercent, volumes }),
    transition,
  };
}

export function volumesText(sides: readonly (readonly [name: string, result: VolumeResult])[]): string {
  const table = tableText(
    ["side", "node", ...Object.values(LABELS), "idle%", "bound"],
    sides.flatMap(([name, { bound, idlePercent, volumes }]) =>
      volumes.map((figures, at) => [
        name,
        String(at + 1),
        ...FIGURES.map((key) => shortNumber(figures[key])),
        ...(at === 0 ? [shortNumber(idlePercent), bound] : ["", ""]),
      ]),
    ),
  );
  const notes = sides.flatMap(([name, { bound, transition }]) => [
    transition.length > 0
      ? `${name}, MB/s in each second with a weak volume: ${transition.map(shortNumber).join(" ")}\n`
      : "",
    bound === "CPUs"
      ? `${name} is BOUND BY THE CPUS, not by the volume: warm it up longer, or scale the volume down with :1/3\n`
      : "",
  ]);
  return [table, ...notes].join("");
}
