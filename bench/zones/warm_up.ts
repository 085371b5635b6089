/** Runs the workloads that will be measured until the JIT compilers are nearly idle. */
import { QUIET_SLICES_MIN, jitPercentMax, warmUntilQuiet } from "../../engine/tools/bench/jit_warm_up.ts";
import type { Row } from "./rows.ts";
import type { Sample, Timing } from "./slice.ts";

const SLICE_SECONDS_MAX = 8;
/** Short slices let even a short warm-up run each workload about this often. */
const PASSES = 3;

export interface WarmUp {
  readonly isWarm: boolean;
  readonly seconds: number;
  /** By workload, in the order taken. */
  readonly curves: Readonly<Record<string, readonly Sample[]>>;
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
  const isQuiet = async (slice: number): Promise<boolean> => {
    const [title, row] = loads[slice % loads.length]!;
    const sample = await measure({ ...row, title, idleSeconds: 0 }, { leadSeconds: 0, seconds });
    (curves[title] ??= []).push(sample);
    return sample.jitPercent <= jitPercentMax(row.nodes);
  };
  const isWarm = await warmUntilQuiet(() => elapsed() < secondsMax, isQuiet, quietWanted);
  return { isWarm, seconds: elapsed(), curves };
}
