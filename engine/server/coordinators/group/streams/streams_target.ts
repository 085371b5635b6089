import type { StateRecord } from "../../runtime/state_machine.ts";
import { isAssignmentDue } from "../interval.ts";
import { assignSticky } from "./assign_sticky.ts";
import type { ConfiguredTopology } from "./configure.ts";
import type { StreamsGroup } from "./streams_group.ts";
import type { StreamsMember } from "./streams_member.ts";
import { targetEpochRecord, targetRecord } from "./streams_records.ts";
import type { StreamsRules } from "./streams_rules.ts";
import { sameTasks } from "./tasks.ts";
import type { TasksByKind } from "./tasks.ts";

/** The assignment that a member reconciles towards. */
export interface MemberTarget {
  readonly epoch: number;
  readonly tasks: TasksByKind;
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
  { nowMs, rules }: { readonly nowMs: number; readonly rules: StreamsRules },
  records: StateRecord[],
): ReadonlyMap<string, TasksByKind> | null {
  const { groupId, targetTimestampMs } = group;
  const isDue = isAssignmentDue(targetTimestampMs, rules.assignmentIntervalMs, nowMs);
  if (group.targetEpoch >= epoch || !isDue) return null;
  const takers = [...members.values()].map(({ memberId, processId }) => ({
    memberId,
    processId,
    tasks: group.targetOf(memberId),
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
    const former = group.targets.get(memberId);
    if (former !== undefined && sameTasks(former, target)) continue;
    records.push(targetRecord({ groupId, memberId }, target));
  }
  records.push(targetEpochRecord(groupId, epoch, nowMs));
  return targets;
}
