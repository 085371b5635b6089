import type { Uuid } from "../../../core/base/uuid.ts";
import { METADATA_RECORDS_PER_OPERATION_MAX, PARTITIONS_PER_REQUEST_MAX } from "../../../core/model/limits.ts";
import type { LeaderEpoch } from "../../../core/model/offsets.ts";
import { topicNameInvalidReason } from "../../../core/model/topic_name.ts";
import type { MetadataImage } from "../image.ts";
import { partitionRecord } from "../image_records.ts";
import { newPartition } from "./placement.ts";
import type { MetadataRecord } from "../records.ts";
import { topicConfigRecord } from "../configs/topic_configs.ts";
import { RECOVERY_EPOCHS } from "../configs/tiered_topics.ts";

/** A partition directory that is on disk but not in the metadata. */
export interface FoundFolder {
  readonly topic: string;
  readonly partition: number;
  /** Null: `partition.metadata` is missing or damaged. */
  readonly topicId: Uuid | null;
  /** The latest leader epoch in the log; -1 if unknown. */
  readonly leaderEpoch: LeaderEpoch;
  /** Its log was compacted. */
  readonly isCompacted: boolean;
  /** The topic's minimum partition count if it has remote segments; otherwise absent or 0. */
  readonly tieredPartitions?: number;
}

/** What is known of some topics beyond their folders. */
export interface KnownTopic {
  readonly configs: readonly { readonly name: string; readonly value: string }[];
  readonly partitionCount: number;
}

export interface AdoptionContext {
  /** Includes this node's registration. */
  readonly image: MetadataImage;
  readonly nodeId: number;
  newId(): Uuid;
  /** Returns null if the folders are the only source of information. */
  known(topic: string, folders: readonly FoundFolder[]): KnownTopic | null;
}

export interface AdoptedTopic {
  readonly name: string;
  readonly partitionCount: number;
  /** Partitions below the count that have no folder: they begin empty. */
  readonly missing: readonly number[];
  readonly isCompacted: boolean;
}

export interface Adoption {
  /** Each list fits in one operation, with space for a few more records. */
  readonly operations: readonly (readonly MetadataRecord[])[];
  readonly adopted: readonly AdoptedTopic[];
  /** The folders that are not adopted, and why. */
  readonly left: readonly { readonly folder: FoundFolder; readonly reason: string }[];
}

/**
 * Recreates topics from folders that are missing from the metadata, with their names, ids and partitions. Their configs
 * are lost, so no record may expire until an operator sets the retention.
 */
export function planAdoption(context: AdoptionContext, folders: Iterable<FoundFolder>): Adoption {
  const byTopic = Map.groupBy(folders, ({ topic }) => topic);
  const operations: MetadataRecord[][] = [];
  const adopted: AdoptedTopic[] = [];
  const left: { folder: FoundFolder; reason: string }[] = [];
  const takenIds = new Set<Uuid>();
  for (const [name, all] of [...byTopic].sort(([one], [other]) => (one < other ? -1 : 1))) {
    const topicId = idOf(context, all);
    const isOwn = (folder: FoundFolder) => folder.topicId === null || folder.topicId === topicId;
    const own = all.filter(isOwn);
    const reason = refusal(context, name, topicId, own, takenIds);
    for (const folder of all) {
      if (reason !== null || !isOwn(folder)) left.push({ folder, reason: reason ?? OTHER_TOPIC });
    }
    if (reason !== null) continue;
    takenIds.add(topicId);
    const { records, topic } = planTopic(context, name, topicId, own);
    adopted.push(topic);
    const last = operations.at(-1);
    const fits = last !== undefined && last.length + records.length <= ADOPTED_RECORDS_MAX;
    if (fits) last.push(...records);
    else operations.push(records);
  }
  return { operations, adopted, left };
}

const OTHER_TOPIC = "it belongs to a deleted topic of the same name";

