import type { StateRecord } from "../../runtime/state_machine.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import type { ConsumerGroup } from "./consumer_group.ts";
import { JOIN_EPOCH, STATIC_LEAVE_EPOCH, newMember, sameNames } from "./member.ts";
import type { ConsumerMember } from "./member.ts";
import { containsAll, listPartitions, sameOwned } from "./partitions.ts";
import type { TopicPartitions } from "./partitions.ts";
import { refuse } from "./plan.ts";
import type { Plan, PlanContext } from "./plan.ts";
import { planProgress } from "./progress.ts";
import { currentRecord, memberRecord, memberTombstones, targetRecord } from "./records.ts";

/** Null means unchanged, -1 too for a time. */
export interface HeartbeatRequest {
  readonly groupId: string;
  readonly memberId: string;
  /** 0 joins, -1 leaves, -2 leaves for a while. */
  readonly memberEpoch: number;
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly rebalanceTimeoutMs: number;
  readonly topicNames: readonly string[] | null;
  readonly topicRegex: string | null;
  readonly assignor: string | null;
  /** What the member owns. */
  readonly owned: readonly TopicPartitions[] | null;
  readonly clientId: string;
  /** As Kafka writes addresses: "/127.0.0.1". */
  readonly clientHost: string;
  readonly apiVersion: number;
  /** Patterns match only topics that whoever asks may see; absent: all. */
  readonly isSeen?: (topic: string) => boolean;
}

export interface HeartbeatAnswer {
  readonly memberId: string;
  readonly memberEpoch: number;
  readonly heartbeatIntervalMs: number;
  /** Null: what it was told last is still right. */
  readonly assignment: readonly TopicPartitions[] | null;
}

/** From this version on members make their own ids (KIP-1082). */
const OWN_MEMBER_ID_VERSION = 1;

/** Refuses what could never be right, whatever the group is. */
export function checkHeartbeat(request: HeartbeatRequest, assignors: readonly string[]): void {
  const { apiVersion, assignor, groupId, instanceId, memberEpoch, memberId, owned, rackId } = request;
  const invalid = (message: string): never => refuse(ErrorCode.INVALID_REQUEST, message);
  const needsMemberId = apiVersion >= OWN_MEMBER_ID_VERSION || memberEpoch > 0 || memberEpoch === -1;
  if (needsMemberId && memberId.trim() === "") invalid("MemberId can't be empty.");
  if (groupId.trim() === "") invalid("GroupId can't be empty.");
  if (instanceId?.trim() === "") invalid("InstanceId can't be empty.");
  if (rackId?.trim() === "") invalid("RackId can't be empty.");
  if (memberEpoch === JOIN_EPOCH) {
    if (request.rebalanceTimeoutMs === -1) invalid("RebalanceTimeoutMs must be provided in first request.");
    if (owned === null || owned.length > 0) invalid("TopicPartitions must be empty when (re-)joining.");
    if (request.topicNames === null && request.topicRegex === null) {
      invalid("Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.");
    }
  } else if (memberEpoch === STATIC_LEAVE_EPOCH) {
    if (instanceId === null) invalid("InstanceId can't be null.");
  } else if (memberEpoch < STATIC_LEAVE_EPOCH) {
    invalid("MemberEpoch is invalid.");
  }
  if (assignor !== null && !assignors.includes(assignor)) {
    const supported = assignors.join(", ");
    refuse(
      ErrorCode.UNSUPPORTED_ASSIGNOR,
      `ServerAssignor ${assignor} is not supported. Supported assignors: ${supported}.`,
    );
  }
}

/**
 * A member of the consumer protocol joins, or says that it is alive and what changed.
 *
 *   who                                     condition                          outcome
 *   a  anybody new                          the group is full                  GROUP_MAX_SIZE_REACHED
 *   b  dynamic, epoch 0                     -                                  joins, or joins again
 *   c  dynamic, later epoch                 unknown                            UNKNOWN_MEMBER_ID
 *   d  static, epoch 0                      its instance id is free            joins
 *   e  static, epoch 0                      its holder left for a while, or    takes its place
 *                                           came with JoinGroup
 *   f  static, epoch 0                      its holder is there                UNRELEASED_INSTANCE_ID
 *   g  static, later epoch                  its instance id is unknown         UNKNOWN_MEMBER_ID
 *   h  static, later epoch                  its holder is another              FENCED_INSTANCE_ID
 *   i  a member                             see checkEpoch                     FENCED_MEMBER_EPOCH
 *
 * `records` come first: those that make the group what it is here.
 */
export function planHeartbeat(
  group: ConsumerGroup,
  request: HeartbeatRequest,
  context: PlanContext,
  records: readonly StateRecord[] = [],
): Plan<HeartbeatAnswer> {
  const { memberId, owned, topicNames, topicRegex } = request;
  checkRoom(group, memberId, request.instanceId, context.rules.membersMax);
  const plan = [...records];
  const member = findMember(group, request, plan);
  const updated = described(member, request);
  const progress = planProgress(group, member, updated, owned, context, plan);
  const isSubscribing = topicNames !== null || topicRegex !== null;
  const isFull = request.rebalanceTimeoutMs !== -1 && isSubscribing && owned !== null;
  const hasNews = !sameOwned(member.assigned, progress.member.assigned);
  const tells = request.memberEpoch === JOIN_EPOCH || isFull || hasNews;
  return {
    knowsTopics: true,
    records: plan,
    timers: [
      ...progress.timers,
      { kind: "start", timer: "session", memberId, delayMs: context.rules.sessionTimeoutMs },
    ],
    answer: {
      memberId,
      memberEpoch: progress.member.epoch,
      heartbeatIntervalMs: context.rules.heartbeatIntervalMs,
      assignment: tells ? listPartitions(progress.member.assigned) : null,
    },
  };
}

