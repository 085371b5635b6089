import type { Clock } from "../../../io/clock.ts";
import { ConfigResourceType } from "../image.ts";
import type { MetadataImage } from "../image.ts";
import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import type { MonotonicMs } from "../../../core/model/offsets.ts";

/** The node's current configuration and metadata. */
export interface ThrottledNode {
  readonly nodeId: number;
  readonly config: Pick<BrokerConfig, "effectiveText">;
  readonly image: Pick<MetadataImage, "configs" | "topic">;
}

interface Replica {
  readonly topic: string;
  readonly index: number;
}

/** Kafka forgets traffic after this time: 11 windows of one second. */
const MEMORY_MS = 11_000;

/**
 * CopyRate: tracks a leader's or follower's throttled replication traffic against its quota:
 *
 *   rate 5 MB/s    copied 2 MB |=======> 400 ms ahead
 *
 * In-sync replicas are never held back, so their traffic puts it at most MEMORY_MS ahead. What other replicas copy
 * counts in full, so that a move keeps its rate with batches of any size, but only while some replica waits for it.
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
  #copiedMs = 0;
  /** When a replica outside the ISR last copied or waited. */
  #wantedMs = 0;

  constructor(side: "leader" | "follower", node: ThrottledNode, clock: Clock) {
    this.#side = side;
    this.#rateName = `${side}.replication.throttled.rate`;
    this.#node = node;
    this.#clock = clock;
  }

  /** `isInSync` describes the follower. Absent: it is this node, and the metadata tells. */
  copied(replica: Replica, byteCount: number, isInSync?: boolean): void {
    if (byteCount === 0 || !this.#isThrottled(replica)) return;
    const nowMs = this.#clock.monotonicMs();
    this.#expireDebt(nowMs);
    const paidUntilMs = Math.max(this.#paidUntilMs, nowMs) + (byteCount * 1_000) / this.#rate;
    if (isInSync ?? this.#isInSync(replica)) {
      this.#paidUntilMs = Math.max(this.#paidUntilMs, Math.min(paidUntilMs, nowMs + MEMORY_MS));
    } else {
      this.#paidUntilMs = paidUntilMs;
      this.#wantedMs = nowMs;
    }
    this.#copiedMs = nowMs;
  }

  /** How long replication must pause to meet the rate; 0 for an unthrottled replica. A waiting one keeps asking. */
  msAhead(replica: Replica): number {
    if (!this.#isThrottled(replica)) return 0;
    const nowMs = this.#clock.monotonicMs();
    this.#expireDebt(nowMs);
    this.#wantedMs = nowMs;
    return Math.max(0, this.#paidUntilMs - nowMs);
  }

  #expireDebt(nowMs: MonotonicMs): void {
    if (nowMs - this.#wantedMs <= MEMORY_MS) return;
    this.#paidUntilMs = Math.min(this.#paidUntilMs, this.#copiedMs + MEMORY_MS);
  }

  #isInSync({ index, topic }: Replica): boolean {
    const { image, nodeId } = this.#node;
    return image.topic(topic)?.partitions[index]?.isr.includes(nodeId) === true;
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
