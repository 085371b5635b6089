import type { Uuid } from "../../../../core/base/uuid.ts";
import type { ConsumerGroup } from "./consumer_group.ts";
import type { ConsumerMember } from "./member.ts";
import { Outlook } from "./outlook.ts";
import { listPartitions } from "./partitions.ts";
import type { OwnedPartitions, Partitions } from "./partitions.ts";
import type { Topics } from "./topics.ts";

/** What ConsumerGroupDescribe tells, in its field names. */
export interface ConsumerDescription {
  readonly groupId: string;
  readonly groupState: string;
  readonly groupEpoch: number;
  readonly assignmentEpoch: number;
  readonly assignorName: string;
  readonly members: readonly MemberDescriptionAnswer[];
}

interface MemberDescriptionAnswer {
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly memberEpoch: number;
  readonly clientId: string;
  readonly clientHost: string;
  readonly subscribedTopicNames: string[];
  readonly subscribedTopicRegex: string | null;
  readonly assignment: AssignmentAnswer;
  readonly targetAssignment: AssignmentAnswer;
  /** 0: it speaks the classic protocol; 1: the consumer protocol (KIP-1099). */
  readonly memberType: number;
}

interface AssignmentAnswer {
  readonly topicPartitions: { topicId: Uuid; topicName: string; partitions: number[] }[];
}

export function describeGroup(
  group: ConsumerGroup,
  defaultAssignor: string,
  topics: Topics,
): ConsumerDescription {
  return {
    groupId: group.groupId,
    groupState: group.stateName,
    groupEpoch: group.epoch,
    assignmentEpoch: group.targetEpoch,
    assignorName: new Outlook(group, new Set(), null).preferredAssignor(defaultAssignor),
    members: [...group.members.values()].map((member) => describeMember(group, member, topics)),
  };
}

function describeMember(
  group: ConsumerGroup,
  member: ConsumerMember,
  topics: Topics,
): MemberDescriptionAnswer {
  const { clientHost, clientId, epoch, instanceId, memberId, rackId, topicNames, topicRegex } = member;
  return {
    memberId,
    instanceId,
    rackId,
    memberEpoch: epoch,
    clientId,
    clientHost,
    subscribedTopicNames: [...topicNames],
    subscribedTopicRegex: topicRegex,
    // What it is to give up is still in its care.
    assignment: assignmentAnswer([member.assigned, member.revoking], topics),
    targetAssignment: assignmentAnswer([group.targetOf(memberId)], topics),
    memberType: member.classic === null ? 1 : 0,
  };
}

function assignmentAnswer(
  parts: readonly (Partitions | OwnedPartitions)[],
  topics: Topics,
): AssignmentAnswer {
  const byTopic = new Map<Uuid, { topicId: Uuid; topicName: string; partitions: number[] }>();
  for (const { partitions, topicId } of parts.flatMap(listPartitions)) {
    const topic = topics.topicById(topicId);
    if (topic === undefined) continue;
    const there = byTopic.get(topicId)?.partitions ?? [];
    byTopic.set(topicId, { topicId, topicName: topic.name, partitions: [...there, ...partitions] });
  }
  return { topicPartitions: [...byTopic.values()] };
}
