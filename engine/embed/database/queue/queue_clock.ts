import type { Clock } from "../../../io/clock.ts";
import type { Soon } from "../../../io/disk.ts";

/** The two clocks are not read at the same instant. A smaller step makes a delay late by no more than this. */
const STEP_MS_MIN = 10;

/**
 * The time of a queue is that of the broker that leads its state, so that one process with a wrong clock runs no job
 * early. While the two clocks agree to within a round trip, this is the process's own.
 */
export class QueueClock {
  readonly #own: Clock;
  readonly #askLeader: () => Soon<number>;
  #skewMs = 0;
  #syncedOriginMs: number;

  constructor(own: Clock, askLeader: () => Soon<number>) {
    this.#own = own;
    this.#askLeader = askLeader;
    this.#syncedOriginMs = this.#originMs;
  }

  /** For deciding that a time has come. */
  get earliestMs(): number {
    return this.#own.wallMs() + this.#skewMs - Math.max(0, this.#stepMs);
  }

  /** For beginning a delay. While `hasStepped`, it may be late by the step. */
  get latestMs(): number {
    return this.#own.wallMs() + this.#skewMs - Math.min(0, this.#stepMs);
  }

  /** Only the leader can tell whether the clock was set or the machine was suspended. */
  get hasStepped(): boolean {
    return Math.abs(this.#stepMs) >= STEP_MS_MIN;
  }

  /** Never throws synchronously. In the directory's owner it needs no wait, so writes keep their order. */
  sync(): Soon<void> {
    const sentMs = this.#own.monotonicMs();
    try {
      const leaderMs = this.#askLeader();
      if (typeof leaderMs === "number") return this.#adopt(leaderMs, sentMs);
      return leaderMs.then((ms) => this.#adopt(ms, sentMs));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #adopt(leaderMs: number, sentMs: number): void {
    const skewMinMs = leaderMs - this.#own.wallMs();
    const skewMaxMs = skewMinMs + Math.ceil(this.#own.monotonicMs() - sentMs) + 1;
    this.#skewMs = Math.min(Math.max(this.#skewMs, skewMinMs), skewMaxMs);
    this.#syncedOriginMs = this.#originMs;
  }

  get #originMs(): number {
    return this.#own.wallMs() - this.#own.monotonicMs();
  }

  /** Since the last sync. It may be a new setting of the clock, or time during which the machine was suspended. */
  get #stepMs(): number {
    return Math.trunc(this.#originMs - this.#syncedOriginMs);
  }
}
