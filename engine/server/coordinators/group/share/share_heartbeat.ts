import type { Uuid } from "../../../../core/base/uuid.ts";
import type { StateRecord } from "../../runtime/state_machine.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { JOIN_EPOCH, LEAVE_EPOCH, sameNames } from "../consumer/member.ts";
import { hashNumber, metadataHash } from "../consumer/metadata_hash.ts";
import type { MetadataHash } from "../consumer/metadata_hash.ts";
import { listPartitions, samePartitions } from "../consumer/partitions.ts";
import type { Partitions, TopicPartitions } from "../consumer/partitions.ts";
import { refuse } from "../consumer/plan.ts";
import { existingIds } from "../consumer/topics.ts";
import type { Topics } from "../consumer/topics.ts";
import { NEVER_ASSIGNED, isAssignmentDue } from "../interval.ts";
import { assignSimple } from "./assign_simple.ts";
import { assignableOf } from "./share_group.ts";
import type { ShareGroup } from "./share_group.ts";
import { newShareMember, sameAssignment, sameDescription } from "./share_member.ts";
import type { ShareMember } from "./share_member.ts";
import {
  currentRecord,
  currentTombstone,
  groupEpochRecord,
  memberRecord,
  memberTombstone,
  targetEpochRecord,
  targetRecord,
  targetTombstone,
} from "./share_records.ts";

/** Null means unchanged. */
export interface ShareHeartbeatRequest {
  readonly groupId: string;
  readonly memberId: string;
  /** 0 joins, -1 leaves. */
  readonly memberEpoch: number;
  readonly rackId: string | null;
  readonly topicNames: readonly string[] | null;
  readonly clientId: string;
  /** As Kafka writes addresses: "/127.0.0.1". */
  readonly clientHost: string;
}

export interface ShareHeartbeatAnswer {
  readonly memberId: string;
  readonly memberEpoch: number;
  readonly heartbeatIntervalMs: number;
  /** Null: what it was told last is still right. */
  readonly assignment: readonly TopicPartitions[] | null;
}

/** What the operator decided, for one group. */
export interface ShareRules {
  readonly membersMax: number;
  readonly sessionTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
  readonly assignmentIntervalMs: number;
}

export interface SharePlanContext {
  /** Wall clock. */
  readonly nowMs: number;
  readonly topics: Topics;
  readonly rules: ShareRules;
  /** Topics, or partitions with a state, may have changed since the group's epoch was decided on. */
  readonly mayHaveChanged: boolean;
}

export interface SharePlan {
  readonly records: readonly StateRecord[];
  readonly answer: ShareHeartbeatAnswer;
}

/** Refuses what could never be right, whatever the group is. */
export function checkShareHeartbeat(request: ShareHeartbeatRequest): void {
  const { groupId, memberEpoch, memberId, rackId, topicNames } = request;
  const invalid = (message: string): never => refuse(ErrorCode.INVALID_REQUEST, message);
  if (memberId.trim() === "") invalid("MemberId can't be empty.");
  if (groupId.trim() === "") invalid("GroupId can't be empty.");
  if (rackId?.trim() === "") invalid("RackId can't be empty.");
  if (memberEpoch === JOIN_EPOCH) {
    const hasTopics = topicNames !== null && topicNames.length > 0;
    if (!hasTopics) invalid("SubscribedTopicNames must be set in first request.");
  } else if (memberEpoch < LEAVE_EPOCH) invalid("MemberEpoch is invalid.");
}

/**
 * Who sends a heartbeat, as it was and as it describes itself now.
 *
 *   a  anybody new, and the group is full         GROUP_MAX_SIZE_REACHED
 *   b  epoch 0                                    joins, or joins again
 *   c  a later epoch of somebody unknown          UNKNOWN_MEMBER_ID
 *   d  an epoch that is not its own or last one   FENCED_MEMBER_EPOCH
 */
