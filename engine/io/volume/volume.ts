import { UNKNOWN_VOLUME, nextEstimate } from "./estimate.ts";
import type { VolumeEstimate, VolumeWindow } from "./estimate.ts";

const WINDOW_MS = 100;
const SHORT_WINDOW_MS = 1;
/** Network volumes count a larger write as several requests. */
export const REQUEST_BYTES_MAX = 256 * 1024;
export const PAGE_BYTES = 4096;
/** The transfer of so few bytes adds little to a write's latency. */
const SMALL_BYTES_MAX = 64 * 1024;
/** A file system commits with a write of its log and one of a commit record. */
const COMMIT_TRIPS = 2;
/** The requests that a device takes at once, at the least. */
const QUEUE_DEPTH = 16;
/** A write is overdue after this many times its duration on the idle volume, and the time a thread waits for a CPU. */
const OVERDUE_RATIO = 1.5;
const SCHEDULING_MS = 1;
/** On full CPUs, the writes to a near drive look late by up to this. A throttle holds them longer. */
const NEAR_SCHEDULING_MS = 10;
const NEAR_BYTES_PER_MS = 250_000;
/** An fsync that finds nothing to write is faster than this. */
const EMPTY_FSYNC_MS_MAX = 0.2;
/** It begins this soon after the end of the fsync that wrote its bytes. */
const NEXT_FSYNC_MS = 10;
const RECENT_FSYNC_MS = 1_000;

/** What one call asks of the device. */
export interface VolumeWork {
  readonly bytes: number;
  readonly requests: number;
  /** The requests that have to follow one another. */
  readonly trips: number;
  /** The kernel may have done it already, so its duration says nothing about the latency. */
  readonly mayBeDone?: boolean;
}

/** A read, or a write to blocks that were written before. */
export function transferOf(bytes: number): VolumeWork {
  return { bytes, requests: Math.ceil(bytes / REQUEST_BYTES_MAX), trips: 1 };
}

/** An fsync of files that have grown by these amounts, with one commit of the file system. */
export function commitOf(fileBytes: readonly number[]): VolumeWork {
  let bytes = 0;
  let requests = 0;
  for (const grown of fileBytes) {
    bytes += grown === 0 ? 0 : grown + PAGE_BYTES;
    requests += Math.ceil(grown / REQUEST_BYTES_MAX);
  }
  const trips = COMMIT_TRIPS + Math.ceil(fileBytes.length / QUEUE_DEPTH);
  return { bytes, requests: requests + COMMIT_TRIPS, trips };
}

function dueMsOf({ bytes, trips }: VolumeWork, { isDistant, latencyMs }: VolumeEstimate): number {
  const slackMs = isDistant ? SCHEDULING_MS : NEAR_SCHEDULING_MS + bytes / NEAR_BYTES_PER_MS;
  return OVERDUE_RATIO * trips * latencyMs + slackMs;
}

type OpenWindow = {
  -readonly [Key in Exclude<keyof VolumeWindow, "endMs" | "lengthMs" | "runningBytes">]: VolumeWindow[Key];
};

/**
 * Volume: watches the fsyncs of one data directory, and estimates from them what its device can do. Whatever else
 * uses the device shows as a lower limit. It has no timer: an interval ends with the first call after it.
 */
