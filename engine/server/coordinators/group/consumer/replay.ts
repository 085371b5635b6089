import { ownProtocols } from "../classic/protocols.ts";
import type { ConsumerRecord } from "../group_records.ts";
import type { ConsumerGroup } from "./consumer_group.ts";
import { newMember } from "./member.ts";
import type { ConsumerMember } from "./member.ts";
import { partitionsFrom } from "./partitions.ts";
import { ownedFrom } from "./records.ts";

/**
 * Applies one record to its group. The tombstone of the group itself is the caller's affair. A compacted log
 * may hold tombstones of what is not there any more, and show parts of a member in any order.
 */
export function applyRecord(group: ConsumerGroup, record: ConsumerRecord): void {
  switch (record.kind) {
    case "consumerGroup":
      if (record.value !== null) group.setEpoch(record.value.epoch, record.value.metadataHash);
      return;
    case "consumerPartitions":
      return group.setHasPartitionMetadata(record.value !== null);
    case "consumerMember":
      return applyMember(group, record.key.memberId, record.value);
    case "consumerTarget": {
      const { value } = record;
      if (value === null) group.clearTargetEpoch();
      else group.setTargetEpoch(value.assignmentEpoch, value.assignmentTimestamp);
      return;
    }
    case "consumerTargetMember": {
      const target = record.value === null ? null : partitionsFrom(record.value.topicPartitions);
      return group.setTarget(record.key.memberId, target);
    }
    case "consumerCurrentMember":
      return applyCurrent(group, record.key.memberId, record.value);
    case "consumerRegex": {
      const { key, value } = record;
      const resolved = value === null
        ? null
        : { topics: new Set(value.topics), version: value.version, timestampMs: value.timestamp };
      return group.setResolved(key.regularExpression, resolved);
    }
  }
}

type ValueOfKind<Kind extends ConsumerRecord["kind"]> = Extract<ConsumerRecord, { kind: Kind }>["value"];

function applyMember(group: ConsumerGroup, memberId: string, value: ValueOfKind<"consumerMember">): void {
  if (value === null) return group.removeMember(memberId);
  const classic = value.classicMemberMetadata;
  const member: ConsumerMember = {
    ...(group.member(memberId) ?? newMember(memberId)),
    instanceId: value.instanceId,
    rackId: value.rackId,
    clientId: value.clientId,
    clientHost: value.clientHost,
    rebalanceTimeoutMs: value.rebalanceTimeoutMs,
    topicNames: new Set(value.subscribedTopicNames),
    topicRegex: value.subscribedTopicRegex,
    assignor: value.serverAssignor,
    classic: classic === null ? null : {
      sessionTimeoutMs: classic.sessionTimeoutMs,
      protocols: ownProtocols(classic.supportedProtocols),
    },
  };
  group.putMember(member);
}

function applyCurrent(
  group: ConsumerGroup,
  memberId: string,
  value: ValueOfKind<"consumerCurrentMember">,
): void {
  if (value === null) return group.clearAssignment(memberId);
  group.putMember({
    ...(group.member(memberId) ?? newMember(memberId)),
    epoch: value.memberEpoch,
    previousEpoch: value.previousMemberEpoch,
    state: value.state,
    assigned: ownedFrom(value.assignedPartitions, value.memberEpoch),
    revoking: ownedFrom(value.partitionsPendingRevocation, value.memberEpoch),
  });
}
