import type { StateRecord } from "../../runtime/state_machine.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import type { HeartbeatRequest, JoinAnswer, JoinRequest, SyncAnswer, SyncRequest } from "../classic/event.ts";
import { CONSUMER_PROTOCOL } from "../classic/state.ts";
import type { ConsumerGroup } from "./consumer_group.ts";
import { encodeAssignment, parseSubscription } from "./embedded.ts";
import type { Subscription } from "./embedded.ts";
import { checkRoom, holderOf, takePlace, unknownMember } from "./heartbeat.ts";
import { MemberState, newMember, sameNames } from "./member.ts";
import type { ConsumerMember } from "./member.ts";
import { hasPartition } from "./partitions.ts";
import type { TopicPartitions } from "./partitions.ts";
import { refuse } from "./plan.ts";
import type { Plan, PlanContext, TimerChange } from "./plan.ts";
import { planProgress } from "./progress.ts";
import type { Topics } from "./topics.ts";

/**
 * Members that speak the classic protocol, in a group of the consumer protocol: JoinGroup takes a step
 * towards the target and answers with the member's epoch as generation and without a leader; SyncGroup gives
 * what it owns; Heartbeat asks it to join again when it could take another step. While they have to do
 * something a timer runs: `join` until they join, `sync` until they fetch what they were given.
 */

/** From this version on a member without an id is given one first, and joins with that. */
const MEMBER_ID_REQUIRED_VERSION = 4;

/** A member that joins, as far as it is known before it takes any step. */
export interface Joining {
  /** Null: it is to come again with `memberId`. */
  readonly member: ConsumerMember | null;
  readonly updated: ConsumerMember;
  readonly owned: readonly TopicPartitions[];
}

/** JoinGroup up to where the group may have to change its protocol. `freshId`: for a member without an id. */
export function planJoining(
  group: ConsumerGroup,
  request: JoinRequest,
  freshId: string,
  context: PlanContext,
  records: StateRecord[],
): Joining {
  const { apiVersion, groupInstanceId, protocolType, protocols } = request;
  const { rules, topics } = context;
  if (!rules.servesClassicMembers) {
    refuse(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, "Migration of the group is disabled.");
  }
  const isNew = request.memberId === "";
  const memberId = isNew ? freshId : request.memberId;
  checkRoom(group, memberId, groupInstanceId, rules.membersMax);
  if (!supports(group, protocolType, protocols.map(({ name }) => name))) {
    refuse(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, `Member ${memberId}'s protocols are not supported.`);
  }
  const subscription = parseSubscription(protocols[0]!.metadata);
  if (subscription === null) {
    refuse(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, `Member ${memberId}'s subscription cannot be read.`);
  }
  if (isNew && groupInstanceId === null && apiVersion >= MEMBER_ID_REQUIRED_VERSION) {
    const nobody = newMember(memberId);
    return { member: null, updated: nobody, owned: [] };
  }
  const member = findMember(group, request, memberId, records);
  const owned = ownedOf(subscription, topics);
  return { member, updated: described(member, request, subscription), owned };
}

/** JoinGroup of a member that stays in a consumer group. */
export function planJoin(
  group: ConsumerGroup,
  request: JoinRequest,
  { member, owned, updated }: Joining,
  context: PlanContext,
  records: StateRecord[],
): Plan<JoinAnswer> {
  const { memberId } = updated;
  if (member === null) {
    return { records: [], timers: [], answer: joinAnswer(ErrorCode.MEMBER_ID_REQUIRED, updated, null) };
  }
  const progress = planProgress(group, member, updated, owned, context, records);
  const timers: TimerChange[] = [
    ...progress.timers,
    { kind: "stop", timer: "join", memberId },
    { kind: "start", timer: "session", memberId, delayMs: request.sessionTimeoutMs },
    { kind: "start", timer: "sync", memberId, delayMs: updated.rebalanceTimeoutMs },
  ];
  const answer = joinAnswer(ErrorCode.NONE, progress.member, request.protocols[0]!.name);
  return { knowsTopics: true, records, timers, answer };
}

/** Nobody leads: the broker assigns. */
export function joinAnswer(
  errorCode: ErrorCode,
  member: ConsumerMember,
  protocolName: string | null,
): JoinAnswer {
  const isIn = errorCode === ErrorCode.NONE;
  return {
    errorCode,
    generationId: isIn ? member.epoch : -1,
    protocolType: isIn ? CONSUMER_PROTOCOL : null,
    protocolName,
    leader: "",
    skipAssignment: false,
    memberId: member.memberId,
    members: [],
  };
}

/**
 *   a  no such member, or not one of the classic protocol    UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID
 *   b  another generation than the member's epoch            ILLEGAL_GENERATION
 *   c  another protocol than it was told                     INCONSISTENT_GROUP_PROTOCOL
 *   d  there is a newer target, and it has nothing to give   REBALANCE_IN_PROGRESS
 *      up first
 *   e  otherwise                                             what it owns
 */
