import type { MonotonicMs } from "../../engine/core/model/offsets.ts";
import { microtasks } from "./log_harness.ts";
import { ManualClock } from "./manual_clock.ts";

/** A clock on which a test makes work take time, to count the turns of the event loop that it is spread over. */
export class SlowClock extends ManualClock {
  /** How long the work between two readings of the monotonic clock takes. */
  stepMs = 0;
  #workedMs = 0;

  override monotonicMs(): MonotonicMs {
    this.#workedMs += this.stepMs;
    return (super.monotonicMs() + this.#workedMs) as MonotonicMs;
  }

  /** Runs the event loop until `work` has ended. Calls `onTurn` after each turn. */
  async finish<Result>(work: Promise<Result>, onTurn: () => void = () => {}): Promise<Result> {
    let hasEnded = false;
    const ending = work.finally(() => (hasEnded = true));
    for (;;) {
      await new Promise((resolve) => setImmediate(resolve));
      onTurn();
      if (hasEnded) return ending;
      this.jump(0);
      this.endTick();
      await microtasks();
    }
  }
}
