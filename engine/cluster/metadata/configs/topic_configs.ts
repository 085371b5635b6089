import type { Uuid } from "../../../core/base/uuid.ts";
import { BATCH_CHECK_CONFIG } from "../../../core/config/log_config.ts";
import { REGISTRY_CONFIGS } from "../../../core/config/registry_configs.ts";
import { FLUSH_MODE_CONFIG } from "../../../core/config/topic_config.ts";
import type { MetadataImage, TopicImage } from "../image.ts";
import { ConfigResourceType, configKey } from "../image.ts";
import type { ImageDelta } from "../image_delta.ts";
import type { MetadataRecord } from "../records.ts";
import { changedNames } from "./changed_names.ts";

/**
 * Topic configs that Kafka does not know. They are recorded as configs of all brokers, under the topic's id:
 *
 *   ConfigRecord { BROKER, "", "flush.mode.topic.<topic id>", "os" }
 *
 * Kafka skips topic configs that it does not know when it replays them (4.3's SupportedConfigChecker)
 * and so drops them from its snapshots, but keeps broker configs of any name: there the choice
 * survives, and hinders nobody who alters the topic's other configs with Kafka.
 */
const UNKNOWN_TO_KAFKA: ReadonlySet<string> = new Set([BATCH_CHECK_CONFIG, FLUSH_MODE_CONFIG, ...REGISTRY_CONFIGS]);
/** Recorded in the same way, but not one of the topic's configs: no request shows it, changes it or takes it back. */
export const ERASURE_ID_CONFIG = "millrace.erasure.id";
const RECORDED_BY_ID = UNKNOWN_TO_KAFKA.union(new Set([ERASURE_ID_CONFIG]));
const OF_ONE_TOPIC = ".topic.";
const ALL_BROKERS = "";

/** The configs set on the topic itself, those that Kafka does not know among them. */
export function ownTopicConfigs(image: MetadataImage, topic: TopicImage): ReadonlyMap<string, string> {
  const recorded = image.configs(ConfigResourceType.TOPIC, topic.name);
  const ours = unknownToKafka(image, topic.id);
  return ours.length === 0 ? recorded : new Map([...recorded, ...ours]);
}

/** The topics whose own configs `delta` has changed. */
export function reconfiguredTopics(image: MetadataImage, { base, changedConfigs }: ImageDelta): Set<TopicImage> {
  const topics = new Set<TopicImage | undefined>();
  const prefix = configKey(ConfigResourceType.TOPIC, "");
  for (const key of changedConfigs) if (key.startsWith(prefix)) topics.add(image.topic(key.slice(prefix.length)));
  if (changedConfigs.has(configKey(ConfigResourceType.BROKER, ALL_BROKERS))) {
    const before = base.configs(ConfigResourceType.BROKER, ALL_BROKERS);
    const now = image.configs(ConfigResourceType.BROKER, ALL_BROKERS);
    for (const name of changedNames(before, now)) {
      const id = topicIdIn(name);
      if (id !== null) topics.add(image.topicById(id));
    }
  }
  topics.delete(undefined);
  return topics as Set<TopicImage>;
}

/** The value of one of the configs that Kafka does not know, if it is set on the topic. */
export function configUnknownToKafka(image: MetadataImage, topic: TopicImage, name: string): string | undefined {
  return image.configs(ConfigResourceType.BROKER, ALL_BROKERS).get(recordedName(name, topic.id));
}

/** Null until something is erased in the topic, or is to expire. */
export function erasureIdOf(image: MetadataImage, topicId: Uuid): string | null {
  return erasureIds(image).get(topicId) ?? null;
}

const ERASURE_IDS = new WeakMap<ReadonlyMap<string, string>, ReadonlyMap<Uuid, string>>();

/** By topic ID. */
export function erasureIds(image: MetadataImage): ReadonlyMap<Uuid, string> {
  return ERASURE_IDS.getOrInsertComputed(image.configs(ConfigResourceType.BROKER, ALL_BROKERS), erasureIdsIn);
}

function erasureIdsIn(recorded: ReadonlyMap<string, string>): ReadonlyMap<Uuid, string> {
  const names = recorded.keys().filter((name) => name.startsWith(ERASURE_ID_CONFIG + OF_ONE_TOPIC));
  return new Map(names.map((name) => [topicIdIn(name)!, recorded.get(name)!]));
}

