/** Tells the operator, once, that the event loop limits a broker whose machine has cores to spare. */
import type * as Os from "node:os";
import type { Lifetime } from "../../io/async/lifetime.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import { machineProcessors } from "../../io/machine_share.ts";

const SAMPLE_MS = 10_000;
/** A minute, so that a burst or the JIT's warm-up does not count. */
const SAMPLES_IN_A_ROW = 6;
const FULL_LOOP = 0.85;
/** Another broker needs a core for its loop, and one for its threads. */
const IDLE_CORES_MIN = 2;

/** CPU times in milliseconds, each since an arbitrary start. */
export interface CpuMeter {
  /** What the affinity and the cgroup's quota allow. */
  readonly cores: number;
  loopMs(): number;
  processMs(): number;
  /** Of all cores of the machine. */
  idleMs(): number;
}

const SYSTEM_METER: CpuMeter = {
  cores: machineProcessors(),
  loopMs: () => millisecondsOf(process.threadCpuUsage()),
  processMs: () => millisecondsOf(process.cpuUsage()),
  idleMs: () => (require("node:os") as typeof Os).cpus().reduce((sum, { times }) => sum + times.idle, 0),
};

function millisecondsOf({ system, user }: NodeJS.CpuUsage): number {
  return (user + system) / 1_000;
}

export function watchLoop(life: Lifetime, clock: Clock, logger: Logger, meter = SYSTEM_METER): void {
  if (meter.cores <= IDLE_CORES_MIN) return;
  let last = { atMs: clock.monotonicMs(), loopMs: meter.loopMs() };
  // The machine's idle time is read only while the loop is full, because that reads several files for each core.
  let full: { readonly atMs: number; readonly processMs: number; readonly idleMs: number } | null = null;
  const sample = (): void => {
    const cancel = life.after(SAMPLE_MS, sample);
    const before = last;
    const atMs = clock.monotonicMs();
    last = { atMs, loopMs: meter.loopMs() };
    if (last.loopMs - before.loopMs < FULL_LOOP * (atMs - before.atMs)) return void (full = null);
    full ??= { atMs, processMs: meter.processMs(), idleMs: meter.idleMs() };
    const spanMs = atMs - full.atMs;
    if (spanMs < SAMPLES_IN_A_ROW * SAMPLE_MS) return;
    const unused = meter.cores - (meter.processMs() - full.processMs) / spanMs;
    const idleCores = Math.floor(Math.min(unused, (meter.idleMs() - full.idleMs) / spanMs));
    full = null;
    if (idleCores < IDLE_CORES_MIN) return;
    cancel();
    const advice = "if the load has many partitions, run more brokers on this machine with `millrace serve --brokers`";
    logger.warn(`the event loop is full while cores are idle: ${advice}`, { idleCores });
  };
  life.after(SAMPLE_MS, sample);
}
