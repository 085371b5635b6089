import { ConfigSource } from "../../../core/config/config_definition.ts";
import { stateKeptIn } from "../../../core/config/internal_topic_config.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { configsOfBroker } from "../configs/broker_configs.ts";
import { stateBytes } from "../../../io/memory_budget.ts";
import type { MetadataImage, PartitionImage } from "../image.ts";
import { Refusal } from "./plan.ts";
import type { PlanContext } from "./plan.ts";

const REPLICAS_CONFIG = "max.broker.partitions";
/** The defaults allow one for so many bytes of state.memory.bytes. */
const PARTITION_BYTES = 1024;
const REPLICA_BYTES = 16 * 1024;

/**
 * PartitionBudget: what one request may still add within max.partitions and max.broker.partitions. Only additions are
 * refused, so a cluster that is beyond a limit keeps working. Internal topics are exempt: groups need them.
 *
 * Errors: Refusal POLICY_VIOLATION, after which the budget is unchanged.
 */
export class PartitionBudget {
  readonly #image: MetadataImage;
  readonly #partitionsMax: number;
  /** For a broker without a value of its own. */
  readonly #replicasMax: number;
  readonly #replicasMaxOf = new Map<number, number>();
  readonly #addedReplicas = new Map<number, number>();
  #addedPartitions = 0;

  constructor({ config, image }: Pick<PlanContext, "config" | "image">) {
    this.#image = image;
    const fitting = (bytes: number): number => Math.floor(stateBytes(config) / bytes);
    const partitionsFitting = config.isSetAnywhere("max.partitions") ? Infinity : fitting(PARTITION_BYTES);
    this.#partitionsMax = Math.min(config.number("max.partitions"), partitionsFitting);
    // The controller's own broker may have a value that is not meant for the others.
    const forAll = config.synonyms([REPLICAS_CONFIG]).find(({ source }) => source !== ConfigSource.DYNAMIC_BROKER);
    // A controller that is no broker knows nothing of the brokers' memory.
    const followsMemory =
      forAll!.source === ConfigSource.DEFAULT && config.effectiveText("process.roles") !== "controller";
    this.#replicasMax = Math.min(Number(forAll!.value), followsMemory ? fitting(REPLICA_BYTES) : Infinity);
  }

  /** Negative if the broker is beyond its limit. */
  roomOn(brokerId: number): number {
    return this.#limitOf(brokerId) - this.#replicasOn(brokerId);
  }

  addPartitions(topic: string, partitions: readonly PartitionImage[]): void {
    const total = this.#image.partitionCount + this.#addedPartitions + partitions.length;
    if (total > this.#partitionsMax && stateKeptIn(topic) === null) {
      const text = `The cluster would have ${total} partitions, and max.partitions is ${this.#partitionsMax}`;
      throw new Refusal(
        ErrorCode.POLICY_VIOLATION,
        `${text}: delete topics, or raise it if every node has the memory.`,
      );
    }
    this.addReplicas(
      topic,
      partitions.flatMap(({ replicas }) => replicas),
    );
    this.#addedPartitions += partitions.length;
  }

  /** `brokerIds` has one entry for each new replica. */
  addReplicas(topic: string, brokerIds: readonly number[]): void {
    const counts = new Map<number, number>();
    for (const id of brokerIds) counts.set(id, (counts.get(id) ?? 0) + 1);
    for (const [id, count] of counts) {
      const total = this.#replicasOn(id) + count;
      const limit = this.#limitOf(id);
      if (total <= limit || stateKeptIn(topic) !== null) continue;
      const text = `Broker ${id} would have ${total} replicas, and max.broker.partitions is ${limit}`;
      throw new Refusal(ErrorCode.POLICY_VIOLATION, `${text}: add brokers, or raise it if they have the memory.`);
    }
    for (const [id, count] of counts) this.#addedReplicas.set(id, (this.#addedReplicas.get(id) ?? 0) + count);
  }

  #limitOf(brokerId: number): number {
    let limit = this.#replicasMaxOf.get(brokerId);
    if (limit === undefined) {
      // Kafka's controller stores any text under a name that it does not know.
      const own = Number(configsOfBroker(this.#image, brokerId).get(REPLICAS_CONFIG));
      limit = own >= 1 ? own : this.#replicasMax;
      this.#replicasMaxOf.set(brokerId, limit);
    }
    return limit;
  }

  #replicasOn(brokerId: number): number {
    return this.#image.tally.replicasOn(brokerId) + (this.#addedReplicas.get(brokerId) ?? 0);
  }
}
