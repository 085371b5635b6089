import { hasPartition, sameOwned, samePartitions } from "../consumer/partitions.ts";
import type { OwnedPartitions, Partitions } from "../consumer/partitions.ts";

/**
 * An active task processes records. A standby keeps a copy of the task's state for failover. A warmup builds that copy
 * before the task moves to the member.
 */
export const TASK_KINDS = ["active", "standby", "warmup"] as const;
export type TaskKind = (typeof TASK_KINDS)[number];

/** A task is a partition of a subtopology: it reads that partition of each of the subtopology's topics. */
export type Tasks = Partitions<string>;
export type TasksByKind = Readonly<Record<TaskKind, Tasks>>;

/** Maps active tasks to the epoch in which they were assigned, and all other tasks to 0. */
export type OwnedTasks = Readonly<Record<TaskKind, OwnedPartitions<string>>>;

export interface Task {
  readonly subtopologyId: string;
  readonly partition: number;
}

/** The representation of tasks in requests and records. */
export interface TaskIds {
  readonly subtopologyId: string;
  readonly partitions: readonly number[];
}
export type ReportedTasks = Readonly<Record<TaskKind, readonly TaskIds[]>>;

export function byKind<Value>(make: (kind: TaskKind) => Value): Record<TaskKind, Value> {
  return { active: make("active"), standby: make("standby"), warmup: make("warmup") };
}

export const NO_TASKS: TasksByKind = byKind(() => new Map());
export const NO_OWNED_TASKS: OwnedTasks = byKind(() => new Map());

export function bySubtopology(one: Task, other: Task): number {
  if (one.subtopologyId !== other.subtopologyId) return one.subtopologyId < other.subtopologyId ? -1 : 1;
  return one.partition - other.partition;
}

export function hasTasks(tasks: TasksByKind | OwnedTasks): boolean {
  return TASK_KINDS.some((kind) => tasks[kind].size > 0);
}

export function sameTasks(one: TasksByKind, other: TasksByKind): boolean {
  return TASK_KINDS.every((kind) => samePartitions(one[kind], other[kind]));
}

export function sameOwnedTasks(one: OwnedTasks, other: OwnedTasks): boolean {
  return TASK_KINDS.every((kind) => sameOwned(one[kind], other[kind]));
}

/** Whether every reported task is in `owned`. */
export function ownsAll(owned: OwnedTasks, reported: ReportedTasks): boolean {
  return TASK_KINDS.every((kind) =>
    reported[kind].every(({ partitions, subtopologyId }) =>
      partitions.every((partition) => hasPartition(owned[kind], subtopologyId, partition)),
    ),
  );
}

/** Whether the reported tasks equal `owned`. */
export function isReported(owned: OwnedTasks, reported: ReportedTasks): boolean {
  return (
    ownsAll(owned, reported) &&
    TASK_KINDS.every((kind) => {
      const reportedTasks = tasksFrom(reported[kind]);
      return [...owned[kind]].every(
        ([subtopologyId, epochs]) => reportedTasks.get(subtopologyId)?.size === epochs.size,
      );
    })
  );
}

/** Whether any reported task is in `owned`. */
export function ownsAny(owned: OwnedTasks, reported: ReportedTasks): boolean {
  return TASK_KINDS.some((kind) =>
    reported[kind].some(({ partitions, subtopologyId }) =>
      partitions.some((partition) => hasPartition(owned[kind], subtopologyId, partition)),
    ),
  );
}

/** Sorts by subtopology and partition, so that the encoding is deterministic. */
export function listTasks(tasks: Tasks | OwnedPartitions<string>): { subtopologyId: string; partitions: number[] }[] {
  const bySubtopology = [...tasks].sort(([one], [other]) => (one < other ? -1 : 1));
  return bySubtopology.map(([subtopologyId, numbers]) => ({
    subtopologyId,
    partitions: [...numbers.keys()].sort((one, other) => one - other),
  }));
}

export function tasksFrom(listed: readonly TaskIds[]): Tasks {
  const tasks = new Map<string, Set<number>>();
  for (const { partitions, subtopologyId } of listed) {
    if (partitions.length > 0) tasks.set(subtopologyId, new Set(partitions));
  }
  return tasks;
}
