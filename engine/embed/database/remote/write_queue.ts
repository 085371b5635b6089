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
  readonly lanes: readonly Lane[];
  readonly serial: number;
  readonly resolve: (addresses: RecordAddress[]) => void;
  readonly reject: (error: unknown) => void;
  isWaiting: boolean;
}

/** The writes that wait for one partition or position, in call order. */
class Lane {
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
  readonly #lanes = new Map<Target | string, Lane>();
  /** Their first write may have become ready. */
  readonly #changed = new Set<Lane>();
  #serial = 0;

  constructor(clock: Clock, send: SendGroup) {
    this.#clock = clock;
    this.#send = send;
  }

  write(write: PlannedWrite): Promise<RecordAddress[]> {
    const lanes = keysOf(write).map((key) => this.#lanes.getOrInsertComputed(key, newLane));
    if (lanes.length === 0) return Promise.resolve([]);
    return new Promise((resolve, reject) => {
      const queued = { write, lanes, serial: this.#serial++, resolve, reject, isWaiting: true };
      for (const lane of lanes) lane.push(queued);
      if (!lanes[0]!.isBusy) this.#review(lanes[0]!);
    });
  }

  withdraw(write: PlannedWrite, reason: unknown): boolean {
    const queued = this.#lanes.get(keysOf(write)[0]!)?.waiting.find((each) => each.write === write);
    if (queued !== undefined) this.#drop(queued, reason);
    return queued !== undefined;
  }

  #drop(queued: Queued, error: unknown): void {
    queued.isWaiting = false;
    queued.reject(error);
    for (const lane of queued.lanes) this.#review(lane);
  }

  #review(lane: Lane): void {
    if (this.#changed.size === 0) this.#clock.atEndOfTick(this.#startGroups);
    this.#changed.add(lane);
  }

  readonly #startGroups = (): void => {
    const changed = [...this.#changed];
    this.#changed.clear();
    for (const lane of changed) {
      if (lane.isBusy) continue;
      const { lanes, members } = takeGroup(lane);
      if (members.length > 0) void this.#run(members, lanes);
      else if (lane.first === undefined && this.#lanes.get(lane.key) === lane) this.#lanes.delete(lane.key);
    }
  };

  async #run(members: Queued[], lanes: ReadonlySet<Lane>): Promise<void> {
    for (const groups = [members]; groups.length > 0;) {
      const [group, serial] = [groups.shift()!, this.#serial];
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
        for (const lane of lanes) for (const queued of lane.waiting) this.#drop(queued, silence);
      }
    }
    for (const lane of lanes) {
      lane.isBusy = false;
      this.#review(lane);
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
      this.#rejectAlike(this.#lanes.get(target)!, new Map(failed), serial);
    }
    return rest;
  }

  /** Many who race for one key have the same condition, and each would need a round trip of its own. */
  #rejectAlike(lane: Lane, failed: Map<string, Conflict>, serial: number): void {
    for (const queued of lane.waiting) {
      if (queued.serial >= serial || failed.size === 0 || queued.write.changes !== undefined) return;
      const errors = queued.write.conditions.flatMap((own) => {
        const { condition, error } = (own.key && failed.get(keyName(own.target, own.key.bytes))) ?? {};
        return condition != null && isSame(own, condition) && own.target === lane.key ? error! : [];
      });
      if (errors.length > 0) this.#drop(queued, errors[0]);
      else for (const key of writtenKeys(queued.write)) failed.delete(key);
    }
  }
}

function newLane(key: Target | string): Lane {
  return new Lane(key);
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

/** Takes the writes that are first in all their lanes, beginning with one lane and spreading through shared writes. */
function takeGroup(start: Lane): { readonly members: Queued[]; readonly lanes: ReadonlySet<Lane> } {
  const [group, members, lanes] = [new WriteGroup(), [] as Queued[], new Set<Lane>()];
  const unvisited = new Set([start]);
  const isReady = (queued: Queued): boolean =>
    queued.lanes.every((lane) => lane.first === queued && (!lane.isBusy || lanes.has(lane))); // Q1, Q2
  for (const lane of unvisited) {
    unvisited.delete(lane);
    for (let next = lane.first; next !== undefined && isReady(next) && group.add(next.write); next = lane.first) {
      next.isWaiting = false;
      members.push(next);
      for (const other of next.lanes) {
        other.isBusy = true;
        lanes.add(other);
        if (other !== lane) unvisited.add(other);
      }
    }
  }
  return { members, lanes };
}

function isSame(one: Condition, other: Condition): boolean {
  const isOfTopic = (condition: Condition): boolean => condition.key !== null && condition.topic !== null;
  return one.target === other.target && one.expected === other.expected && isOfTopic(one) === isOfTopic(other);
}
