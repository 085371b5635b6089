import type { Uuid } from "../../core/base/uuid.ts";
import { CORDON_CONFIG } from "../../core/config/rebalance_config.ts";
import { quickIsrMin } from "../../core/model/sickness.ts";
import { isHeld, leaseRecords, takesLeases } from "../metadata/ack_leases.ts";
import { configRecord } from "../metadata/configs/topic_configs.ts";
import { ConfigResourceType } from "../metadata/image.ts";
import { hasCordonConfig } from "../metadata/plans/placement.ts";
import type { PartitionImage, TopicImage } from "../metadata/image.ts";
import { brokerChangeRecord } from "../metadata/image_records.ts";
import { isReassigning } from "../metadata/plans/placement.ts";
import { EMPTY_STEP, stepOf } from "../metadata/plans/plan.ts";
import type { Steps } from "../metadata/plans/plan.ts";
import type { ClusterView } from "./cluster_view.ts";
import { NO_LEADER } from "./election.ts";
import type { PartitionEdit } from "./partition_change.ts";
import { changeOf, changes, eachPartition, somePartition } from "./partition_search.ts";
import type { Search, Visit } from "./partition_search.ts";
import { countsOn } from "../metadata/last_known.ts";

/**
 * Plans the partition changes caused by a broker joining or leaving. Those of a broker that leaves are written before
 * its own record, so a new controller that finds only some of them sees the same cause, and completes the rest.
 */

/** Fences brokers together, so that none of them is elected: their leaderships move, and they leave the ISRs. */
export function* fenceBrokers(view: ClusterView, brokerIds: readonly number[]): Steps {
  const brokers = brokerIds.map((id) => view.broker(id)!);
  const change = { fenced: 1, inControlledShutdown: 0 } as const;
  yield* leaveSets(view.with(...brokers.map((broker) => ({ ...broker, fenced: true }))), brokerIds);
  for (const broker of brokers) yield stepOf(brokerChangeRecord(broker, change, view.image.metadataVersion));
}

/** Whether the broker leads a partition that no other ISR member could lead, or only without acknowledged records. */
export function* leadsIrreplaceably(view: ClusterView, brokerId: number): Search<boolean> {
  if (view.image.tally.ledBy(brokerId) === 0) return false;
  return yield* somePartition(view, (partition, topic) => isIrreplaceable(view, topic, partition, brokerId));
}

/** Whether some partition needs a broker that may only be slow: as its leader, or for the majority in its ISR. */
export function isIndispensable(view: ClusterView, brokerId: number): Search<boolean> {
  return somePartition(view, (partition, topic) => {
    if (!partition.isr.includes(brokerId)) return false;
    const isTooSmall = partition.isr.length <= quickIsrMin(partition, view.rulesOf(topic, partition).minIsr);
    return isTooSmall || isIrreplaceable(view, topic, partition, brokerId);
  });
}

function isIrreplaceable(view: ClusterView, topic: TopicImage, partition: PartitionImage, brokerId: number): boolean {
  if (partition.leader !== brokerId) return false;
  const mayHaveMore = !takesLeases(view.broker(brokerId)!) || isHeld(view.image, { brokerId, topicId: topic.id });
  return mayHaveMore || !hasOtherInSync(view, topic, partition, brokerId);
}

/**
 * Removes a possibly dead broker from every ISR in which another member can replace it; it keeps the other partitions.
 * The epoch bump makes leaders forget its fetch position, or they would wait for it and propose to add it back.
 */
export function relieveBroker(view: ClusterView, brokerId: number): Steps {
  return leadersFirst(
    view,
    [brokerId],
    (partition, topic) =>
      partition.isr.includes(brokerId) &&
      hasOtherInSync(view, topic, partition, brokerId) &&
      !isIrreplaceable(view, topic, partition, brokerId),
    ({ isr }) => ({ isr: isr.filter((id) => id !== brokerId), beginsEpoch: true }),
  );
}

function hasOtherInSync(view: ClusterView, topic: TopicImage, partition: PartitionImage, brokerId: number) {
  const { canLead } = view.rulesOf(topic, partition);
  return partition.isr.some((id) => id !== brokerId && canLead(id));
}

/**
 * Unfences brokers, and resumes the elections and reassignments that were waiting for them. A fenced broker must not
 * lead, so its record comes first, and `resumeWaiting` completes what a failover interrupts.
 */
export function* unfenceBrokers(view: ClusterView, brokerIds: readonly number[]): Steps {
  const { metadataVersion, tally } = view.image;
  const brokers = brokerIds.map((id) => view.broker(id)!);
  const change = { fenced: -1, inControlledShutdown: 0 } as const;
  for (const broker of brokers) yield stepOf(brokerChangeRecord(broker, change, metadataVersion));
  if (tally.leaderless + tally.reassigning === 0) return;
  const hasWaited = (partition: PartitionImage): boolean =>
    partition.leader === NO_LEADER || (isReassigning(partition) && partition.isr.some((id) => brokerIds.includes(id)));
  yield* changes(view.with(...brokers.map((broker) => ({ ...broker, fenced: false }))), hasWaited, () => ({}));
}

