import { assert } from "../../../../core/base/assert.ts";
import type { Uuid } from "../../../../core/base/uuid.ts";
import type { StateRecord } from "../../runtime/state_machine.ts";
import { isAssignmentDue } from "../interval.ts";
import type { AssignorMember } from "./assignor.ts";
import type { Outlook } from "./outlook.ts";
import { NO_PARTITIONS, samePartitions } from "./partitions.ts";
import type { Partitions } from "./partitions.ts";
import type { PlanContext } from "./plan.ts";
import { targetEpochRecord, targetRecord } from "./records.ts";
import { existingIds } from "./topics.ts";

/** What a member is to be reconciled to. */
export interface MemberTarget {
  readonly epoch: number;
  readonly partitions: Partitions;
}

/**
 * The target assignment that the arriving member is to follow; records are added where a new one is made.
 *
 *   a  the target is of the group's epoch                     it stays
 *   b  the last one was made less than the interval ago       it stays; a later heartbeat makes the next
 *   c  otherwise                                              a new one, for `epoch`
 *
 * A static member that takes the place of another has that one's target until then.
 */
export function planTarget(
  outlook: Outlook,
  epoch: number,
  context: PlanContext,
  records: StateRecord[],
): MemberTarget {
  const { arriving, group } = outlook;
  assert(arriving !== null, "a target for nobody", group.groupId);
  const isDue = isAssignmentDue(group.targetTimestampMs, context.rules.assignmentIntervalMs, context.nowMs);
  if (group.targetEpoch >= epoch || !isDue) { // a, b
    const holder = group.staticMember(arriving.instanceId)?.memberId ?? arriving.memberId;
    return { epoch: group.targetEpoch, partitions: group.targetOf(holder) };
  }
  const assignment = assign(outlook, context); // c
  for (const [memberId, partitions] of assignment) {
    // The records that replace a static member have given it its predecessor's target.
    const holder = memberId === arriving.memberId ? group.staticMember(arriving.instanceId) : null;
    const former = group.targets.get(holder?.memberId ?? memberId);
    if (former !== undefined && samePartitions(former, partitions)) continue;
    records.push(targetRecord({ groupId: group.groupId, memberId }, partitions));
  }
  records.push(targetEpochRecord(group.groupId, epoch, context.nowMs));
  return { epoch, partitions: assignment.get(arriving.memberId) ?? NO_PARTITIONS };
}

function assign(outlook: Outlook, { rules, topics }: PlanContext): ReadonlyMap<string, Partitions> {
  const { arriving, group } = outlook;
  const idsOf = new Map<ReadonlySet<string>, Set<Uuid>>();
  const members = new Map<string, AssignorMember>();
  const { isHomogeneous } = outlook;
  /** What all want, where that is the same. */
  let common: Set<Uuid> | undefined;
  for (const member of outlook.members()) {
    const { instanceId, memberId } = member;
    const wanted = outlook.wantedBy(member);
    let ids = isHomogeneous ? common : idsOf.get(wanted);
    if (ids === undefined) {
      ids = existingIds(wanted, topics);
      idsOf.set(wanted, ids);
      if (isHomogeneous) common = ids;
    }
    const holder = member === arriving ? (group.staticMember(instanceId)?.memberId ?? memberId) : memberId;
    members.set(memberId, { memberId, instanceId, topics: ids, assigned: group.targetOf(holder) });
  }
  const [fallback] = rules.assignors.keys();
  assert(fallback !== undefined, "a broker without assignors");
  const name = outlook.preferredAssignor(fallback);
  // A member may have asked for one that the operator has taken away since.
  const assignor = rules.assignors.get(name) ?? rules.assignors.get(fallback)!;
  return assignor({
    members,
    isHomogeneous,
    partitionCount: (topicId) => topics.topicById(topicId)!.partitions.length,
  });
}
