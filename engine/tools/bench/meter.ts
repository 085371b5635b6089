import { errorName } from "../../core/model/error_code.ts";
import type { ErrorCode } from "../../core/model/error_code.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";
import { ANSWER_TOO_SHORT } from "./frames.ts";
import { Histogram } from "./histogram.ts";

const NS_PER_MS = 1e6;
/** A shorter moment holds a few answers by chance, and its rate says nothing. */
const SAMPLE_MS_LEAST = 20;

export interface Counts {
  requests: number;
  records: number;
  /** Of record batches as they travel. */
  bytes: number;
}

/** One moment of the measured window: what was counted since the one before. */
export interface Sample {
  /** End of the interval, from the start of the window. */
  readonly atMs: number;
  readonly seconds: number;
  readonly records: number;
  readonly bytes: number;
  /** The longest latency among requests that were answered in it; 0: none was. */
  readonly longestMs: number;
}

/**
 * What the lanes of one run count. Totals run from the first request to the last; `window` and the
 * histograms cover the measured window only. A request of a closed loop belongs to the window in which it
 * was answered; one of an open loop to that in which it was due, however late its answer comes, and if it is
 * never sent at all: else a broker that stalls would be spared just those that it delayed most.
 */
export class Meter {
  readonly window: Counts = { requests: 0, records: 0, bytes: 0 };
  readonly consumed: Counts = { requests: 0, records: 0, bytes: 0 };
  readonly latency = new Histogram();
  readonly endToEnd = new Histogram();
  /** How long requests waited for the generator alone, once they were due and might be sent. */
  readonly lateness = new Histogram();
  /** Due in the window, and given up. */
  neverSent = 0;
  readonly samples: Sample[] = [];
  readonly isOpenLoop: boolean;
  sentRequests = 0;
  answeredRequests = 0;
  /** Without an error. */
  acknowledgedRequests = 0;
  errors = 0;
  firstProblem: string | null = null;
  #from: MonotonicMs | null = null;
  #to: MonotonicMs | null = null;
  #sampledAt = 0;
  #sampled: { records: number; bytes: number } = { records: 0, bytes: 0 };
  #longestMs = 0;

  constructor(isOpenLoop: boolean) {
    this.isOpenLoop = isOpenLoop;
  }

  begin(now: MonotonicMs): void {
    this.#from = now;
    this.#sampledAt = now;
  }

  end(now: MonotonicMs): void {
    if (now - this.#sampledAt < SAMPLE_MS_LEAST) this.#reopenLastSample();
    this.sample(now, 0);
    this.#to = now;
  }

  /** What came after it belongs to it: nothing of the window is left out. */
  #reopenLastSample(): void {
    const last = this.samples.pop();
    if (last === undefined) return;
    this.#sampledAt -= last.seconds * 1000;
    const { records, bytes } = this.#sampled;
    this.#sampled = { records: records - last.records, bytes: bytes - last.bytes };
    this.#longestMs = Math.max(this.#longestMs, last.longestMs);
  }

  get isMeasuring(): boolean {
    return this.#from !== null && this.#to === null;
  }

  get seconds(): number {
    return this.#from === null || this.#to === null ? 0 : (this.#to - this.#from) / 1000;
  }

  answered(due: number, now: number, records: number, bytes: number): void {
    this.answeredRequests++;
    if (this.isMeasuring) {
      this.window.requests++;
      this.window.records += records;
      this.window.bytes += bytes;
      if (now - due > this.#longestMs) this.#longestMs = now - due;
    }
    if (this.#belongs(due)) this.latency.record((now - due) * NS_PER_MS);
  }

  /** `freeAt`: until then the broker was the one that kept it waiting. */
  sent(due: number, now: number, freeAt = due): void {
    this.sentRequests++;
    if (!this.isOpenLoop || !this.#belongs(due)) return;
    this.lateness.record((now - Math.max(due, freeAt)) * NS_PER_MS);
  }

  /** It was due and is given up: it counts with what it has waited so far. */
  gaveUp(due: number, now: number): void {
    if (!this.#belongs(due)) return;
    this.neverSent++;
    this.latency.record((now - due) * NS_PER_MS);
  }

  arrivedInTime(due: number, now: number): void {
    if (this.#belongs(due)) this.endToEnd.record((now - due) * NS_PER_MS);
  }

  arrived(records: number, bytes: number): void {
    if (!this.isMeasuring) return;
    this.consumed.requests++;
    this.consumed.records += records;
    this.consumed.bytes += bytes;
  }

  problem(text: string): void {
    this.errors++;
    this.firstProblem ??= text;
  }

  errorCode(code: number, what: string): void {
    const name = code === ANSWER_TOO_SHORT ? "a response without the requested partition" :
      errorName(code as ErrorCode);
    this.problem(`${what}: ${name}`);
  }

  sample(now: MonotonicMs, leastMs = SAMPLE_MS_LEAST): void {
    if (!this.isMeasuring || now - this.#sampledAt < leastMs || now === this.#sampledAt) return;
    const { records, bytes } = this.window;
    this.samples.push({
      atMs: now - this.#from!,
      seconds: (now - this.#sampledAt) / 1000,
      records: records - this.#sampled.records,
      bytes: bytes - this.#sampled.bytes,
      longestMs: this.#longestMs,
    });
    this.#longestMs = 0;
    this.#sampledAt = now;
    this.#sampled = { records, bytes };
  }

  #belongs(due: number): boolean {
    if (!this.isOpenLoop) return this.isMeasuring;
    return this.#from !== null && due >= this.#from && (this.#to === null || due < this.#to);
  }
}