function findSender(
  group: ShareGroup,
  request: ShareHeartbeatRequest,
  membersMax: number,
): { readonly member: ShareMember; readonly updated: ShareMember } {
  const { clientHost, clientId, memberEpoch, memberId, rackId, topicNames } = request;
  const known = group.member(memberId);
  if (known === null && group.members.size >= membersMax) { // a
    const message = `The share group has reached its maximum capacity of ${membersMax} members.`;
    refuse(ErrorCode.GROUP_MAX_SIZE_REACHED, message);
  }
  if (known === null && memberEpoch !== JOIN_EPOCH) unknownMember(group, memberId); // c
  const member = known ?? newShareMember(memberId); // b
  const isRight = [JOIN_EPOCH, member.epoch].includes(memberEpoch) ||
    (memberEpoch < member.epoch && memberEpoch === member.previousEpoch);
  if (!isRight) { // d
    const relation = memberEpoch > member.epoch ? "greater" : "smaller";
    refuse(
      ErrorCode.FENCED_MEMBER_EPOCH,
      `The share group member has a ${relation} member epoch (${memberEpoch}) than the one known by the `
      + `group coordinator (${member.epoch}). The member must abandon all its partitions and rejoin.`,
    );
  }
  const names = topicNames === null ? member.topicNames : new Set(topicNames);
  const updated = {
    ...member,
    rackId: rackId ?? member.rackId,
    clientId,
    clientHost,
    topicNames: sameNames(names, member.topicNames) ? member.topicNames : names,
  };
  return { member, updated };
}

export function unknownMember(group: ShareGroup, memberId: string): never {
  return refuse(ErrorCode.UNKNOWN_MEMBER_ID, `Member ${memberId} is not a member of group ${group.groupId}.`);
}

/**
 * A member joins, or says that it is alive and what changed.
 *
 *   1. The member is described anew, if it changed.
 *   2. The group's epoch goes up if the subscription changed, or topics, or partitions that may be assigned.
 *   3. A target assignment is made if the epoch is ahead of it, unless the last one is too recent.
 *   4. The member has what the target says at once: nobody has to give anything up first.
 */
export function planShareHeartbeat(
  group: ShareGroup,
  request: ShareHeartbeatRequest,
  context: SharePlanContext,
): SharePlan {
  const { groupId } = group;
  const { rules } = context;
  const { member, updated } = findSender(group, request, rules.membersMax);
  const records: StateRecord[] = [];
  const isNew = group.member(member.memberId) === null;
  if (isNew || !sameDescription(member, updated)) records.push(memberRecord(groupId, updated)); // 1
  const subscriptionChanged = !sameNames(member.topicNames, updated.topicNames);
  const { bumps, epoch } = planEpoch(group, updated, subscriptionChanged, context, records); // 2
  const target = planTarget(group, updated, epoch, context, records); // 3
  const settled = settle(updated, target, bumps, context); // 4
  if (!sameAssignment(member, settled)) records.push(currentRecord(groupId, settled));
  const tells = request.memberEpoch === JOIN_EPOCH || request.topicNames !== null
    || !samePartitions(member.assigned, settled.assigned);
  return {
    records,
    answer: {
      memberId: settled.memberId,
      memberEpoch: settled.epoch,
      heartbeatIntervalMs: rules.heartbeatIntervalMs,
      assignment: tells ? listPartitions(settled.assigned) : null,
    },
  };
}

/** A member goes. */
export function planShareLeave(group: ShareGroup, member: ShareMember, topics: Topics): StateRecord[] {
  const { groupId } = group;
  const key = { groupId, memberId: member.memberId };
  return [
    currentTombstone(key),
    targetTombstone(key),
    memberTombstone(key),
    groupEpochRecord(groupId, group.epoch + 1, hashOf(group, member, null, topics)),
    ...(group.memberCount === 1 ? [targetEpochRecord(groupId, group.epoch + 1, NEVER_ASSIGNED)] : []),
  ];
}