export class Volume {
  /** The sums over all fsyncs that have ended. */
  readonly done = { bytes: 0, requests: 0 };
  readonly #nowMs: () => number;
  #estimate = UNKNOWN_VOLUME;
  #window = emptyWindow();
  #windowStartMs: number;
  #endedMs = -Infinity;
  #committedMs = -Infinity;
  #reachedDeviceMs = -Infinity;
  #overdueUntilMs = -Infinity;
  #running = 0;
  #runningBytes = 0;
  #hasOverlap = false;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
    this.#windowStartMs = nowMs();
  }

  get estimate(): VolumeEstimate {
    this.#advance();
    return this.#estimate;
  }

  /** It is distant, and has had an fsync of late, so the next is likely to come during any long read. */
  get isServingFsyncs(): boolean {
    return this.#estimate.isDistant && (this.#running > 0 || this.#nowMs() - this.#endedMs < RECENT_FSYNC_MS);
  }

  /** The caller passes the result to `end`. */
  begin({ bytes }: VolumeWork): number {
    const nowMs = this.#advance();
    this.#runningBytes += bytes;
    this.#hasOverlap = this.#running++ > 0;
    return nowMs;
  }

  /** `threadMs`: the duration as the thread saw it, which a busy event loop does not lengthen. */
  end(beganMs: number, work: VolumeWork, threadMs?: number): void {
    const { bytes, requests, trips } = work;
    const nowMs = this.#nowMs();
    const tookMs = threadMs ?? nowMs - beganMs;
    const window = this.#window;
    this.#running--;
    this.#runningBytes -= bytes;
    // Of several that were in flight or overdue at once, the time counts once.
    window.busyMs += Math.min(tookMs, nowMs - this.#endedMs);
    this.#endedMs = nowMs;
    // An fsync with nothing to write may not reach the device.
    if (bytes === 0) return;
    this.done.bytes += bytes;
    this.done.requests += requests;
    window.bytes += bytes;
    window.requests += requests;
    const dueMs = dueMsOf(work, this.#estimate);
    if (tookMs > dueMs) {
      const overdueMs = Math.min(tookMs - dueMs, nowMs - this.#overdueUntilMs);
      const isInLine = trips > 1 && bytes <= SMALL_BYTES_MAX && nowMs - this.#committedMs <= dueMs;
      window.overdueMs += overdueMs;
      if (isInLine) window.commitQueueMs += overdueMs;
      this.#overdueUntilMs = nowMs;
    }
    if (trips > 1) this.#committedMs = nowMs;
    if (trips === 1 && work.mayBeDone !== true) window.quickestWriteMs = Math.min(window.quickestWriteMs, tookMs);
    if (tookMs >= EMPTY_FSYNC_MS_MAX) this.#reachedDeviceMs = nowMs;
    // An fsync also takes along what is written while it runs, which leaves the next one nothing to do.
    const mayBeEmpty =
      tookMs < EMPTY_FSYNC_MS_MAX && (this.#running > 0 || beganMs - this.#reachedDeviceMs < NEXT_FSYNC_MS);
    if (!mayBeEmpty) {
      window.quickestMs = Math.min(window.quickestMs, tookMs);
      window.hadLoneWrite ||= !this.#hasOverlap && bytes <= SMALL_BYTES_MAX;
    }
    // The end of a long write may be the only moment at which no bytes are uncounted.
    this.#closeIfDue(nowMs, tookMs >= WINDOW_MS && this.#runningBytes < bytes ? SHORT_WINDOW_MS : WINDOW_MS);
  }

  #advance(): number {
    const nowMs = this.#nowMs();
    // The bytes of a write count when it ends, so its time must not go to an earlier window.
    if (this.#running === 0) this.#closeIfDue(nowMs);
    return nowMs;
  }

  #closeIfDue(endMs: number, dueMs = WINDOW_MS): void {
    const lengthMs = endMs - this.#windowStartMs;
    if (lengthMs < dueMs) return;
    const runningBytes = this.#runningBytes;
    this.#estimate = nextEstimate(this.#estimate, { ...this.#window, endMs, lengthMs, runningBytes });
    this.#window = emptyWindow();
    this.#windowStartMs = endMs;
  }
}

function emptyWindow(): OpenWindow {
  return {
    busyMs: 0,
    overdueMs: 0,
    commitQueueMs: 0,
    bytes: 0,
    requests: 0,
    quickestWriteMs: Infinity,
    quickestMs: Infinity,
    hadLoneWrite: false,
  };
}
