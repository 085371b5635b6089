import type { Clock } from "./clock.ts";
import { JUMP_HOLD_MS } from "./jump_guard.ts";

/** A restart that took up to this long, by the clock, holds nothing back. */
export const DOWNTIME_MS_MAX = 3_600_000;

/** What a run tells the next about the time. */
export interface HoldState {
  /** The time by which data expired. */
  readonly believedMs: number;
  /** The clock was found this far ahead of that, and is believed once it shows `untilMs`. Both 0: it was not. */
  readonly gapMs: number;
  readonly untilMs: number;
}

export interface HeldLog {
  readonly topic: string;
  readonly partition: number;
  readonly isOpen: boolean;
}

/**
 * Keeps retention from deleting records at first sight. A start cannot tell a long downtime or a restored backup from
 * a wrong clock, so time continues where the last run ended. Records that arrive already expired are kept too. Either
 * hold lasts JUMP_HOLD_MS or the retention time, whichever is shorter, unless the operator confirms the time.
 */
export class RetentionHold {
  /** log.retention.confirmed.timestamp, which may change while running. */
  confirmedMs: () => number = () => -1;
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #startedMs: number;
  readonly #logs = { local: new Set<HeldLog>(), remote: new Set<HeldLog>() };
  /** The believed time minus the monotonic one. Null: the clock is believed. */
  #offsetMs: number | null = null;
  #gapMs = 0;
  #untilMs = 0;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
    this.#startedMs = clock.monotonicMs();
  }

  resume({ believedMs, gapMs, untilMs }: HoldState): void {
    this.#offsetMs = believedMs - this.#clock.monotonicMs();
    this.#gapMs = gapMs;
    this.#untilMs = untilMs;
  }

  /** How far the believed time is behind `clockMs`. */
  lagMs(clockMs: number): number {
    if (this.#offsetMs === null) return 0;
    let lagMs = clockMs - this.#clock.monotonicMs() - this.#offsetMs;
    const wasSetBack = clockMs < this.#untilMs - JUMP_HOLD_MS - DOWNTIME_MS_MAX;
    if (wasSetBack) this.#gapMs = this.#untilMs = 0;
    // What the clock has gained since the hold began gets a hold of its own.
    while (lagMs > DOWNTIME_MS_MAX && this.#isGapBelieved(clockMs)) {
      this.#offsetMs += this.#gapMs;
      this.#gapMs = lagMs -= this.#gapMs;
      this.#untilMs = clockMs + JUMP_HOLD_MS;
    }
    if (lagMs > DOWNTIME_MS_MAX) return Math.round(lagMs);
    this.#offsetMs = null;
    return 0;
  }

  #isGapBelieved(clockMs: number): boolean {
    return clockMs >= this.#untilMs || this.confirmedMs() >= this.#untilMs - JUMP_HOLD_MS;
  }

  stateAt(clockMs: number): HoldState {
    const lagMs = this.lagMs(clockMs);
    const pending = lagMs > 0 ? { gapMs: Math.round(this.#gapMs), untilMs: this.#untilMs } : { gapMs: 0, untilMs: 0 };
    return { believedMs: clockMs - lagMs, ...pending };
  }

  /** Whether all that was stored before the start is older than `retentionMs`, whatever the clock says. */
  hasOutlasted(retentionMs: number): boolean {
    return this.#clock.monotonicMs() - this.#startedMs > retentionMs;
  }

  /** Whether a segment's records had already expired when they were written, and that was not long ago. */
  isRecentCopy(ages: { newestMs: number; modifiedMs: number; nowMs: number }, retentionMs: number): boolean {
    const { modifiedMs, newestMs, nowMs } = ages;
    const wasExpired = newestMs >= 0 && modifiedMs - newestMs > Math.max(retentionMs, DOWNTIME_MS_MAX);
    const isRecent = Math.abs(nowMs - modifiedMs) < Math.min(retentionMs, JUMP_HOLD_MS);
    return wasExpired && isRecent && modifiedMs > this.confirmedMs();
  }

  noteLog(log: HeldLog, isHeld: boolean, part: "local" | "remote" = "local"): void {
    if (isHeld) this.#logs[part].add(log);
    else this.#logs[part].delete(log);
  }

  /** Those of which the last retention pass has kept expired segments. */
  heldLogs(): HeldLog[] {
    const { local, remote } = this.#logs;
    for (const logs of [local, remote]) for (const log of logs) if (!log.isOpen) logs.delete(log);
    return [...local.union(remote)];
  }
}
