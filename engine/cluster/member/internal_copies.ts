import { planReassignments } from "../controller/plan_reassignments.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import { MIN_ISR_CONFIG } from "../metadata/eligible_leaders.ts";
import { ConfigResourceType } from "../metadata/image.ts";
import type { BrokerImage, MetadataImage, PartitionImage, TopicImage } from "../metadata/image.ts";
import { isActive, isCordoned, isReassigning } from "../metadata/plans/placement.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import { planFactor } from "../metadata/plans/replication_factor.ts";
import type { PlacedPartition } from "../metadata/plans/replication_factor.ts";
import { isRegistryTopic } from "../metadata/registry_topic.ts";
import { configRecord } from "../metadata/configs/topic_configs.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { INTERNAL_TOPICS, REMOTE_METADATA_TOPIC, SCHEMAS_TOPIC, isInternalTopic } from "../../core/model/topic_name.ts";
import { minIsrOf } from "./self_fencing.ts";
import type { ControllerRole } from "./controller_role.ts";
import { failureUnitsOf } from "../metadata/plans/failure_domains.ts";
import { SAFE_MIN_ISR, SAFE_REPLICAS } from "../metadata/plans/library_replicas.ts";
import { serviceCount } from "../metadata/plans/machines.ts";

export interface InternalCopiesOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly role: ControllerRole;
  readonly image: () => MetadataImage;
}

const CLUSTER_TOPICS = [...INTERNAL_TOPICS, REMOTE_METADATA_TOPIC, SCHEMAS_TOPIC];
const CHECK_MS = 500;

/**
 * InternalCopies: replicates a former single node's internal topics as services join, up to three replicas. Once
 * all three are in sync it raises min.insync.replicas to two. It leaves user topics alone.
 *
 * Owner: the ControllerNode of an auto-growing cluster, from `start` to `stop`. Errors: none; failures are retried.
 */
export class InternalCopies {
  readonly #options: InternalCopiesOptions;
  #cancel: Cancel = () => {};
  /** The brokers and topics for which the work is complete, so that replicas an operator removes are not re-added. */
  #completed = "";
  #seen: MetadataImage | null = null;

  constructor(options: InternalCopiesOptions) {
    this.#options = options;
  }

  start(): void {
    this.#cancel = this.#options.clock.every(CHECK_MS, () => void this.#copy());
  }

  stop(): void {
    this.#cancel();
  }

  async #copy(): Promise<void> {
    const {
      logger,
      role: { active },
    } = this.#options;
    const image = this.#options.image();
    if (image === this.#seen) return;
    const brokers = usableBrokers(image);
    const topics = internalTopics(image);
    const state = [...brokers.map(({ epoch }) => epoch), ...topics.map(({ name }) => name)].join();
    const factor = factorOf(image);
    const records = inSyncRecords(image);
    if (records.length === 0 && topics.every((topic) => isInSync(topic, factor))) this.#completed = state;
    if (state === this.#completed) this.#seen = image;
    if (active === null || state === this.#completed) return;
    const reassignments = missingCopies(image).map(({ partition: partitionIndex, replicas, topic }) => ({
      topic,
      partitionIndex,
      replicas,
    }));
    try {
      await active.change((context) => ({ records: inSyncRecords(context.image), results: [] }));
      if (reassignments.length === 0) return;
      await active.change((context) => planReassignments(context, reassignments, true));
      logger.info("internal topics are copied to other brokers", { partitions: reassignments.length });
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error; // the next check retries
    }
  }
}

/** A copy on a further broker of the same service would fail together with the first. */
function factorOf(image: MetadataImage): number {
  return Math.min(
    SAFE_REPLICAS,
    serviceCount(image.brokers, (broker) => isUsable(image, broker)),
  );
}

function usableBrokers(image: MetadataImage): BrokerImage[] {
  return [...image.brokers.values()].filter((broker) => isUsable(image, broker));
}

function isUsable(image: MetadataImage, broker: BrokerImage): boolean {
  return isActive(broker) && !isCordoned(image, broker);
}

function internalTopics(image: MetadataImage): TopicImage[] {
  return CLUSTER_TOPICS.flatMap((name) => (isOfCluster(image, name) ? (image.topic(name) ?? []) : []));
}

function isOfCluster(image: MetadataImage, topic: string): boolean {
  return isInternalTopic(topic) || topic === REMOTE_METADATA_TOPIC || isRegistryTopic(image, topic);
}

function isInSync({ partitions }: TopicImage, replicas: number): boolean {
  return partitions.every(({ isr }) => isr.length >= replicas);
}

/** Raises min.insync.replicas for internal topics that require one replica and have three in sync. */
function inSyncRecords(image: MetadataImage): MetadataRecord[] {
  return internalTopics(image)
    .filter((topic) => isInSync(topic, SAFE_REPLICAS) && minIsrOf(image, topic) < SAFE_MIN_ISR)
    .map(({ name }) => configRecord(ConfigResourceType.TOPIC, name, MIN_ISR_CONFIG, String(SAFE_MIN_ISR)));
}

/** Returns the target replicas for internal partitions that could have more. */
export function missingCopies(image: MetadataImage): ReturnType<typeof planFactor> {
  const brokers = usableBrokers(image);
  const factor = factorOf(image);
  const isShort = (partition: PartitionImage): boolean =>
    partition.replicas.length < factor && !isReassigning(partition);
  if (!internalTopics(image).some(({ partitions }) => partitions.some(isShort))) return [];
  const partitions = [...image.topics()].flatMap(({ name: topic, partitions: all }) =>
    all.map((each, partition) => ({ ...each, topic, partition })),
  );
  const lacksCopies = ({ partition, topic }: PlacedPartition) =>
    isOfCluster(image, topic) && isShort(image.topic(topic)!.partitions[partition]!);
  const units = failureUnitsOf(image.brokers);
  const located = brokers.map(({ id, rack }) => ({ id, rack, machine: `unit ${units.get(id)}` }));
  return planFactor(partitions, lacksCopies, located, factor);
}
