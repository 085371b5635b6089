import type { Uuid } from "../../core/base/uuid.ts";
import { takesLeases } from "../metadata/ack_leases.ts";
import type { TopicImage } from "../metadata/image.ts";
import { EMPTY_STEP } from "../metadata/plans/plan.ts";
import type { Steps } from "../metadata/plans/plan.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import { Impairment } from "../../core/model/impairment.ts";
import type { ImpairedBroker, ImpairedReplica } from "../../core/model/impairment.ts";
import { ReportPages } from "../../core/model/report_pages.ts";
import { quickIsrMin } from "../../core/model/sickness.ts";
import type { ClusterView } from "./cluster_view.ts";
import { nextPartition, partitionChange } from "./partition_change.ts";
import { eachPartition } from "./partition_search.ts";

/**
 * The impaired replicas of each broker, as of its last heartbeats. Only the active controller's memory has
 * them, because heartbeats repeat them.
 */
export class ImpairedReplicas {
  readonly #byBroker = new Map<number, ReportPages<ImpairedReplica>>();

  report(brokerId: number, replicas: readonly ImpairedReplica[], pageCount = 1): void {
    if (replicas.length === 0) return void this.#byBroker.delete(brokerId);
    const entries = replicas.map((each) => [keyOf(each.topicId, each.partitionIndex), each] as const);
    const pages = this.#byBroker.get(brokerId) ?? new ReportPages();
    pages.take(new Map(entries), pageCount);
    this.#byBroker.set(brokerId, pages);
  }

  has(brokerId: number): boolean {
    return this.#byBroker.has(brokerId);
  }

  of(brokerId: number): Iterable<ImpairedReplica> {
    return this.#byBroker.get(brokerId)?.newest() ?? [];
  }

  counts(): ImpairedBroker[] {
    return [...this.#byBroker].flatMap(([brokerId, pages]) => {
      const groups = Map.groupBy(pages.all(), ({ impairment }) => impairment);
      return Array.from(groups, ([impairment, { length }]) => ({ brokerId, impairment, replicas: length }));
    });
  }

  find(brokerId: number, topicId: Uuid, index: number): ImpairedReplica | undefined {
    return this.#byBroker.get(brokerId)?.get(keyOf(topicId, index));
  }
}

/** What the controller knows about replicas beyond the metadata. */
export interface ReplicaHealth {
  readonly impaired: ImpairedReplicas;
  readonly isSick: (brokerId: number) => boolean;
}

/** A sick broker serves everything, only slowly, so it is a better leader than any impaired replica. */
const SICK_SEVERITY = 0.5;

/** What the impaired replicas of one broker give up. The results are those that give up something. */
export function* planHandOvers(view: ClusterView, health: ReplicaHealth, brokerId: number): Steps<ImpairedReplica> {
  for (const replica of health.impaired.of(brokerId)) {
    const { isBlocked, partitionIndex, topicId } = replica;
    const topic = view.image.topicById(topicId);
    const before = topic?.partitions[partitionIndex];
    const isNeeded = before?.isr.includes(brokerId) === true && (before.leader === brokerId || isBlocked);
    const record = isNeeded ? handOver(view, health, topic!, partitionIndex, brokerId) : null;
    yield record === null ? EMPTY_STEP : { records: [record], results: [replica] };
  }
}

/** What sick brokers give up as leaders. Where they follow, the leader removes them once they delay it. */
export function planSickHandOvers(view: ClusterView, health: ReplicaHealth): Steps {
  const { brokers, tally } = view.image;
  // Only a broker that takes ack leases lets its successors catch up.
  const sick = brokers.values().filter((broker) => health.isSick(broker.id) && takesLeases(broker));
  const leaders = new Set(sick.map(({ id }) => id).filter((id) => tally.ledBy(id) > 0));
  if (leaders.size === 0) return [];
  return eachPartition(view, ({ leader }, topic, index) =>
    leaders.has(leader) ? handOver(view, health, topic, index, leader) : null,
  );
}

/**
 * What one replica gives up:
 *
 *  - leadership goes to the healthiest other replica in the ISR, if that one is better off, so it never
 *    moves in a circle
 *  - a blocked replica leaves the ISR if `min.insync.replicas` others remain that are not blocked
 *  - a sick broker's replica leaves it if those others are also a majority of the replicas
 *
 * So no partition loses its leader, or falls below its minimum, however many brokers report at once.
 */
function handOver(
  view: ClusterView,
  { impaired, isSick }: ReplicaHealth,
  topic: TopicImage,
  index: number,
  brokerId: number,
): MetadataRecord | null {
  const partition = topic.partitions[index]!;
  const rules = view.rulesOf(topic, partition, "online");
  const { isr, replicas } = partition;
  const reportOf = (id: number): ImpairedReplica | undefined => impaired.find(id, topic.id, index);
  const severityOf = (id: number): number => reportOf(id)?.impairment ?? (isSick(id) ? SICK_SEVERITY : Impairment.NONE);
  const others = replicas.filter((id) => id !== brokerId && isr.includes(id) && rules.canLead(id));
  const [best] = others.toSorted((one, other) => severityOf(one) - severityOf(other));
  const hasBetter = best !== undefined && severityOf(best) < severityOf(brokerId);
  const moves = partition.leader === brokerId && hasBetter;
  const leader = moves ? best : partition.leader;
  const storing = others.filter((id) => reportOf(id)?.isBlocked !== true).length;
  const isDispensable =
    reportOf(brokerId)?.isBlocked === true
      ? storing >= rules.minIsr
      : isSick(brokerId) && storing >= quickIsrMin(partition, rules.minIsr);
  const leaves = leader !== brokerId && isDispensable;
  if (!moves && !leaves) return null;
  // In a new epoch the leader forgets how far the replica had fetched, and so stops waiting for it.
  const edit = leaves ? { isr: isr.filter((id) => id !== brokerId), beginsEpoch: true } : {};
  const after = nextPartition(partition, edit, { ...rules, canLead: (id) => id === leader });
  if (after.leader !== leader) return null;
  return partitionChange(topic.id, index, partition, after, view.image.metadataVersion);
}

function keyOf(topicId: Uuid, index: number): string {
  return `${topicId} ${index}`;
}