/** The record that sets (or with null takes back) a config of a topic. */
export function topicConfigRecord(
  topicName: string,
  topicId: Uuid,
  name: string,
  value: string | null,
): MetadataRecord {
  if (RECORDED_BY_ID.has(name)) {
    return configRecord(ConfigResourceType.BROKER, ALL_BROKERS, recordedName(name, topicId), value);
  }
  return configRecord(ConfigResourceType.TOPIC, topicName, name, value);
}

/** What has to be taken back, beside the topic itself, when a topic is deleted. */
export function topicRemovalRecords(image: MetadataImage, topicId: Uuid): MetadataRecord[] {
  return unknownToKafka(image, topicId, RECORDED_BY_ID).map(([name]) =>
    configRecord(ConfigResourceType.BROKER, ALL_BROKERS, recordedName(name, topicId), null));
}

/** Takes back what topics left behind that were deleted by a Kafka, which knows nothing of these names. */
export function orphanedConfigRecords(image: MetadataImage): MetadataRecord[] {
  const records: MetadataRecord[] = [];
  for (const name of image.configs(ConfigResourceType.BROKER, ALL_BROKERS).keys()) {
    const id = topicIdIn(name);
    if (id !== null && image.topicById(id) === undefined) {
      records.push(configRecord(ConfigResourceType.BROKER, ALL_BROKERS, name, null));
    }
  }
  return records;
}

/** True for the broker configs that are really a topic's: nobody sets them by hand. */
export function isOfOneTopic(name: string): boolean {
  return topicIdIn(name) !== null;
}

const CLUSTER_WIDE = new WeakMap<ReadonlyMap<string, string>, ReadonlyMap<string, string>>();

/** The configs of all brokers, without those that are really a topic's: a BrokerConfig reads its values many times. */
export function clusterWideConfigs(image: MetadataImage): ReadonlyMap<string, string> {
  const recorded = image.configs(ConfigResourceType.BROKER, ALL_BROKERS);
  if (!hasConfigsOfTopics(recorded)) return recorded;
  if (!CLUSTER_WIDE.has(recorded)) {
    const values = new Map<string, string>();
    for (const name of recorded.keys()) if (!isOfOneTopic(name)) values.set(name, recorded.get(name)!);
    CLUSTER_WIDE.set(recorded, values);
  }
  return CLUSTER_WIDE.get(recorded)!;
}

export function configRecord(
  resourceType: number,
  resourceName: string,
  name: string,
  value: string | null,
): MetadataRecord {
  return { kind: "config", version: 0, value: { resourceType, resourceName, name, value } };
}

function recordedName(name: string, topicId: Uuid): string {
  return name + OF_ONE_TOPIC + topicId;
}

/** The topic that a broker config of this name is about, or null. */
function topicIdIn(name: string): Uuid | null {
  const at = name.lastIndexOf(OF_ONE_TOPIC);
  if (at < 0 || !RECORDED_BY_ID.has(name.slice(0, at))) return null;
  return name.slice(at + OF_ONE_TOPIC.length) as Uuid;
}

function unknownToKafka(image: MetadataImage, topicId: Uuid, names = UNKNOWN_TO_KAFKA): [string, string][] {
  const recorded = image.configs(ConfigResourceType.BROKER, ALL_BROKERS);
  const found: [string, string][] = [];
  if (!hasConfigsOfTopics(recorded)) return found;
  for (const name of names) {
    const value = recorded.get(recordedName(name, topicId));
    if (value !== undefined) found.push([name, value]);
  }
  return found;
}

const HAS_CONFIGS_OF_TOPICS = new WeakMap<ReadonlyMap<string, string>, boolean>();

/** Mostly there are none, and building each name for each topic would be a tenth of an election. */
function hasConfigsOfTopics(recorded: ReadonlyMap<string, string>): boolean {
  let hasSome = HAS_CONFIGS_OF_TOPICS.get(recorded);
  if (hasSome === undefined) HAS_CONFIGS_OF_TOPICS.set(recorded, hasSome = recorded.keys().some(isOfOneTopic));
  return hasSome;
}
