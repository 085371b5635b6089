import type { Clock } from "../../io/clock.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import { CopyRate } from "../../cluster/metadata/configs/copy_rate.ts";
import type { ThrottledNode } from "../../cluster/metadata/configs/copy_rate.ts";

/** More than the longest time that a follower waits for an answer: else it would wait without need. */
const AHEAD_MS_MAX = 1_000;

/**
 * ReplicationThrottle: holds copies of partitions back, so that moving them leaves room for clients.
 *
 *   rate 5 MB/s    sent 2 MB |=======> 400 ms ahead: goes on
 *                  sent 8 MB |================================> 1600 ms ahead: nothing for 600 ms
 *
 * Only for the replicas that `leader.replication.throttled.replicas` of their topic names, and only for
 * followers that are not in sync: others would fall out of the in-sync set.
 *
 * Owner: the broker. Concurrency: none. Errors: none.
 */
export class ReplicationThrottle {
  readonly #rate: CopyRate;

  constructor(store: ThrottledNode, clock: Clock) {
    this.#rate = new CopyRate("leader", store, clock);
  }

  /** Whether this follower is given nothing of the partition now. */
  holdsBack(partition: Partition, brokerId: number): boolean {
    const isInSync = partition.leadership?.isr.includes(brokerId) === true;
    return !isInSync && this.#rate.msAhead(partition) > AHEAD_MS_MAX;
  }

  /** To any follower. */
  sent(partition: Partition, byteCount: number): void {
    partition.traffic.replicationBytesOut += byteCount;
    this.#rate.copied(partition, byteCount);
  }
}
