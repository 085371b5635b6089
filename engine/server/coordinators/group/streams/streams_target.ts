import type { StateRecord } from "../../runtime/state_machine.ts";
import { isAssignmentDue } from "../interval.ts";
import { assignSticky } from "./assign_sticky.ts";
import type { ConfiguredTopology } from "./configure.ts";
import type { StreamsGroup } from "./streams_group.ts";
import type { StreamsMember } from "./streams_member.ts";
import { targetEpochRecord, targetRecord } from "./streams_records.ts";
import type { StreamsRules } from "./streams_rules.ts";
import type { TaskOffsets } from "./task_offsets.ts";
import { sameTasks } from "./tasks.ts";
import type { TasksByKind } from "./tasks.ts";

/** The assignment that a member reconciles towards. */
export interface MemberTarget {
  readonly epoch: number;
  readonly tasks: TasksByKind;
}

export interface TargetContext {
  /** Wall clock. */
  readonly nowMs: number;
  readonly rules: StreamsRules;
  readonly offsetsOf: (memberId: string) => TaskOffsets;
}

/**
 * Computes the target assignment for `epoch` and appends records for the changes. Returns null if the current one has
 * that epoch or is newer than the assignment interval. No tasks are assigned while topics are missing.
 */
export function planStreamsTarget(
  group: StreamsGroup,
  members: ReadonlyMap<string, StreamsMember>,
  epoch: number,
  { problem, subtopologies }: ConfiguredTopology,
  { nowMs, offsetsOf, rules }: TargetContext,
  records: StateRecord[],
): ReadonlyMap<string, TasksByKind> | null {
  const { groupId, targetTimestampMs } = group;
  const isDue = isAssignmentDue(targetTimestampMs, rules.assignmentIntervalMs, nowMs);
  if (group.targetEpoch >= epoch || !isDue) return null;
  const takers = [...members.values()].map(({ assigned, memberId, processId }) => ({
    memberId,
    processId,
    tasks: assigned,
    taskOffsets: offsetsOf(memberId).taskOffsets,
  }));
  const tasks = problem === null ? [...subtopologies.values()] : [];
  const targets = assignSticky(
    takers,
    tasks.map(({ stateChangelogTopics, subtopologyId, taskCount }) => ({
      subtopologyId,
      taskCount,
      isStateful: stateChangelogTopics.length > 0,
    })),
    rules.standbyReplicas,
  );
  for (const [memberId, target] of targets) {
    // The records that replace a static member have given it its predecessor's target.
    const former = group.targets.get(group.staticMember(members.get(memberId)!.instanceId)?.memberId ?? memberId);
    if (former !== undefined && sameTasks(former, target)) continue;
    records.push(targetRecord({ groupId, memberId }, target));
  }
  records.push(targetEpochRecord(groupId, epoch, nowMs));
  return targets;
}
