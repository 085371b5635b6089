import { UnknownOutcomeError } from "../../../core/model/unknown_outcome.ts";
import type { ConflictError } from "../../../database/conflict_error.ts";
import type { RecordAddress } from "../../../database/records.ts";
import type { Clock } from "../../../io/clock.ts";
import { TimedOut } from "../../../tools/client/operations.ts";
import { NeverWritten } from "../../../tools/client/producer.ts";
import type { Condition, PlannedWrite, Target } from "../backend.ts";
import { WriteGroup, keyName, writtenKeys } from "./write_group.ts";

export interface Conflict {
  readonly write: PlannedWrite;
  readonly error: ConflictError;
  /** Null for a position. */
  readonly condition: Condition | null;
}

/** Some writes of a group have failed their conditions, and none of the group was written. */
export class Conflicts extends NeverWritten {
  readonly all: readonly Conflict[];

  constructor(all: readonly Conflict[]) {
    super("a condition has failed");
    this.all = all;
  }
}

/** Writes all of a group or none of it, and resolves to the addresses of each write's records. */
export type SendGroup = (writes: readonly PlannedWrite[]) => Promise<RecordAddress[][]>;

interface Queued {
  readonly write: PlannedWrite;
  readonly queues: readonly PartitionQueue[];
  readonly serial: number;
  readonly resolve: (addresses: RecordAddress[]) => void;
  readonly reject: (error: unknown) => void;
  isWaiting: boolean;
}

/** The writes that wait for one partition or position, in call order. */
class PartitionQueue {
  readonly key: Target | string;
  isBusy = false;
  #items: Queued[] = [];
  #start = 0;

  constructor(key: Target | string) {
    this.key = key;
  }

