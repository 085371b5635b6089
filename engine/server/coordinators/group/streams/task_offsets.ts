/** The changelog offsets that members report for their tasks. They are kept in memory only. */
import { ErrorCode } from "../../../../core/model/error_code.ts";
import { refuse } from "../consumer/plan.ts";
import { bySubtopology } from "./tasks.ts";
import type { Task } from "./tasks.ts";

/** The sum over a task's changelog partitions. */
export interface TaskOffset extends Task {
  readonly offset: number;
}

/** Each list is sorted by task. */
export interface TaskOffsets {
  /** How far the state on the member's disk reaches, also for tasks that it does not own. */
  readonly taskOffsets: readonly TaskOffset[];
  readonly taskEndOffsets: readonly TaskOffset[];
}

/** Null means unchanged. */
export type ReportedOffsets = { readonly [List in keyof TaskOffsets]: TaskOffsets[List] | null };

export const NO_TASK_OFFSETS: TaskOffsets = { taskOffsets: [], taskEndOffsets: [] };

/** Throws INVALID_REQUEST if a list has a task twice. */
export function updatedTaskOffsets(known: TaskOffsets, { taskEndOffsets, taskOffsets }: ReportedOffsets): TaskOffsets {
  return {
    taskOffsets: taskOffsets === null ? known.taskOffsets : sortedByTask(taskOffsets),
    taskEndOffsets: taskEndOffsets === null ? known.taskEndOffsets : sortedByTask(taskEndOffsets),
  };
}

function sortedByTask(offsets: readonly TaskOffset[]): TaskOffset[] {
  const sorted = offsets.toSorted(bySubtopology);
  const twice = sorted.find((offset, index) => index > 0 && bySubtopology(sorted[index - 1]!, offset) === 0);
  if (twice === undefined) return sorted;
  const task = `${twice.subtopologyId}_${twice.partition}`;
  return refuse(ErrorCode.INVALID_REQUEST, `The request has more than one offset for task ${task}.`);
}
