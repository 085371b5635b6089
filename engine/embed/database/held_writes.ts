import { untilAborted } from "../../io/async/wait.ts";

/** Keeps the call order of writes while one of them waits for something that it needs. */
export class HeldWrites {
  /** A write that is submitted now is the one whose turn it is. */
  isBeginning = false;
  /** Resolves when all of them have been submitted, or have failed. */
  #last: Promise<unknown> | null = null;

  get isEmpty(): boolean {
    return this.#last === null || this.isBeginning;
  }

  add<Result>(ready: Promise<unknown> | null, begin: () => Promise<Result>, signal?: AbortSignal): Promise<Result> {
    const earlier = this.#last;
    // The wrapper keeps the next write from waiting for this one's commit.
    const begun = untilAborted(Promise.all([ready, earlier]), signal).then(() => {
      this.isBeginning = true;
      try {
        return { done: begin() };
      } finally {
        this.isBeginning = false;
      }
    });
    const last = Promise.allSettled([earlier, begun]).then(() => void (this.#last === last && (this.#last = null)));
    this.#last = last;
    return begun.then(({ done }) => done);
  }
}
