import { TOPIC_NAME_LENGTH_MAX } from "../../core/model/limits.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";
import { BATCH_HEADER_BYTES, baseSequenceOf, producerEpochOf, producerIdOf } from "../../core/model/record_batch.ts";
import type { PiecedPartition, PiecedTopic } from "../../core/wire/produce_request.ts";

type Topic = Pick<PiecedTopic, "name" | "topicId">;

/** Only a batch that was in flight together with the first one can overtake it. */
export const FIRST_BATCH_WAIT_MS = 60_000;
const NOTES_MAX = 20_000;

/**
 * The first batches of idempotent producers that this broker has refused, and that they will send again.
 *
 * A log takes any sequence from a producer that it does not know. So a later batch that arrives just after a new
 * partition does would be appended, and lock the first one out for good (KAFKA-15591). Requiring sequence 0 in every
 * empty log would prevent that too, but it is fatal to librdkafka and KafkaJS when a topic is created again.
 *
 * Owner: the Broker. Concurrency: none. Errors: none.
 */
export class FirstBatches {
  /** By producer, and then by partition and producer epoch: when the batch was refused. */
  readonly #refused = new Map<number, Map<string, MonotonicMs>>();
  readonly #onDrop: (count: number) => void;
  #count = 0;

  constructor(onDrop: (count: number) => void = () => {}) {
    this.#onDrop = onDrop;
  }

  /** The batch is one for which `isFirstBatch` holds. */
  expectRetry(topic: Topic, data: PiecedPartition, nowMs: MonotonicMs): void {
    if (topic.name.length > TOPIC_NAME_LENGTH_MAX) return;
    this.forget(topic, data);
    if (this.#count >= NOTES_MAX) {
      const [oldest, notes] = this.#refused.entries().next().value!;
      this.#refused.delete(oldest);
      this.#count -= notes.size;
      this.#onDrop(notes.size);
    }
    const producerId = producerOf(data);
    const notes = this.#refused.get(producerId) ?? new Map<string, MonotonicMs>();
    this.#refused.set(producerId, notes.set(keyOf(topic, data), nowMs));
    this.#count++;
  }

  forget(topic: Topic, data: PiecedPartition): void {
    const notes = this.#refused.get(producerOf(data));
    if (notes?.delete(keyOf(topic, data)) !== true) return;
    this.#count--;
    if (notes.size === 0) this.#refused.delete(producerOf(data));
  }

  /** Whether this is a later batch of a producer whose first one is still expected. */
  isOvertaking(topic: Topic, data: PiecedPartition, nowMs: MonotonicMs): boolean {
    if (this.#count === 0) return false;
    const refusedMs = this.#refused.get(producerOf(data))?.get(keyOf(topic, data));
    if (refusedMs === undefined || isFirstBatch(data)) return false;
    if (nowMs - refusedMs < FIRST_BATCH_WAIT_MS) return true;
    this.forget(topic, data);
    return false;
  }
}

export function isFirstBatch({ records }: PiecedPartition): boolean {
  const header = records?.[0];
  if (header === undefined || header.length < BATCH_HEADER_BYTES) return false;
  return baseSequenceOf(header, 0) === 0 && producerIdOf(header, 0) >= 0;
}

export function producerOf({ records }: PiecedPartition): number {
  return producerIdOf(records![0]!, 0);
}

function keyOf({ name, topicId }: Topic, { index, records }: PiecedPartition): string {
  return `${name} ${topicId} ${index} ${producerEpochOf(records![0]!, 0)}`;
}
