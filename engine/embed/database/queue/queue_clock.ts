import type { Clock } from "../../../io/clock.ts";
import type { Soon } from "../../../io/disk.ts";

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

  /** For beginning a delay. */
  get latestMs(): number {
    return this.#own.wallMs() + this.#skewMs - Math.min(0, this.#stepMs);
  }

  async sync(): Promise<void> {
    const sentMs = this.#own.monotonicMs();
    const leaderMs = await this.#askLeader();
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
