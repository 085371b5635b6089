import type { Uuid } from "../../core/base/uuid.ts";
import type { PartitionImage, TopicImage } from "../metadata/image.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import { Impairment } from "../../core/model/impairment.ts";
import type { ImpairedBroker, ImpairedReplica } from "../../core/model/impairment.ts";
import type { ClusterView } from "./cluster_view.ts";
import { nextPartition, partitionChange } from "./partition_change.ts";

/**
 * The impaired replicas of each broker, as of its last heartbeat. Only the active controller's memory has
 * them: every heartbeat repeats the whole list.
 */
export class ImpairedReplicas {
  readonly #byBroker = new Map<number, ReadonlyMap<string, ImpairedReplica>>();

  report(brokerId: number, replicas: readonly ImpairedReplica[]): void {
    if (replicas.length === 0) return void this.#byBroker.delete(brokerId);
    const entries = replicas.map((each) => [keyOf(each.topicId, each.partitionIndex), each] as const);
    this.#byBroker.set(brokerId, new Map(entries));
  }

  of(brokerId: number): Iterable<ImpairedReplica> {
    return this.#byBroker.get(brokerId)?.values() ?? [];
  }

  counts(): ImpairedBroker[] {
    return [...this.#byBroker].flatMap(([brokerId, all]) => {
      const groups = Map.groupBy(all.values(), ({ impairment }) => impairment);
      return Array.from(groups, ([impairment, { length }]) => ({ brokerId, impairment, replicas: length }));
    });
  }

  find(brokerId: number, topicId: Uuid, index: number): ImpairedReplica | undefined {
    return this.#byBroker.get(brokerId)?.get(keyOf(topicId, index));
  }
}

/** A change that takes one partition's leadership or ISR membership from an impaired broker. */
export interface HandOver {
  readonly replica: ImpairedReplica;
  readonly record: MetadataRecord;
}

/**
 * What the impaired replicas of one broker give up, partition by partition:
 *
 *  - leadership goes to the least impaired other replica in the ISR, if that one is better off, so it never
 *    moves in a circle
 *  - a blocked replica leaves the ISR if `min.insync.replicas` others remain that are not blocked
 *
 * So no partition loses its leader, or falls below its minimum, however many brokers report at once.
 */
export function planHandOvers(view: ClusterView, impaired: ImpairedReplicas, brokerId: number): HandOver[] {
  const { image } = view;
  const handOvers: HandOver[] = [];
  for (const replica of impaired.of(brokerId)) {
    const { isBlocked, partitionIndex, topicId } = replica;
    const topic = image.topicById(topicId);
    const before = topic?.partitions[partitionIndex];
    if (topic === undefined || before === undefined || !before.isr.includes(brokerId)) continue;
    if (before.leader !== brokerId && !isBlocked) continue;
    const reportOf = (id: number): ImpairedReplica | undefined => impaired.find(id, topicId, partitionIndex);
    const after = handedOver(view, topic, before, brokerId, reportOf);
    const record = partitionChange(topicId, partitionIndex, before, after, image.metadataVersion);
    if (record !== null) handOvers.push({ replica, record });
  }
  return handOvers;
}

function handedOver(
  view: ClusterView,
  topic: TopicImage,
  partition: PartitionImage,
  brokerId: number,
  reportOf: (brokerId: number) => ImpairedReplica | undefined,
): PartitionImage {
  const rules = view.rulesOf(topic, partition, "online");
  const { isr, replicas } = partition;
  const impairmentOf = (id: number): number => reportOf(id)?.impairment ?? Impairment.NONE;
  const others = replicas.filter((id) => id !== brokerId && isr.includes(id) && rules.canLead(id));
  const [best] = others.toSorted((one, other) => impairmentOf(one) - impairmentOf(other));
  const hasBetter = best !== undefined && impairmentOf(best) < impairmentOf(brokerId);
  const moves = partition.leader === brokerId && hasBetter;
  const leader = moves ? best : partition.leader;
  const storing = others.filter((id) => reportOf(id)?.isBlocked !== true);
  const leaves = leader !== brokerId && reportOf(brokerId)!.isBlocked && storing.length >= rules.minIsr;
  if (!moves && !leaves) return partition;
  // In a new epoch the leader forgets how far the replica had fetched, and so stops waiting for it.
  const edit = leaves ? { isr: isr.filter((id) => id !== brokerId), beginsEpoch: true } : {};
  const after = nextPartition(partition, edit, { ...rules, canLead: (id) => id === leader });
  return after.leader === leader ? after : partition;
}

function keyOf(topicId: Uuid, index: number): string {
  return `${topicId} ${index}`;
}