/** The topic id in the metadata, else the one that most folders have, else a new one. */
function idOf({ image, newId }: AdoptionContext, folders: readonly FoundFolder[]): Uuid {
  const known = image.topic(folders[0]!.topic);
  if (known !== undefined) return known.id;
  const ids = Map.groupBy(
    folders.filter(({ topicId }) => topicId !== null),
    ({ topicId }) => topicId!,
  );
  const [most] = [...ids].sort(([, some], [, others]) => others.length - some.length);
  return most?.[0] ?? newId();
}

function refusal(
  { image }: AdoptionContext,
  name: string,
  topicId: Uuid,
  folders: readonly FoundFolder[],
  takenIds: ReadonlySet<Uuid>,
): string | null {
  if (folders.length === 0) return OTHER_TOPIC;
  const invalid = topicNameInvalidReason(name);
  if (invalid !== null) return `no topic can have this name: ${invalid}`;
  const sameId = image.topicById(topicId);
  if (takenIds.has(topicId) || (sameId !== undefined && sameId.name !== name)) {
    return `partition.metadata in it is of another topic, ${topicId}: delete that file if it is a copy`;
  }
  if (highest(folders) >= PARTITIONS_PER_REQUEST_MAX) {
    return `a topic cannot be made with more than ${PARTITIONS_PER_REQUEST_MAX} partitions`;
  }
  return null;
}

function planTopic(
  context: AdoptionContext,
  name: string,
  topicId: Uuid,
  folders: readonly FoundFolder[],
): { readonly records: MetadataRecord[]; readonly topic: AdoptedTopic } {
  const { image, nodeId } = context;
  const before = image.topic(name);
  const known = context.known(name, folders);
  const isCompacted = folders.some((folder) => folder.isCompacted);
  const tieredCount = folders.reduce((most, { tieredPartitions = 0 }) => Math.max(most, tieredPartitions), 0);
  const isTiered = tieredCount > 0;
  const guessed = isTiered ? TIERED : isCompacted ? COMPACTED : KEPT;
  const partitionCount = Math.max(highest(folders) + 1, known?.partitionCount ?? 0, tieredCount);
  const epochs = new Map(folders.map(({ leaderEpoch, partition }) => [partition, leaderEpoch]));
  const records: MetadataRecord[] = [];
  if (before === undefined) {
    records.push({ kind: "topic", version: 0, value: { name, topicId } });
    for (const { name: config, value } of known?.configs ?? guessed) {
      records.push(topicConfigRecord(name, topicId, config, value));
    }
  }
  const missing: number[] = [];
  for (let index = before?.partitions.length ?? 0; index < partitionCount; index++) {
    const epoch = epochs.get(index);
    if (epoch === undefined) missing.push(index);
    // The epoch must exceed every epoch known to clients or stored in files.
    const leaderEpoch = ((epoch ?? (isTiered ? RECOVERY_EPOCHS : -1)) + 1) as LeaderEpoch;
    const partition = { ...newPartition(image, [nodeId]), leaderEpoch };
    records.push(partitionRecord(topicId, index, partition, image.metadataVersion));
  }
  return { records, topic: { name, partitionCount, missing, isCompacted } };
}

function highest(folders: readonly FoundFolder[]): number {
  return folders.reduce((most, { partition }) => Math.max(most, partition), -1);
}

/** Half the limit, because one topic's partitions may take the other half of an operation. */
const ADOPTED_RECORDS_MAX = METADATA_RECORDS_PER_OPERATION_MAX / 2;

/** Retention by age or size could delete records that were meant to be kept. */
const KEPT: KnownTopic["configs"] = [
  { name: "cleanup.policy", value: "delete" },
  { name: "retention.bytes", value: "-1" },
  { name: "retention.ms", value: "-1" },
];

/** As a plain topic it would start at its first local record, and the earlier ones would count as deleted. */
const TIERED: KnownTopic["configs"] = [...KEPT, { name: "remote.storage.enable", value: "true" }];

const COMPACTED: KnownTopic["configs"] = [{ name: "cleanup.policy", value: "compact" }];
