import { durabilityOf } from "../../core/config/durability.ts";
import { NO_BROKER_EPOCH } from "../../storage/directory/clean_shutdown.ts";
import type { LogDirectories } from "../../storage/directory/log_directories.ts";
import type { MetadataImage, TopicImage } from "../metadata/image.ts";
import type { ImageDelta } from "../metadata/image_delta.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { CrashNotes } from "./crash_notes.ts";
import type { LazyPartitions } from "./lazy_partitions.ts";

/** The parts of a Store that this module uses. */
export interface ClaimingNode {
  readonly nodeId: number;
  readonly image: MetadataImage;
  readonly partitions: LazyPartitions;
  logConfigOf(topic: TopicImage): LogConfig;
  onImage(listener: (image: MetadataImage, delta: ImageDelta) => void): unknown;
}

/**
 * Right after the logs were recovered: whether a replica that others could be truncated to may lack records
 * that it acknowledged. After a kill, a torn tail counts too, because recovery may have lacked the evidence
 * that it was damage.
 */
export function hasDamagedReplica(node: ClaimingNode, directory: LogDirectories, wasKilled: boolean): boolean {
  return [...directory.partitions()].some(({ partition: index, topic }) => {
    if ((node.image.topic(topic)?.partitions[index]?.replicas.length ?? 0) < 2) return false;
    const log = node.partitions.find(topic, index)?.log;
    if (!wasKilled) return directory.damageOf(topic, index) !== null;
    if (log === undefined) return true;
    const { deletedSegments, truncatedBytes } = log.recovery;
    return (
      deletedSegments + truncatedBytes > 0 ||
      log.logEndOffset < (directory.checkpointedHighWatermark(topic, index) ?? 0)
    );
  });
}

/**
 * Before the logs are opened: whether the cluster counts on a replica whose directory has another topic id. That is set
 * aside, although only the id may be damaged, and the replica starts empty.
 */
export function hasForeignReplica(image: MetadataImage, nodeId: number, directory: LogDirectories): boolean {
  return [...directory.partitions()].some(({ partition: index, topic: name }) => {
    const topic = image.topic(name);
    const { eligibleLeaderReplicas = [], isr = [] } = topic?.partitions[index] ?? {};
    if (!isr.includes(nodeId) && !eligibleLeaderReplicas.includes(nodeId)) return false;
    return (directory.topicIdOnDisk(name, index) ?? topic!.id) !== topic!.id;
  });
}

/**
 * Notes the broker's epoch once it is unfenced, and so has admitted any damage. One topic with flush.mode=os
 * ends that for the run: its acknowledged records depend on a write-back that may fail unnoticed.
 */
export function keepCrashNotes(node: ClaimingNode, notes: CrashNotes): void {
  const syncs = (topics: Iterable<TopicImage>): boolean =>
    [...topics].every((topic) => durabilityOf(node.logConfigOf(topic)).syncsBeforeAck);
  let hasSynced = syncs(node.image.topics());
  node.onImage((image, { changedConfigs, changedTopics }) => {
    const changed = Array.from(changedTopics, (id) => image.topicById(id)!);
    hasSynced &&= syncs(changedConfigs.size > 0 ? image.topics() : changed);
    const own = image.brokers.get(node.nodeId);
    if (!hasSynced) notes.write(NO_BROKER_EPOCH);
    else if (own?.fenced === false) notes.write(own.epoch);
  });
}
