import type { Limit, VolumeBound, VolumeEstimate } from "./estimate.ts";

/** What operators are told of a volume. Null: not measured. */
export interface VolumeReport {
  /** Null: it has room. */
  readonly bound: VolumeBound | null;
  readonly latencyMs: number | null;
  readonly bytesPerSecond: number;
  readonly requestsPerSecond: number;
  readonly bytesPerSecondMax: number | null;
  readonly requestsPerSecondMax: number | null;
}

/** A limit may have been a neighbour's load, and a volume can be resized. */
const LIMIT_AGE_MS_MAX = 5 * 60_000;
/** A load this far above a limit would contradict it on the same screen. */
const EXCESS_MAX = 1.1;
const BUSY_SHARE = 0.85;
/** After so long with fsyncs in flight and none that ended, the last load is out of date. */
const SILENCE_MS_MAX = 5_000;
const SILENT = { busyShare: 1, load: { bytesPerMs: 0, requestsPerMs: 0 } } as const;

/** The write path may act on a guess. A report has only limits at which writes have lately queued. */
export function reportOf(estimate: VolumeEstimate, nowMs: number): VolumeReport {
  const { bound, knowsLatency, latencyMs, queuedWindows } = estimate;
  const { busyShare, load } = nowMs - estimate.endMs > SILENCE_MS_MAX ? SILENT : estimate;
  const limits = {
    bytes: measured(estimate.bytesLimit, load.bytesPerMs, nowMs),
    requests: measured(estimate.requestsLimit, load.requestsPerMs, nowMs),
  };
  const isAtLimit = (bound === "bytes" || bound === "requests") && (queuedWindows > 0 || limits[bound] !== null);
  return {
    bound: isAtLimit ? bound : busyShare >= BUSY_SHARE ? "latency" : null,
    latencyMs: knowsLatency ? latencyMs : null,
    bytesPerSecond: Math.round(load.bytesPerMs * 1000),
    requestsPerSecond: Math.round(load.requestsPerMs * 1000),
    bytesPerSecondMax: limits.bytes,
    requestsPerSecondMax: limits.requests,
  };
}

function measured(limit: Limit | null, loadPerMs: number, nowMs: number): number | null {
  if (limit === null || nowMs - limit.reachedMs > LIMIT_AGE_MS_MAX) return null;
  return loadPerMs > EXCESS_MAX * limit.perMs ? null : Math.round(limit.perMs * 1000);
}
