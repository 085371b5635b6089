import type { Store } from "../../cluster/store/store.ts";
import { probe } from "../../core/base/probes.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Lifetime } from "../../io/async/lifetime.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Partition } from "../../storage/partition/partition.ts";

/** Below the time for which a client waits for a response. */
const COMMIT_MS_MAX = 5_000;
/** Whoever may read a partition can cause markers, so they are rationed. */
const PAUSE_MS = 20;

/**
 * Proves that this node still leads a partition by committing an abort marker without data, which no reader sees. It is
 * for a client that cannot reach a witness. A follower that is really silent then delays a commit, and leaves the ISR.
 */
export class LeaderProofs {
  readonly #store: Store;
  readonly #lifetime: Lifetime;
  /** By partition: `next` has not been appended yet, so all who ask now can share it. */
  readonly #proofs = new WeakMap<Partition, { last: Promise<void>; next: Promise<void> | null }>();
  #producerId: number | null = null;

  constructor(store: Store, lifetime: Lifetime) {
    this.#store = store;
    this.#lifetime = lifetime;
  }

  /** Rejects with KafkaError. */
  prove(partition: Partition): Promise<void> {
    const proofs = this.#proofs.get(partition) ?? { last: Promise.resolve(), next: null };
    this.#proofs.set(partition, proofs);
    if (proofs.next !== null) return proofs.next;
    const next = proofs.last.then(() => {
      proofs.next = null;
      return this.#lifetime.within(COMMIT_MS_MAX, this.#commitMarker(partition), () => {
        throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `${partition.topic}-${partition.index} waits for a follower`);
      });
    });
    proofs.last = next.catch(ignore).then(() => this.#lifetime.sleep(PAUSE_MS));
    return (proofs.next = next);
  }

  async #commitMarker(partition: Partition): Promise<void> {
    const producerId = (this.#producerId ??= await this.#store.allocateProducerId());
    const marker = { producerId, producerEpoch: 0, coordinatorEpoch: 0, committed: false, transactionVersion: 0 };
    const result = partition.appendMarker({ ...marker, timestamp: this.#store.clock.wallMs() });
    if (!result.ok) throw new KafkaError(result.errorCode, result.message);
    await partition.committed(result);
    probe("a marker proves a leader");
  }
}
