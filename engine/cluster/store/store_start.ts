import type { Uuid } from "../../core/base/uuid.ts";
import type { Clock } from "../../io/clock.ts";
import type { Disk } from "../../io/disk.ts";
import type { Random } from "../../io/random.ts";
import type { LogDirectories } from "../../storage/directory/log_directories.ts";
import type { LogDirectory } from "../../storage/directory/log_directory.ts";
import type { MetaProperties } from "../../storage/directory/meta_properties.ts";
import { hasElr, minIsrRecords } from "../metadata/eligible_leaders.ts";
import { directoryIdOf, firstRecords, formatDirectory } from "../metadata/log/format.ts";
import type { MetadataImage, TopicImage } from "../metadata/image.ts";
import { ImageDelta } from "../metadata/image_delta.ts";
import type { MetadataLog } from "../metadata/log/metadata_log.ts";
import { checkWhole, planStart } from "../metadata/plans/plan_broker.ts";
import type { RegisteredDirectories } from "../metadata/plans/plan_broker.ts";
import { isMigratingFromZooKeeper } from "../metadata/preserved.ts";
import { METADATA_VERSION_MIN, SERVED_FEATURES } from "../metadata/record_versions.ts";
import { NEWER_ADVICE } from "../metadata/records.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import { orphanedConfigRecords, ownTopicConfigs } from "../metadata/configs/topic_configs.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import type { Durability } from "../../core/config/durability.ts";
import { durabilityOf } from "../../core/config/durability.ts";
import { DataDirectoryError } from "../../core/model/errors.ts";
import { METADATA_RECORDS_PER_OPERATION_MAX } from "../../core/model/limits.ts";
import { withDynamicConfigs } from "../metadata/configs/broker_configs.ts";
import { registeredEndpoints } from "./store_settings.ts";
import { isTiered } from "../metadata/configs/tiered_topics.ts";

export interface IdentityOptions {
  readonly directory: LogDirectory;
  readonly config: BrokerConfig;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  /** Of the cluster that a new directory is for; absent: one of its own. */
  readonly clusterId?: string;
  /** The node's other directories, whose ids a new directory takes. */
  readonly owner?: MetaProperties | null;
}

export interface Identity {
  readonly clusterId: string;
  readonly nodeId: number;
  readonly directoryId: Uuid;
  /** With the node id that the directory has. */
  readonly config: BrokerConfig;
}

/** Who this node is by its directory, which is formatted if it is new. */
export function openIdentity(options: IdentityOptions): Identity {
  const { clock, clusterId: wanted = null, config, directory, disk, random } = options;
  const { dir } = directory;
  const ids = { nodeId: options.owner?.nodeId ?? config.nodeId, clusterId: options.owner?.clusterId ?? wanted };
  const meta = directory.meta ??
    formatDirectory({ disk, clock, random, dir, ...ids });
  directory.meta = meta;
  const [clusterId, nodeId] = [meta.clusterId!, meta.nodeId!];
  const directoryId = directoryIdOf(meta, { clock, dir, disk, random });
  const identified = config.isSet("node.id") || config.nodeId === nodeId
    ? config
    : config.withStatic("node.id", String(nodeId));
  return { clusterId, nodeId, directoryId, config: identified };
}

export interface StartOptions {
  readonly metadata: MetadataLog;
  readonly directory: Pick<LogDirectories, "dir" | "hasPartition" | "isLost" | "runEnd">;
  readonly config: BrokerConfig;
  readonly disk: Disk;
  readonly incarnationId: Uuid;
  readonly directories: RegisteredDirectories;
}

/**
 * The records of a start, given the offset of the first: what ends an unfinished transaction, the
 * features of a new cluster, this broker's registration, and the partitions that it takes over.
 */
