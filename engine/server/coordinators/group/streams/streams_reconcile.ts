import { ErrorCode } from "../../../../core/model/error_code.ts";
import { addOwned, hasPartition } from "../consumer/partitions.ts";
import type { MutableOwned } from "../consumer/partitions.ts";
import { refuse } from "../consumer/plan.ts";
import { MemberState } from "./streams_member.ts";
import type { StreamsMember } from "./streams_member.ts";
import { NO_OWNED_TASKS, TASK_KINDS, byKind, hasTasks, ownsAny } from "./tasks.ts";
import type { OwnedTasks, ReportedTasks, TaskKind, TasksByKind } from "./tasks.ts";

/** A member's target assignment and the other inputs of reconciliation. */
export interface TaskGoal {
  readonly targetEpoch: number;
  readonly target: TasksByKind;
  /** See StreamsGroup.isFree. */
  isFree(kind: TaskKind, subtopologyId: string, partition: number): boolean;
  /** The tasks that the member reports owning. Null means unchanged. */
  readonly reported: ReportedTasks | null;
}

/**
 * Moves a member one step towards its target assignment.
 *
 *   state              condition                                   step
 *   A  STABLE          at the target epoch                          none
 *   B  STABLE          at another epoch                             advance
 *   C  UNREVOKED       still owns tasks that it must revoke         none
 *   D  UNREVOKED       has revoked them                             advance, an epoch later
 *   E  UNRELEASED      -                                            advance
 *   F  another state   reports that it owns nothing                 advance, from the target epoch
 *   G  another state   otherwise                                    FENCED_MEMBER_EPOCH
 *
 * Returns the same object if no step is taken.
 */
export function reconcileTasks(member: StreamsMember, goal: TaskGoal): StreamsMember {
  const { reported, targetEpoch } = goal;
  switch (member.state) {
    case MemberState.STABLE:
      return member.epoch === targetEpoch ? member : advance(member, member.epoch, goal); // A, B
    case MemberState.UNREVOKED_TASKS:
      return stillHas(member.revoking, reported) ? member : advance(member, member.epoch + 1, goal); // C, D
    case MemberState.UNRELEASED_TASKS:
      return advance(member, member.epoch, goal); // E
    default:
      if (reported === null || TASK_KINDS.some((kind) => reported[kind].length > 0)) {
        // G
        refuse(
          ErrorCode.FENCED_MEMBER_EPOCH,
          "The member is in a state that is not known here: it must give up its tasks and join again.",
        );
      }
      return advance(member, targetEpoch, goal); // F
  }
}

function stillHas(revoking: OwnedTasks, reported: ReportedTasks | null): boolean {
  return reported === null || ownsAny(revoking, reported);
}

/**
 *   condition                                  result
 *   H  it still owns tasks outside the target  UNREVOKED at its epoch: it must revoke them
 *   I  otherwise                               it gets the free tasks at the target epoch; UNRELEASED while
 *                                              tasks are missing, otherwise STABLE
 */
function advance(member: StreamsMember, epoch: number, goal: TaskGoal): StreamsMember {
  const parts = byKind((kind) => divide(member, kind, goal));
  const surplus = byKind((kind) => parts[kind].surplus);
  if (hasTasks(surplus) && stillHas(surplus, goal.reported)) {
    // H
    const assigned = byKind((kind) => parts[kind].kept);
    const state = MemberState.UNREVOKED_TASKS;
    return { ...member, epoch, previousEpoch: member.epoch, state, assigned, revoking: surplus };
  }
  const hasUnreleased = TASK_KINDS.some((kind) => parts[kind].hasUnreleased);
  return {
    // I
    ...member,
    epoch: goal.targetEpoch,
    previousEpoch: member.epoch,
    state: hasUnreleased ? MemberState.UNRELEASED_TASKS : MemberState.STABLE,
    assigned: byKind((kind) => parts[kind].reconciled),
    revoking: NO_OWNED_TASKS,
  };
}

/** For each role, the roles from which a task changes to it without waiting for the member's revocations. */
const CONVERTED_FROM: Readonly<Record<TaskKind, readonly TaskKind[]>> = {
  active: [],
  standby: ["active", "warmup"],
  warmup: ["standby"],
};

interface Division {
  /** What the member has while it revokes the surplus. */
  readonly kept: MutableOwned<string>;
  /** What it must revoke. */
  readonly surplus: MutableOwned<string>;
  /** What it has afterwards, which includes the free tasks of the target. */
  readonly reconciled: MutableOwned<string>;
  /** Another member still owns a task of the target. */
  readonly hasUnreleased: boolean;
}

/**
 * A task that the member owns in another role changes its role within one response, so that the client reuses the
 * open state store instead of closing it:
 *
 *   active to standby      the standby is assigned in the step that revokes the active task
 *   standby or warm-up     to active: it stays until the active task is assigned, and is never revoked
 *   standby and warm-up    swap at once, because a client runs both alike
 */
function divide(member: StreamsMember, kind: TaskKind, goal: TaskGoal): Division {
  const division = { kept: new Map(), surplus: new Map(), reconciled: new Map(), hasUnreleased: false };
  for (const [subtopologyId, epochs] of member.assigned[kind]) {
    for (const [partition, since] of epochs) {
      const role = TASK_KINDS.find((other) => hasPartition(goal.target[other], subtopologyId, partition));
      const add = (tasks: MutableOwned<string>): void => addOwned(tasks, subtopologyId, partition, since);
      if (hasPartition(goal.target[kind], subtopologyId, partition)) {
        add(division.kept);
        add(division.reconciled);
      } else if (kind === "active" || role === undefined) add(division.surplus);
      else if (role === "active") {
        add(division.kept);
        if (!goal.isFree(role, subtopologyId, partition)) add(division.reconciled);
      } else if (!goal.isFree(role, subtopologyId, partition)) add(division.surplus);
    }
  }
  const since = kind === "active" ? goal.targetEpoch : 0;
  for (const [subtopologyId, partitions] of goal.target[kind]) {
    for (const partition of partitions) {
      const isOwnedAs = (role: TaskKind): boolean => hasPartition(member.assigned[role], subtopologyId, partition);
      if (isOwnedAs(kind)) continue;
      if (!goal.isFree(kind, subtopologyId, partition)) {
        division.hasUnreleased = true;
        continue;
      }
      addOwned(division.reconciled, subtopologyId, partition, since);
      if (CONVERTED_FROM[kind].some(isOwnedAs)) addOwned(division.kept, subtopologyId, partition, since);
    }
  }
  return division;
}
