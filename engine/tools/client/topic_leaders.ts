import type { Cluster, TopicPlace } from "../../cluster/client/cluster.ts";
import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import { SystemClock, pause } from "../../io/clock.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { TopicRoutes } from "./routes.ts";

const RETRY_BACKOFF_MS = 200;
/** Retries must outlast a failover, which starts when a dead broker's session times out (9 s by default). */
const RETRIES_MAX = 150;

/** Errors from a broker that is no longer, or not yet, the partition's leader. */
const LEADER_CHANGE_ERRORS: ReadonlySet<number> = new Set([
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REPLICA_NOT_AVAILABLE,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.OFFSET_NOT_AVAILABLE,
]);

export function saysLeaderMoves(code: number): boolean {
  return LEADER_CHANGE_ERRORS.has(code);
}

/** How long the commands that read wait for a leader. A single broker that is gone ends them at once. */
export class TopicLeaders {
  readonly #cluster: Cluster;
  readonly #routes: TopicRoutes;
  /** Retries since the last response from a leader. */
  #retries = 0;

  constructor(cluster: Cluster, topic: TopicPlace) {
    this.#cluster = cluster;
    this.#routes = new TopicRoutes(cluster, new SystemClock(), topic);
  }

  /** Returns -1 if the partition has no leader. */
  of(partition: number): number {
    return this.#routes.partitions[partition]?.nodeId ?? -1;
  }

  /** Resets the retry count after a leader has responded. */
  found(): void {
    this.#retries = 0;
  }

  /** Keeps the known leaders if the request fails. The next request to one of them tells what is wrong. */
  async renew(): Promise<void> {
    await this.#routes.renew().catch((error: unknown) => {
      if (!(error instanceof KafkaError)) throw error;
    });
  }

  /** Resolves when the caller should retry. Throws `error` if it is not retriable or the retries are exhausted. */
  async afterLoss(error: unknown): Promise<void> {
    const code = error instanceof KafkaError ? error.errorCode : ErrorCode.NONE;
    // A single broker does not lead a tiered partition while it looks up the log end in remote storage.
    const isRetriable = this.#cluster.hasSeveralBrokers
      ? error instanceof ConnectionLost || saysLeaderMoves(code)
      : code === ErrorCode.NOT_LEADER_OR_FOLLOWER;
    if (!isRetriable || this.#retries++ >= RETRIES_MAX) throw error;
    await pause(RETRY_BACKOFF_MS);
    await this.renew();
  }
}
