import { eachSteps } from "../../../core/base/steps.ts";
import type { Cancel, Clock } from "../../../io/clock.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import { FETCHED_AT_ONCE_PARTITIONS_MAX } from "../../net/broker_limits.ts";
import type { FetchPartition, FetchSession } from "../fetch_session.ts";
import { requestTurn } from "../turns.ts";

/**
 * FetchWatch: notes which partitions of a fetch have moved since they were planned. Those that rest in its session
 * join when they wake.
 *
 * Owner: one FetchCall, which must `stop` it.
 */
export class FetchWatch {
  /** The owner clears it when it plans them again. */
  readonly moved = new Set<FetchPartition>();
  readonly #watched = new Map<FetchPartition, { readonly partition: Partition; readonly cancel: Cancel }>();
  readonly #onMoved: () => void;
  readonly #leaveSession: Cancel | undefined;

  /** `onMoved` is called in a microtask, so that all the moves of one tick are looked at together. */
  constructor(session: FetchSession | null, onMoved: () => void) {
    this.#onMoved = onMoved;
    this.#leaveSession = session?.onWake((fetched, partition) => {
      this.add(fetched, partition);
      this.#note(fetched);
    });
  }

  /** Call it in the turn that planned the partition. */
  add(fetched: FetchPartition, partition: Partition): void {
    const known = this.#watched.get(fetched);
    if (known?.partition === partition) return;
    known?.cancel();
    this.#watched.set(fetched, { partition, cancel: partition.wait({ onProgress: () => this.#note(fetched) }) });
  }

  stop(clock: Clock): void {
    this.#leaveSession?.();
    const watched = this.#watched;
    if (watched.size <= FETCHED_AT_ONCE_PARTITIONS_MAX) for (const { cancel } of watched.values()) cancel();
    else void requestTurn(clock).finish(eachSteps(watched.values(), ({ cancel }) => cancel()));
  }

  #note(fetched: FetchPartition): void {
    if (this.moved.size === 0) queueMicrotask(this.#onMoved);
    this.moved.add(fetched);
  }
}
