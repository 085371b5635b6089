import type { MonotonicMs, TimestampMs } from "../../../core/model/offsets.ts";
import type { Turn } from "../../../io/async/turn.ts";
import type { Cancel, Clock } from "../../../io/clock.ts";

/**
 * ShardClock: a clock whose `after` timers fire in turns, and not at all after `stop`. A runtime fires all due timers
 * in one tick, and after a failover or an outage the sessions of all groups are due together.
 *
 * Owner: one shard's state, which stops it when it is unloaded.
 */
export class ShardClock implements Clock {
  readonly #clock: Clock;
  readonly #turn: Turn;
  /** Due, and waiting for a turn. */
  readonly #late = new Set<() => void>();
  #isCatchingUp = false;
  #isStopped = false;

  constructor(clock: Clock, turn: Turn) {
    this.#clock = clock;
    this.#turn = turn;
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
      if (this.#late.delete(onDue) || (!this.#isCatchingUp && !this.#turn.isOver)) return action();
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
