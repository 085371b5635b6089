import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { durabilityOf } from "../../core/config/durability.ts";
import { FLUSH_MODE_CONFIG } from "../../core/config/topic_config.ts";
import { NO_BROKER_EPOCH } from "../../storage/directory/clean_shutdown.ts";
import type { LogDirectories } from "../../storage/directory/log_directories.ts";
import type { Log } from "../../storage/log/log.ts";
import { ownTopicConfigs, reconfiguredTopics } from "../metadata/configs/topic_configs.ts";
import type { MetadataImage, TopicImage } from "../metadata/image.ts";
import type { ImageDelta } from "../metadata/image_delta.ts";
import type { LogConfig } from "../../core/config/log_config.ts";
import type { CrashNotes } from "./crash_notes.ts";
import type { StoredPartition } from "./stored_partitions.ts";

const NO_CONFIGS: ReadonlyMap<string, string> = new Map();

/** The parts of a Store that this module uses. */
export interface ClaimingNode {
  readonly nodeId: number;
  readonly image: MetadataImage;
  readonly config: BrokerConfig;
  logConfigOf(topic: TopicImage): LogConfig;
  onImage(listener: (image: MetadataImage, delta: ImageDelta) => void): unknown;
}

/**
 * Right after its log was recovered: whether a replica that others could be truncated to may lack records
 * that it acknowledged. After a kill, a torn tail counts too, because recovery may have lacked the evidence
 * that it was damage. `log` is absent if the replica is not served.
 */
export function isDamagedReplica(
  directory: LogDirectories,
  { name, partitions }: TopicImage,
  index: number,
  { log, wasKilled }: { readonly log: Log | undefined; readonly wasKilled: boolean },
): boolean {
  if (partitions[index]!.replicas.length < 2 || !directory.hasPartition(name, index)) return false;
  if (!wasKilled) return directory.damageOf(name, index) !== null;
  if (log === undefined) return true;
  const { deletedSegments, truncatedBytes } = log.recovery;
  return (
    deletedSegments + truncatedBytes > 0 || log.logEndOffset < (directory.checkpointedHighWatermark(name, index) ?? 0)
  );
}

/**
 * Before the logs are opened: whether the cluster counts on a replica whose directory has another topic id. That is set
 * aside, although only the id may be damaged, and the replica starts empty.
 */
export function hasForeignReplica(image: MetadataImage, nodeId: number, stored: readonly StoredPartition[]): boolean {
  return stored.some(({ partition: index, topic: name, topicId }) => {
    const topic = image.topic(name);
    const { eligibleLeaderReplicas = [], isr = [] } = topic?.partitions[index] ?? {};
    if (!isr.includes(nodeId) && !eligibleLeaderReplicas.includes(nodeId)) return false;
    return (topicId ?? topic!.id) !== topic!.id;
  });
}

/**
 * Notes the broker's epoch once it is unfenced, and so has admitted any damage. One topic with flush.mode=os
 * ends that for the run: its acknowledged records depend on a write-back that may fail unnoticed.
 */
export function keepCrashNotes(node: ClaimingNode, notes: CrashNotes): void {
  const syncsByDefault = (): boolean => durabilityOf(node.config.logConfig(NO_CONFIGS)).syncsBeforeAck;
  // Parsing every topic's configs would take seconds.
  const syncs = (topic: TopicImage): boolean =>
    (syncsByDefault() && !ownTopicConfigs(node.image, topic).has(FLUSH_MODE_CONFIG)) ||
    durabilityOf(node.logConfigOf(topic)).syncsBeforeAck;
  let hasSynced = Iterator.from(node.image.topics()).every(syncs);
  let didByDefault = syncsByDefault();
  node.onImage((image, delta) => {
    const created = [...delta.changedTopics].filter((id) => delta.base.topicById(id) === undefined);
    const changed = [...created.map((id) => image.topicById(id)!), ...reconfiguredTopics(image, delta)];
    hasSynced &&= Iterator.from(didByDefault && !syncsByDefault() ? image.topics() : changed).every(syncs);
    didByDefault = syncsByDefault();
    const own = image.brokers.get(node.nodeId);
    if (!hasSynced) notes.write(NO_BROKER_EPOCH);
    else if (own?.fenced === false) notes.write(own.epoch);
  });
}
