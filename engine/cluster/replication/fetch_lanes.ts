import type { FollowedPartition } from "./followed_partition.ts";
import { ReplicaFetcher } from "./replica_fetcher.ts";
import type { FetcherOptions } from "./replica_fetcher.ts";

/**
 * FetchLanes: follows one leader. Partitions that have much to catch up with do so over a connection of their
 * own, so that no record which a producer waits for stands in one answer with megabytes of theirs.
 *
 *   follow -> near -- an answer leaves it behind --> far -- it has all that is committed --> near
 *
 * Invariant: a partition is in one lane, and changes it when nothing is under way for it.
 *
 * Owner: Replication. Errors: none.
 */
export class FetchLanes {
  readonly #near: ReplicaFetcher;
  /** Connects when it is first needed. */
  readonly #far: ReplicaFetcher;

  constructor(options: FetcherOptions) {
    const took = (partition: FollowedPartition) => this.#sort(partition);
    this.#near = new ReplicaFetcher({ ...options, took });
    this.#far = new ReplicaFetcher({ ...options, took });
  }

  get isIdle(): boolean {
    return this.#near.isIdle && this.#far.isIdle;
  }

  follow(partition: FollowedPartition): void {
    this.#near.follow(partition);
  }

  forget(partition: FollowedPartition): void {
    this.#near.forget(partition);
    this.#far.forget(partition);
  }

  stop(): void {
    this.#near.stop();
    this.#far.stop();
  }

  #sort(partition: FollowedPartition): void {
    const { isBehind } = partition;
    if (!(isBehind ? this.#near : this.#far).has(partition)) return;
    this.forget(partition);
    (isBehind ? this.#far : this.#near).follow(partition);
  }
}
