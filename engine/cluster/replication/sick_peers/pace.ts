import type { MonotonicMs } from "../../../core/model/offsets.ts";
import type { Progress } from "../../../storage/partition/leadership.ts";

/** A replica's stall counts only if it is this many times the longest recent stall of the others. */
const MARGIN = 2;
/** One stall of this length makes a broker late. Producers then wait for less than half a second. */
const LONG_STALL_MS = 250;
/** So do several shorter ones. */
const SHORT_STALL_MS = 100;
const SHORT_STALLS = 5;
/** Stalls of this length are no evidence, but a few are a reason to examine the link. */
const BLIP_MS = 15;
const BLIPS = 2;
const RECENT_MS = 5_000;
/** A broker stays late for this long after its last such stall. */
const LATE_MS = 3_000;
/** A single hiccup is over by then, and is not worth moving leaders for. */
const LASTING_MS = 500;
/** The longest stall is remembered for one to two of these periods. */
const PEAK_PERIOD_MS = 5_000;

/** "late": the leader commits without it. "lasting": the controller hears of it too. */
export type Lateness = "none" | "late" | "lasting";

/** One broker's debts to the leader at one moment. Null: it owes nothing. */
export interface Debt {
  /** When the oldest sampled record that it lacks was appended. */
  readonly appendedMs: number | null;
  /** Since when a majority of the replicas has had such a record. */
  readonly overdueMs: number | null;
}

/** What a stall is compared with. */
export interface Yardstick {
  readonly othersPeakMs: number;
  /** Covers the broker's distance, the load, and fetches that wait for more bytes. */
  readonly allowanceMs: number;
  /** The controller has found the broker sick, so one short stall is enough. */
  readonly isOnProbation: boolean;
}

/**
 * Pace: how steadily one broker stores what this node leads.
 *
 * A stall is time without progress in any partition while records are waiting. The age of the backlog would be the
 * wrong measure: under overload the whole queue forms at the follower that is slowest by any margin.
 *
 * Owner: AckWatch. Concurrency: none; callers pass the time. Errors: none.
 */
export class Pace implements Progress {
  advancedMs = -Infinity as MonotonicMs;
  #stallMs = 0;
  #peakMs = 0;
  #earlierPeakMs = 0;
  #periodEndMs = -Infinity;
  #shortStalls = new Stalls(SHORT_STALLS);
  readonly #blips = new Stalls(BLIPS);
  #firstLateMs = -Infinity;
  #lastLateMs = -Infinity;

  lateness(nowMs: number): Lateness {
    if (nowMs - this.#lastLateMs >= LATE_MS) return "none";
    return this.#lastLateMs - this.#firstLateMs >= LASTING_MS ? "lasting" : "late";
  }

  /** The stall in progress. */
  get stallMs(): number {
    return this.#stallMs;
  }

  isUneven(nowMs: number): boolean {
    return this.#blips.areFrequent(nowMs);
  }

  /** The longest recent stall that has ended. */
  peakMs(nowMs: number): number {
    if (nowMs < this.#periodEndMs) return Math.max(this.#peakMs, this.#earlierPeakMs);
    return nowMs < this.#periodEndMs + PEAK_PERIOD_MS ? this.#peakMs : 0;
  }

  noteStall(ms: number, nowMs: number): void {
    if (nowMs >= this.#periodEndMs) {
      this.#earlierPeakMs = this.peakMs(nowMs);
      this.#peakMs = 0;
      this.#periodEndMs = nowMs + PEAK_PERIOD_MS;
    }
    this.#peakMs = Math.max(this.#peakMs, ms);
  }

  /** Tracks the stalls with which other brokers are compared. */
  observe({ appendedMs }: Debt, nowMs: number): void {
    const stallMs = appendedMs === null ? 0 : nowMs - Math.max(appendedMs, this.advancedMs);
    if (stallMs < this.#stallMs) this.noteStall(this.#stallMs, nowMs);
    this.#stallMs = stallMs;
  }

  /** Returns whether the broker is late at this moment. */
  evaluate({ overdueMs }: Debt, { allowanceMs, isOnProbation, othersPeakMs }: Yardstick, nowMs: number): boolean {
    if (overdueMs === null) return false;
    const sinceMs = Math.max(overdueMs, this.advancedMs);
    const stallMs = nowMs - sinceMs - allowanceMs;
    if (stallMs >= BLIP_MS) this.#blips.note(sinceMs);
    if (stallMs < Math.max(SHORT_STALL_MS, MARGIN * othersPeakMs)) return false;
    this.#shortStalls.note(sinceMs);
    if (stallMs < LONG_STALL_MS && !this.#shortStalls.areFrequent(nowMs) && !isOnProbation) return false;
    if (this.lateness(nowMs) === "none") this.#firstLateMs = nowMs;
    this.#lastLateMs = nowMs;
    return true;
  }

  /** What a broker did while it was late, or in an earlier process, is no yardstick for others. */
  forgetStalls(): void {
    this.#stallMs = this.#peakMs = this.#earlierPeakMs = 0;
  }

  /** The evidence is void, because the broker has restarted or was not at fault. */
  reset(): void {
    this.forgetStalls();
    this.#shortStalls = new Stalls(SHORT_STALLS);
    this.#lastLateMs = -Infinity;
  }
}

/** When the latest stalls of one kind began. */
class Stalls {
  readonly #count: number;
  #startsMs: number[] = [];

  constructor(count: number) {
    this.#count = count;
  }

  /** A stall that goes on counts once. */
  note(startMs: number): void {
    if (this.#startsMs.at(-1) !== startMs) this.#startsMs = [...this.#startsMs, startMs].slice(-this.#count);
  }

  areFrequent(nowMs: number): boolean {
    return this.#startsMs.length === this.#count && this.#startsMs[0]! >= nowMs - RECENT_MS;
  }
}