  get first(): Queued | undefined {
    while (this.#items[this.#start]?.isWaiting === false) this.#start++;
    if (this.#start > this.#items.length / 2) [this.#items, this.#start] = [this.#items.slice(this.#start), 0];
    return this.#items[this.#start];
  }

  get waiting(): Queued[] {
    return this.#items.filter(({ isWaiting }) => isWaiting);
  }

  push(queued: Queued): void {
    this.#items.push(queued);
  }
}

/**
 * Orders the writes of one connection, and gathers those that wait into groups.
 *
 * Invariants:
 *  Q1  writes that share a partition or a position take effect in call order
 *  Q2  a partition or a position is in at most one group that is being sent
 *  Q3  no write fails for another's conflict or invalid record
 */
export class WriteQueue {
  readonly #clock: Clock;
  readonly #send: SendGroup;
  readonly #queues = new Map<Target | string, PartitionQueue>();
  /** Their first write may have become ready. */
  readonly #changed = new Set<PartitionQueue>();
  #serial = 0;

  constructor(clock: Clock, send: SendGroup) {
    this.#clock = clock;
    this.#send = send;
  }

  write(write: PlannedWrite): Promise<RecordAddress[]> {
    const queues = keysOf(write).map((key) => this.#queues.getOrInsertComputed(key, newQueue));
    if (queues.length === 0) return Promise.resolve([]);
    return new Promise((resolve, reject) => {
      const queued = { write, queues, serial: this.#serial++, resolve, reject, isWaiting: true };
      for (const queue of queues) queue.push(queued);
      if (!queues[0]!.isBusy) this.#review(queues[0]!);
    });
  }

  withdraw(write: PlannedWrite, reason: unknown): boolean {
    const queued = this.#queues.get(keysOf(write)[0]!)?.waiting.find((each) => each.write === write);
    if (queued !== undefined) this.#drop(queued, reason);
    return queued !== undefined;
  }

  #drop(queued: Queued, error: unknown): void {
    queued.isWaiting = false;
    queued.reject(error);
    for (const queue of queued.queues) this.#review(queue);
  }

  #review(queue: PartitionQueue): void {
    if (this.#changed.size === 0) this.#clock.atEndOfTick(this.#startGroups);
    this.#changed.add(queue);
  }

  readonly #startGroups = (): void => {
    const changed = [...this.#changed];
    this.#changed.clear();
    for (const queue of changed) {
      if (queue.isBusy) continue;
      const { queues, members } = takeGroup(queue);
      if (members.length > 0) void this.#run(members, queues);
      else if (queue.first === undefined && this.#queues.get(queue.key) === queue) this.#queues.delete(queue.key);
    }
  };

  async #run(members: Queued[], queues: ReadonlySet<PartitionQueue>): Promise<void> {
    for (const groups = [members]; groups.length > 0;) {
      const group = groups.shift()!;
      const serial = this.#serial;
      try {
        const addresses = await this.#send(group.map(({ write }) => write));
        for (let at = 0; at < group.length; at++) group[at]!.resolve(addresses[at]!);
      } catch (error) {
        const silence = [error, (error as Error).cause].find((each) => each instanceof TimedOut);
        if (error instanceof Conflicts) {
          const rest = this.#reject(group, error.all, groups.length === 0 ? serial : 0);
          if (rest.length > 0) groups.unshift(rest);
        } else if (group.length > 1 && silence === undefined && !(error instanceof UnknownOutcomeError)) {
          groups.unshift(group.slice(0, group.length >> 1), group.slice(group.length >> 1)); // Q3
        } else for (const { reject } of group) reject(error);
        if (silence === undefined) continue;
        // Each later group would wait as long again.
        for (const { reject } of groups.splice(0).flat()) reject(silence);
        for (const queue of queues) for (const queued of queue.waiting) this.#drop(queued, silence);
      }
    }
    for (const queue of queues) {
      queue.isBusy = false;
      this.#review(queue);
    }
  }

  /** Returns the writes without a conflict. Those below `serial` had been called when the group was sent. */
  #reject(group: readonly Queued[], conflicts: readonly Conflict[], serial: number): Queued[] {
    const byWrite = new Map(conflicts.toReversed().map((conflict) => [conflict.write, conflict.error]));
    for (const { reject, write } of group) if (byWrite.has(write)) reject(byWrite.get(write));
    const rest = group.filter(({ write }) => !byWrite.has(write));
    const failed = new Map<string, Conflict>();
    for (const conflict of conflicts) {
      const { key = null, target } = conflict.condition ?? {};
      if (key !== null) failed.set(keyName(target!, key.bytes), conflict);
    }
    for (const target of new Set(Array.from(failed.values(), ({ condition }) => condition!.target))) {
      this.#rejectAlike(this.#queues.get(target)!, new Map(failed), serial);
    }
    return rest;
  }

  /** Many who race for one key have the same condition, and each would need a round trip of its own. */
  #rejectAlike(queue: PartitionQueue, failed: Map<string, Conflict>, serial: number): void {
    for (const queued of queue.waiting) {
      if (queued.serial >= serial || failed.size === 0 || queued.write.changes !== undefined) return;
      const errors = queued.write.conditions.flatMap((own) => {
        const { condition, error } = (own.key && failed.get(keyName(own.target, own.key.bytes))) ?? {};
        return condition != null && isSame(own, condition) && own.target === queue.key ? error! : [];
      });
      if (errors.length > 0) this.#drop(queued, errors[0]);
      else for (const key of writtenKeys(queued.write)) failed.delete(key);
    }
  }
}

function newQueue(key: Target | string): PartitionQueue {
  return new PartitionQueue(key);
}

/** A deletion or a change looks for its key in every partition. */
function keysOf({ changes, conditions, deletions, records, saves }: PlannedWrite): (Target | string)[] {
  const only = records[0]?.target;
  const isPlain = conditions.length + deletions.length + saves.length === 0 && changes === undefined;
  if (isPlain && only !== undefined && records.every(({ target }) => target === only)) return [only];
  const targets = [...records, ...conditions].map(({ target }) => target);
  const searched = [...new Set([...deletions, ...(changes ?? [])].map(({ topic }) => topic))].flatMap(({ all }) => all);
  return [...new Set([...targets, ...searched, ...saves.map(({ position }) => position.name)])];
}

/**
 * Takes the writes that are first in all their queues, beginning with one queue and spreading through shared writes.
 */
function takeGroup(start: PartitionQueue): {
  readonly members: Queued[];
  readonly queues: ReadonlySet<PartitionQueue>;
} {
  const group = new WriteGroup();
  const members = [] as Queued[];
  const queues = new Set<PartitionQueue>();
  const unvisited = new Set([start]);
  const isReady = (queued: Queued): boolean =>
    queued.queues.every((queue) => queue.first === queued && (!queue.isBusy || queues.has(queue))); // Q1, Q2
  for (const queue of unvisited) {
    unvisited.delete(queue);
    for (let next = queue.first; next !== undefined && isReady(next) && group.add(next.write); next = queue.first) {
      next.isWaiting = false;
      members.push(next);
      for (const other of next.queues) {
        other.isBusy = true;
        queues.add(other);
        if (other !== queue) unvisited.add(other);
      }
    }
  }
  return { members, queues };
}

function isSame(one: Condition, other: Condition): boolean {
  const isOfTopic = (condition: Condition): boolean => condition.key !== null && condition.topic !== null;
  return one.target === other.target && one.expected === other.expected && isOfTopic(one) === isOfTopic(other);
}
