import { assert } from "../../../core/base/assert.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { Disk } from "../../../io/disk.ts";
import type { Successor } from "../../../storage/partition/partition.ts";
import { ConnectionLost } from "../../client/connection_lost.ts";
import type { FollowedPartition } from "../followed_partition.ts";
import type { FetcherOptions } from "../replica_fetcher.ts";
import { FollowerStream } from "./follower_stream.ts";
import type { StreamOwner } from "./follower_stream.ts";

/**
 * StreamConnection: one stream from a leader. It connects when it is needed, and after a failure not before a backoff.
 */
export class StreamConnection {
  readonly #options: FetcherOptions;
  readonly #owner: StreamOwner;
  #stream: FollowerStream | null = null;
  /** Infinity from an attempt until it fails, or its stream ends. */
  #connectAtMs = -Infinity;
  #isStopped = false;

  constructor(options: FetcherOptions, owner: StreamOwner) {
    this.#options = options;
    this.#owner = owner;
  }

  get isWorking(): boolean {
    return this.#stream?.isResponsive === true;
  }

  open(): void {
    if (this.#stream === null && this.#options.clock.monotonicMs() >= this.#connectAtMs) void this.#connect();
  }

  follow(partition: FollowedPartition): void {
    assert(this.#stream !== null && this.isWorking, "a partition enters a connection that does not work");
    this.#stream.attach(partition);
  }

  isStalled(disk: Disk): boolean {
    return this.#stream?.isStalled(disk) === true;
  }

  announce(partition: FollowedPartition, successor: Successor): void {
    this.#stream?.announce(partition, successor);
  }

  forget(partition: FollowedPartition): void {
    this.#stream?.forget(partition);
  }

  stop(): void {
    this.#isStopped = true;
    this.#stream?.close();
  }

  async #connect(): Promise<void> {
    const { brokerEpoch, clock, connect, leaderId, logger, nodeId, settings } = this.#options;
    this.#connectAtMs = Infinity;
    try {
      const client = await connect("stream");
      if (this.#isStopped) return client.close();
      assert(this.#stream === null, "a connection opens a second stream", leaderId);
      this.#stream = new FollowerStream(client, {
        ...this.#owner,
        clock,
        nodeId,
        brokerEpoch,
        windowBytes: settings.streamWindowBytes!,
        partitionBytesMax: settings.partitionBytesMax,
        onEnd: (error) => this.#ended(error),
      });
    } catch (error) {
      if (!(error instanceof ConnectionLost || error instanceof KafkaError)) throw error;
      logger.debug("cannot open a replication stream", { leaderId, reason: error.message });
      this.#connectAtMs = clock.monotonicMs() + settings.backoffMs;
    }
  }

  #ended(error: Error): void {
    const { clock, leaderId, logger, settings } = this.#options;
    const reason = (error.cause instanceof Error ? error.cause : error).message;
    logger.info("a replication stream ended: its partitions are fetched", { leaderId, reason });
    this.#stream = null;
    this.#connectAtMs = clock.monotonicMs() + settings.backoffMs;
    this.#owner.onEnd(error);
  }
}
