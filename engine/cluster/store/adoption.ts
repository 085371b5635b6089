import type { Clock } from "../../io/clock.ts";
import type { DiskLookup } from "../../io/disk.ts";
import type { Logger } from "../../io/logger.ts";
import type { Random } from "../../io/random.ts";
import { partitionDirectoryName } from "../../storage/log/directory_names.ts";
import { EPOCH_CHECKPOINT_FILE, parseEpochCheckpoint } from "../../storage/log/epoch_checkpoint.ts";
import type { MemberDirectory } from "../../storage/directory/log_directories.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { MetadataLog } from "../metadata/log/metadata_log.ts";
import { placeReplicas } from "../metadata/plans/place_replicas.ts";
import type { PlaceOf } from "../metadata/plans/place_replicas.ts";
import { planAdoption } from "../metadata/plans/plan_adoption.ts";
import type { Adoption, FoundFolder, KnownTopic } from "../metadata/plans/plan_adoption.ts";
import { producerIdFloor } from "../metadata/rewound.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { NO_EPOCH } from "../../core/model/offsets.ts";
import type { LeaderEpoch, TimestampMs } from "../../core/model/offsets.ts";
import { isInternalTopic } from "../../core/model/topic_name.ts";
import { afterwards } from "./store_start.ts";
import { holderOf } from "./several_directories.ts";
import { markTiered } from "./tiered_folders.ts";

/** How many topics are logged by name. */
const TOPICS_LOGGED_MAX = 100;

/** Partitions with a folder that the metadata does not know. */
function unknownFolders({ directory, disk }: MemberDirectory, image: MetadataImage): FoundFolder[] {
  const found: FoundFolder[] = [];
  for (const { topic, partition } of directory.partitions()) {
    if (image.topic(topic)?.partitions[partition] !== undefined) continue;
    found.push({
      topic,
      partition,
      topicId: directory.topicIdOnDisk(topic, partition),
      leaderEpoch: lastEpoch(disk, `${directory.dir}/${partitionDirectoryName(topic, partition)}`),
      isCompacted: directory.wasCompacted(topic, partition),
    });
  }
  return found;
}

function lastEpoch(disk: DiskLookup, path: string): LeaderEpoch {
  const bytes = disk.readAll(`${path}/${EPOCH_CHECKPOINT_FILE}`);
  const epochs = bytes === null ? null : parseEpochCheckpoint(bytes);
  return epochs?.ok === true ? (epochs.value.at(-1)?.epoch ?? NO_EPOCH) : NO_EPOCH;
}

/** What KnownTopics can use to inspect a topic's data. */
export interface AdoptionSource {
  readonly config: BrokerConfig;
  readonly codecs: Codecs;
  /** The data directories. */
  readonly members: readonly MemberDirectory[];
}

/** What is known of a topic beyond its folders; null: nothing. */
export type KnownTopics = (source: AdoptionSource, topic: string, folders: readonly FoundFolder[]) => KnownTopic | null;

/** Appends the startup records, together with records of its own. */
export type AppendStart = (start: readonly MetadataRecord[], parts: StartParts) => Promise<void>;

export interface StartParts extends AdoptionSource {
  readonly placeOf: PlaceOf;
  readonly metadata: MetadataLog;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/**
 * Appends the startup records, and with them topics for all folders that the metadata does not know. Throws KafkaError.
 */
export async function appendAdopting(
  start: readonly MetadataRecord[],
  parts: StartParts,
  known: KnownTopics,
): Promise<void> {
  const { clock, config, logger, members, metadata, placeOf, random } = parts;
  const image = afterwards(metadata.image, start);
  const { nodeId } = config;
  const unknown = members.flatMap((member) => unknownFolders(member, image));
  const folders = markTiered(members, unknown, config.isTiering);
  for (const folder of folders) holderOf(members, folder).directory.distrust(folder.topic, folder.partition);
  const adoption = planAdoption(
    { image, nodeId, newId: () => random.uuid(), known: (topic, folders) => known(parts, topic, folders) },
    folders,
  );
  const [first, ...more] = adoption.operations.map((records) => placeReplicas(records, image, nodeId, placeOf));
  const adopted = first === undefined ? [] : [producerIdsRecord(image, nodeId, clock.wallMs()), ...first];
  // These share a batch, because a start without the topics would set their folders aside.
  await metadata.append([...start, ...adopted]);
  for (const records of more) await metadata.append(records);
  logAdoption(adoption, logger);
}

/** Skips all producer ids that may have been used before the adoption. */
function producerIdsRecord(image: MetadataImage, nodeId: number, nowMs: TimestampMs): MetadataRecord {
  const nextProducerId = Math.max(image.nextProducerId, producerIdFloor(nowMs));
  const brokerEpoch = image.brokers.get(nodeId)?.epoch ?? -1;
  return { kind: "producerIds", version: 0, value: { brokerId: nodeId, brokerEpoch, nextProducerId } };
}

/** Logs what was adopted, what was not, and what the operator must do. */
function logAdoption({ adopted, left }: Adoption, logger: Logger): void {
  for (const { missing, name, partitionCount } of adopted.slice(0, TOPICS_LOGGED_MAX)) {
    const fields = { topic: name, partitions: partitionCount };
    // Most partitions of internal topics never hold a record.
    if (missing.length === 0 || isInternalTopic(name)) logger.info("topic adopted from directories", fields);
    else {
      const message = "topic adopted from directories: partitions without one start empty";
      logger.warn(message, { ...fields, without: ranges(missing) });
    }
  }
  for (const { folder, reason } of left.slice(0, TOPICS_LOGGED_MAX)) {
    const name = partitionDirectoryName(folder.topic, folder.partition);
    logger.warn("a directory is not adopted, and is set aside", { folder: name, reason });
  }
  if (adopted.length === 0) return;
  const count = adopted.reduce((sum, { partitionCount }) => sum + partitionCount, 0);
  logger.warn(NOT_BROUGHT_BACK, { topics: adopted.length, partitions: count });
}

const NOT_BROUGHT_BACK =
  "topics were adopted from directories, which have no trace of topics and last partitions " +
  "that never held a record, of configs (of topics, brokers, groups, client metrics), quotas, ACLs and " +
  "SCRAM credentials: set them again. Until then these topics keep all records (retention.ms=-1). Leave " +
  "out --adopt from now on";

/** Formats sorted numbers like "1-3,7". */
function ranges(numbers: readonly number[]): string {
  const parts: string[] = [];
  for (let at = 0; at < numbers.length; at++) {
    const first = numbers[at]!;
    while (numbers[at + 1] === numbers[at]! + 1) at++;
    parts.push(first === numbers[at] ? String(first) : `${first}-${numbers[at]}`);
  }
  return parts.join(",");
}
