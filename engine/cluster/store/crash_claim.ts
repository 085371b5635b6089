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
import { countsOn } from "../metadata/last_known.ts";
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
  topic: TopicImage,
  index: number,
  { log, wasKilled }: { readonly log: Log | undefined; readonly wasKilled: boolean },
): boolean {
  if (!isShared(directory, topic, index)) return false;
  if (!wasKilled) return directory.damageOf(topic.name, index) !== null;
  if (lacksCommitted(directory, topic, index, log)) return true;
  return log!.recovery.deletedSegments + log!.recovery.truncatedBytes > 0;
}

/** The same for a witness. A torn tail is usual after a power cut, and the other witness makes up for a false one. */
export function lacksCommitted(directory: LogDirectories, topic: TopicImage, index: number, log?: Log): boolean {
  if (!isShared(directory, topic, index)) return false;
  return log === undefined || log.logEndOffset < (directory.checkpointedHighWatermark(topic.name, index) ?? 0);
}

function isShared(directory: LogDirectories, { name, partitions }: TopicImage, index: number): boolean {
  return partitions[index]!.replicas.length > 1 && directory.hasPartition(name, index);
}

/** Whether the controller takes the broker for one with all committed records of some partition. */
export function isCountedOn(image: MetadataImage, nodeId: number): boolean {
  return Iterator.from(image.topics()).some(({ partitions }) => partitions.some((each) => countsOn(each, nodeId)));
}

/**
 * Before the logs are opened: whether the cluster counts on a replica whose directory has another topic id. That is set
 * aside, although only the id may be damaged, and the replica starts empty.
 */
export function hasForeignReplica(image: MetadataImage, nodeId: number, stored: readonly StoredPartition[]): boolean {
  return stored.some(({ partition: index, topic: name, topicId }) => {
    const topic = image.topic(name);
    const partition = topic?.partitions[index];
    if (partition === undefined || !countsOn(partition, nodeId)) return false;
    return (topicId ?? topic!.id) !== topic!.id;
  });
}

/**
 * Notes the broker's epoch once it is unfenced, and so has admitted any damage. One topic with flush.mode=os
 * ends that for the run: its acknowledged records depend on a write-back that may fail unnoticed.
 */
export function keepCrashNotes(node: ClaimingNode, note: (epoch: number) => void): void {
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
    if (!hasSynced) note(NO_BROKER_EPOCH);
    else if (own?.fenced === false) note(own.epoch);
  });
}
