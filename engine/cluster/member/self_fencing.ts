import { effectiveMinIsr } from "../../core/model/min_isr.ts";
import { MIN_ISR_CONFIG } from "../metadata/eligible_leaders.ts";
import type { MetadataImage, PartitionImage, TopicImage } from "../metadata/image.ts";
import { ConfigResourceType } from "../metadata/image.ts";
import { ownTopicConfigs } from "../metadata/configs/topic_configs.ts";
import { Impairment } from "../../core/model/impairment.ts";

/** A broker with a full disk waits this many heartbeats for each broker with a lower id. */
const HEARTBEATS_PER_RANK = 2;

/**
 * Decides whether a broker with a stalled or full disk asks to be fenced. That is the only way to hand over
 * under a controller that does not move single partitions (Apache Kafka's). Each broker decides alone, so
 * brokers whose disks fill together take turns, and a fenced one returns when the others are too few.
 */
export class SelfFencing {
  readonly #nodeId: number;
  /** Consecutive heartbeats at which the cluster could have done without this broker. */
  #dispensableFor = 0;

  constructor(nodeId: number) {
    this.#nodeId = nodeId;
  }

  /** Called once for each heartbeat. */
  wantsFence(image: MetadataImage, impairment: Impairment): boolean {
    const isStalled = impairment === Impairment.DISK_STALLED;
    const isDispensable = impairment >= Impairment.DISK_FULL && canDoWithout(image, this.#nodeId, isStalled);
    this.#dispensableFor = isDispensable ? this.#dispensableFor + 1 : 0;
    if (!isDispensable) return false;
    const rank = [...image.brokers.keys()].filter((id) => id < this.#nodeId).length;
    return isStalled || this.#dispensableFor > rank * HEARTBEATS_PER_RANK;
  }
}

/**
 * Whether the cluster still accepts writes without this broker. A full disk still serves reads and deletes data, so the
 * broker stays for a single-replica partition. With a stalled disk, such partitions are ignored.
 */
function canDoWithout(image: MetadataImage, nodeId: number, isStalled: boolean): boolean {
  let hasShared = false;
  for (const topic of image.topics()) {
    const minIsr = minIsrOf(image, topic);
    const own = topic.partitions.filter(
      ({ replicas }) => replicas.includes(nodeId) && (replicas.length > 1 || !isStalled),
    );
    if (!own.every((partition) => hasEnoughOthers(partition, nodeId, minIsr))) return false;
    hasShared ||= own.length > 0;
  }
  return hasShared || !isStalled;
}

function hasEnoughOthers(partition: PartitionImage, nodeId: number, minIsr: number): boolean {
  const others = partition.isr.filter((id) => id !== nodeId).length;
  return partition.leader >= 0 && others >= effectiveMinIsr(minIsr, partition);
}

export function minIsrOf(image: MetadataImage, topic: TopicImage): number {
  const text =
    ownTopicConfigs(image, topic).get(MIN_ISR_CONFIG) ??
    image.configs(ConfigResourceType.BROKER, "").get(MIN_ISR_CONFIG);
  return Number(text ?? 1);
}
