import { assert } from "../../../../core/base/assert.ts";
import { MemberHeap } from "../consumer/member_heap.ts";
import { hasPartition } from "../consumer/partitions.ts";
import type { TaskOffset } from "./task_offsets.ts";
import { byKind, bySubtopology } from "./tasks.ts";
import type { OwnedTasks, Task, TasksByKind } from "./tasks.ts";

/** A member as the assignor sees it. */
export interface TaskMember {
  readonly memberId: string;
  /** Members of one process share a machine, so a second copy of a task's state there adds no redundancy. */
  readonly processId: string;
  /** The tasks that the member has now. */
  readonly tasks: TasksByKind | OwnedTasks;
  /** The state on the member's disk. After a restart it is all that shows which tasks the member had. */
  readonly taskOffsets?: readonly TaskOffset[];
}

/** A member that has a copy of a task's state. */
interface Copy {
  readonly member: number;
  /** False for state that is merely left on the member's disk. */
  readonly isStandby: boolean;
  readonly offset: number;
}

export interface SubtopologyTasks {
  readonly subtopologyId: string;
  readonly taskCount: number;
  /** Only tasks that keep state have standbys. */
  readonly isStateful: boolean;
}

/**
 * Assigns an application's tasks to its members. It balances load first, then minimizes task movement.
 *
 *   active    1. previous active owner    2. a member with a copy of the state    3. least loaded process
 *   standby   1. previous active owner    2. a member with a copy of the state    3. least loaded process
 *
 * Steps 1 and 2 never exceed a member's even share. A standby never goes to a process that has the task, so too few
 * processes means fewer standbys. Balance and stickiness match Kafka's "sticky" assignor.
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

/** The task quota per member. When a member reaches it, it is recomputed without that member and its tasks. */
class Share {
  #tasks: number;
  #members: number;
  #size = 0;

  constructor(tasks: number, members: number) {
    this.#tasks = tasks;
    this.#members = members;
    this.#recompute();
  }

  get size(): number {
    return this.#size;
  }

  /** Records that a member now has `count` tasks. */
  reached(count: number): void {
    if (count !== this.#size || this.#members === 0) return;
    this.#members--;
    this.#tasks -= count;
    this.#recompute();
  }

  #recompute(): void {
    this.#size = this.#members === 0 ? 0 : Math.ceil(this.#tasks / this.#members);
  }
}

class StickyAssignment {
  readonly #members: readonly TaskMember[];
  readonly #subtopologies: readonly SubtopologyTasks[];
  readonly #standbyReplicas: number;
  /** Indexed by member. */
  readonly #loads: number[];
  readonly #tasks: { active: Map<string, Set<number>>; standby: Map<string, Set<number>> }[];
  readonly #processOf: number[];
  /** The members, total task count and tasks of each process. */
  readonly #processes: { members: number[]; load: number; tasks: Map<string, Set<number>> }[] = [];
  readonly #formerActive = new Map<string, Map<number, number>>();
  readonly #copies = new Map<string, Map<number, Copy[]>>();
  readonly #activeShare: Share;
  readonly #share: Share;

  constructor(members: readonly TaskMember[], subtopologies: readonly SubtopologyTasks[], standbyReplicas: number) {
    // Sorting makes the result independent of join order.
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
    for (const [index, member] of this.#members.entries()) this.#remember(index, member);
    let activeCount = 0;
    let count = 0;
    for (const { isStateful, taskCount } of subtopologies) {
      activeCount += taskCount;
      count += isStateful ? taskCount * (1 + standbyReplicas) : taskCount;
    }
    this.#activeShare = new Share(activeCount, members.length);
    this.#share = new Share(count, members.length);
  }

  #remember(member: number, { taskOffsets = [], tasks: { active, standby } }: TaskMember): void {
    for (const [subtopologyId, partitions] of active) {
      const owners = entryOf(this.#formerActive, subtopologyId, () => new Map<number, number>());
      for (const partition of partitions.keys()) owners.set(partition, member);
    }
    const copiesOf = (subtopologyId: string, partition: number): Copy[] => {
      const byPartitionNumber = entryOf(this.#copies, subtopologyId, () => new Map<number, Copy[]>());
      return entryOf(byPartitionNumber, partition, () => []);
    };
    for (const { offset, partition, subtopologyId } of taskOffsets) {
      const isStandby = standby.get(subtopologyId)?.has(partition) === true;
      copiesOf(subtopologyId, partition).push({ member, isStandby, offset });
    }
    for (const [subtopologyId, partitions] of standby) {
      for (const partition of partitions.keys()) {
        const copies = copiesOf(subtopologyId, partition);
        if (copies.at(-1)?.member !== member) copies.push({ member, isStandby: true, offset: 0 });
      }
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
      const former = this.#leastLoaded(this.#membersWithCopy(task));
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
    // Standbys are assigned in the reverse order of active tasks, so the two meet in the middle.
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
    return this.#leastLoaded(this.#membersWithCopy(task).filter(isPossible));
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
      Array.from({ length: taskCount }, (_, partition) => ({ subtopologyId, partition })),
    );
  }

  /** Standbys come first, then the highest offsets. The order decides between equally loaded members. */
  #membersWithCopy({ partition, subtopologyId }: Task): readonly number[] {
    return (this.#copies.get(subtopologyId)?.get(partition) ?? [])
      .toSorted((one, other) => Number(other.isStandby) - Number(one.isStandby) || other.offset - one.offset)
      .map(({ member }) => member);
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
   * Returns a function that picks the least loaded member of the least loaded eligible process, or null. Between calls,
   * the caller must assign exactly one task, to the picked member.
   */
  #spreader(): (isPossible: (process: { tasks: Map<string, Set<number>> }) => boolean) => number | null {
    const processes = new MemberHeap([...this.#processes.keys()], (index) => this.#loadOfProcess(index));
    const members = this.#processes.map((process) => new MemberHeap(process.members, (member) => this.#loads[member]!));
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
    return new Map(
      this.#members.map(({ memberId }, index): [string, TasksByKind] => {
        const tasks = this.#tasks[index]!;
        return [memberId, byKind((kind) => (kind === "warmup" ? new Map() : tasks[kind]))];
      }),
    );
  }
}

function entryOf<Key, Value>(map: Map<Key, Value>, key: Key, make: () => Value): Value {
  let value = map.get(key);
  if (value === undefined) map.set(key, (value = make()));
  return value;
}

function byPartition(one: Task, other: Task): number {
  return one.partition - other.partition || bySubtopology(one, other);
}
