/** What a volume can do, concluded from how long its writes took. No device tells its limits. */

export type VolumeBound = "bytes" | "requests" | "latency";

/** The fsyncs that ended in one interval. */
export interface VolumeWindow {
  readonly endMs: number;
  readonly lengthMs: number;
  /** For so long at least one was in flight. */
  readonly busyMs: number;
  readonly count: number;
  readonly bytes: number;
  readonly requests: number;
  readonly tookMs: number;
  /** The latencies that they would have taken on an idle volume. */
  readonly trips: number;
  readonly quickestMs: number;
  /** One of them was small and overlapped no other, so it shows the volume's own latency. */
  readonly hadLoneWrite: boolean;
}

export interface Rates {
  readonly bytesPerMs: number;
  readonly requestsPerMs: number;
}

export interface Limit {
  readonly perMs: number;
  /** When writes last queued at it. */
  readonly reachedMs: number;
}

export interface VolumeEstimate {
  /** Of one small write to the idle volume. 0: unknown. */
  readonly latencyMs: number;
  /** Null: none has been reached, or the volume has done more since. */
  readonly bytesLimit: Limit | null;
  readonly requestsLimit: Limit | null;
  /** Over about a second. */
  readonly load: Rates;
  readonly busyShare: number;
  /** The consecutive windows in which writes queued. */
  readonly queuedWindows: number;
  /** The rates of those windows, and the highest that the volume kept up in any queue. */
  readonly queued: Rates;
  readonly peak: Rates;
  /** Null: the volume has room. */
  readonly bound: VolumeBound | null;
}

const NO_RATES: Rates = { bytesPerMs: 0, requestsPerMs: 0 };

export const UNKNOWN_VOLUME: VolumeEstimate = {
  latencyMs: 0,
  bytesLimit: null,
  requestsLimit: null,
  load: NO_RATES,
  busyShare: 0,
  queuedWindows: 0,
  queued: NO_RATES,
  peak: NO_RATES,
  bound: null,
};

const SMOOTHING_MS = 1_000;
const BUSY_SHARE = 0.85;
/** Writes queue if they take this many times their idle duration, and longer than a thread waits for a CPU. */
const QUEUED_RATIO = 2;
const QUEUED_MS_MIN = 2;
/** One window may be a stall or a burst, and the first is inflated by the volume's saved budget. */
const QUEUED_WINDOWS_MIN = 3;
/** No volume runs out of bytes with requests as small as the one, or out of requests with the other. */
const SMALL_REQUEST_BYTES = 16 * 1024;
const LARGE_REQUEST_BYTES = 128 * 1024;
/** A load from this share of a limit is bound by it. A load this far above it disproves it. */
const BOUND_SHARE = 0.8;
const DISPROVING_SHARE = 1.5;
/** A limit may have been a neighbour's load, so it counts as twice as high after this time. */
const DOUBLING_MS = 20_000;

export function nextEstimate(before: VolumeEstimate, window: VolumeWindow): VolumeEstimate {
  const { bytes, busyMs, endMs, lengthMs, requests } = window;
  const rates = { bytesPerMs: bytes / lengthMs, requestsPerMs: requests / lengthMs };
  const weight = Math.min(1, lengthMs / SMOOTHING_MS);
  const latencyMs = nextLatencyMs(before.latencyMs, window);
  const load = blend(before.load, rates, weight);
  const busyShare = before.busyShare + weight * (busyMs / lengthMs - before.busyShare);
  const queuedWindows = isQueueing(window, latencyMs) ? before.queuedWindows + 1 : 0;
  const queued = blend(before.queued, rates, Math.max(weight, 1 / Math.max(1, queuedWindows - 1)));
  let bytesLimit = unlessDisproved(before.bytesLimit, load.bytesPerMs);
  let requestsLimit = unlessDisproved(before.requestsLimit, load.requestsPerMs);
  let { peak } = before;
  let bound: VolumeBound | null = busyShare >= BUSY_SHARE ? "latency" : null;
  if (queuedWindows >= QUEUED_WINDOWS_MIN) {
    bound = scarceOf(queued, peak);
    if (bound === "bytes") bytesLimit = { perMs: queued.bytesPerMs, reachedMs: endMs };
    else requestsLimit = { perMs: queued.requestsPerMs, reachedMs: endMs };
    peak = {
      bytesPerMs: bound === "bytes" ? queued.bytesPerMs : Math.max(peak.bytesPerMs, queued.bytesPerMs),
      requestsPerMs: bound === "requests" ? queued.requestsPerMs : Math.max(peak.requestsPerMs, queued.requestsPerMs),
    };
  } else if (isNear(bytesLimit, load.bytesPerMs)) bound = "bytes";
  else if (isNear(requestsLimit, load.requestsPerMs)) bound = "requests";
  return { latencyMs, bytesLimit, requestsLimit, load, busyShare, queuedWindows, queued, peak, bound };
}

/** What may be asked of the volume for each millisecond. It stays near the limit at first, and then grows quickly. */
export function budgetOf(limit: Limit | null, nowMs: number): number {
  return limit === null ? Infinity : limit.perMs * (1 + ((nowMs - limit.reachedMs) / DOUBLING_MS) ** 3);
}

/** It falls within a second, and rises only over many, so that a queue does not pass for latency. */
function nextLatencyMs(latencyMs: number, { count, hadLoneWrite, quickestMs }: VolumeWindow): number {
  if (count === 0) return latencyMs;
  if (latencyMs === 0) return quickestMs;
  if (quickestMs < latencyMs) return Math.max(quickestMs, latencyMs * 0.7);
  return hadLoneWrite ? Math.min(quickestMs, latencyMs * 1.01) : latencyMs;
}

function isQueueing({ busyMs, count, lengthMs, tookMs, trips }: VolumeWindow, latencyMs: number): boolean {
  const idleMs = trips * latencyMs;
  return busyMs >= BUSY_SHARE * lengthMs && tookMs > QUEUED_RATIO * idleMs && tookMs - idleMs > QUEUED_MS_MIN * count;
}

function scarceOf({ bytesPerMs, requestsPerMs }: Rates, peak: Rates): "bytes" | "requests" {
  const requestBytes = bytesPerMs / requestsPerMs;
  if (requestBytes >= LARGE_REQUEST_BYTES) return "bytes";
  if (requestBytes <= SMALL_REQUEST_BYTES) return "requests";
  // The volume has shown that it can move more bytes, while the requests are at their highest.
  const hasBytesLeft = bytesPerMs < BOUND_SHARE * peak.bytesPerMs;
  return hasBytesLeft && requestsPerMs >= BOUND_SHARE * peak.requestsPerMs ? "requests" : "bytes";
}

function unlessDisproved(limit: Limit | null, perMs: number): Limit | null {
  return limit !== null && perMs > DISPROVING_SHARE * limit.perMs ? null : limit;
}

function isNear(limit: Limit | null, perMs: number): boolean {
  return limit !== null && perMs >= BOUND_SHARE * limit.perMs;
}

function blend(before: Rates, now: Rates, weight: number): Rates {
  return {
    bytesPerMs: before.bytesPerMs + weight * (now.bytesPerMs - before.bytesPerMs),
    requestsPerMs: before.requestsPerMs + weight * (now.requestsPerMs - before.requestsPerMs),
  };
}
