import type { Cluster, TopicPlace } from "../../cluster/client/cluster.ts";
import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import { findCoordinator } from "../../cluster/client/coordinators.ts";
import { ErrorCode, isRetriable } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Clock } from "../../io/clock.ts";
import { FinalError } from "./operations.ts";
import type { Route } from "./operations.ts";

/** A broker may not have heard of a new topic yet, so only this much agreement shows that one was deleted. */
const MISSING_MS_MIN = 2_000;
const AGE_MS_MAX = 2_000;

/** The leader of one partition. */
export class PartitionRoute implements Route {
  readonly topic: TopicRoutes;
  readonly index: number;
  nodeId = -1;
  leaderEpoch = -1;
  isr: readonly number[] = [];

  constructor(topic: TopicRoutes, index: number) {
    this.topic = topic;
    this.index = index;
  }

  get name(): string {
    return `${this.topic.place.name}-${this.index}`;
  }

  renew(): Promise<void> {
    return this.topic.renew();
  }
}

/** The leaders of a topic's partitions. Older metadata never replaces newer. */
export class TopicRoutes {
  readonly place: Pick<TopicPlace, "id" | "name">;
  /** Called when partitions are added or the topic is deleted. */
  readonly listeners = new Set<() => void>();
  partitions: readonly PartitionRoute[] = [];
  /** Set once the topic is known to be deleted. */
  deletion: FinalError | null = null;
  readonly #cluster: Cluster;
  readonly #clock: Clock;
  #renewing: Promise<void> | null = null;
  #renewedAtMs: number;
  #missingSinceMs: number | null = null;

  constructor(cluster: Cluster, clock: Clock, place: TopicPlace) {
    this.place = place;
    this.#renewedAtMs = clock.monotonicMs();
    this.#cluster = cluster;
    this.#clock = clock;
    this.take(place);
  }

  /** Keeps the known leaders if no broker responds. Rejects once the topic is deleted. */
  renew(): Promise<void> {
    return (this.#renewing ??= this.#renew().finally(() => (this.#renewing = null)));
  }

  /** Notices new partitions, which no error would tell of. */
  renewIfOld(): void {
    if (this.#clock.monotonicMs() - this.#renewedAtMs > AGE_MS_MAX) this.renew().catch(ignore);
  }

  take({ isrs, leaderEpochs, leaders }: TopicPlace): void {
    const known = this.partitions;
    this.#missingSinceMs = null;
    if (leaders.length > known.length)
      this.partitions = leaders.map((_, at) => known[at] ?? new PartitionRoute(this, at));
    leaders.forEach((nodeId, at) => {
      const route = this.partitions[at]!;
      // A single node may have been restored from a backup.
      if (leaderEpochs[at]! < route.leaderEpoch && this.#cluster.hasSeveralBrokers) return;
      [route.nodeId, route.leaderEpoch, route.isr] = [nodeId, leaderEpochs[at]!, isrs[at]!];
    });
    if (leaders.length > known.length) for (const listener of this.listeners) listener();
  }

  noteDeleted(): void {
    this.deletion ??= new FinalError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `topic ${this.place.name} was deleted`);
    for (const listener of this.listeners) listener();
  }

  async #renew(): Promise<void> {
    const askedAtMs = (this.#renewedAtMs = this.#clock.monotonicMs());
    try {
      const place = await this.#cluster.topic(this.place.name, false, true);
      if (place.id === this.place.id) this.take(place);
      else this.#noteMissing(askedAtMs);
    } catch (error) {
      if (!hadNoResponse(error)) throw error;
      if (error.code === "UNKNOWN_TOPIC_OR_PARTITION") this.#noteMissing(askedAtMs);
    }
    if (this.deletion !== null) throw this.deletion;
  }

  #noteMissing(nowMs: number): void {
    const missingMs = nowMs - (this.#missingSinceMs ??= nowMs);
    if (missingMs >= MISSING_MS_MIN || !this.#cluster.hasSeveralBrokers) this.noteDeleted();
  }
}

/** The coordinator of a group or a transactional id. The first attempt to use it fails, and so finds it. */
export class CoordinatorRoute implements Route {
  nodeId = -1;
  readonly #find: () => Promise<number>;
  #renewing: Promise<void> | null = null;

  constructor(cluster: Cluster, keyType: number, key: string) {
    this.#find = () => findCoordinator(cluster, keyType, key);
  }

  renew(): Promise<void> {
    const keepKnown = (error: unknown): void => {
      if (!hadNoResponse(error)) throw error;
    };
    return (this.#renewing ??= this.#find()
      .then((nodeId) => void (this.nodeId = nodeId), keepKnown)
      .finally(() => (this.#renewing = null)));
  }
}

/** Leads to the one broker that leads all of these partitions. */
export function sharedRoute(routes: readonly PartitionRoute[]): Route {
  return {
    get nodeId() {
      return routes.every(({ nodeId }) => nodeId === routes[0]!.nodeId) ? routes[0]!.nodeId : -1;
    },
    async renew() {
      await Promise.all(Array.from(new Set(routes.map(({ topic }) => topic)), (topic) => topic.renew()));
    },
  };
}

function hadNoResponse(error: unknown): error is ConnectionLost | KafkaError {
  return error instanceof ConnectionLost || (error instanceof KafkaError && isRetriable(error.errorCode));
}
