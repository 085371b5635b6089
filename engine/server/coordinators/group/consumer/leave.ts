import type { StateRecord } from "../../runtime/state_machine.ts";
import { NEVER_ASSIGNED } from "../interval.ts";
import type { ConsumerGroup } from "./consumer_group.ts";
import type { HeartbeatAnswer, HeartbeatRequest } from "./heartbeat.ts";
import { holderOf, unknownMember } from "./heartbeat.ts";
import { STATIC_LEAVE_EPOCH, regexOf } from "./member.ts";
import type { ConsumerMember } from "./member.ts";
import { metadataHash } from "./metadata_hash.ts";
import { Outlook } from "./outlook.ts";
import { NO_OWNED, withEpoch } from "./partitions.ts";
import type { MutablePartitions, OwnedPartitions } from "./partitions.ts";
import type { Plan } from "./plan.ts";
import { currentRecord, groupEpochRecord, memberTombstones, regexTombstone, targetEpochRecord } from "./records.ts";
import type { Topics } from "./topics.ts";

/** The member that leaves; UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID. */
export function leavingMember(group: ConsumerGroup, request: HeartbeatRequest): ConsumerMember {
  const { instanceId, memberId } = request;
  if (instanceId !== null) return holderOf(group, instanceId, memberId);
  return group.member(memberId) ?? unknownMember(group, memberId);
}

/**
 * A static member leaves for a while: it keeps its place and its partitions, and its session goes on. What
 * it has counts as given in epoch 0, because whoever comes back has a new id and may commit all of it.
 */
export function planStaticLeave(group: ConsumerGroup, member: ConsumerMember): Plan<HeartbeatAnswer> {
  const away: ConsumerMember = {
    ...member,
    epoch: STATIC_LEAVE_EPOCH,
    assigned: sinceEpochZero(member.assigned),
    revoking: NO_OWNED,
  };
  return {
    records: [currentRecord(group.groupId, away)],
    timers: [],
    answer: leaveAnswer(member.memberId, STATIC_LEAVE_EPOCH),
  };
}

export function leaveAnswer(memberId: string, memberEpoch: number): HeartbeatAnswer {
  return { memberId, memberEpoch, heartbeatIntervalMs: 0, assignment: null };
}

/** Members go, and patterns that nobody else has. What they owned is free; the epoch goes up once. */
export function planRemoval(
  group: ConsumerGroup,
  members: readonly ConsumerMember[],
  topics: Topics,
): StateRecord[] {
  const { groupId } = group;
  const outlook = new Outlook(group, new Set(members.map(({ memberId }) => memberId)), null);
  const regexes = new Set(members.map(regexOf).filter((regex) => regex !== null));
  return [
    ...members.flatMap(({ memberId }) => memberTombstones({ groupId, memberId })),
    ...[...regexes]
      .filter((regex) => !outlook.regexCounts.has(regex) && group.resolved.has(regex))
      .map((regex) => regexTombstone(groupId, regex)),
    groupEpochRecord(groupId, group.epoch + 1, metadataHash(outlook.topicNames(), topics)),
    ...(outlook.memberCount === 0 ? [targetEpochRecord(groupId, group.epoch + 1, NEVER_ASSIGNED)] : []),
  ];
}

function sinceEpochZero(owned: OwnedPartitions): OwnedPartitions {
  const partitions: MutablePartitions = new Map();
  for (const [topicId, epochs] of owned) partitions.set(topicId, new Set(epochs.keys()));
  return withEpoch(partitions, 0);
}
