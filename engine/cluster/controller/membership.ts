import { CORDON_CONFIG } from "../../core/config/rebalance_config.ts";
import { configRecord } from "../metadata/configs/topic_configs.ts";
import { ConfigResourceType } from "../metadata/image.ts";
import { hasCordonConfig } from "../metadata/plans/placement.ts";
import type { MetadataImage, PartitionImage, TopicImage } from "../metadata/image.ts";
import { brokerChangeRecord } from "../metadata/image_records.ts";
import { isReassigning } from "../metadata/plans/placement.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import type { ClusterView } from "./cluster_view.ts";
import { NO_LEADER } from "./election.ts";
import type { ElectionKind } from "./election.ts";
import { nextPartition, partitionChange } from "./partition_change.ts";
import type { PartitionEdit } from "./partition_change.ts";

/**
 * Plans the partition changes caused by a broker joining or leaving. They are written with or before the broker's own
 * record, so a new controller that finds only some of them completes the rest when the broker retries.
 */

/** Fences a broker: its leaderships move, and it leaves the ISRs. */
export function fenceBroker(view: ClusterView, brokerId: number): MetadataRecord[] {
  const broker = view.broker(brokerId)!;
  const version = view.image.metadataVersion;
  return [
    ...leaveSets(view.with({ ...broker, fenced: true }), brokerId),
    brokerChangeRecord(broker, { fenced: 1, inControlledShutdown: 0 }, version),
  ];
}

/** Whether the broker leads a partition that no other ISR member could lead. */
export function isLastInSync(view: ClusterView, brokerId: number): boolean {
  for (const topic of view.image.topics()) {
    const needsIt = (partition: PartitionImage) =>
      partition.leader === brokerId && !hasOtherInSync(view, topic, partition, brokerId);
    if (topic.partitions.some(needsIt)) return true;
  }
  return false;
}

/**
 * Removes a possibly dead broker from every ISR in which another member can lead; it keeps the other partitions. The
 * epoch bump makes leaders forget its fetch position, or they would wait for it and propose to add it back.
 */
export function relieveBroker(view: ClusterView, brokerId: number): MetadataRecord[] {
  return changes(
    view,
    (partition, topic) => partition.isr.includes(brokerId) && hasOtherInSync(view, topic, partition, brokerId),
    ({ isr }) => ({ isr: isr.filter((id) => id !== brokerId), beginsEpoch: true }),
  );
}

function hasOtherInSync(view: ClusterView, topic: TopicImage, partition: PartitionImage, brokerId: number) {
  const { canLead } = view.rulesOf(topic, partition);
  return partition.isr.some((id) => id !== brokerId && canLead(id));
}

/** Unfences a broker, and resumes the elections and reassignments that were waiting for it. */
export function unfenceBroker(view: ClusterView, brokerId: number): MetadataRecord[] {
  const broker = view.broker(brokerId)!;
  const after = view.with({ ...broker, fenced: false });
  const hasWaited = (partition: PartitionImage): boolean =>
    partition.leader === NO_LEADER || (isReassigning(partition) && partition.isr.includes(brokerId));
  return [
    brokerChangeRecord(broker, { fenced: -1, inControlledShutdown: 0 }, view.image.metadataVersion),
    ...changes(after, hasWaited, () => ({})),
  ];
}

/** Starts a controlled shutdown: leaderships move while the broker still serves. Safe to repeat. */
export function beginShutdown(view: ClusterView, brokerId: number): MetadataRecord[] {
  const broker = view.broker(brokerId)!;
  const records = leaveSets(view.with({ ...broker, inControlledShutdown: true }), brokerId);
  if (broker.inControlledShutdown) return records;
  const version = view.image.metadataVersion;
  return [brokerChangeRecord(broker, { fenced: 0, inControlledShutdown: 1 }, version), ...records];
}

/**
 * A new process replaces the registered one. `wasClean` means that the old one had persisted everything it
 * acknowledged; otherwise the broker is no longer an eligible leader.
 *
 * After an outage of the whole cluster the other members of an ISR may be dead, though not fenced yet. A
 * clean broker stays in such an ISR, or the partition would be left to brokers that may never return.
 */
export function replaceIncarnation(
  view: ClusterView,
  brokerId: number,
  wasClean: boolean,
  hasReported: (brokerId: number) => boolean = () => true,
): MetadataRecord[] {
  const after = view.without(brokerId);
  if (wasClean) {
    return changes(
      after,
      ({ isr }) => isr.includes(brokerId),
      ({ isr }) => {
        const others = isr.filter((id) => id !== brokerId);
        const isRelieved = others.length === 0 || others.some((id) => after.isInService(id) && hasReported(id));
        return isRelieved ? { isr: others } : {};
      },
    );
  }
  return changes(
    after,
    (partition) => isInSets(partition, brokerId),
    (partition) => ({ isr: partition.isr.filter((id) => id !== brokerId), lostReplicas: [brokerId] }),
  );
}

/** Removes a broker permanently. */
export function unregisterBroker(view: ClusterView, brokerId: number): MetadataRecord[] {
  const { epoch } = view.broker(brokerId)!;
  // A node that later registers with this ID must get replicas again.
  const uncordon = configRecord(ConfigResourceType.BROKER, String(brokerId), CORDON_CONFIG, null);
  return [
    ...replaceIncarnation(view, brokerId, false),
    ...(hasCordonConfig(view.image, brokerId) ? [uncordon] : []),
    { kind: "unregisterBroker", version: 0, value: { brokerId, brokerEpoch: epoch } },
  ];
}

export function leadsSomething(image: MetadataImage, brokerId: number): boolean {
  for (const topic of image.topics()) {
    if (topic.partitions.some(({ leader }) => leader === brokerId)) return true;
  }
  return false;
}

function leaveSets(view: ClusterView, brokerId: number): MetadataRecord[] {
  return changes(
    view,
    ({ isr }) => isr.includes(brokerId),
    ({ isr }) => ({ isr: isr.filter((id) => id !== brokerId) }),
  );
}

function isInSets({ eligibleLeaderReplicas, isr }: PartitionImage, brokerId: number): boolean {
  return isr.includes(brokerId) || eligibleLeaderReplicas.includes(brokerId);
}

/** Applies `edit` to every matching partition, and returns the resulting records. */
export function changes(
  view: ClusterView,
  isConcerned: (partition: PartitionImage, topic: TopicImage, index: number) => boolean,
  edit: (partition: PartitionImage) => PartitionEdit,
  election: ElectionKind | null = null,
): MetadataRecord[] {
  const { image } = view;
  const records: MetadataRecord[] = [];
  for (const topic of image.topics()) {
    for (const [index, partition] of topic.partitions.entries()) {
      if (!isConcerned(partition, topic, index)) continue;
      const rules = view.rulesOf(topic, partition, election);
      const after = nextPartition(partition, edit(partition), rules, view.logsOf(topic.id, index));
      const record = partitionChange(topic.id, index, partition, after, image.metadataVersion);
      if (record !== null) records.push(record);
    }
  }
  return records;
}
