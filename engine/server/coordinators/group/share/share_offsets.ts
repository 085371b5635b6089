import type { Uuid } from "../../../../core/base/uuid.ts";
import { ZERO_UUID } from "../../../../core/base/uuid.ts";
import type { MetadataImage } from "../../../../cluster/metadata/image.ts";
import type { PartitionEnds } from "../../../../cluster/store/partition_ends.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { KafkaError } from "../../../../core/model/errors.ts";
import type { Offset } from "../../../../core/model/offsets.ts";
import { queueOf } from "../../../../core/model/queue_names.ts";
import { ShareGroup } from "./share_group.ts";
import type { ShareGroups } from "./share_groups.ts";
import type { NamedPartitions } from "./share_records.ts";
import { isStateRefusal } from "./share_states.ts";
import type { ShareStates, StateKey, StateRefusal, StateSummary } from "./share_states.ts";

/** How far a share group is in one partition. -1: not known, or not begun. */
export interface SharePartitionOffset {
  readonly partitionIndex: number;
  readonly startOffset: number;
  readonly leaderEpoch: number;
  /** Records that are still to be delivered. */
  readonly lag: number;
  readonly errorCode: ErrorCode;
  readonly errorMessage: string | null;
}

export interface ShareTopicOffsets {
  readonly topicName: string;
  readonly topicId: Uuid;
  readonly partitions: readonly SharePartitionOffset[];
}

export interface AskedOffsets {
  readonly topicName: string;
  readonly partitions: readonly number[];
}

export interface NewOffsets {
  readonly topicName: string;
  readonly partitions: readonly { readonly partitionIndex: number; readonly startOffset: number }[];
}

export interface AlteredTopic {
  readonly topicName: string;
  readonly topicId: Uuid;
  readonly partitions: readonly {
    readonly partitionIndex: number;
    readonly errorCode: ErrorCode;
    readonly errorMessage: string | null;
  }[];
}

export interface DeletedTopicOffsets {
  readonly topicName: string;
  readonly topicId: Uuid;
  readonly errorCode: ErrorCode;
  readonly errorMessage: string | null;
}

const UNKNOWN = -1;

/** What the share coordinator stores of those partitions. A topic that does not exist has no offsets. */
export async function describeShareOffsets(
  groupId: string,
  asked: readonly AskedOffsets[],
  image: MetadataImage,
  states: ShareStates,
  ends: PartitionEnds,
): Promise<ShareTopicOffsets[]> {
  for (const { partitions, topicName } of asked) ends.want(topicName, partitions);
  const summaries = await Promise.all(asked.map(({ partitions, topicName }) => {
    const topicId = image.topic(topicName)?.id;
    return Promise.all(partitions.map(async (partition) => {
      const summary = topicId === undefined ? null : await states.readSummary({ groupId, topicId, partition });
      return isStateRefusal(summary) ? null : summary;
    }));
  }));
  // The ends are read last, so that the group's progress cannot have passed them.
  await ends.ask();
  return asked.map(({ partitions, topicName }, topicAt) => ({
    topicName,
    topicId: image.topic(topicName)?.id ?? ZERO_UUID,
    partitions: partitions.map((index, at) => {
      const latest = ends.knownOf(topicName)[index] ?? ends.ofReplica(topicName, index) ?? null;
      return offsetOf(index, summaries[topicAt]![at]!, latest);
    }),
  }));
}

/** What a group has begun to read. */
export function initializedOffsets({ states }: ShareGroup, image: MetadataImage): AskedOffsets[] {
  return [...states.initialized].flatMap(([topicId, { partitions }]) => {
    const topicName = image.topicById(topicId)?.name;
    return topicName === undefined ? [] : [{ topicName, partitions: [...partitions] }];
  });
}

function offsetOf(
  partitionIndex: number,
  summary: StateSummary | null,
  latest: number | null,
): SharePartitionOffset {
  const { deliveryCompleteCount, leaderEpoch, startOffset } = summary ?? NOTHING_STORED;
  const isKnown = latest !== null && startOffset !== UNKNOWN && deliveryCompleteCount !== UNKNOWN;
  return {
    partitionIndex,
    startOffset,
    leaderEpoch,
    lag: isKnown ? latest - startOffset - deliveryCompleteCount : UNKNOWN,
    errorCode: ErrorCode.NONE,
    errorMessage: null,
  };
}

const NOTHING_STORED: StateSummary = { startOffset: UNKNOWN, deliveryCompleteCount: UNKNOWN, leaderEpoch: 0 };

