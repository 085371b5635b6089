import { UnknownOutcomeError } from "../../../core/model/unknown_outcome.ts";
import type { Lifetime } from "../../../io/async/lifetime.ts";
import type { Stop } from "../../../io/async/wait.ts";
import type { BackendTopic, StreamChange, Target } from "../backend.ts";
import { plannedTargetsOf } from "./plan_changes.ts";

/** A handle's writes with stream changes, from their call until every reader obeys them. */
export class RunningErasures {
  readonly #writing = new Set<Promise<unknown>>();
  readonly #closing: Stop;

  constructor(lifetime: Lifetime) {
    this.#closing = {
      get aborted() {
        return lifetime.isStopped;
      },
    };
  }

  /** Resolves when those that were called so far have been written, or have failed. */
  async untilWritten(): Promise<void> {
    await Promise.allSettled([...this.#writing]);
  }

  async track<Result>(writing: Promise<Result>, changes: readonly StreamChange[]): Promise<Result> {
    this.#writing.add(writing);
    const result = await writing.finally(() => this.#writing.delete(writing));
    const erasures = changes.filter(({ action }) => action.kind === "erase");
    const byTopic = Map.groupBy(erasures, ({ topic }) => topic);
    const enforce = ([topic, own]: [BackendTopic, StreamChange[]]): Promise<void> =>
      this.#enforce(topic, [...new Set(own.flatMap(plannedTargetsOf))]);
    await Promise.all(Array.from(byTopic, enforce));
    return result;
  }

  async #enforce(topic: BackendTopic, targets: readonly Target[]): Promise<void> {
    try {
      // No reader sees an erasure behind another client's open transaction.
      await topic.stableEnds(targets, this.#closing, true);
    } catch (error) {
      if (!this.#closing.aborted) throw new UnknownOutcomeError(error);
    }
    // This handle's reads that are under way obey at once. Any other read asks by itself.
    await Promise.allSettled(targets.map(async ({ erased }) => erased.hasReaders && erased.renew()));
  }
}
