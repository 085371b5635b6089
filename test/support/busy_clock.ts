import type { MonotonicMs } from "../../engine/core/model/offsets.ts";
import { SystemClock } from "../../engine/io/clock.ts";

/** The system's clock, but with work that seems slow on any machine, so that tests can count how often it yields. */
export class BusyClock extends SystemClock {
  #addedMs = 0;
  #msPerLook = 0;
  #turns = 0;

  override monotonicMs(): MonotonicMs {
    return (super.monotonicMs() + (this.#addedMs += this.#msPerLook)) as MonotonicMs;
  }

  override atEndOfTick(action: () => void): void {
    this.#turns++;
    super.atEndOfTick(action);
  }

  /** How often anything yielded during the job, while each look at the clock took `msPerLook`. */
  async turnsOf(job: () => Promise<unknown>, msPerLook: number): Promise<number> {
    const before = this.#turns;
    this.#msPerLook = msPerLook;
    try {
      await job();
    } finally {
      this.#msPerLook = 0;
    }
    return this.#turns - before;
  }
}
