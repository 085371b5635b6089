/**
 * How fast background work may use a volume on which acks wait. A volume serves its queue in order, so a step of that
 * work that is late shows that acks are late too: the rate rises until steps are late, and then falls back.
 */
import { budgetOf } from "./estimate.ts";
import type { VolumeEstimate } from "./estimate.ts";
import { PAGE_BYTES, REQUEST_BYTES_MAX } from "./volume.ts";
import type { VolumeWork } from "./volume.ts";

export interface Pace {
  readonly bytesPerMs: number;
  /** What a request of a step usually takes beyond the volume's latency, without any queue. */
  readonly overheadMs: number;
  /** In a row. */
  readonly lateSteps: number;
  /** The steps' part of the volume's load, over about a second. */
  readonly writtenPerMs: number;
  /** When the last step ended. */
  readonly endMs: number;
}

export interface EndedStep extends VolumeWork {
  readonly isWrite: boolean;
  readonly tookMs: number;
  readonly endMs: number;
}

/** The slower network volumes move it in 2 ms. */
const STEP_BYTES_MIN = REQUEST_BYTES_MAX;
const STEP_BYTES_MAX = 4 << 20;
/** A longer latency was probably measured behind a queue, which large steps would lengthen. */
const LATENCY_MS_MAX = 5;

export const FIRST_PACE: Pace = { bytesPerMs: 32 * 1024, overheadMs: 0, lateSteps: 0, writtenPerMs: 0, endMs: 0 };

/** On such a disk, small steps would cost more than the queue that they avoid. */
const FAST_LATENCY_MS_MAX = 0.4;
const FAST_BYTES_PER_MS = 512 * 1024;

const GUARANTEED_BYTES_PER_MS = 4 * 1024;
const GUARANTEED_SHARE = 0.1;
/** Of a known limit. It is below the share from which the write path treats the volume as the bound. */
const USABLE_SHARE = 0.75;

const LATE_RATIO = 1.5;
const LATE_SLACK_MS = 0.5;
/** Fewer may be the scheduler's doing. */
const LATE_STEPS_MIN = 3;
const BACKOFF_SHARE = 0.6;
const DOUBLING_MS = 2_000;

/** The overhead settles at the lower quartile, and rises more slowly than a queue that the steps cause. */
const OVERHEAD_RISE_PER_MS = 0.0002;
const OVERHEAD_FALL_PER_MS = 0.0006;
const OVERHEAD_MS_MAX = 5;
const INTERVAL_MS_MAX = 100;
const SMOOTHING_MS = 1_000;

/** Also true until its first fsync. */
export function isFast({ bytesLimit, knowsLatency, latencyMs }: VolumeEstimate, nowMs: number): boolean {
  // An fsync of a growing file takes several writes.
  return latencyMs <= FAST_LATENCY_MS_MAX * (knowsLatency ? 1 : 2) && budgetOf(bytesLimit, nowMs) >= FAST_BYTES_PER_MS;
}

/** Bytes for each millisecond. */
export function allowedRate(pace: Pace, estimate: VolumeEstimate, nowMs: number): number {
  const spare = USABLE_SHARE * budgetOf(estimate.bytesLimit, nowMs) - othersRate(pace, estimate, nowMs);
  return Math.max(guaranteedRate(pace, estimate, nowMs), Math.min(pace.bytesPerMs, spare));
}

export function guaranteedRate(pace: Pace, estimate: VolumeEstimate, nowMs: number): number {
  return Math.max(GUARANTEED_BYTES_PER_MS, GUARANTEED_SHARE * othersRate(pace, estimate, nowMs));
}

/** One step is in flight, so it is as large as it takes to reach the rate at the volume's latency. */
export function stepBytesOf(bytesPerMs: number, latencyMs: number, trips: number): number {
  const bytes = Math.floor((bytesPerMs * Math.min(latencyMs, LATENCY_MS_MAX) * trips) / PAGE_BYTES) * PAGE_BYTES;
  return Math.min(STEP_BYTES_MAX, Math.max(STEP_BYTES_MIN, bytes));
}

export function nextPace(before: Pace, step: EndedStep, estimate: VolumeEstimate): Pace {
  const { bytes, endMs, tookMs, trips } = step;
  const sinceMs = endMs - before.endMs;
  const rate = allowedRate(before, estimate, endMs);
  const usualMs = trips * (estimate.latencyMs + before.overheadMs);
  const isLate = tookMs > LATE_RATIO * usualMs + LATE_SLACK_MS;
  const lateSteps = isLate ? before.lateSteps + 1 : 0;
  const drift = Math.min(sinceMs, INTERVAL_MS_MAX) * (tookMs > usualMs ? OVERHEAD_RISE_PER_MS : -OVERHEAD_FALL_PER_MS);
  // A job that does not use its rate shows nothing about a higher one.
  const usesRate = sinceMs * rate <= 2 * bytes;
  let { bytesPerMs } = before;
  if (lateSteps >= LATE_STEPS_MIN) bytesPerMs = BACKOFF_SHARE * Math.min(rate, bytes / tookMs);
  else if (!isLate && usesRate) bytesPerMs = rate * 2 ** (sinceMs / DOUBLING_MS);
  return {
    bytesPerMs,
    overheadMs: Math.min(OVERHEAD_MS_MAX, Math.max(0, before.overheadMs + drift)),
    lateSteps: lateSteps % LATE_STEPS_MIN,
    writtenPerMs: writtenRate(before, endMs) + (step.isWrite ? bytes / SMOOTHING_MS : 0),
    endMs,
  };
}

function othersRate(pace: Pace, { load }: VolumeEstimate, nowMs: number): number {
  return Math.max(0, load.bytesPerMs - writtenRate(pace, nowMs));
}

function writtenRate({ endMs, writtenPerMs }: Pace, nowMs: number): number {
  return writtenPerMs * Math.exp((endMs - nowMs) / SMOOTHING_MS);
}
