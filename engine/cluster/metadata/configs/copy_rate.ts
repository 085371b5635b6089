import type { Clock } from "../../../io/clock.ts";
import { ConfigResourceType } from "../image.ts";
import type { MetadataImage } from "../image.ts";
import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import type { MonotonicMs } from "../../../core/model/offsets.ts";

/** The node's current configuration and metadata. */
export interface ThrottledNode {
  readonly nodeId: number;
  readonly config: Pick<BrokerConfig, "effectiveText">;
  readonly image: Pick<MetadataImage, "configs">;
}

interface Replica {
  readonly topic: string;
  readonly index: number;
}

/**
 * CopyRate: tracks a leader's or follower's throttled replication traffic against its quota:
 *
 *   rate 5 MB/s    copied 2 MB |=======> 400 ms ahead
 *
 * `SIDE.replication.throttled.rate` is a broker config; `SIDE.replication.throttled.replicas` of a topic names the
 * replicas. Owner: the replicating side. Concurrency: none. Errors: none.
 */
export class CopyRate {
  readonly #side: "leader" | "follower";
  readonly #rateName: string;
  readonly #node: ThrottledNode;
  readonly #clock: Clock;
  /** A config never changes, and a stream asks for every batch. */
  #configWithoutRate: ThrottledNode["config"] | null = null;
  #rate = 0;
  /** When all that was copied would have been copied at the rate. */
  #paidUntilMs = 0;

  constructor(side: "leader" | "follower", node: ThrottledNode, clock: Clock) {
    this.#side = side;
    this.#rateName = `${side}.replication.throttled.rate`;
    this.#node = node;
    this.#clock = clock;
  }

  copied(replica: Replica, byteCount: number): void {
    if (byteCount === 0 || !this.#isThrottled(replica)) return;
    const nowMs = this.#clock.monotonicMs();
    this.#paidUntilMs = Math.max(this.#paidUntilMs, nowMs) + (byteCount * 1_000) / this.#rate;
  }

  /** How long replication must pause to meet the rate; 0 for an unthrottled replica. */
  msAhead(replica: Replica): number {
    if (!this.#isThrottled(replica)) return 0;
    return Math.max(0, this.#paidUntilMs - this.#clock.monotonicMs());
  }

  #isThrottled({ index, topic }: Replica): boolean {
    const { config, image, nodeId } = this.#node;
    if (config === this.#configWithoutRate) return false;
    const text = config.effectiveText(this.#rateName);
    if (text === null) {
      this.#configWithoutRate = config;
      return false;
    }
    this.#useRate(Number(text), this.#clock.monotonicMs());
    const configs = image.configs(ConfigResourceType.TOPIC, topic);
    const names = configs.get(`${this.#side}.replication.throttled.replicas`)?.split(",") ?? [];
    return names.some((name) => name.trim() === "*" || name.trim() === `${index}:${nodeId}`);
  }

  /** A rate change clears the debt, because debt from a very low rate would block replication for a long time. */
  #useRate(rate: number, nowMs: MonotonicMs): void {
    if (rate === this.#rate) return;
    this.#rate = rate;
    this.#paidUntilMs = nowMs;
  }
}
