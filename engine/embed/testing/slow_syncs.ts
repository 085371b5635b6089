import { Lifetime } from "../../io/async/lifetime.ts";
import type { Clock } from "../../io/clock.ts";
import { endOfTick } from "../../io/async/turn.ts";
import { METADATA_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";

/** Controls the fsync latency of test brokers. */
export class SlowSyncs {
  readonly #clock: Clock;
  readonly #delays: Lifetime;
  #delayMs = 0;
  #isSuspended = false;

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

  /** Runs `work` at full speed. A broker that stops or starts syncs its logs. */
  async suspendedFor(work: () => Promise<void>): Promise<void> {
    this.#isSuspended = true;
    this.#delays.wake();
    try {
      await work();
    } finally {
      this.#isSuspended = false;
    }
  }

  /** The metadata log is exempt, so that a test can still create topics and move leaders. */
  sync(path: string): Promise<void> {
    if (this.#delayMs === 0 || this.#isSuspended || path.includes(`/${METADATA_LOG_DIRECTORY}/`))
      return endOfTick(this.#clock);
    return this.#delays.sleep(this.#delayMs);
  }
}
