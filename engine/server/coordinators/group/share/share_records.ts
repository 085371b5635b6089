import { assert } from "../../../../core/base/assert.ts";
import type { Uuid } from "../../../../core/base/uuid.ts";
import type { StateRecord } from "../../runtime/state_machine.ts";
import * as declared from "../../../../core/wire/records/share_group_records.ts";
import { listPartitions } from "../consumer/partitions.ts";
import type { Partitions } from "../consumer/partitions.ts";
import type { MetadataHash } from "../consumer/metadata_hash.ts";
import type { MemberKey } from "../consumer/records.ts";
import { groupRecord } from "../group_records.ts";
import type { ShareMember } from "./share_member.ts";

/** Partitions of one topic, which is named for people. */
export interface NamedPartitions {
  readonly name: string;
  readonly partitions: ReadonlySet<number>;
}

/** Which partitions of a share group have a state in `__share_group_state`. By topic id. */
export interface PartitionStates {
  readonly initializing: ReadonlyMap<Uuid, NamedPartitions>;
  readonly initialized: ReadonlyMap<Uuid, NamedPartitions>;
  /** Topic names. */
  readonly deleting: ReadonlyMap<Uuid, string>;
}

const HASH_BYTES = 8;
/** Behind the hash: that there are no tagged fields. */
const TAGS_BYTES = 1;

export function groupEpochRecord(groupId: string, epoch: number, hash: MetadataHash): StateRecord {
  const { shareGroupMetadataKey: key, shareGroupMetadataValue: message } = declared;
  const record = groupRecord(key, { groupId }, message, { epoch, metadataHash: 0 });
  // A hash uses all its 64 bits, which a number cannot carry: they are put in afterwards.
  const value = record.value!;
  const view = new DataView(value.buffer, value.byteOffset, value.byteLength);
  const at = value.length - TAGS_BYTES - HASH_BYTES;
  assert(view.getInt32(at) === 0 && view.getInt32(at + 4) === 0, "the hash is not what comes last", at);
  view.setInt32(at, Number(hash >> 32n));
  view.setUint32(at + 4, Number(hash & 0xffff_ffffn));
  return record;
}

export function groupEpochTombstone(groupId: string): StateRecord {
  return groupRecord(declared.shareGroupMetadataKey, { groupId }, declared.shareGroupMetadataValue, null);
}

export function memberRecord(groupId: string, member: ShareMember): StateRecord {
  const { clientHost, clientId, memberId, rackId, topicNames } = member;
  return groupRecord(
    declared.shareGroupMemberMetadataKey,
    { groupId, memberId },
    declared.shareGroupMemberMetadataValue,
    { rackId, clientId, clientHost, subscribedTopicNames: [...topicNames].sort() },
  );
}

export function memberTombstone(key: MemberKey): StateRecord {
  return groupRecord(declared.shareGroupMemberMetadataKey, key, declared.shareGroupMemberMetadataValue, null);
}

export function targetEpochRecord(groupId: string, assignmentEpoch: number, nowMs: number): StateRecord {
  return groupRecord(
    declared.shareGroupTargetAssignmentMetadataKey,
    { groupId },
    declared.shareGroupTargetAssignmentMetadataValue,
    { assignmentEpoch, assignmentTimestamp: nowMs },
  );
}

export function targetEpochTombstone(groupId: string): StateRecord {
  const { shareGroupTargetAssignmentMetadataValue: value } = declared;
  return groupRecord(declared.shareGroupTargetAssignmentMetadataKey, { groupId }, value, null);
}

export function targetRecord(key: MemberKey, target: Partitions): StateRecord {
  return groupRecord(
    declared.shareGroupTargetAssignmentMemberKey,
    key,
    declared.shareGroupTargetAssignmentMemberValue,
    { topicPartitions: entriesOf(target) },
  );
}

export function targetTombstone(key: MemberKey): StateRecord {
  const { shareGroupTargetAssignmentMemberKey, shareGroupTargetAssignmentMemberValue } = declared;
  return groupRecord(shareGroupTargetAssignmentMemberKey, key, shareGroupTargetAssignmentMemberValue, null);
}

export function currentRecord(groupId: string, member: ShareMember): StateRecord {
  const { assigned, epoch, memberId, previousEpoch, state } = member;
  return groupRecord(
    declared.shareGroupCurrentMemberAssignmentKey,
    { groupId, memberId },
    declared.shareGroupCurrentMemberAssignmentValue,
    {
      memberEpoch: epoch,
      previousMemberEpoch: previousEpoch,
      state,
      assignedPartitions: entriesOf(assigned),
    },
  );
}

export function currentTombstone(key: MemberKey): StateRecord {
  const { shareGroupCurrentMemberAssignmentKey, shareGroupCurrentMemberAssignmentValue } = declared;
  return groupRecord(shareGroupCurrentMemberAssignmentKey, key, shareGroupCurrentMemberAssignmentValue, null);
}

export function statesRecord(groupId: string, states: PartitionStates): StateRecord {
  return groupRecord(
    declared.shareGroupStatePartitionMetadataKey,
    { groupId },
    declared.shareGroupStatePartitionMetadataValue,
    {
      initializingTopics: namedEntriesOf(states.initializing),
      initializedTopics: namedEntriesOf(states.initialized),
      deletingTopics: [...states.deleting].map(([topicId, topicName]) => ({ topicId, topicName })),
    },
  );
}

export function statesTombstone(groupId: string): StateRecord {
  const { shareGroupStatePartitionMetadataKey: key, shareGroupStatePartitionMetadataValue: value } = declared;
  return groupRecord(key, { groupId }, value, null);
}

function entriesOf(partitions: Partitions): { topicId: Uuid; partitions: number[] }[] {
  return listPartitions(partitions).map((topic) => ({ ...topic, partitions: [...topic.partitions] }));
}

function namedEntriesOf(topics: ReadonlyMap<Uuid, NamedPartitions>) {
  return [...topics].map(([topicId, { name, partitions }]) => ({
    topicId,
    topicName: name,
    partitions: [...partitions].sort((one, other) => one - other),
  }));
}
