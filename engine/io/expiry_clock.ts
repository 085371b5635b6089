import type { TimestampMs } from "../core/model/offsets.ts";
import type { Clock } from "./clock.ts";
import { CORRECTION_MS_MAX, JUMP_HOLD_MS, JumpGuard } from "./jump_guard.ts";
import { RetentionHold } from "./retention_hold.ts";
import type { HoldState } from "./retention_hold.ts";

/** What the clocks of a cluster's nodes say, according to its controller. */
export type ClusterTime =
  /** If at most one clock is wrong, the true time is in this range. */
  | { readonly kind: "between"; readonly earliestMs: number; readonly latestMs: number }
  /** Other nodes exist, but none has reported its clock. */
  | { readonly kind: "unknown" }
  /** There is no other clock, or the controller does not compare them. */
  | { readonly kind: "uncompared" };

/** Why the time for expiry is not simply that of this node's clock. */
export type ClockDoubt =
  | { readonly kind: "jumped" | "differs"; readonly aheadMs: number }
  | { readonly kind: "unconfirmed" };

interface Range {
  earliestMs: number;
  latestMs: number;
}

type Source =
  | { readonly kind: "own" }
  | { readonly kind: "waiting"; readonly sinceMs: number }
  /** `offsets` are relative to the monotonic clock. */
  | { readonly kind: "cluster"; readonly offsets: Range; readonly guard: JumpGuard };

/** More than the error of a heartbeat's report. */
const PRECISE_MS = 1_000;

type Clocks = Pick<Clock, "monotonicMs" | "wallMs">;

/**
 * The time for a node's decisions that delete data.
 *
 *   own       a single node has only its own clock
 *   waiting   a broker has not compared its clock with another node's yet, so nothing expires
 *   cluster   the median of the nodes' clocks, continued by the monotonic clock between heartbeats
 *
 * A jump of either time is held back by a JumpGuard, and one between two runs by a RetentionHold.
 */
export class ExpiryClock {
  readonly hold: RetentionHold;
  readonly #clock: Clocks;
  readonly #ownGuard: JumpGuard;
  #source: Source;
  /** The latest reports in a row from which this clock has differed. One alone may have been delayed. */
  #differenceCount = 0;

  constructor(clock: Clocks, isInCluster = false) {
    this.#clock = clock;
    this.hold = new RetentionHold(clock);
    this.#ownGuard = new JumpGuard(clock);
    this.#source = isInCluster ? { kind: "waiting", sinceMs: clock.monotonicMs() } : { kind: "own" };
  }

  /** For deciding whether something has expired. */
  earliestMs(): TimestampMs {
    const clockMs = this.#guard()?.earliestMs();
    return (clockMs === undefined ? 0 : clockMs - this.hold.lagMs(clockMs)) as TimestampMs;
  }

  /** What the hold takes off `earliestMs`. */
  heldBackMs(): number {
    const clockMs = this.#guard()?.earliestMs();
    return clockMs === undefined ? 0 : this.hold.lagMs(clockMs);
  }

  /** For the next run. Null while the time is not known. */
  holdState(): HoldState | null {
    const clockMs = this.#guard()?.earliestMs();
    return clockMs === undefined ? null : this.hold.stateAt(clockMs);
  }

  /** For setting the time at which something will expire. Infinity while that cannot be told. */
  latestMs(): TimestampMs {
    return Math.max(this.#guard()?.latestMs() ?? Infinity, this.#clusterLatestMs()) as TimestampMs;
  }

  /** For timestamps. What a slow clock stamps would expire early, and other brokers would reject that of a fast one. */
  stampMs(): TimestampMs {
    const ownMs = this.#clock.wallMs();
    const clusterMs = this.#clusterLatestMs();
    return clusterMs > 0 && Math.abs(clusterMs - ownMs) > CORRECTION_MS_MAX ? (clusterMs as TimestampMs) : ownMs;
  }

  /** For delayed jobs, where a leader change must not move the time by seconds either. */
  scheduleMs(): TimestampMs {
    return this.#differenceCount > 1 ? (this.#clusterLatestMs() as TimestampMs) : this.stampMs();
  }

  /** The system clock. After a suspension of all machines, it is right for a few heartbeats before the median is. */
  ownMs(): TimestampMs {
    return this.#clock.wallMs();
  }

  hear(time: ClusterTime): void {
    const ownMs = this.#clock.wallMs();
    const differs = time.kind === "between" && Math.max(time.earliestMs - ownMs, ownMs - time.latestMs) > PRECISE_MS;
    if (time.kind !== "unknown") this.#differenceCount = differs ? this.#differenceCount + 1 : 0;
    if (time.kind === "uncompared") this.#source = { kind: "own" };
    if (time.kind !== "between") return;
    const clock = this.#clock;
    const nowMs = clock.monotonicMs();
    const offsets = { earliestMs: time.earliestMs - nowMs, latestMs: time.latestMs - nowMs };
    const source = this.#source;
    // While the clocks are split evenly, the time on which they agreed before goes on.
    if (source.kind === "cluster" && isAgreed(source.offsets)) {
      if (isAgreed(offsets)) Object.assign(source.offsets, offsets);
      return;
    }
    const wallMs = () => Math.floor(clock.monotonicMs() + offsets.earliestMs) as TimestampMs;
    const guard = new JumpGuard({ wallMs, monotonicMs: () => clock.monotonicMs() });
    this.#source = { kind: "cluster", offsets, guard };
  }

  doubt(): ClockDoubt | null {
    const jumpMs = this.#guard()?.jumpMs() ?? 0;
    const source = this.#source;
    const nowMs = this.#clock.monotonicMs();
    if (source.kind === "waiting") return nowMs - source.sinceMs > CORRECTION_MS_MAX ? { kind: "unconfirmed" } : null;
    if (source.kind === "cluster") {
      const ownOffsetMs = this.#clock.wallMs() - nowMs;
      const differences = [ownOffsetMs - source.offsets.earliestMs, ownOffsetMs - source.offsets.latestMs];
      const aheadMs = differences.find((ms) => Math.abs(ms) > CORRECTION_MS_MAX);
      if (aheadMs !== undefined) return { kind: "differs", aheadMs };
    }
    return jumpMs === 0 ? null : { kind: "jumped", aheadMs: jumpMs };
  }

  #clusterLatestMs(): number {
    const source = this.#source;
    return source.kind === "cluster" ? Math.floor(this.#clock.monotonicMs() + source.offsets.latestMs) : 0;
  }

  /** Null while waiting. The wait ends, or the last node of a cluster would fill its disk. */
  #guard(): JumpGuard | null {
    if (this.#source.kind === "waiting" && this.#clock.monotonicMs() - this.#source.sinceMs >= JUMP_HOLD_MS) {
      this.#source = { kind: "own" };
    }
    const source = this.#source;
    return source.kind === "waiting" ? null : source.kind === "own" ? this.#ownGuard : source.guard;
  }
}

function isAgreed({ earliestMs, latestMs }: Range): boolean {
  return latestMs - earliestMs <= CORRECTION_MS_MAX;
}

/** `clock` for a broker in a cluster: its wall time is `expiry.stampMs`. */
export function stampingClock(clock: Clock, expiry: ExpiryClock): Clock {
  return {
    wallMs: () => expiry.stampMs(),
    monotonicMs: () => clock.monotonicMs(),
    after: (delayMs, action) => clock.after(delayMs, action),
    every: (periodMs, action) => clock.every(periodMs, action),
    atEndOfTick: (action) => clock.atEndOfTick(action),
  };
}
