import { probe } from "../../core/base/probes.ts";
import { ConnectionLost } from "../client/connection_lost.ts";
import type { Problem } from "../../core/model/problem.ts";
import type { FollowedPartition } from "./followed_partition.ts";
import { ReplicaFetcher } from "./replica_fetcher.ts";
import type { FetcherOptions } from "./replica_fetcher.ts";
import { StreamLane } from "./stream/stream_lane.ts";

/** A partition is heavy if one frame brings it this much, or a quarter of a smaller `replica.fetch.max.bytes`. */
const HEAVY_BYTES = 256 * 1024;
/** A change of stream drops the frames in flight, so it should be rare. */
const HEAVY_MS = 10_000;

/**
 * FetchLanes: follows one leader. Partitions that lag far behind, and heavy ones, use separate connections, so that a
 * light partition's record does not wait behind their megabytes.
 *
 *   follow -> near -- a response leaves it behind --> far -- it has all that is committed --> near
 *             near -- in sync, has fetched records, and the leader offers it --> stream -- any surprise --> near
 *             stream, light or heavy -- the partition's weight changes --> near
 *
 * Invariant: a partition is in one lane, and leaves a fetcher only when nothing is in flight for it.
 *
 * Owner: Replication. Errors: none.
 */
export class FetchLanes {
  readonly #options: FetcherOptions;
  readonly #near: ReplicaFetcher;
  /** These connect when they are first needed. */
  readonly #far: ReplicaFetcher;
  readonly #light: StreamLane;
  readonly #heavy: StreamLane;
  /** Every partition, with the earliest time at which it may enter the stream. */
  readonly #streamAtMs = new Map<FollowedPartition, number>();
  readonly #heavyUntilMs = new Map<FollowedPartition, number>();

  constructor(options: FetcherOptions) {
    const took = (partition: FollowedPartition): void => this.#sort(partition);
    this.#options = options;
    this.#near = new ReplicaFetcher({ ...options, took });
    this.#far = new ReplicaFetcher({ ...options, took });
    this.#light = this.#newStreamLane();
    this.#heavy = this.#newStreamLane();
  }

  get isIdle(): boolean {
    return this.#streamAtMs.size === 0;
  }

  /** A stream that fails hands its partitions to a fetcher. */
  get problem(): Problem | null {
    return this.#near.problem ?? this.#far.problem;
  }

  follow(partition: FollowedPartition): void {
    this.#streamAtMs.set(partition, -Infinity);
    this.#near.follow(partition);
  }

  forget(partition: FollowedPartition): void {
    this.#streamAtMs.delete(partition);
    this.#near.forget(partition);
    this.#far.forget(partition);
    this.#heavyUntilMs.delete(partition);
    this.#light.forget(partition);
    this.#heavy.forget(partition);
  }

  stop(): void {
    this.#near.stop();
    this.#far.stop();
    this.#light.stop();
    this.#heavy.stop();
  }

  #newStreamLane(): StreamLane {
    const lane: StreamLane = new StreamLane(this.#options, {
      took: (partition, bytes) => this.#weigh(partition, bytes, lane),
      handBack: (partition) => this.#takeBack(partition),
      onEnd: (error) => this.#streamEnded(error),
    });
    return lane;
  }

  #sort(partition: FollowedPartition): void {
    const current = this.#near.has(partition) ? this.#near : this.#far;
    if (!current.has(partition)) return;
    const wanted = partition.isBehind ? this.#far : this.#near;
    if (wanted !== current) {
      if (wanted === this.#far) probe("partition enters the far lane");
      current.forget(partition);
      wanted.follow(partition);
    } else if (current.isStreamOffered && this.#mayStream(partition)) {
      // The fetcher keeps the partition until the stream is connected, so that no ack waits for a handshake.
      const stream = this.#laneOf(partition).open();
      if (stream === null) return;
      probe("partition enters a stream");
      current.forget(partition);
      stream.attach(partition);
    }
  }

  /** A partition without records in this epoch is idle, and cheaper in a fetch session. */
  #mayStream(partition: FollowedPartition): boolean {
    const { clock, settings } = this.#options;
    const { leaderEpoch } = partition;
    if (settings.streamWindowBytes === null || !partition.isFollowing(leaderEpoch)) return false;
    if (partition.epochs.latestEpoch !== leaderEpoch || partition.durableOffset < partition.logEndOffset) return false;
    const isStalled = this.#light.isStalled(partition.disk) || this.#heavy.isStalled(partition.disk);
    return partition.isStreamable && !isStalled && clock.monotonicMs() >= this.#streamAtMs.get(partition)!;
  }

  #laneOf(partition: FollowedPartition): StreamLane {
    const untilMs = this.#heavyUntilMs.get(partition);
    if (untilMs === undefined) return this.#light;
    if (this.#options.clock.monotonicMs() < untilMs) return this.#heavy;
    this.#heavyUntilMs.delete(partition);
    return this.#light;
  }

  #weigh(partition: FollowedPartition, bytes: number, current: StreamLane): void {
    const { clock, settings } = this.#options;
    const isHeavy = bytes >= Math.min(HEAVY_BYTES, settings.partitionBytesMax / 4);
    if (isHeavy) this.#heavyUntilMs.set(partition, clock.monotonicMs() + HEAVY_MS);
    if (this.#laneOf(partition) === current) return;
    probe("partition changes its stream");
    current.forget(partition);
    this.#near.follow(partition);
  }

  #takeBack(partition: FollowedPartition): void {
    const { clock, settings } = this.#options;
    this.#streamAtMs.set(partition, clock.monotonicMs() + settings.backoffMs);
    this.#near.follow(partition);
  }

  #streamEnded(error: Error): void {
    const { leaderId, lostLeaders } = this.#options;
    // A fetcher with a request in flight notices a lost leader by itself.
    if (!this.#near.isIdle || !(error instanceof ConnectionLost)) return;
    lostLeaders.add(leaderId);
    this.#near.disconnect();
  }
}