export function planSync(group: ConsumerGroup, request: SyncRequest, topics: Topics): Plan<SyncAnswer> {
  const { memberId, protocolName, protocolType } = request;
  const member = classicMember(group, memberId, request.groupInstanceId); // a
  checkGeneration(member, request.generationId); // b
  const [protocol] = member.classic!.protocols;
  const isOther = (protocolType !== null && protocolType !== CONSUMER_PROTOCOL)
    || (protocolName !== null && protocolName !== protocol!.name);
  if (isOther) { // c
    refuse(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, `The member was told ${protocol!.name}.`);
  }
  if (group.targetEpoch > member.epoch && member.state !== MemberState.UNREVOKED_PARTITIONS) { // d
    return { records: [], timers: [joinTimer(member)], answer: syncAnswer(ErrorCode.REBALANCE_IN_PROGRESS) };
  }
  const assignment = encodeAssignment(member.assigned, protocol!.metadata, topics); // e
  return {
    records: [],
    timers: [
      { kind: "stop", timer: "sync", memberId },
      { kind: "start", timer: "session", memberId, delayMs: member.classic!.sessionTimeoutMs },
    ],
    answer: { errorCode: ErrorCode.NONE, protocolType, protocolName, assignment },
  };
}

function syncAnswer(errorCode: ErrorCode): SyncAnswer {
  return { errorCode, protocolType: null, protocolName: null, assignment: new Uint8Array(0) };
}

/** REBALANCE_IN_PROGRESS where joining again would bring the member further. */
export function planClassicHeartbeat(group: ConsumerGroup, request: HeartbeatRequest): Plan<ErrorCode> {
  const { memberId } = request;
  const member = classicMember(group, memberId, request.groupInstanceId);
  checkGeneration(member, request.generationId);
  const session: TimerChange = {
    kind: "start",
    timer: "session",
    memberId,
    delayMs: member.classic!.sessionTimeoutMs,
  };
  const couldProgress = member.epoch < group.targetEpoch
    || member.state === MemberState.UNREVOKED_PARTITIONS
    || (member.state === MemberState.UNRELEASED_PARTITIONS && !awaitsOthers(group, member));
  if (!couldProgress) return { records: [], timers: [session], answer: ErrorCode.NONE };
  return { records: [], timers: [session, joinTimer(member)], answer: ErrorCode.REBALANCE_IN_PROGRESS };
}

/** Whether anything of the member's target still belongs to another. */
function awaitsOthers(group: ConsumerGroup, member: ConsumerMember): boolean {
  for (const [topicId, partitions] of group.targetOf(member.memberId)) {
    for (const partition of partitions) {
      if (hasPartition(member.assigned, topicId, partition)) continue;
      if (group.isOwned(topicId, partition)) return true;
    }
  }
  return false;
}

function joinTimer({ memberId, rebalanceTimeoutMs }: ConsumerMember): TimerChange {
  return { kind: "start", timer: "join", memberId, delayMs: rebalanceTimeoutMs, unlessRunning: true };
}

function classicMember(group: ConsumerGroup, memberId: string, instanceId: string | null): ConsumerMember {
  const member = instanceId === null
    ? group.member(memberId) ?? unknownMember(group, memberId)
    : holderOf(group, instanceId, memberId);
  if (member.classic === null) {
    refuse(ErrorCode.UNKNOWN_MEMBER_ID, `Member ${memberId} does not use the classic protocol.`);
  }
  return member;
}

function checkGeneration(member: ConsumerMember, generationId: number): void {
  if (generationId === member.epoch) return;
  refuse(ErrorCode.ILLEGAL_GENERATION, `The member's generation is ${member.epoch}, not ${generationId}.`);
}

/** Whether one of the protocols is common to all members of the classic protocol. */
function supports(group: ConsumerGroup, protocolType: string, names: readonly string[]): boolean {
  if (protocolType !== CONSUMER_PROTOCOL) return false;
  return names.some((name) => (group.protocolCounts.get(name) ?? 0) === group.classicMemberCount);
}

function findMember(
  group: ConsumerGroup,
  { groupInstanceId, memberId: statedId }: JoinRequest,
  memberId: string,
  records: StateRecord[],
): ConsumerMember {
  if (groupInstanceId === null) return group.member(memberId) ?? newMember(memberId);
  if (statedId !== "") return holderOf(group, groupInstanceId, memberId);
  const holder = group.staticMember(groupInstanceId);
  return holder === null ? newMember(memberId) : takePlace(group, holder, memberId, records);
}

function described(member: ConsumerMember, request: JoinRequest, subscription: Subscription): ConsumerMember {
  const { sessionTimeoutMs } = request;
  const names = new Set(subscription.topics);
  return {
    ...member,
    instanceId: request.groupInstanceId ?? member.instanceId,
    rackId: subscription.rackId ?? member.rackId,
    clientId: request.clientId,
    clientHost: request.clientHost,
    // Requests of the first version have one time for both.
    rebalanceTimeoutMs: request.rebalanceTimeoutMs === -1 ? sessionTimeoutMs : request.rebalanceTimeoutMs,
    topicNames: sameNames(names, member.topicNames) ? member.topicNames : names,
    // They match patterns themselves.
    topicRegex: "",
    classic: { sessionTimeoutMs, protocols: request.protocols },
  };
}

function ownedOf(subscription: Subscription, topics: Topics): TopicPartitions[] {
  return subscription.ownedPartitions.flatMap(({ partitions, topic }) => {
    const known = topics.topic(topic);
    return known === undefined ? [] : [{ topicId: known.id, partitions }];
  });
}
