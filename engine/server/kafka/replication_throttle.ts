import type { Clock } from "../../io/clock.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import { CopyRate } from "../../cluster/metadata/configs/copy_rate.ts";
import type { ThrottledNode } from "../../cluster/metadata/configs/copy_rate.ts";

/** This exceeds a follower's maximum fetch wait, so that the follower is not delayed needlessly. */
const AHEAD_MS_MAX = 1_000;

/**
 * Throttles replication on the leader, so that reassignments leave bandwidth for clients.
 *
 *   rate 5 MB/s    sent 2 MB |=======> 400 ms ahead: goes on
 *                  sent 8 MB |================================> 1600 ms ahead: nothing for 600 ms
 *
 * It applies only to replicas in the topic's `leader.replication.throttled.replicas`, and only to followers that no
 * commit waits for: throttled members would drop out of the ISR, and one that is about to join would stall producers.
 *
 * Owner: the broker. Concurrency: none. Errors: none.
 */
export class ReplicationThrottle {
  readonly #rate: CopyRate;

  constructor(store: ThrottledNode, clock: Clock) {
    this.#rate = new CopyRate("leader", store, clock);
  }

  /** Whether the leader must currently omit this partition's records for this follower. */
  holdsBack(partition: Partition, brokerId: number): boolean {
    if (this.#rate.msAhead(partition) <= AHEAD_MS_MAX) return false;
    return partition.leadership?.isAwaited(brokerId, partition.logEnds) !== true;
  }

  /** Records bytes sent to any follower, throttled or not. `brokerId` is absent for a stream, which is in sync. */
  sent(partition: Partition, byteCount: number, brokerId?: number): void {
    partition.traffic.replicationBytesOut += byteCount;
    this.#rate.copied(partition, byteCount, brokerId === undefined || isInSync(partition, brokerId));
  }
}

function isInSync(partition: Partition, brokerId: number): boolean {
  return partition.leadership?.isr.includes(brokerId) === true;
}
