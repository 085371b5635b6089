/** What a volume can do, concluded from how long its writes took. No device tells its limits. */

export type VolumeBound = "bytes" | "requests" | "latency";

/** The fsyncs that ended in one interval. */
export interface VolumeWindow {
  readonly endMs: number;
  readonly lengthMs: number;
  /** For so long at least one was in flight, and for so long at least one was overdue. */
  readonly busyMs: number;
  readonly overdueMs: number;
  /** Of that, small fsyncs queued for commits of the file system that each took their usual time. */
  readonly commitQueueMs: number;
  readonly bytes: number;
  readonly requests: number;
  /** Of those that are still in flight. */
  readonly runningBytes: number;
  /** The quickest that was a single write, and the quickest of any kind. Infinity: there was none. */
  readonly quickestWriteMs: number;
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
  /** The end of the last window. It gets old only while no fsync in flight ends. */
  readonly endMs: number;
  /** Of one small write to the idle volume. 0: unknown. */
  readonly latencyMs: number;
  /** False: it is that of fsyncs, which may have been several writes or none. */
  readonly knowsLatency: boolean;
  /** The latency is that of a network volume. */
  readonly isDistant: boolean;
  /** Null: none has been reached, or the volume has done more since. */
  readonly bytesLimit: Limit | null;
  readonly requestsLimit: Limit | null;
  /** Over about a second. */
  readonly load: Rates;
  readonly busyShare: number;
  /** The recent share of the time in which a write was overdue. */
  readonly overdueShare: number;
  /** The consecutive windows in which writes queued at a limit. */
  readonly queuedWindows: number;
  /** The rates since writes began to be overdue, and for how long they were averaged. */
  readonly queued: Rates;
  readonly queuedMs: number;
  /** The highest load of about the last minute. */
  readonly peak: Rates;
  /** Null: the volume has room. */
  readonly bound: VolumeBound | null;
}

const NO_RATES: Rates = { bytesPerMs: 0, requestsPerMs: 0 };

export const UNKNOWN_VOLUME: VolumeEstimate = {
  endMs: 0,
  latencyMs: 0,
  knowsLatency: false,
  isDistant: false,
  bytesLimit: null,
  requestsLimit: null,
  load: NO_RATES,
  busyShare: 0,
  overdueShare: 0,
  queuedWindows: 0,
  queued: NO_RATES,
  queuedMs: 0,
  peak: NO_RATES,
  bound: null,
};

const LOAD_MS = 1_000;
const PEAK_MS = 60_000;
/** A volume is distant if a write takes longer than handing it to another thread and back several times. */
const DISTANT_FROM_MS = 0.5;
const NEAR_BELOW_MS = 0.35;
const BUSY_SHARE = 0.85;
const OVERDUE_MS = 400;
/** One window may be a stall, so it moves the overdue share by at most this much. */
const OVERDUE_WEIGHT_MAX = 0.35;
/** Writes queue at a limit if they are overdue for the one share of the time. The rates count from the other on. */
const QUEUED_SHARE = 0.45;
const PRESSED_SHARE = 0.2;
const CONFIRMING_WEIGHT = 0.25;
/** A limit is an average over this range of times, because a volume saves unused budget and fsyncs end in bunches. */
const QUEUED_MS_MIN = 300;
const QUEUED_MS_MAX = 3_000;
/** The bytes in flight are missing from that average, so they may be only this share of it. */
const UNCOUNTED_SHARE = 0.1;
/** From this share of the overdue time on, the file system is the bound, as when many partitions are created. */
const COMMIT_QUEUE_SHARE = 0.25;
/** No volume runs out of bytes with requests as small as the one, or out of requests with the other. */
const SMALL_REQUEST_BYTES = 16 * 1024;
const LARGE_REQUEST_BYTES = 128 * 1024;
/** A load from this share of a limit is bound by it. A load this far above it disproves it. */
const BOUND_SHARE = 0.8;
const DISPROVING_SHARE = 1.5;
/** A limit may have been a neighbour's load, so it counts as twice as high after this time. */
const DOUBLING_MS = 10_000;

