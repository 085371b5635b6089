import type { Uuid } from "../../core/base/uuid.ts";
import { imageRecords } from "../../cluster/metadata/image_records.ts";
import type { MetadataRecord } from "../../cluster/metadata/records.ts";
import type { LeaderEpoch } from "../../core/model/offsets.ts";
import { nameOf } from "./manifest.ts";
import type { RestorePlan } from "./restore_plan.ts";
import { EPOCHS_SKIPPED, skippedProducerId } from "../../cluster/metadata/rewound.ts";

export function restoredEpoch(
  { image, keepsMetadata, newest }: RestorePlan,
  topicId: Uuid,
  partition: number,
): LeaderEpoch {
  const topic = newest.topicById(topicId) ?? image.topicById(topicId)!;
  // With the saved metadata, the first active controller skips the epochs.
  return (topic.partitions[partition]!.leaderEpoch + (keepsMetadata ? 0 : EPOCHS_SKIPPED)) as LeaderEpoch;
}

/** Yields the plan's metadata, rewritten for a stopped single node with the given directory ids. */
export function* restoredRecords(plan: RestorePlan, ids: readonly Uuid[], nowMs: number): Generator<MetadataRecord> {
  const {
    image,
    manifest: { nodeId },
    newest,
  } = plan;
  const places = new Map(plan.logs.map((log) => [nameOf(log), ids[log.directory]]));
  for (const record of imageRecords(image)) {
    if (record.kind === "registerBroker") {
      if (record.value.brokerId !== nodeId) continue;
      const logDirs = record.value.logDirs.length === 0 ? [] : [...ids];
      const cordonedLogDirs = record.value.cordonedLogDirs === null ? null : [];
      const value = { ...record.value, fenced: true, inControlledShutdown: false, logDirs, cordonedLogDirs };
      yield { ...record, value };
    } else if (record.kind === "partition") {
      const { directories, partitionId: partition, topicId } = record.value;
      const place = places.get(nameOf({ topic: image.topicById(topicId)!.name, partition })) ?? ids[0]!;
      const value = {
        ...record.value,
        replicas: [nodeId],
        isr: [nodeId],
        leader: nodeId,
        removingReplicas: [],
        addingReplicas: [],
        eligibleLeaderReplicas: null,
        lastKnownElr: null,
        leaderRecoveryState: 0,
        leaderEpoch: restoredEpoch(plan, topicId, partition),
        directories: directories.length === 0 ? [] : [place],
      };
      yield { ...record, value };
    } else if (record.kind !== "registerController" && record.kind !== "producerIds") {
      yield record;
    }
  }
  const nextProducerId = skippedProducerId(newest, nowMs);
  const value = { brokerId: nodeId, brokerEpoch: image.brokers.get(nodeId)!.epoch, nextProducerId };
  yield { kind: "producerIds", version: 0, value };
}