function planEpoch(
  group: ShareGroup,
  updated: ShareMember,
  subscriptionChanged: boolean,
  { mayHaveChanged, topics }: SharePlanContext,
  records: StateRecord[],
): { readonly bumps: boolean; readonly epoch: number } {
  const isPending = mayHaveChanged && group.targetEpoch >= group.epoch && hasUnassigned(group, topics);
  let bumps = subscriptionChanged || isPending;
  if (!bumps && !mayHaveChanged) return { bumps, epoch: group.epoch };
  const hash = hashOf(group, group.member(updated.memberId), updated, topics);
  bumps ||= hashNumber(hash) !== group.metadataHash;
  if (!bumps) return { bumps, epoch: group.epoch };
  const epoch = group.epoch + 1;
  records.push(groupEpochRecord(group.groupId, epoch, hash));
  return { bumps, epoch };
}

/** Of what the members are subscribed to once `updated` has taken the place of `member`. */
function hashOf(
  group: ShareGroup,
  member: ShareMember | null,
  updated: ShareMember | null,
  topics: Topics,
): MetadataHash {
  const counts = new Map(group.nameCounts);
  for (const name of member?.topicNames ?? []) counts.set(name, counts.get(name)! - 1);
  for (const name of updated?.topicNames ?? []) counts.set(name, (counts.get(name) ?? 0) + 1);
  return metadataHash([...counts].filter(([, count]) => count > 0).map(([name]) => name), topics);
}

/** Partitions of subscribed topics that could be assigned, and are not. */
function hasUnassigned(group: ShareGroup, topics: Topics): boolean {
  if (group.isEmpty) return false;
  for (const [topicId, { name, partitions }] of group.states.initialized) {
    if (!group.isSubscribedTo(name) || topics.topicById(topicId) === undefined) continue;
    const assigned = new Set([...group.targets.values()].flatMap((target) => [...target.get(topicId) ?? []]));
    if ([...partitions].some((partition) => !assigned.has(partition))) return true;
  }
  return false;
}

interface MemberTarget {
  readonly epoch: number;
  readonly partitions: Partitions;
}

function planTarget(
  group: ShareGroup,
  updated: ShareMember,
  epoch: number,
  { nowMs, rules, topics }: SharePlanContext,
  records: StateRecord[],
): MemberTarget {
  const { groupId, targetTimestampMs } = group;
  const isDue = isAssignmentDue(targetTimestampMs, rules.assignmentIntervalMs, nowMs);
  if (group.targetEpoch >= epoch || !isDue) {
    return { epoch: group.targetEpoch, partitions: group.targetOf(updated.memberId) };
  }
  const members = new Map(group.members).set(updated.memberId, updated);
  const assignees = [...members.values()].map(({ memberId, topicNames }) => ({
    memberId,
    topics: existingIds(topicNames, topics),
    assigned: group.targetOf(memberId),
  }));
  const assignment = assignSimple(assignees, (topicId: Uuid) => assignableOf(group, topicId));
  for (const [memberId, partitions] of assignment) {
    const former = group.targets.get(memberId);
    if (former !== undefined && samePartitions(former, partitions)) continue;
    records.push(targetRecord({ groupId, memberId }, partitions));
  }
  records.push(targetEpochRecord(groupId, epoch, nowMs));
  return { epoch, partitions: assignment.get(updated.memberId)! };
}

function settle(
  member: ShareMember,
  target: MemberTarget,
  bumps: boolean,
  { topics }: SharePlanContext,
): ShareMember {
  const isThere = target.epoch === member.epoch;
  if (isThere && !bumps) return member;
  const wanted = existingIds(member.topicNames, topics);
  const assigned = new Map([...target.partitions].filter(([topicId]) => wanted.has(topicId)));
  return {
    ...member,
    assigned,
    epoch: target.epoch,
    previousEpoch: isThere ? member.previousEpoch : member.epoch,
  };
}
