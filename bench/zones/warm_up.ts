/** Runs the workloads that will be measured until the JIT compilers are nearly idle. */
import { COMPILING_SHARE_MAX } from "../load/warming.ts";
import type { Row } from "./rows.ts";
import type { Sample, Timing } from "./slice.ts";

const SLICE_SECONDS_MAX = 8;
/** Short slices let even a short warm-up run each workload about this often. */
const PASSES = 3;
/** The compilers pause between bursts, so one quiet slice proves little. */
const QUIET_SLICES_MIN = 2;

export interface WarmUp {
  readonly isWarm: boolean;
  readonly seconds: number;
  /** By workload, in the order taken. */
  readonly curves: Readonly<Record<string, readonly Sample[]>>;
}

/** The limit of the single-node benchmarks, for each node. */
export function jitPercentMax({ nodes }: Row): number {
  return nodes * (100 * COMPILING_SHARE_MAX);
}

export function warmUpSliceSeconds(secondsPerWorkload: number): number {
  return Math.max(1, Math.min(SLICE_SECONDS_MAX, secondsPerWorkload / PASSES));
}

export async function warmUp(
  rows: readonly Row[],
  secondsMax: number,
  measure: (row: Row, timing: Timing) => Promise<Sample>,
): Promise<WarmUp> {
  const loads = [...new Map(rows.map((row) => [row.isTls ? `${row.name}:tls` : row.name, row]))];
  const seconds = warmUpSliceSeconds(secondsMax / loads.length);
  const startedAt = performance.now();
  const elapsed = (): number => (performance.now() - startedAt) / 1_000;
  const curves: Record<string, Sample[]> = {};
  const quietWanted = Math.max(QUIET_SLICES_MIN, loads.length);
  let quietSlices = 0;
  for (let slice = 0; quietSlices < quietWanted && elapsed() < secondsMax; slice++) {
    const [title, row] = loads[slice % loads.length]!;
    const sample = await measure({ ...row, title, idleSeconds: 0 }, { leadSeconds: 0, seconds });
    (curves[title] ??= []).push(sample);
    quietSlices = sample.jitPercent <= jitPercentMax(row) ? quietSlices + 1 : 0;
  }
  return { isWarm: quietSlices === quietWanted, seconds: elapsed(), curves };
}