export function startRecords(options: StartOptions): (firstOffset: number) => MetadataRecord[] {
  const { config, directories, directory, disk, incarnationId, metadata } = options;
  const before: MetadataRecord[] = metadata.leftovers();
  if (metadata.image.metadataVersion === 0) before.push(...firstRecords(disk, directory.dir));
  let image = afterwards(metadata.image, before);
  if (metadata.image.metadataVersion === 0 && hasElr(image)) {
    before.push(...minIsrRecords(image, config));
    image = afterwards(metadata.image, before);
  }
  const durabilityOfTopic = durabilities(config, image);
  const mayLackTail = (topic: TopicImage, index: number) => directory.runEnd !== "clean" &&
    !durabilityOfTopic(topic).syncsBeforeAck && directory.hasPartition(topic.name, index);
  // The store may have records that the disk has lost. Only the epoch tells them from the new ones.
  const mustRaiseEpoch = (topic: TopicImage, index: number) =>
    mayLackTail(topic, index) || directory.isLost(topic.name, index) || isTiered(image, topic.name);
  return (firstOffset) => [
    ...before,
    ...planStart(image, {
      nodeId: config.nodeId,
      incarnationId,
      brokerEpoch: firstOffset + before.length,
      endpoints: registeredEndpoints(config),
      rack: config.text("broker.rack"),
      directories,
    }, mustRaiseEpoch),
    ...orphanedConfigRecords(image),
  ];
}

/**
 * The first batch has the registration. A start that is cut short after it counts as unclean, so the next one repeats
 * what the other batches do. Rejects with KafkaError.
 */
export async function appendStart(metadata: MetadataLog, records: readonly MetadataRecord[]): Promise<void> {
  for (let at = 0; at < records.length; at += METADATA_RECORDS_PER_OPERATION_MAX) {
    await metadata.append(records.slice(at, at + METADATA_RECORDS_PER_OPERATION_MAX));
  }
}

/** By topic. Reading a config takes 15 us: topics without any of their own share one. */
function durabilities(config: BrokerConfig, image: MetadataImage): (topic: TopicImage) => Durability {
  const dynamic = withDynamicConfigs(config, image);
  const common = durabilityOf(dynamic.logConfig(new Map()));
  const known = new Map<TopicImage, Durability>();
  return (topic) => {
    let durability = known.get(topic);
    if (durability === undefined) {
      const own = ownTopicConfigs(image, topic);
      durability = own.size === 0 ? common : durabilityOf(dynamic.logConfig(own));
      known.set(topic, durability);
    }
    return durability;
  };
}

/** The image once these records are in the log. */
export function afterwards(image: MetadataImage, records: readonly MetadataRecord[]): MetadataImage {
  const delta = new ImageDelta(image);
  for (const record of records) delta.replay(record);
  return delta.apply(image.position);
}

/** Throws DataDirectoryError unless this metadata is for a single node of this release or an older one. */
export function checkServable(
  dir: string,
  image: MetadataImage,
  identity: { readonly nodeId: number; readonly directoryId: Uuid | null },
  hasOthers = false,
): void {
  checkWhole(image, identity.nodeId, identity.directoryId, hasOthers);
  checkVersion(dir, image);
}

/** Throws DataDirectoryError for metadata of a release that is too new, or too old. */
export function checkVersion(dir: string, image: MetadataImage): void {
  const version = image.metadataVersion;
  if (version === 0) return; // nothing has been written yet
  for (const [name, { max }] of SERVED_FEATURES) {
    const level = image.features.get(name) ?? 0;
    if (level <= max) continue;
    const text = `${dir} has ${name} ${level}, this release knows up to ${max} (Kafka 4.4). ${NEWER_ADVICE}`;
    throw new DataDirectoryError("NEWER_FORMAT", text);
  }
  if (isMigratingFromZooKeeper(image)) {
    const advice = "finish the migration with Apache Kafka's controllers first";
    throw new DataDirectoryError("FOREIGN", `${dir} is being migrated from ZooKeeper: ${advice}`);
  }
  if (version < METADATA_VERSION_MIN) {
    throw new DataDirectoryError(
      "FOREIGN",
      `${dir} has metadata.version ${version}; ${METADATA_VERSION_MIN} (Kafka 3.3) is the oldest supported`,
    );
  }
}
