import { probe } from "../../core/base/probes.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { ConnectionLost } from "../client/connection_lost.ts";
import type { FollowedPartition } from "./followed_partition.ts";
import { ReplicaFetcher } from "./replica_fetcher.ts";
import type { FetcherOptions } from "./replica_fetcher.ts";
import { FollowerStream } from "./stream/follower_stream.ts";

/**
 * FetchLanes: follows one leader. Partitions that lag far behind use a separate connection, so that a record that a
 * producer waits for never shares a response with megabytes of backlog.
 *
 *   follow -> near -- a response leaves it behind --> far -- it has all that is committed --> near
 *             near -- in sync, has fetched records, and the leader offers it --> stream -- any surprise --> near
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
  #stream: FollowerStream | null = null;
  /** Infinity from an attempt until it fails, or its stream ends. */
  #connectAtMs = -Infinity;
  /** Every partition, with the earliest time at which it may enter the stream. */
  readonly #streamAtMs = new Map<FollowedPartition, number>();
  #isStopped = false;

  constructor(options: FetcherOptions) {
    const took = (partition: FollowedPartition): void => this.#sort(partition);
    this.#options = options;
    this.#near = new ReplicaFetcher({ ...options, took });
    this.#far = new ReplicaFetcher({ ...options, took });
  }

  get isIdle(): boolean {
    return this.#streamAtMs.size === 0;
  }

  follow(partition: FollowedPartition): void {
    this.#streamAtMs.set(partition, -Infinity);
    this.#near.follow(partition);
  }

  forget(partition: FollowedPartition): void {
    this.#streamAtMs.delete(partition);
    this.#near.forget(partition);
    this.#far.forget(partition);
    this.#stream?.forget(partition);
  }

  stop(): void {
    this.#isStopped = true;
    this.#near.stop();
    this.#far.stop();
    this.#stream?.close();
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
      if (this.#stream === null) return void this.#connect();
      probe("partition enters a stream");
      current.forget(partition);
      this.#stream.attach(partition);
    }
  }

  /** A partition without records in this epoch is idle, and cheaper in a fetch session. */
  #mayStream(partition: FollowedPartition): boolean {
    const { clock, settings } = this.#options;
    const { leaderEpoch } = partition;
    if (settings.streamWindowBytes === null || !partition.isFollowing(leaderEpoch)) return false;
    if (partition.epochs.latestEpoch !== leaderEpoch || partition.durableOffset < partition.logEndOffset) return false;
    const isStalled = this.#stream?.isStalled(partition.disk) === true;
    return partition.isStreamable && !isStalled && clock.monotonicMs() >= this.#streamAtMs.get(partition)!;
  }

  async #connect(): Promise<void> {
    const { brokerEpoch, clock, connect, leaderId, logger, nodeId, settings } = this.#options;
    if (clock.monotonicMs() < this.#connectAtMs) return;
    this.#connectAtMs = Infinity;
    try {
      const client = await connect();
      if (this.#isStopped) return client.close();
      this.#stream = new FollowerStream(client, {
        clock,
        nodeId,
        brokerEpoch,
        windowBytes: settings.streamWindowBytes!,
        partitionBytesMax: settings.partitionBytesMax,
        handBack: (partition) => this.#takeBack(partition),
        onEnd: (error) => this.#streamEnded(error),
      });
    } catch (error) {
      if (!(error instanceof ConnectionLost || error instanceof KafkaError)) throw error;
      logger.debug("cannot open a replication stream", { leaderId, reason: error.message });
      this.#connectAtMs = clock.monotonicMs() + settings.backoffMs;
    }
  }

  #takeBack(partition: FollowedPartition): void {
    const { clock, settings } = this.#options;
    this.#streamAtMs.set(partition, clock.monotonicMs() + settings.backoffMs);
    this.#near.follow(partition);
  }

  #streamEnded(error: Error): void {
    const { clock, leaderId, logger, lostLeaders, settings } = this.#options;
    const reason = (error.cause instanceof Error ? error.cause : error).message;
    logger.info("a replication stream ended: its partitions are fetched", { leaderId, reason });
    this.#stream = null;
    this.#connectAtMs = clock.monotonicMs() + settings.backoffMs;
    // A fetcher with a request in flight notices a lost leader by itself.
    if (!this.#near.isIdle || !(error instanceof ConnectionLost)) return;
    lostLeaders.add(leaderId);
    this.#near.disconnect();
  }
}
