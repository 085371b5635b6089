import type { Uuid } from "../../../../core/base/uuid.ts";
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { KafkaError } from "../../../../core/model/errors.ts";
import { MemberState } from "./member.ts";
import type { ConsumerMember } from "./member.ts";
import { NO_OWNED, addOwned, containsAny, hasPartition } from "./partitions.ts";
import type { MutableOwned, OwnedPartitions, Partitions, TopicPartitions } from "./partitions.ts";

/** Where a member is to get to, and what is known on the way. */
export interface ReconciliationGoal {
  readonly targetEpoch: number;
  readonly target: Partitions;
  /** Topics that exist, and that the member is subscribed to now; the target may be older. */
  readonly topics: ReadonlySet<Uuid>;
  /** The subscription changed with this very heartbeat. */
  readonly subscriptionChanged: boolean;
  /** Whether any member owns the partition, be it that it is to give it up. */
  isOwned(topicId: Uuid, partition: number): boolean;
  /** What the member says it owns; null where it says nothing, which is as if it had changed nothing. */
  readonly reported: readonly TopicPartitions[] | null;
}

/**
 * One step of a member towards its target assignment.
 *
 *   state              condition                                   step
 *   A  STABLE          at the target epoch                          none
 *   B  STABLE          at the target epoch, subscription changed    drop topics it left
 *   C  STABLE          at another epoch                             advance
 *   D  UNREVOKED       still has what it is to give up              none; as B if the subscription changed
 *   E  UNREVOKED       has given it up                              advance
 *   F  UNRELEASED      -                                            advance
 *   G  another state   reports that it owns nothing                 advance, from the target epoch
 *   H  another state   otherwise                                    FENCED_MEMBER_EPOCH
 *
 * Gives the very same member where nothing changes.
 */
export function reconcile(member: ConsumerMember, goal: ReconciliationGoal): ConsumerMember {
  switch (member.state) {
    case MemberState.STABLE:
      if (member.epoch !== goal.targetEpoch) return advance(member, member.epoch, goal); // C
      return goal.subscriptionChanged ? dropLeftTopics(member, goal) : member; // B, A
    case MemberState.UNREVOKED_PARTITIONS:
      if (!stillHas(member.revoking, goal)) return advance(member, member.epoch, goal); // E
      return goal.subscriptionChanged ? dropLeftTopics(member, goal) : member; // D
    case MemberState.UNRELEASED_PARTITIONS:
      return advance(member, member.epoch, goal); // F
    default:
      if (goal.reported === null || goal.reported.length > 0) { // H
        throw new KafkaError(
          ErrorCode.FENCED_MEMBER_EPOCH,
          "The member is in a state that is not known here: it must give up its partitions and join again.",
        );
      }
      return advance(member, goal.targetEpoch, goal); // G
  }
}

function stillHas(revoking: OwnedPartitions, goal: ReconciliationGoal): boolean {
  return goal.reported === null || containsAny(revoking, goal.reported);
}

/**
 * Moves topics that the member is no longer subscribed to from assigned to revoking; its epoch stays. When
 * it does not have them any more they just go.
 */
function dropLeftTopics(member: ConsumerMember, goal: ReconciliationGoal): ConsumerMember {
  const left = [...member.assigned.keys()].filter((topicId) => !goal.topics.has(topicId));
  if (left.length === 0) return member;
  const assigned = new Map(member.assigned);
  const revoking = new Map(member.revoking);
  for (const topicId of left) {
    revoking.set(topicId, new Map([...(revoking.get(topicId) ?? []), ...assigned.get(topicId)!]));
    assigned.delete(topicId);
  }
  if (!stillHas(revoking, goal)) return { ...member, previousEpoch: member.epoch, assigned };
  const state = MemberState.UNREVOKED_PARTITIONS;
  return { ...member, previousEpoch: member.epoch, state, assigned, revoking };
}

interface Division {
  /** Owned, and in the target. */
  readonly kept: MutableOwned;
  /** Owned, and not in the target. */
  readonly surplus: MutableOwned;
  /** In the target, and nobody's; with the target epoch. */
  readonly free: MutableOwned;
  /** In the target, and somebody else's. */
  readonly hasUnreleased: boolean;
}

/**
 *   what there is                              then
 *   I  surplus that it still has               UNREVOKED at its epoch: the surplus is to be given up
 *   J  free partitions                         they are its own, at the target epoch; UNRELEASED if some are
 *                                              still missing, else STABLE
 *   K  nothing free, but some are missing      UNRELEASED at the target epoch
 *   L  nothing to do                           STABLE at the target epoch
 */
function advance(member: ConsumerMember, epoch: number, goal: ReconciliationGoal): ConsumerMember {
  const { free, hasUnreleased, kept, surplus } = divide(member, goal);
  if (surplus.size > 0 && stillHas(surplus, goal)) { // I
    const state = MemberState.UNREVOKED_PARTITIONS;
    return { ...member, epoch, previousEpoch: member.epoch, state, assigned: kept, revoking: surplus };
  }
  for (const [topicId, epochs] of free) { // J
    for (const [partition, since] of epochs) addOwned(kept, topicId, partition, since);
  }
  return { // J, K, L
    ...member,
    epoch: goal.targetEpoch,
    previousEpoch: member.epoch,
    state: hasUnreleased ? MemberState.UNRELEASED_PARTITIONS : MemberState.STABLE,
    assigned: kept,
    revoking: NO_OWNED,
  };
}

function divide(member: ConsumerMember, goal: ReconciliationGoal): Division {
  const kept: MutableOwned = new Map();
  const surplus: MutableOwned = new Map();
  const free: MutableOwned = new Map();
  let hasUnreleased = false;
  for (const [topicId, epochs] of member.assigned) {
    const isSubscribed = goal.topics.has(topicId);
    for (const [partition, since] of epochs) {
      const stays = isSubscribed && hasPartition(goal.target, topicId, partition);
      addOwned(stays ? kept : surplus, topicId, partition, since);
    }
  }
  for (const [topicId, partitions] of goal.target) {
    if (!goal.topics.has(topicId)) continue;
    for (const partition of partitions) {
      if (hasPartition(member.assigned, topicId, partition)) continue;
      // What the member itself is to give up is its own to take again.
      const isOthers = goal.isOwned(topicId, partition) && !hasPartition(member.revoking, topicId, partition);
      if (isOthers) hasUnreleased = true;
      else addOwned(free, topicId, partition, goal.targetEpoch);
    }
  }
  return { kept, surplus, free, hasUnreleased };
}
