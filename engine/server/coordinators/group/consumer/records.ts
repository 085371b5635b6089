import { assert } from "../../../../core/base/assert.ts";
import type { StateRecord } from "../../runtime/state_machine.ts";
import * as declared from "../../../../core/wire/records/group_records.ts";
import { groupRecord } from "../group_records.ts";
import type { GroupRecordValue } from "../group_records.ts";
import type { ConsumerMember } from "./member.ts";
import type { MetadataHash } from "./metadata_hash.ts";
import { NO_HASH } from "./metadata_hash.ts";
import { addOwned, listPartitions } from "./partitions.ts";
import type { MutableOwned, OwnedPartitions, Partitions } from "./partitions.ts";

/** The topics that a pattern matches. */
export interface ResolvedRegex {
  readonly topics: ReadonlySet<string>;
  /** Of the metadata image that was looked at. */
  readonly version: number;
  readonly timestampMs: number;
}

type OwnedEntries = GroupRecordValue<"consumerCurrentMember">["assignedPartitions"];

/** Member and group id make up most keys. */
export interface MemberKey {
  readonly groupId: string;
  readonly memberId: string;
}

export function groupEpochRecord(groupId: string, epoch: number, hash: MetadataHash): StateRecord {
  const placeholder = hash === NO_HASH ? 0 : 1;
  const record = groupRecord(
    declared.consumerGroupMetadataKey,
    { groupId },
    declared.consumerGroupMetadataValue,
    { epoch, metadataHash: placeholder },
  );
  return hash === NO_HASH ? record : { key: record.key, value: withLastInt64(record.value!, hash) };
}

/** A hash uses all its 64 bits, which a number cannot carry: they are put in afterwards. */
function withLastInt64(value: Uint8Array, last: bigint): Uint8Array {
  const view = new DataView(value.buffer, value.byteOffset, value.byteLength);
  const at = value.length - 8;
  assert(view.getInt32(at) === 0 && view.getInt32(at + 4) === 1, "the hash is not what comes last", at);
  view.setInt32(at, Number(last >> 32n));
  view.setUint32(at + 4, Number(last & 0xffff_ffffn));
  return value;
}

export function groupEpochTombstone(groupId: string): StateRecord {
  const { consumerGroupMetadataKey: key, consumerGroupMetadataValue: value } = declared;
  return groupRecord(key, { groupId }, value, null);
}

/** Of a record type that releases before 4.1 wrote. */
export function partitionMetadataTombstone(groupId: string): StateRecord {
  const { consumerGroupPartitionMetadataKey: key, consumerGroupPartitionMetadataValue: value } = declared;
  return groupRecord(key, { groupId }, value, null);
}

export function memberRecord(groupId: string, member: ConsumerMember): StateRecord {
  return groupRecord(
    declared.consumerGroupMemberMetadataKey,
    { groupId, memberId: member.memberId },
    declared.consumerGroupMemberMetadataValue,
    {
      instanceId: member.instanceId,
      rackId: member.rackId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      subscribedTopicNames: [...member.topicNames].sort(),
      subscribedTopicRegex: member.topicRegex,
      rebalanceTimeoutMs: member.rebalanceTimeoutMs,
      serverAssignor: member.assignor,
      classicMemberMetadata: member.classic === null ? null : {
        sessionTimeoutMs: member.classic.sessionTimeoutMs,
        supportedProtocols: member.classic.protocols.map(({ name, metadata }) => ({ name, metadata })),
      },
    },
  );
}

export function memberTombstone(key: MemberKey): StateRecord {
  return groupRecord(
    declared.consumerGroupMemberMetadataKey,
    key,
    declared.consumerGroupMemberMetadataValue,
    null,
  );
}

export function targetEpochRecord(
  groupId: string,
  assignmentEpoch: number,
  timestampMs: number,
): StateRecord {
  return groupRecord(
    declared.consumerGroupTargetAssignmentMetadataKey,
    { groupId },
    declared.consumerGroupTargetAssignmentMetadataValue,
    { assignmentEpoch, assignmentTimestamp: timestampMs },
  );
}

export function targetEpochTombstone(groupId: string): StateRecord {
  return groupRecord(
    declared.consumerGroupTargetAssignmentMetadataKey,
    { groupId },
    declared.consumerGroupTargetAssignmentMetadataValue,
    null,
  );
}

export function targetRecord(key: MemberKey, target: Partitions): StateRecord {
  return groupRecord(
    declared.consumerGroupTargetAssignmentMemberKey,
    key,
    declared.consumerGroupTargetAssignmentMemberValue,
    { topicPartitions: listPartitions(target) },
  );
}

export function targetTombstone(key: MemberKey): StateRecord {
  return groupRecord(
    declared.consumerGroupTargetAssignmentMemberKey,
    key,
    declared.consumerGroupTargetAssignmentMemberValue,
    null,
  );
}

export function currentRecord(groupId: string, member: ConsumerMember): StateRecord {
  return groupRecord(
    declared.consumerGroupCurrentMemberAssignmentKey,
    { groupId, memberId: member.memberId },
    declared.consumerGroupCurrentMemberAssignmentValue,
    {
      memberEpoch: member.epoch,
      previousMemberEpoch: member.previousEpoch,
      state: member.state,
      assignedPartitions: ownedEntries(member.assigned),
      partitionsPendingRevocation: ownedEntries(member.revoking),
    },
  );
}

export function currentTombstone(key: MemberKey): StateRecord {
  return groupRecord(
    declared.consumerGroupCurrentMemberAssignmentKey,
    key,
    declared.consumerGroupCurrentMemberAssignmentValue,
    null,
  );
}

export function regexRecord(groupId: string, regex: string, resolved: ResolvedRegex): StateRecord {
  return groupRecord(
    declared.consumerGroupRegularExpressionKey,
    { groupId, regularExpression: regex },
    declared.consumerGroupRegularExpressionValue,
    { topics: [...resolved.topics].sort(), version: resolved.version, timestamp: resolved.timestampMs },
  );
}

export function regexTombstone(groupId: string, regex: string): StateRecord {
  return groupRecord(
    declared.consumerGroupRegularExpressionKey,
    { groupId, regularExpression: regex },
    declared.consumerGroupRegularExpressionValue,
    null,
  );
}

/** All of one member, in the order in which they must go: who owns something has a description. */
export function memberTombstones(key: MemberKey): StateRecord[] {
  return [currentTombstone(key), targetTombstone(key), memberTombstone(key)];
}

function ownedEntries(owned: OwnedPartitions): OwnedEntries {
  return listPartitions(owned).map(({ topicId, partitions }) => {
    const epochs = owned.get(topicId)!;
    const assignmentEpochs = partitions.map((partition) => epochs.get(partition)!);
    return { topicId, partitions: [...partitions], assignmentEpochs };
  });
}

/** Records of before 4.3 know no epoch of each partition: it counts as given in the member's epoch. */
export function ownedFrom(entries: OwnedEntries, memberEpoch: number): OwnedPartitions {
  const owned: MutableOwned = new Map();
  const fallback = Math.max(memberEpoch, 0);
  for (const { topicId, partitions, assignmentEpochs } of entries) {
    const epochs = assignmentEpochs?.length === partitions.length ? assignmentEpochs : null;
    for (const [index, partition] of partitions.entries()) {
      addOwned(owned, topicId, partition, epochs === null ? fallback : epochs[index]!);
    }
  }
  return owned;
}
