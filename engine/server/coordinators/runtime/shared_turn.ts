import { Semaphore } from "../../../io/async/semaphore.ts";
import { Turn, endOfTick } from "../../../io/async/turn.ts";
import type { Clock } from "../../../io/clock.ts";

/** A turn for jobs that one event starts in all shards. With a turn each, fifty would run in the same tick. */
export class SharedTurn extends Turn {
  readonly #clock: Clock;
  readonly #resuming = new Semaphore(1);
  /** Null until a job asks in this tick, so that a short job after a quiet time does not wait. */
  #ofTick: Turn | null = null;

  constructor(clock: Clock) {
    super(clock);
    this.#clock = clock;
  }

  override get isOver(): boolean {
    return (this.#ofTick ?? this.#begin()).isOver;
  }

  /** One job resumes in each tick. */
  override next(): Promise<void> {
    return this.#resuming.run(async () => {
      await endOfTick(this.#clock);
      if (this.#ofTick === null) this.#begin();
    });
  }

  #begin(): Turn {
    this.#clock.atEndOfTick(() => (this.#ofTick = null));
    return (this.#ofTick = new Turn(this.#clock));
  }
}
