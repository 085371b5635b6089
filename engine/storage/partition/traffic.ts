import type { Uuid } from "../../core/base/uuid.ts";

/** Monotonic counters of a topic's traffic on this node since startup. */
export class Traffic {
  /** Appended as the leader. */
  batchesIn = 0;
  messagesIn = 0;
  bytesIn = 0;
  /** Partitions in responses to consumers, and their bytes. */
  fetches = 0;
  bytesOut = 0;
  failedProduces = 0;
  failedFetches = 0;
  replicationBytesIn = 0;
  replicationBytesOut = 0;

  add(other: Traffic): void {
    this.batchesIn += other.batchesIn;
    this.messagesIn += other.messagesIn;
    this.bytesIn += other.bytesIn;
    this.fetches += other.fetches;
    this.bytesOut += other.bytesOut;
    this.failedProduces += other.failedProduces;
    this.failedFetches += other.failedFetches;
    this.replicationBytesIn += other.replicationBytesIn;
    this.replicationBytesOut += other.replicationBytesOut;
  }
}

/** Traffic is kept by topic, because partitions come and go when replicas move. */
export class TrafficTable {
  readonly #byTopic = new Map<Uuid, Traffic>();
  /** Traffic of deleted or nonexistent topics. */
  readonly others = new Traffic();

  of(topicId: Uuid): Traffic {
    let traffic = this.#byTopic.get(topicId);
    if (traffic === undefined) this.#byTopic.set(topicId, (traffic = new Traffic()));
    return traffic;
  }

  /** Undefined: no partition of it was ever open here. */
  find(topicId: Uuid): Traffic | undefined {
    return this.#byTopic.get(topicId);
  }

  forget(topicId: Uuid): void {
    this.others.add(this.of(topicId));
    this.#byTopic.delete(topicId);
  }

  total(): Traffic {
    const total = new Traffic();
    total.add(this.others);
    for (const traffic of this.#byTopic.values()) total.add(traffic);
    return total;
  }
}
