import type { Uuid } from "../../../../core/base/uuid.ts";
import { partitionsFrom } from "../consumer/partitions.ts";
import type { GroupRecordValue, ShareGroupRecord } from "../group_records.ts";
import type { ShareGroup } from "./share_group.ts";
import { newShareMember } from "./share_member.ts";
import type { NamedPartitions, PartitionStates } from "./share_records.ts";

/**
 * Applies one record to its group. The tombstone of the group itself is the caller's affair. A compacted log
 * may hold tombstones of what is not there any more, and show parts of a member in any order.
 */
export function applyShareRecord(group: ShareGroup, record: ShareGroupRecord): void {
  switch (record.kind) {
    case "shareGroup":
      if (record.value !== null) group.setEpoch(record.value.epoch, record.value.metadataHash);
      return;
    case "shareMember": {
      const { key: { memberId }, value } = record;
      if (value === null) return group.removeMember(memberId);
      const { clientHost, clientId, rackId, subscribedTopicNames } = value;
      const known = group.member(memberId) ?? newShareMember(memberId);
      const topicNames = new Set(subscribedTopicNames);
      return group.putMember({ ...known, rackId, clientId, clientHost, topicNames });
    }
    case "shareTarget": {
      const { value } = record;
      if (value === null) return group.clearTargetEpoch();
      return group.setTargetEpoch(value.assignmentEpoch, value.assignmentTimestamp);
    }
    case "shareTargetMember": {
      const target = record.value === null ? null : partitionsFrom(record.value.topicPartitions);
      return group.setTarget(record.key.memberId, target);
    }
    case "shareCurrentMember": {
      const { key: { memberId }, value } = record;
      if (value === null) return group.clearAssignment(memberId);
      return group.putMember({
        ...(group.member(memberId) ?? newShareMember(memberId)),
        epoch: value.memberEpoch,
        previousEpoch: value.previousMemberEpoch,
        state: value.state,
        assigned: partitionsFrom(value.assignedPartitions),
      });
    }
    case "sharePartitions":
      return group.setStates(record.value === null ? null : statesFrom(record.value));
  }
}

function statesFrom(value: GroupRecordValue<"sharePartitions">): PartitionStates {
  return {
    initializing: namedFrom(value.initializingTopics),
    initialized: namedFrom(value.initializedTopics),
    deleting: new Map(value.deletingTopics.map(({ topicId, topicName }) => [topicId, topicName])),
  };
}

function namedFrom(
  topics: GroupRecordValue<"sharePartitions">["initializedTopics"],
): ReadonlyMap<Uuid, NamedPartitions> {
  return new Map(topics.map(({ partitions, topicId, topicName }) =>
    [topicId, { name: topicName, partitions: new Set(partitions) }]
  ));
}
