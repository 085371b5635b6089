import type { StateRecord } from "../../runtime/state_machine.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { electProtocol, metadataOf, subscribedTopicsOf } from "../classic/protocols.ts";
import { classicRecord, valueOf } from "../classic/record.ts";
import { CONSUMER_PROTOCOL, NO_ASSIGNMENT, emptyState } from "../classic/state.ts";
import type { ClassicMember, ClassicState } from "../classic/state.ts";
import { ConsumerGroup } from "./consumer_group.ts";
import { encodeAssignment, parseAssignment, parseSubscription } from "./embedded.ts";
import type { ConsumerMember } from "./member.ts";
import { newMember } from "./member.ts";
import { metadataHash, hashNumber } from "./metadata_hash.ts";
import { addPartition, withEpoch } from "./partitions.ts";
import type { MutablePartitions, Partitions } from "./partitions.ts";
import { refuse } from "./plan.ts";
import type { ConsumerRules, PlanContext } from "./plan.ts";
import { currentRecord, groupEpochRecord, memberRecord, targetEpochRecord, targetRecord } from "./records.ts";
import type { Topics } from "./topics.ts";

/**
 * Groups change their protocol while they work (group.consumer.migration.policy):
 *
 *   upgrade     a member of the consumer protocol joins a classic group of consumers
 *   downgrade   the last member of the consumer protocol leaves, and members of the classic one stay
 *
 * Members keep their ids and what they were assigned. Either way all is in one batch: the tombstones of the
 * one group and the records of the other.
 */

export interface Upgrade {
  /** As it is when `records` are in: for the plan of the request that brought it about. */
  readonly group: ConsumerGroup;
  readonly records: readonly StateRecord[];
}

/** GROUP_ID_NOT_FOUND for a group that must stay classic. */
export function planUpgrade(state: ClassicState, { rules, topics }: PlanContext): Upgrade {
  const { groupId, generation } = state;
  checkUpgrade(state, rules);
  const group = new ConsumerGroup(groupId);
  for (const member of state.members.values()) addClassicMember(group, state, member, topics);
  const hash = metadataHash(group.nameCounts.keys(), topics);
  group.setEpoch(generation, hashNumber(hash));
  group.setTargetEpoch(generation, 0);
  const members = [...group.members.values()];
  return {
    group,
    records: [
      classicRecord(groupId, null),
      ...members.map((member) => memberRecord(groupId, member)),
      groupEpochRecord(groupId, generation, hash),
      ...members.map(({ memberId }) => targetRecord({ groupId, memberId }, group.targetOf(memberId))),
      targetEpochRecord(groupId, generation, 0),
      ...members.map((member) => currentRecord(groupId, member)),
    ],
  };
}

function checkUpgrade({ groupId, members, protocolType }: ClassicState, rules: ConsumerRules): void {
  const stays = (reason: string): never => {
    const text = `Cannot upgrade classic group ${groupId} to consumer group because ${reason}.`;
    return refuse(ErrorCode.GROUP_ID_NOT_FOUND, text);
  };
  if (!rules.mayUpgrade) stays("online upgrade is disabled");
  if (protocolType !== CONSUMER_PROTOCOL) stays("the group does not use the consumer embedded protocol");
  if (members.size > rules.membersMax) stays("the group size exceeds the consumer group maximum size");
}

function addClassicMember(
  group: ConsumerGroup,
  state: ClassicState,
  classic: ClassicMember,
  topics: Topics,
): void {
  const { generation, groupId } = state;
  const { assignment, memberId, protocols, rebalanceTimeoutMs, sessionTimeoutMs } = classic;
  // Before the first rebalance is over no protocol is chosen.
  const chosen = state.protocolName === null ? null : metadataOf(classic, state.protocolName);
  const subscription = parseSubscription(chosen ?? protocols[0]?.metadata ?? NO_ASSIGNMENT);
  const given = parseAssignment(assignment, topics);
  if (subscription === null || given === null) {
    refuse(
      ErrorCode.GROUP_ID_NOT_FOUND,
      `Cannot upgrade classic group ${groupId} to consumer group because the embedded consumer protocol of `
      + `member ${memberId} is malformed, or its assignor keeps data of its own.`,
    );
  }
  const target = withoutOwned(group, given);
  group.setTarget(memberId, target);
  group.putMember({
    ...newMember(memberId),
    instanceId: classic.groupInstanceId,
    rackId: subscription.rackId === "" ? null : subscription.rackId,
    clientId: classic.clientId,
    clientHost: classic.clientHost,
    rebalanceTimeoutMs,
    topicNames: new Set(subscription.topics),
    classic: { sessionTimeoutMs, protocols },
    epoch: generation,
    previousEpoch: generation,
    assigned: withEpoch(target, generation),
  });
}

