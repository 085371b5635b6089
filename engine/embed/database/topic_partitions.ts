import { partitionOfKey } from "../../cluster/client/partitioner.ts";
import type { MetadataImage, TopicImage } from "../../cluster/metadata/image.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../core/model/errors.ts";
import type { OpenPartition } from "./open_partition.ts";
import type { Session } from "./session.ts";

/** The partitions of one topic as the metadata has them now, and the routing of keys to them. */
export class TopicPartitions {
  readonly session: Session;
  readonly name: string;
  readonly id: Uuid;
  #all: readonly OpenPartition[];
  #image: MetadataImage | null = null;
  #nextWithoutKey = 0;

  constructor(session: Session, { id, name }: TopicImage, all: readonly OpenPartition[]) {
    this.session = session;
    this.name = name;
    this.id = id;
    this.#all = all;
  }

  /** Throws KafkaError if the topic has been deleted. */
  get all(): readonly OpenPartition[] {
    const { engine } = this.session;
    const { image } = engine;
    if (image === this.#image) return this.#all;
    const topic = image.topicById(this.id);
    if (topic === undefined)
      throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `topic ${this.name} was deleted`);
    engine.requireWhole?.(topic);
    // A broker may have added partitions.
    for (let index = this.#all.length; index < topic.partitions.length; index++) {
      this.#all = [...this.#all, engine.openPartition(topic, index)];
    }
    this.#image = image;
    return this.#all;
  }

  /** Each read begins with this, because another process may have changed the metadata. */
  refresh(): void {
    this.session.engine.currentImage();
  }

  /** `index` may be left out if the topic has one partition. */
  at(index: number | undefined): OpenPartition {
    const { all } = this;
    const found = index === undefined ? all.length === 1 && all[0] : Number.isInteger(index) && all[index];
    if (found) return found;
    const advice =
      index === undefined ? "offsets are per partition, so name one" : `there is no partition ${String(index)}`;
    throw new UsageError(`topic ${this.name} has partitions 0 to ${all.length - 1}: ${advice}`);
  }

  ofKey(key: Uint8Array, index: number | undefined): OpenPartition {
    if (index !== undefined) return this.at(index);
    const { all } = this;
    return all[all.length === 1 ? 0 : partitionOfKey(key, all.length)]!;
  }

  /** Each append takes the next partition, so that its records without a key form one batch. */
  nextWithoutKey(index: number | undefined): OpenPartition {
    return this.at(index ?? this.#nextWithoutKey++ % this.all.length);
  }
}
