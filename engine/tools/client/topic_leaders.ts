import type { Cluster, TopicPlace } from "../../cluster/client/cluster.ts";
import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import { pause } from "../../io/clock.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";

const LOOK_AGAIN_MS = 200;
/** A broker that died is noticed after its session (9 s by default); then others lead. */
const LOOKS_MAX = 150;

/** What a broker says that leads a partition no more, or not yet. */
const LEADER_MOVES: ReadonlySet<number> = new Set([
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REPLICA_NOT_AVAILABLE,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.OFFSET_NOT_AVAILABLE,
]);

export function saysLeaderMoves(code: number): boolean {
  return LEADER_MOVES.has(code);
}

/** Who leads each partition of a topic, also while brokers of its cluster come and go. */
export class TopicLeaders {
  readonly #cluster: Cluster;
  #topic: TopicPlace;
  /** Since a leader answered last. */
  #looks = 0;

  constructor(cluster: Cluster, topic: TopicPlace) {
    this.#cluster = cluster;
    this.#topic = topic;
  }

  /** -1: nobody does. */
  of(partition: number): number {
    return this.#topic.leaders[partition] ?? -1;
  }

  /** A leader answered. */
  found(): void {
    this.#looks = 0;
  }

  /** Asks for the leaders of now. Whoever cannot be asked changes nothing. */
  async renew(): Promise<void> {
    try {
      const topic = await this.#cluster.topic(this.#topic.name, false);
      // Another topic under the same name is not the one that is read or written.
      if (topic.id === this.#topic.id) this.#topic = topic;
    } catch (error) {
      if (!(error instanceof KafkaError || error instanceof ConnectionLost)) throw error;
    }
  }

  /** Resolves when it is worth while to try again. Throws `error` when nobody else will take over. */
  async afterLoss(error: unknown): Promise<void> {
    const code = error instanceof KafkaError ? error.errorCode : ErrorCode.NONE;
    // A single broker does not lead a tiered partition while it looks for its end in the store.
    const isPassing = this.#cluster.hasSeveralBrokers
      ? error instanceof ConnectionLost || saysLeaderMoves(code)
      : code === ErrorCode.NOT_LEADER_OR_FOLLOWER;
    if (!isPassing || this.#looks++ >= LOOKS_MAX) throw error;
    await pause(LOOK_AGAIN_MS);
    await this.renew();
  }
}