/** An assignor of theirs may have given a partition to two: the first one has it. */
function withoutOwned(group: ConsumerGroup, given: Partitions): Partitions {
  const free: MutablePartitions = new Map();
  for (const [topicId, partitions] of given) {
    for (const partition of partitions) {
      if (!group.isOwned(topicId, partition)) addPartition(free, topicId, partition);
    }
  }
  return free;
}

/** Whether the group becomes classic when these members are gone. */
export function isDowngrade(
  group: ConsumerGroup,
  leaving: readonly ConsumerMember[],
  rules: ConsumerRules,
): boolean {
  const staying = group.members.size - leaving.length;
  const leavingClassic = leaving.filter(({ classic }) => classic !== null).length;
  return rules.mayDowngrade
    && staying > 0
    && staying === group.classicMemberCount - leavingClassic
    && staying <= rules.classicMembersMax;
}

/** Whether the group becomes classic when a member of the classic protocol takes the place of this one. */
export function isDowngradeByReplacement(
  group: ConsumerGroup,
  replaced: ConsumerMember,
  rules: ConsumerRules,
): boolean {
  return rules.mayDowngrade
    && replaced.classic === null
    && group.classicMemberCount === group.members.size - 1
    && group.members.size <= rules.classicMembersMax;
}

/**
 * The group as a classic one, Stable, without the members that leave. `replacement`, if any, has the place of
 * the static member that has its instance id.
 */
export function planDowngrade(
  group: ConsumerGroup,
  leaving: readonly ConsumerMember[],
  replacement: ConsumerMember | null,
  { nowMs, topics }: PlanContext,
): readonly StateRecord[] {
  const gone = new Set(leaving.map(({ memberId }) => memberId));
  const members = new Map<string, ClassicMember>();
  for (const member of group.members.values()) {
    if (gone.has(member.memberId)) continue;
    const isReplaced = replacement !== null && member.instanceId === replacement.instanceId;
    const classic = toClassicMember(isReplaced ? replacement : member);
    members.set(classic.memberId, classic);
  }
  const protocolName = electProtocol(members);
  const state: ClassicState = {
    ...emptyState(group.groupId, nowMs),
    phase: "Stable",
    generation: group.epoch,
    protocolType: CONSUMER_PROTOCOL,
    protocolName,
    leaderId: members.keys().next().value ?? null,
    members,
    subscribedTopics: subscribedTopicsOf(CONSUMER_PROTOCOL, protocolName, members),
  };
  const value = valueOf(state, (member) => {
    const holder = group.staticMember(member.groupInstanceId)?.memberId ?? member.memberId;
    return encodeAssignment(group.targetOf(holder), metadataOf(member, protocolName)!, topics);
  });
  return [...group.tombstones(), classicRecord(group.groupId, value)];
}

function toClassicMember(member: ConsumerMember): ClassicMember {
  const { clientHost, clientId, instanceId, memberId, rebalanceTimeoutMs } = member;
  return {
    memberId,
    groupInstanceId: instanceId,
    clientId,
    clientHost,
    rebalanceTimeoutMs,
    sessionTimeoutMs: member.classic!.sessionTimeoutMs,
    protocols: member.classic!.protocols,
    assignment: NO_ASSIGNMENT,
    joinTicket: null,
    syncTicket: null,
    isNew: false,
  };
}
