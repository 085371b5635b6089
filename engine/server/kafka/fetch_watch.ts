import { eachSteps } from "../../core/base/steps.ts";
import type { Stepwise } from "../../core/base/steps.ts";
import type { Cancel } from "../../io/clock.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import type { FetchPartition, WakeListener } from "./fetch_session.ts";

/**
 * FetchWatch: notes which partitions of a fetch without a session have moved since they were planned, as a session does
 * for its own. With it, a plan that took several turns can be parked on.
 *
 * Owner: one fetch, which must `stop` it.
 */
export class FetchWatch {
  readonly #cancels: Cancel[] = [];
  readonly #moved = new Map<FetchPartition, Partition>();
  #listener: WakeListener | null = null;

  /** Call it in the turn that planned the partition. One that has records counts as moved. */
  add(fetched: FetchPartition, partition: Partition, hasRecords: boolean): void {
    if (hasRecords) return void this.#moved.set(fetched, partition);
    const onProgress = (): void => {
      cancel();
      if (this.#listener === null) this.#moved.set(fetched, partition);
      else this.#listener(fetched, partition);
    };
    const cancel = partition.wait({ onProgress });
    this.#cancels.push(cancel);
  }

  /** The one listener hears of each partition once, at first of those that have moved already. */
  onWake(listener: WakeListener): Cancel {
    this.#listener = listener;
    for (const [fetched, partition] of this.#moved) listener(fetched, partition);
    return () => (this.#listener = null);
  }

  stop(): Stepwise {
    return eachSteps(this.#cancels, (cancel) => cancel());
  }
}