/** For a new controller: elects replicas that have all committed records, and completes reassignments. */
export function resumeWaiting(view: ClusterView): Steps {
  const { tally } = view.image;
  if (tally.leaderless + tally.reassigning === 0) return [];
  const isWaiting = (partition: PartitionImage): boolean =>
    partition.leader === NO_LEADER
      ? partition.isr.length + partition.eligibleLeaderReplicas.length > 0
      : isReassigning(partition);
  return changes(view, isWaiting, () => ({}), "online");
}

/** A partition that a broker in controlled shutdown has yet to leave. */
export interface HeldPartition {
  readonly topicId: Uuid;
  readonly index: number;
}

/**
 * Starts a controlled shutdown: leaderships move while the broker still serves. Safe to repeat. The results are the
 * partitions after the first `countMax`, for `continueShutdown`.
 */
export function* beginShutdown(view: ClusterView, brokerId: number, countMax = Infinity): Steps<HeldPartition> {
  const broker = view.broker(brokerId)!;
  const change = { fenced: 0, inControlledShutdown: 1 } as const;
  if (!broker.inControlledShutdown) yield stepOf(brokerChangeRecord(broker, change, view.image.metadataVersion));
  const held: HeldPartition[] = [];
  yield* eachPartition(view, ({ isr }, { id: topicId }, index) => {
    if (isr.includes(brokerId)) held.push({ topicId, index });
    return null;
  });
  yield* continueShutdown(view.with({ ...broker, inControlledShutdown: true }), brokerId, held.slice(0, countMax));
  yield { records: [], results: held.slice(countMax) };
}

/** Does nothing once another process has registered. */
export function* continueShutdown(view: ClusterView, brokerId: number, held: readonly HeldPartition[]): Steps {
  if (view.broker(brokerId)?.inControlledShutdown !== true) return;
  for (const { index, topicId } of held) {
    const topic = view.image.topicById(topicId);
    const isr = topic?.partitions[index]!.isr ?? [];
    if (!isr.includes(brokerId)) continue;
    const record = changeOf(view, topic!, index, { isr: isr.filter((id) => id !== brokerId) }, null);
    yield record === null ? EMPTY_STEP : stepOf(record);
  }
}

/**
 * How a broker's previous process ended. "clean": it had persisted everything it acknowledged. "fsynced": its files say
 * so too, but they could be a snapshot.
 */
export type IncarnationEnd = "clean" | "fsynced" | "unclean";

/**
 * A new process replaces the registered one. Only after a clean end is the broker still an eligible leader.
 *
 * After an outage of the whole cluster the other members of an ISR may be dead, though not fenced yet. A clean broker
 * stays in such an ISR, and one that had fsynced becomes a witness, or the partition would be left to brokers that may
 * never return.
 */
export function replaceIncarnation(view: ClusterView, brokerId: number, end: IncarnationEnd): Steps {
  const { tally } = view.image;
  if (tally.electableOn(brokerId) + tally.leaderless === 0) return [];
  const after = view.without(brokerId);
  const othersIn = ({ isr }: PartitionImage): number[] => isr.filter((id) => id !== brokerId);
  const isRunning = (id: number): boolean => after.isInService(id) && after.hasReported(id);
  if (end === "clean") {
    return changes(
      after,
      ({ isr }) => isr.includes(brokerId),
      (partition) => {
        const others = othersIn(partition);
        return others.length === 0 || others.some(isRunning) ? { isr: others } : {};
      },
    );
  }
  return changes(
    after,
    (partition) => countsOn(partition, brokerId),
    (partition) => {
      const isr = othersIn(partition);
      const isWitness = end === "fsynced" && partition.replicas.length > 1 && !isr.some(isRunning);
      return { isr, lostReplicas: [brokerId], ...(isWitness && { witness: brokerId }) };
    },
  );
}

/** Removes a broker permanently. */
export function* unregisterBroker(view: ClusterView, brokerId: number): Steps {
  const { epoch } = view.broker(brokerId)!;
  // A node that later registers with this ID must get replicas again.
  const uncordon = configRecord(ConfigResourceType.BROKER, String(brokerId), CORDON_CONFIG, null);
  yield* replaceIncarnation(view, brokerId, "unclean");
  const leases = leaseRecords(view.image, brokerId, epoch, { version: 0, topicIds: [] });
  yield stepOf(...leases, ...(hasCordonConfig(view.image, brokerId) ? [uncordon] : []), {
    kind: "unregisterBroker",
    version: 0,
    value: { brokerId, brokerEpoch: epoch },
  });
}

function leaveSets(view: ClusterView, brokerIds: readonly number[]): Steps {
  const leaving = new Set(brokerIds);
  const isLeaving = (id: number): boolean => leaving.has(id);
  return leadersFirst(
    view,
    brokerIds,
    ({ isr }) => isr.some(isLeaving),
    ({ isr }) => ({ isr: isr.filter((id) => !isLeaving(id)) }),
  );
}

/** Begins with the partitions that these brokers lead, because the others can still be read. */
function* leadersFirst(
  view: ClusterView,
  brokerIds: readonly number[],
  isConcerned: Visit<boolean>,
  edit: (partition: PartitionImage) => PartitionEdit,
): Steps {
  const leaders = new Set(brokerIds.filter((id) => view.image.tally.ledBy(id) > 0));
  for (const isLed of leaders.size > 0 ? [true, false] : [false]) {
    const isDue: Visit<boolean> = (partition, topic, index) =>
      leaders.has(partition.leader) === isLed && isConcerned(partition, topic, index);
    yield* changes(view, isDue, edit);
  }
}
