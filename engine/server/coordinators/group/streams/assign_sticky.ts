import { assert } from "../../../../core/base/assert.ts";
import { MemberHeap } from "../consumer/member_heap.ts";
import { hasPartition } from "../consumer/partitions.ts";
import { byKind } from "./tasks.ts";
import type { TasksByKind } from "./tasks.ts";

/** A member as the assignor sees it. */
export interface TaskMember {
  readonly memberId: string;
  /** Members of one process share a machine: two copies of one state there would help nobody. */
  readonly processId: string;
  /** What it was to have so far. */
  readonly tasks: TasksByKind;
}

export interface SubtopologyTasks {
  readonly subtopologyId: string;
  readonly taskCount: number;
  /** Only tasks that keep state have standbys. */
  readonly isStateful: boolean;
}

interface Task {
  readonly subtopologyId: string;
  readonly partition: number;
}

/**
 * Divides the tasks of an application among its members: even loads first, then as few moves as that allows.
 *
 *   active    1. whoever had it        2. whoever had a standby of it    3. the process with the least load
 *   standby   1. whoever was active    2. whoever had a standby of it    3. the process with the least load
 *
 * Nobody takes more in steps 1 and 2 than an even share. A standby is never in a process that has the task;
 * where there are too few processes, there are fewer standbys. Kafka's "sticky" assignor balances and sticks
 * the same.
 */
export function assignSticky(
  members: readonly TaskMember[],
  subtopologies: readonly SubtopologyTasks[],
  standbyReplicas: number,
): ReadonlyMap<string, TasksByKind> {
  const assignment = new StickyAssignment(members, subtopologies, standbyReplicas);
  if (members.length > 0) {
    assignment.assignActive();
    assignment.assignStandbys();
  }
  return assignment.result();
}

/** An even share, for those who have none yet: whoever reaches it no longer counts, nor does what he has. */
class Share {
  #tasks: number;
  #members: number;
  #size = 0;

  constructor(tasks: number, members: number) {
    this.#tasks = tasks;
    this.#members = members;
    this.#settle();
  }

  get size(): number {
    return this.#size;
  }

  /** Somebody has so many tasks now. */
  reached(count: number): void {
    if (count !== this.#size || this.#members === 0) return;
    this.#members--;
    this.#tasks -= count;
    this.#settle();
  }

  #settle(): void {
    this.#size = this.#members === 0 ? 0 : Math.ceil(this.#tasks / this.#members);
  }
}

class StickyAssignment {
  readonly #members: readonly TaskMember[];
  readonly #subtopologies: readonly SubtopologyTasks[];
  readonly #standbyReplicas: number;
  /** By member. */
  readonly #loads: number[];
  readonly #tasks: { active: Map<string, Set<number>>; standby: Map<string, Set<number>> }[];
  readonly #processOf: number[];
  /** By process: its members, how many tasks these have together, and which. */
  readonly #processes: { members: number[]; load: number; tasks: Map<string, Set<number>> }[] = [];
  readonly #formerActive = new Map<string, Map<number, number>>();
  readonly #formerStandbys = new Map<string, Map<number, number[]>>();
  readonly #activeShare: Share;
  readonly #share: Share;

  constructor(
    members: readonly TaskMember[],
    subtopologies: readonly SubtopologyTasks[],
    standbyReplicas: number,
  ) {
    // What comes out depends on who is there, not on the order in which they came.
    this.#members = [...members].sort((one, other) => (one.memberId < other.memberId ? -1 : 1));
    this.#subtopologies = subtopologies;
    this.#standbyReplicas = standbyReplicas;
    this.#loads = this.#members.map(() => 0);
    this.#tasks = this.#members.map(() => ({ active: new Map(), standby: new Map() }));
    const indexes = new Map<string, number>();
    this.#processOf = this.#members.map(({ processId }, member) => {
      const index = indexes.get(processId) ?? indexes.size;
      indexes.set(processId, index);
      (this.#processes[index] ??= { members: [], load: 0, tasks: new Map() }).members.push(member);
      return index;
    });
    for (const [member, { tasks }] of this.#members.entries()) this.#remember(member, tasks);
    let activeCount = 0;
    let count = 0;
    for (const { isStateful, taskCount } of subtopologies) {
      activeCount += taskCount;
      count += isStateful ? taskCount * (1 + standbyReplicas) : taskCount;
    }
    this.#activeShare = new Share(activeCount, members.length);
    this.#share = new Share(count, members.length);
  }