/** GROUP_MAX_SIZE_REACHED for who is not a member of a full group. A known instance id cannot add a member. */
export function checkRoom(group: ConsumerGroup, memberId: string, instanceId: string | null, membersMax: number): void {
  if (group.staticMember(instanceId) !== null) return;
  if (group.members.size < membersMax || group.member(memberId) !== null) return;
  refuse(
    ErrorCode.GROUP_MAX_SIZE_REACHED,
    `The consumer group has reached its maximum capacity of ${membersMax} members.`,
  );
}

function findMember(group: ConsumerGroup, request: HeartbeatRequest, records: StateRecord[]): ConsumerMember {
  const { instanceId, memberEpoch, memberId } = request;
  if (instanceId === null) {
    const member = group.member(memberId);
    if (member === null && memberEpoch !== JOIN_EPOCH) unknownMember(group, memberId); // c
    if (member !== null) checkEpoch(member, request); // i
    return member ?? newMember(memberId); // b
  }
  const holder = group.staticMember(instanceId);
  if (memberEpoch !== JOIN_EPOCH) {
    const known = holderOf(group, instanceId, memberId); // g, h
    checkEpoch(known, request); // i
    return known;
  }
  if (holder === null) return group.member(memberId) ?? newMember(memberId); // d
  if (holder.classic === null && holder.epoch !== STATIC_LEAVE_EPOCH) { // f
    refuse(
      ErrorCode.UNRELEASED_INSTANCE_ID,
      `Static member ${memberId} with instance id ${instanceId} cannot join the group because the instance `
      + `id is owned by ${holder.memberId} member.`,
    );
  }
  return takePlace(group, holder, memberId, records); // e
}

/** Who holds the instance id; UNKNOWN_MEMBER_ID, or FENCED_INSTANCE_ID where that is another. */
export function holderOf(group: ConsumerGroup, instanceId: string, memberId: string): ConsumerMember {
  const holder = group.staticMember(instanceId);
  if (holder === null) return refuse(ErrorCode.UNKNOWN_MEMBER_ID, `Instance id ${instanceId} is unknown.`);
  if (holder.memberId !== memberId) {
    refuse(
      ErrorCode.FENCED_INSTANCE_ID,
      `Static member ${memberId} with instance id ${instanceId} was fenced by member ${holder.memberId}.`,
    );
  }
  return holder;
}

export function unknownMember(group: ConsumerGroup, memberId: string): never {
  refuse(ErrorCode.UNKNOWN_MEMBER_ID, `Member ${memberId} is not a member of group ${group.groupId}.`);
}

/** The holder's place under a new member id: description, target and partitions stay what they are. */
export function takePlace(
  group: ConsumerGroup,
  holder: ConsumerMember,
  memberId: string,
  records: StateRecord[],
): ConsumerMember {
  const { groupId } = group;
  const member: ConsumerMember = { ...holder, memberId, epoch: 0, previousEpoch: 0 };
  records.push(
    ...memberTombstones({ groupId, memberId: holder.memberId }),
    memberRecord(groupId, member),
    targetRecord({ groupId, memberId }, group.targetOf(holder.memberId)),
    currentRecord(groupId, member),
  );
  return member;
}

/**
 * FENCED_MEMBER_EPOCH for a member that is not where it should be. One step behind is right when it has not
 * got our last answer: then it owns nothing but what it was given.
 */
function checkEpoch(member: ConsumerMember, { memberEpoch, owned }: HeartbeatRequest): void {
  if (memberEpoch === JOIN_EPOCH || memberEpoch === member.epoch) return;
  const isOneBehind = memberEpoch < member.epoch && memberEpoch === member.previousEpoch;
  if (isOneBehind && owned !== null && containsAll(member.assigned, owned)) return;
  const relation = memberEpoch > member.epoch ? "greater" : "smaller";
  refuse(
    ErrorCode.FENCED_MEMBER_EPOCH,
    `The consumer group member has a ${relation} member epoch (${memberEpoch}) than the one known by the `
    + `group coordinator (${member.epoch}). The member must abandon all its partitions and rejoin.`,
  );
}

function described(member: ConsumerMember, request: HeartbeatRequest): ConsumerMember {
  const { rebalanceTimeoutMs, topicNames } = request;
  const names = topicNames === null ? member.topicNames : new Set(topicNames);
  return {
    ...member,
    instanceId: request.instanceId ?? member.instanceId,
    rackId: request.rackId ?? member.rackId,
    clientId: request.clientId,
    clientHost: request.clientHost,
    rebalanceTimeoutMs: rebalanceTimeoutMs === -1 ? member.rebalanceTimeoutMs : rebalanceTimeoutMs,
    topicNames: sameNames(names, member.topicNames) ? member.topicNames : names,
    topicRegex: request.topicRegex ?? member.topicRegex,
    assignor: request.assignor ?? member.assignor,
    classic: null,
  };
}