/** Only its share group knows which jobs of a queue are finished, so that state lasts as long as the jobs. */
export function queueRefusal(groupId: string, image: MetadataImage): KafkaError | null {
  if (queueOf(groupId) === null || image.topic(groupId) === undefined) return null;
  const harm = "This group records which jobs of a queue are finished, so changing it would lose or repeat jobs.";
  const advice = "Add a job to run it again. To delete the group, first delete the queue with db.deleteQueue.";
  return new KafkaError(ErrorCode.POLICY_VIOLATION, `${harm} ${advice}`);
}

/**
 * Moves an empty group, which is made where there is none, to other offsets. Rejects with NON_EMPTY_GROUP, or
 * GROUP_ID_NOT_FOUND for a group of another protocol.
 */
export async function alterShareOffsets(
  groups: ShareGroups,
  groupId: string,
  isThere: boolean,
  asked: readonly NewOffsets[],
  image: MetadataImage,
): Promise<AlteredTopic[]> {
  const group = isThere ? groups.get(groupId) : new ShareGroup(groupId);
  if (!group.isEmpty) throw new KafkaError(ErrorCode.NON_EMPTY_GROUP, "The group is not empty.");
  const topics = new Map<Uuid, NamedPartitions>();
  const starts: { key: StateKey; startOffset: Offset }[] = [];
  for (const { partitions, topicName } of asked) {
    const topic = image.topic(topicName);
    if (topic === undefined) continue;
    const existing = partitions.filter((one) => topic.partitions[one.partitionIndex] !== undefined);
    const indexes = new Set(existing.map(({ partitionIndex }) => partitionIndex));
    if (indexes.size > 0) topics.set(topic.id, { name: topicName, partitions: indexes });
    for (const { partitionIndex: partition, startOffset } of existing) {
      starts.push({ key: { groupId, topicId: topic.id, partition }, startOffset: startOffset as Offset });
    }
  }
  const refusals = starts.length === 0 ? [] : await groups.initialize(group, topics, starts);
  const outcomes = new Map(starts.map(({ key: { partition, topicId } }, index) =>
    [`${topicId}:${partition}`, refusals[index]!]
  ));
  return asked.map(({ partitions, topicName }) => {
    const topicId = image.topic(topicName)?.id ?? ZERO_UUID;
    return {
      topicName,
      topicId,
      partitions: partitions.map(({ partitionIndex }) => {
        const refusal = outcomes.get(`${topicId}:${partitionIndex}`);
        return { partitionIndex, ...codeOf(refusal === undefined ? NOT_THERE : refusal) };
      }),
    };
  });
}

/** Forgets where an empty group is in those topics. Rejects as `alterShareOffsets` does. */
export async function deleteShareOffsets(
  groups: ShareGroups,
  groupId: string,
  topicNames: readonly string[],
  image: MetadataImage,
): Promise<DeletedTopicOffsets[]> {
  const group = groups.get(groupId);
  if (!group.isEmpty) throw new KafkaError(ErrorCode.NON_EMPTY_GROUP, "The group is not empty.");
  const doomed = new Map<Uuid, NamedPartitions>();
  for (const name of topicNames) {
    const topic = image.topic(name);
    if (topic === undefined) continue;
    const initialized = group.states.initialized.get(topic.id);
    if (initialized !== undefined) doomed.set(topic.id, initialized);
    else if (group.states.deleting.has(topic.id)) {
      doomed.set(topic.id, { name, partitions: new Set(topic.partitions.keys()) });
    }
  }
  const refused = doomed.size === 0 ? NONE_REFUSED : await groups.deleteStates(group, doomed);
  return topicNames.map((topicName) => {
    const topicId = image.topic(topicName)?.id;
    if (topicId === undefined) return { topicName, topicId: ZERO_UUID, ...codeOf(NOT_THERE) };
    if (!doomed.has(topicId)) return { topicName, topicId: ZERO_UUID, ...codeOf(NOTHING_THERE) };
    return { topicName, topicId, ...codeOf(refused.get(topicId) ?? null) };
  });
}

const NONE_REFUSED: ReadonlyMap<Uuid, StateRefusal> = new Map();
const NOT_THERE: StateRefusal = {
  errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  message: "This server does not host this topic-partition.",
};
const NOTHING_THERE: StateRefusal = { ...NOT_THERE, message: "There is no offset information to delete." };

function codeOf(refusal: StateRefusal | null): { errorCode: ErrorCode; errorMessage: string | null } {
  return { errorCode: refusal?.errorCode ?? ErrorCode.NONE, errorMessage: refusal?.message ?? null };
}
