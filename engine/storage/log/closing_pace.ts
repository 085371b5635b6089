import { Semaphore } from "../../io/async/semaphore.ts";
import { Turn } from "../../io/async/turn.ts";
import type { Clock } from "../../io/clock.ts";

/** Lets many logs close at the same time: they work in slices, and still share their fsyncs. */
export class ClosingPace {
  readonly #turn: Turn;
  /** One log at a time looks at the turn, or each that waited would begin its own in the same tick. */
  readonly #line = new Semaphore(1);
  #gathering: Promise<void> | null = null;

  constructor(clock: Clock) {
    this.#turn = new Turn(clock);
  }

  /** Awaited before a piece of work. */
  inTurn(): Promise<void> {
    return this.#line.run(async () => (this.#turn.isOver ? this.#turn.next() : undefined));
  }

  /** Awaited before an fsync. It waits for the work that is in line, because only jobs that come at once share one. */
  together(): Promise<void> {
    return (this.#gathering ??= this.inTurn().then(() => void (this.#gathering = null)));
  }
}
