import { Semaphore } from "../../../io/async/semaphore.ts";
import { Turn } from "../../../io/async/turn.ts";

/** A turn for jobs that one event starts in all shards. With a turn each, fifty would run in the same tick. */
export class SharedTurn extends Turn {
  readonly #resuming = new Semaphore(1);

  /** One job resumes in each tick. */
  override next(): Promise<void> {
    return this.#resuming.run(() => super.next());
  }
}