export function nextEstimate(before: VolumeEstimate, window: VolumeWindow): VolumeEstimate {
  const { bytes, busyMs, endMs, lengthMs, overdueMs, requests } = window;
  const rates = { bytesPerMs: bytes / lengthMs, requestsPerMs: requests / lengthMs };
  const weight = Math.min(1, lengthMs / LOAD_MS);
  const load = blend(before.load, rates, weight);
  const busyShare = toward(before.busyShare, Math.min(1, busyMs / lengthMs), weight);
  const overdue = Math.min(1, overdueMs / lengthMs);
  const overdueWeight = Math.min(overdue > before.overdueShare ? OVERDUE_WEIGHT_MAX : 1, lengthMs / OVERDUE_MS);
  const overdueShare = toward(before.overdueShare, overdue, overdueWeight);
  const isPressed = Math.min(before.overdueShare, overdueShare) >= PRESSED_SHARE;
  const queuedMs = isPressed ? Math.min(QUEUED_MS_MAX, before.queuedMs + lengthMs) : 0;
  const queued = isPressed ? blend(before.queued, rates, Math.min(1, lengthMs / queuedMs)) : NO_RATES;
  const isOverdue = overdue >= PRESSED_SHARE;
  const latency = nextLatency(before, window);
  const kept = Math.exp(-lengthMs / PEAK_MS);
  const next: VolumeEstimate = {
    endMs,
    ...latency,
    isDistant: latency.latencyMs >= (before.isDistant ? NEAR_BELOW_MS : DISTANT_FROM_MS),
    bytesLimit: checked(before.bytesLimit, load.bytesPerMs, isOverdue, endMs),
    requestsLimit: checked(before.requestsLimit, load.requestsPerMs, isOverdue, endMs),
    load,
    busyShare,
    overdueShare,
    queuedWindows: 0,
    queued,
    queuedMs,
    peak: {
      bytesPerMs: Math.max(kept * before.peak.bytesPerMs, load.bytesPerMs),
      requestsPerMs: Math.max(kept * before.peak.requestsPerMs, load.requestsPerMs),
    },
    bound: null,
  };
  if (queuedMs < QUEUED_MS_MIN || overdueShare < QUEUED_SHARE) return { ...next, bound: boundOf(next, endMs) };
  // Without the large write that they queue behind, a few small ones would pass for all that the volume can do.
  const isCounted = window.runningBytes <= UNCOUNTED_SHARE * queued.bytesPerMs * queuedMs;
  const queuedWindows = before.queuedWindows + 1;
  const isVolumeQueue = overdueMs > 0 && window.commitQueueMs <= COMMIT_QUEUE_SHARE * overdueMs;
  if (!isVolumeQueue) return { ...next, queuedWindows, bound: boundOf(next, endMs) };
  return { ...(isCounted ? atLimit(next, endMs) : { ...next, bound: "bytes" }), queuedWindows };
}

/** Whether no write has had to queue lately. */
export function hasRoom({ overdueShare }: VolumeEstimate): boolean {
  return overdueShare < PRESSED_SHARE;
}

/** What may be asked of the volume for each millisecond. It stays near the limit at first, and then grows quickly. */
export function budgetOf(limit: Limit | null, nowMs: number): number {
  return limit === null ? Infinity : limit.perMs * (1 + ((nowMs - limit.reachedMs) / DOUBLING_MS) ** 3);
}

/** It falls within a second, and rises only over many, so that a queue does not pass for latency. */
function nextLatency(before: VolumeEstimate, window: VolumeWindow): Pick<VolumeEstimate, "knowsLatency" | "latencyMs"> {
  const knowsLatency = before.knowsLatency || window.quickestWriteMs < Infinity;
  const quickestMs = knowsLatency ? window.quickestWriteMs : window.quickestMs;
  let { latencyMs } = before;
  if (quickestMs === Infinity) return { knowsLatency, latencyMs };
  if (latencyMs === 0 || quickestMs < latencyMs || knowsLatency !== before.knowsLatency) latencyMs = quickestMs;
  else if (window.hadLoneWrite) latencyMs = Math.min(quickestMs, latencyMs * (before.knowsLatency ? 1.01 : 1.2));
  return { knowsLatency, latencyMs };
}

function atLimit(estimate: VolumeEstimate, reachedMs: number): VolumeEstimate {
  const { peak, queued } = estimate;
  return scarceOf(queued, peak) === "bytes"
    ? { ...estimate, bound: "bytes", bytesLimit: { perMs: queued.bytesPerMs, reachedMs } }
    : { ...estimate, bound: "requests", requestsLimit: { perMs: queued.requestsPerMs, reachedMs } };
}

function scarceOf({ bytesPerMs, requestsPerMs }: Rates, peak: Rates): "bytes" | "requests" {
  const requestBytes = bytesPerMs / requestsPerMs;
  if (requestBytes >= LARGE_REQUEST_BYTES) return "bytes";
  if (requestBytes <= SMALL_REQUEST_BYTES) return "requests";
  // The volume has shown that it can move more bytes, while the requests are much nearer to their highest.
  return bytesPerMs / peak.bytesPerMs < (BOUND_SHARE * requestsPerMs) / peak.requestsPerMs ? "requests" : "bytes";
}

/** While nothing queues. The commits keep a load just below a known limit, which is its bound all the same. */
function boundOf({ busyShare, bytesLimit, load, requestsLimit }: VolumeEstimate, nowMs: number): VolumeBound | null {
  if (load.bytesPerMs >= BOUND_SHARE * budgetOf(bytesLimit, nowMs)) return "bytes";
  if (load.requestsPerMs >= BOUND_SHARE * budgetOf(requestsLimit, nowMs)) return "requests";
  return busyShare >= BUSY_SHARE ? "latency" : null;
}

/** Writes that are overdue at a limit confirm it, and a load far above it disproves it. */
function checked(limit: Limit | null, perMs: number, isOverdue: boolean, reachedMs: number): Limit | null {
  if (limit === null || perMs > DISPROVING_SHARE * limit.perMs) return null;
  const isConfirmed = isOverdue && perMs >= limit.perMs;
  return isConfirmed ? { perMs: toward(limit.perMs, perMs, CONFIRMING_WEIGHT), reachedMs } : limit;
}

function blend(before: Rates, now: Rates, weight: number): Rates {
  return {
    bytesPerMs: toward(before.bytesPerMs, now.bytesPerMs, weight),
    requestsPerMs: toward(before.requestsPerMs, now.requestsPerMs, weight),
  };
}

function toward(before: number, now: number, weight: number): number {
  return before + weight * (now - before);
}
