import type { StateRecord } from "../../runtime/state_machine.ts";
import * as declared from "../../../../core/wire/records/streams_group_records.ts";
import type { MetadataHash } from "../consumer/metadata_hash.ts";
import type { OwnedPartitions } from "../consumer/partitions.ts";
import type { MemberKey } from "../consumer/records.ts";
import { groupRecord } from "../group_records.ts";
import type { GroupRecordValue } from "../group_records.ts";
import type { StreamsMember } from "./streams_member.ts";
import { listTasks } from "./tasks.ts";
import type { TasksByKind } from "./tasks.ts";
import type { Topology } from "./topology.ts";

type OwnedEntries = GroupRecordValue<"streamsCurrentMember">["activeTasks"];

/** The contents of a StreamsGroupMetadata record. */
export interface GroupEpoch {
  readonly epoch: number;
  readonly metadataHash: MetadataHash;
  /** The epoch of the topology whose topics passed validation, or -1. */
  readonly validatedTopologyEpoch: number;
  /** The assignor's configs. A change triggers a new assignment. */
  readonly assignmentConfigs: ReadonlyMap<string, string>;
  readonly descriptionEpochs: DescriptionEpochs;
}

/** The state of Kafka's topology description plugin (KIP-1331). It is only preserved, for a Kafka that takes over. */
export interface DescriptionEpochs {
  readonly storedDescriptionTopologyEpoch: number;
  readonly failedDescriptionTopologyEpoch: number;
}

/** The hash follows the record version and the epoch. */
const HASH_AT = 2 + 4;

export function groupEpochRecord(groupId: string, group: GroupEpoch): StateRecord {
  const record = groupRecord(declared.streamsGroupMetadataKey, { groupId }, declared.streamsGroupMetadataValue, {
    epoch: group.epoch,
    metadataHash: 0,
    validatedTopologyEpoch: group.validatedTopologyEpoch,
    lastAssignmentConfigs: keyValues(group.assignmentConfigs),
    ...group.descriptionEpochs,
  });
  // The hash uses all 64 bits, which a JavaScript number cannot represent.
  const { buffer, byteLength, byteOffset } = record.value!;
  new DataView(buffer, byteOffset, byteLength).setBigInt64(HASH_AT, group.metadataHash);
  return record;
}

export function topologyRecord(groupId: string, topology: Topology): StateRecord {
  return groupRecord(declared.streamsGroupTopologyKey, { groupId }, declared.streamsGroupTopologyValue, topology);
}

export function memberRecord(groupId: string, member: StreamsMember): StateRecord {
  const { clientHost, clientId, clientTags, instanceId, memberId, processId, rackId } = member;
  const { rebalanceTimeoutMs, topologyEpoch, userEndpoint } = member;
  return groupRecord(
    declared.streamsGroupMemberMetadataKey,
    { groupId, memberId },
    declared.streamsGroupMemberMetadataValue,
    {
      instanceId,
      rackId,
      clientId,
      clientHost,
      rebalanceTimeoutMs,
      topologyEpoch,
      processId,
      userEndpoint,
      clientTags: keyValues(clientTags),
    },
  );
}

export function targetEpochRecord(groupId: string, epoch: number, timestampMs: number): StateRecord {
  return groupRecord(
    declared.streamsGroupTargetAssignmentMetadataKey,
    { groupId },
    declared.streamsGroupTargetAssignmentMetadataValue,
    { assignmentEpoch: epoch, assignmentTimestamp: timestampMs },
  );
}

export function targetRecord(key: MemberKey, { active, standby, warmup }: TasksByKind): StateRecord {
  return groupRecord(
    declared.streamsGroupTargetAssignmentMemberKey,
    key,
    declared.streamsGroupTargetAssignmentMemberValue,
    { activeTasks: listTasks(active), standbyTasks: listTasks(standby), warmupTasks: listTasks(warmup) },
  );
}

export function currentRecord(groupId: string, member: StreamsMember): StateRecord {
  const { assigned, epoch, memberId, previousEpoch, revoking, state } = member;
  return groupRecord(
    declared.streamsGroupCurrentMemberAssignmentKey,
    { groupId, memberId },
    declared.streamsGroupCurrentMemberAssignmentValue,
    {
      memberEpoch: epoch,
      previousMemberEpoch: previousEpoch,
      state,
      activeTasks: ownedEntries(assigned.active),
      standbyTasks: listTasks(assigned.standby),
      warmupTasks: listTasks(assigned.warmup),
      activeTasksPendingRevocation: ownedEntries(revoking.active),
      standbyTasksPendingRevocation: listTasks(revoking.standby),
      warmupTasksPendingRevocation: listTasks(revoking.warmup),
    },
  );
}

/** Deletes a member. Its metadata goes last, because a member with an assignment must have metadata. */
export function memberTombstones(key: MemberKey): StateRecord[] {
  return [currentTombstone(key), targetTombstone(key), memberTombstone(key)];
}

/** Deletes all records of a group, in the order that Kafka requires. */
export function groupTombstones(groupId: string, memberIds: Iterable<string>): StateRecord[] {
  const keys = [...memberIds].map((memberId) => ({ groupId, memberId }));
  return [
    ...keys.map(currentTombstone),
    ...keys.map(targetTombstone),
    groupRecord(
      declared.streamsGroupTargetAssignmentMetadataKey,
      { groupId },
      declared.streamsGroupTargetAssignmentMetadataValue,
      null,
    ),
    ...keys.map(memberTombstone),
    groupRecord(declared.streamsGroupMetadataKey, { groupId }, declared.streamsGroupMetadataValue, null),
    groupRecord(declared.streamsGroupTopologyKey, { groupId }, declared.streamsGroupTopologyValue, null),
  ];
}

function memberTombstone(key: MemberKey): StateRecord {
  return groupRecord(declared.streamsGroupMemberMetadataKey, key, declared.streamsGroupMemberMetadataValue, null);
}

function targetTombstone(key: MemberKey): StateRecord {
  return groupRecord(
    declared.streamsGroupTargetAssignmentMemberKey,
    key,
    declared.streamsGroupTargetAssignmentMemberValue,
    null,
  );
}

function currentTombstone(key: MemberKey): StateRecord {
  return groupRecord(
    declared.streamsGroupCurrentMemberAssignmentKey,
    key,
    declared.streamsGroupCurrentMemberAssignmentValue,
    null,
  );
}

function ownedEntries(owned: OwnedPartitions<string>): OwnedEntries {
  return listTasks(owned).map(({ partitions, subtopologyId }) => {
    const epochs = owned.get(subtopologyId)!;
    const assignmentEpochs = partitions.map((partition) => epochs.get(partition)!);
    return { subtopologyId, partitions, assignmentEpochs };
  });
}

/** Returns the entries sorted by key. */
export function keyValues(texts: ReadonlyMap<string, string>): { key: string; value: string }[] {
  return [...texts].sort(([one], [other]) => (one < other ? -1 : 1)).map(([key, value]) => ({ key, value }));
}
