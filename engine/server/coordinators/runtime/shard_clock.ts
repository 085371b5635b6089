import type { MonotonicMs, TimestampMs } from "../../../core/model/offsets.ts";
import type { Turn } from "../../../io/async/turn.ts";
import type { Cancel, Clock } from "../../../io/clock.ts";
import type { TimerQuota } from "./timer_quota.ts";

/**
 * ShardClock: a clock whose `after` timers fire in turns once they exceed a quota, and not at all after `stop`. A
 * runtime fires all due timers in one tick, and after a failover the sessions of all groups can be due together.
 *
 * Owner: one shard's state, which stops it when it is unloaded.
 */
export class ShardClock implements Clock {
  readonly #clock: Clock;
  readonly #turn: Turn;
  readonly #quota: TimerQuota;
  /** Due, and waiting for a turn. */
  readonly #late = new Set<() => void>();
  #isCatchingUp = false;
  #isStopped = false;

  constructor(clock: Clock, turn: Turn, quota: TimerQuota) {
    this.#clock = clock;
    this.#turn = turn;
    this.#quota = quota;
  }

  wallMs(): TimestampMs {
    return this.#clock.wallMs();
  }

  monotonicMs(): MonotonicMs {
    return this.#clock.monotonicMs();
  }

  after(delayMs: number, action: () => void): Cancel {
    const onDue = (): void => {
      if (this.#isStopped) return;
      if (this.#late.delete(onDue) || (!this.#isCatchingUp && this.#quota.take())) return action();
      this.#late.add(onDue);
      if (!this.#isCatchingUp) void this.#catchUp();
    };
    const cancel = this.#clock.after(delayMs, onDue);
    return () => {
      cancel();
      this.#late.delete(onDue);
    };
  }

  every(periodMs: number, action: () => void): Cancel {
    return this.#clock.every(periodMs, action);
  }

  atEndOfTick(action: () => void): void {
    this.#clock.atEndOfTick(action);
  }

  stop(): void {
    this.#isStopped = true;
    this.#late.clear();
  }

  async #catchUp(): Promise<void> {
    this.#isCatchingUp = true;
    while (this.#late.size > 0) {
      await this.#turn.next();
      for (const onDue of this.#late) {
        onDue();
        if (this.#turn.isOver) break;
      }
    }
    this.#isCatchingUp = false;
  }
}