  #remember(member: number, { active, standby }: TasksByKind): void {
    for (const [subtopologyId, partitions] of active) {
      const owners = entryOf(this.#formerActive, subtopologyId, () => new Map<number, number>());
      for (const partition of partitions) owners.set(partition, member);
    }
    for (const [subtopologyId, partitions] of standby) {
      const owners = entryOf(this.#formerStandbys, subtopologyId, () => new Map<number, number[]>());
      for (const partition of partitions) entryOf(owners, partition, () => []).push(member);
    }
  }

  assignActive(): void {
    // Partition by partition, so that tasks which read the same partitions stay together.
    const tasks = this.#tasksOf(this.#subtopologies).sort(byPartition);
    const hasRoom = (member: number): boolean => this.#loads[member]! < this.#activeShare.size;
    const give = (member: number, task: Task): void => {
      this.#give(member, task, "active");
      this.#activeShare.reached(this.#loads[member]!);
      this.#share.reached(this.#loads[member]!);
    };
    const moved = tasks.filter((task) => {
      const former = this.#formerActive.get(task.subtopologyId)?.get(task.partition);
      if (former === undefined || !hasRoom(former)) return true;
      give(former, task);
      return false;
    });
    const left = moved.filter((task) => {
      const former = this.#leastLoaded(this.#formerStandbysOf(task));
      if (former === null || !hasRoom(former)) return true;
      give(former, task);
      return false;
    });
    const spread = this.#spreader();
    for (const task of left.sort(bySubtopology)) {
      const member = spread(() => true);
      assert(member !== null, "an active task that nobody takes", task.subtopologyId, task.partition);
      give(member, task);
    }
  }

  assignStandbys(): void {
    if (this.#standbyReplicas === 0) return;
    const tasks = this.#tasksOf(this.#subtopologies.filter(({ isStateful }) => isStateful));
    // From the last on: active tasks were given from the first on, so both meet in the middle.
    const left: Task[] = [];
    for (const task of tasks.sort(byPartition).reverse()) {
      for (let replica = 0; replica < this.#standbyReplicas; replica++) {
        const taker = this.#formerTaker(task);
        if (taker === null) left.push(task);
        else this.#giveStandby(taker, task);
      }
    }
    const spread = this.#spreader();
    for (const task of left.sort(bySubtopology).reverse()) {
      const member = spread((process) => !hasPartition(process.tasks, task.subtopologyId, task.partition));
      if (member !== null) this.#giveStandby(member, task);
    }
  }

  #formerTaker(task: Task): number | null {
    const isPossible = (member: number): boolean =>
      this.#loads[member]! < this.#share.size && !this.#isInProcessOf(member, task);
    const active = this.#formerActive.get(task.subtopologyId)?.get(task.partition);
    if (active !== undefined && isPossible(active)) return active;
    return this.#leastLoaded(this.#formerStandbysOf(task).filter(isPossible));
  }

  #giveStandby(member: number, task: Task): void {
    this.#give(member, task, "standby");
    this.#share.reached(this.#loads[member]!);
  }

  #give(member: number, { partition, subtopologyId }: Task, kind: "active" | "standby"): void {
    const process = this.#processes[this.#processOf[member]!]!;
    entryOf(this.#tasks[member]![kind], subtopologyId, () => new Set<number>()).add(partition);
    entryOf(process.tasks, subtopologyId, () => new Set<number>()).add(partition);
    this.#loads[member]!++;
    process.load++;
  }

  #tasksOf(subtopologies: readonly SubtopologyTasks[]): Task[] {
    return subtopologies.flatMap(({ subtopologyId, taskCount }) =>
      Array.from({ length: taskCount }, (_, partition) => ({ subtopologyId, partition })));
  }

  #formerStandbysOf({ partition, subtopologyId }: Task): readonly number[] {
    return this.#formerStandbys.get(subtopologyId)?.get(partition) ?? [];
  }

  #isInProcessOf(member: number, { partition, subtopologyId }: Task): boolean {
    return hasPartition(this.#processes[this.#processOf[member]!]!.tasks, subtopologyId, partition);
  }

  #loadOfProcess(index: number): number {
    const { load, members } = this.#processes[index]!;
    return load / members.length;
  }

  #leastLoaded(members: readonly number[]): number | null {
    let least: number | null = null;
    for (const member of members) {
      if (least === null || this.#isLessLoaded(member, least)) least = member;
    }
    return least;
  }

  #isLessLoaded(one: number, other: number): boolean {
    const loads = [one, other].map((member) => this.#loadOfProcess(this.#processOf[member]!));
    return loads[0] === loads[1] ? this.#loads[one]! < this.#loads[other]! : loads[0]! < loads[1]!;
  }

  /**
   * Gives, at each call, the least loaded member of the least loaded process that is possible, or null.
   * Whoever it gives must be given one task before the next call, and nobody else anything.
   */
  #spreader(): (isPossible: (process: { tasks: Map<string, Set<number>> }) => boolean) => number | null {
    const processes = new MemberHeap([...this.#processes.keys()], (index) => this.#loadOfProcess(index));
    const members = this.#processes.map((process) =>
      new MemberHeap(process.members, (member) => this.#loads[member]!));
    let last: number | null = null;
    return (isPossible) => {
      if (last !== null) {
        members[last]!.settleFirst();
        processes.add(last);
      }
      last = null;
      const passed: number[] = [];
      while (last === null && processes.size > 0) {
        const index = processes.first();
        processes.removeFirst();
        if (isPossible(this.#processes[index]!)) last = index;
        else passed.push(index);
      }
      for (const index of passed) processes.add(index);
      return last === null ? null : members[last]!.first();
    };
  }

  result(): ReadonlyMap<string, TasksByKind> {
    return new Map(this.#members.map(({ memberId }, index): [string, TasksByKind] => {
      const tasks = this.#tasks[index]!;
      return [memberId, byKind((kind) => kind === "warmup" ? new Map() : tasks[kind])];
    }));
  }
}

function entryOf<Key, Value>(map: Map<Key, Value>, key: Key, make: () => Value): Value {
  let value = map.get(key);
  if (value === undefined) map.set(key, value = make());
  return value;
}

function bySubtopology(one: Task, other: Task): number {
  if (one.subtopologyId !== other.subtopologyId) return one.subtopologyId < other.subtopologyId ? -1 : 1;
  return one.partition - other.partition;
}

function byPartition(one: Task, other: Task): number {
  return one.partition - other.partition || bySubtopology(one, other);
}
