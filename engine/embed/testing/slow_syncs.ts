import { Lifetime } from "../../io/async/lifetime.ts";
import type { Clock } from "../../io/clock.ts";
import { endOfTick } from "../../io/async/turn.ts";
import { METADATA_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";

/** Decides how long the syncs of a test's brokers take. */
export class SlowSyncs {
  readonly #clock: Clock;
  readonly #delays: Lifetime;
  #delayMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#delays = new Lifetime(clock);
  }

  get isSlow(): boolean {
    return this.#delayMs > 0;
  }

  delayBy(ms: number): void {
    this.#delayMs = ms;
    if (ms === 0) this.#delays.wake();
  }

  /** The metadata stays fast: a test has to make topics and move leaders meanwhile. */
  sync(path: string): Promise<void> {
    if (this.#delayMs === 0 || path.includes(`/${METADATA_LOG_DIRECTORY}/`)) return endOfTick(this.#clock);
    return this.#delays.sleep(this.#delayMs);
  }
}
