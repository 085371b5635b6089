import { INTERVAL_COUNT_MIN, median } from "../../engine/tools/bench/statistics.ts";
import { shortNumber } from "../../engine/tools/shell/units.ts";
import { markdownTable } from "../table.ts";
import { ratioOf } from "../pairs.ts";

export interface Sample {
  /** What the client printed. */
  readonly value: number;
  /** The time that this result covers. */
  readonly seconds: number;
  /** The brokers' JIT compiler threads, in percent of one core. */
  readonly jitPercent: number;
  /** CPU time of all brokers while the client ran. */
  readonly cpuSecondsPerGib: number;
  /** The same for their main threads, which in Millrace run the event loop. */
  readonly loopSecondsPerGib: number;
}

export interface SideSamples {
  readonly name: string;
  readonly peer: string | null;
  /** Whether its JIT compilers were nearly idle at the end of the warm-up. */
  readonly isWarm: boolean;
  /** One sample per round. */
  readonly samples: readonly Sample[];
}

export interface ClientRow {
  readonly title: string;
  readonly unit: string;
  readonly nodes: number;
  readonly sides: readonly SideSamples[];
}

export const SIDE_NAMES = { commit: "Millrace", os: "Millrace, `--flush os`", kafka: "Apache Kafka" } as const;

const HEADER = ["", "result", "ratio", "broker CPU, s/GiB", "CPU ratio", "event loop, s/GiB"];

export function medianOf({ samples }: SideSamples, figure: keyof Sample): number {
  return median(samples.map((sample) => sample[figure]));
}

export function isColdKafka({ isWarm, name }: SideSamples): boolean {
  return name === SIDE_NAMES.kafka && isWarm === false;
}

/** Medians, and their ratios to the peer's. */
export function clientsTable(rows: readonly ClientRow[]): string {
  return markdownTable(
    HEADER,
    rows.flatMap(({ nodes, sides, title, unit }) => [
      [
        `**${title}, ${nodes === 1 ? "one node" : "three nodes"}**, ${sides[0]!.samples.length} rounds`,
        "",
        "",
        "",
        "",
        "",
      ],
      ...sides.map((side) => {
        const peer = sides.find(({ name }) => name === side.peer);
        const ratio = (figure: keyof Sample) =>
          ratioOf(
            side.samples.map((sample) => sample[figure]),
            peer!.samples.map((sample) => sample[figure]),
          );
        const result = peer === undefined ? null : ratio("value");
        const interval =
          result === null || side.samples.length < INTERVAL_COUNT_MIN
            ? ""
            : ` (95%: ${result.low.toFixed(2)} to ${result.high.toFixed(2)})`;
        const movesData = unit === "MB/s";
        return [
          isColdKafka(side) ? `${side.name}, NOT WARM` : side.name,
          `${shortNumber(medianOf(side, "value"))} ${unit}`,
          result === null ? "" : times(result.median) + interval,
          movesData ? medianOf(side, "cpuSecondsPerGib").toFixed(2) : "",
          peer === undefined ? "" : times(ratio("cpuSecondsPerGib").median),
          movesData && !side.name.includes("Kafka") ? medianOf(side, "loopSecondsPerGib").toFixed(2) : "",
        ];
      }),
    ]),
  );
}

function times(ratio: number): string {
  return `${ratio.toFixed(2)} x`;
}
