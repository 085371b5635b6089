import { probe } from "../../core/base/probes.ts";
import type { Clock } from "../../io/clock.ts";
import type { FollowedPartition } from "./followed_partition.ts";
import { ReplicaFetcher } from "./replica_fetcher.ts";
import type { FetcherOptions } from "./replica_fetcher.ts";

/** Lane changes should be rare: with a Kafka leader, each may take as long as a parked fetch. */
const BULK_MS = 10_000;

/**
 * FetchLanes: follows one leader. Partitions that lag far behind use a separate connection, so that a record that a
 * producer waits for never shares a response with megabytes of backlog.
 *
 *   follow -> near -- a response leaves it behind --> far -- it has all that is committed --> near
 *             near -- in sync, a large response --> bulk -- none for BULK_MS --> near
 *
 * Invariant: a partition is in one lane, and changes it only when nothing is in flight for it.
 *
 * Owner: Replication. Errors: none.
 */
export class FetchLanes {
  readonly #near: ReplicaFetcher;
  /** These connect when they are first needed. */
  readonly #bulk: ReplicaFetcher;
  readonly #far: ReplicaFetcher;
  readonly #all: readonly ReplicaFetcher[];
  readonly #clock: Clock;
  readonly #bulkUntilMs = new Map<FollowedPartition, number>();

  constructor(options: FetcherOptions) {
    const { clock, settings } = options;
    const took = (partition: FollowedPartition) => this.#sort(partition);
    const received = (partition: FollowedPartition, bytes: number): void => {
      const isLarge = bytes >= settings.partitionBytesMax / 2;
      if (isLarge) this.#bulkUntilMs.set(partition, clock.monotonicMs() + (settings.bulkMs ?? BULK_MS));
    };
    this.#clock = clock;
    this.#near = new ReplicaFetcher({ ...options, received, took });
    this.#bulk = new ReplicaFetcher({ ...options, received, took });
    this.#far = new ReplicaFetcher({ ...options, took });
    this.#all = [this.#near, this.#bulk, this.#far];
  }

  get isIdle(): boolean {
    return this.#all.every(({ isIdle }) => isIdle);
  }

  follow(partition: FollowedPartition): void {
    this.#near.follow(partition);
  }

  forget(partition: FollowedPartition): void {
    for (const lane of this.#all) lane.forget(partition);
    this.#bulkUntilMs.delete(partition);
  }

  stop(): void {
    for (const lane of this.#all) lane.stop();
  }

  #sort(partition: FollowedPartition): void {
    const wanted = this.#laneFor(partition);
    if (wanted.has(partition)) return;
    const current = this.#all.find((lane) => lane.has(partition));
    if (current === undefined) return;
    if (wanted !== this.#bulk) this.#bulkUntilMs.delete(partition);
    if (current === this.#bulk) probe("partition leaves the bulk lane");
    if (wanted === this.#far) probe("partition enters the far lane");
    current.forget(partition);
    wanted.follow(partition);
  }

  #laneFor(partition: FollowedPartition): ReplicaFetcher {
    if (partition.isBehind) return this.#far;
    const untilMs = this.#bulkUntilMs.get(partition);
    return untilMs !== undefined && this.#clock.monotonicMs() < untilMs ? this.#bulk : this.#near;
  }
}
