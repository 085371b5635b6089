/** Turns a group of writes into what each partition and position gets. */
import { UsageError } from "../../../core/model/errors.ts";
import type { RecordInput } from "../../../core/model/records.ts";
import { WRITE_ITEMS_MAX } from "../../../core/wire/api/1005_database_write.ts";
import { ConflictError } from "../../../database/conflict_error.ts";
import { requireLastOffset, suspectsOf } from "../../../database/key_lookup.ts";
import type { KeyHolder } from "../../../database/key_lookup.ts";
import { SearchKey } from "../../../database/keys/index_part.ts";
import type { RecordAddress } from "../../../database/records.ts";
import { encodeBatch } from "../../../tools/client/producer.ts";
import type { PartitionRoute } from "../../../tools/client/routes.ts";
import type { Condition, KeyCondition, KeyDeletion, PlacedRecord, PlannedWrite, Save, Target } from "../backend.ts";
import { planChanges } from "../streams/plan_changes.ts";
import { holdersOf } from "../topic_partitions.ts";
import { Unsupported, naming } from "./link.ts";
import type { Link } from "./link.ts";
import type { Move } from "./positions.ts";
import type { RemoteTarget } from "./remote_target.ts";
import { recordBytesOf } from "./write_group.ts";
import { Conflicts } from "./write_queue.ts";
import type { Conflict } from "./write_queue.ts";

/** For one request. */
export const CHECKS_MAX = WRITE_ITEMS_MAX / 2;

/** A condition on one partition. */
export interface Check {
  readonly key: SearchKey | null;
  readonly expected: number | null;
  /** The partition count that a search for the key has assumed, or -1. */
  readonly partitionCount: number;
  readonly write: PlannedWrite;
  readonly condition: Condition;
}

export interface GuardedMove extends Move {
  /** Null if the position may be anywhere. */
  readonly guard: { readonly expected: number | null; readonly write: PlannedWrite; readonly save: Save } | null;
}

/** What a group does in one partition. */
export class Part {
  readonly target: RemoteTarget;
  readonly route: PartitionRoute;
  readonly checks: Check[] = [];
  /** By batch. */
  readonly inputs: RecordInput[][] = [];
  batches: Uint8Array[] = [];
  /** By batch, once it is written. */
  readonly baseOffsets: number[] = [];
  #freeBytes = 0;
  /** The record that `nextOffset` tells of. */
  #batch = 0;
  #record = 0;

  constructor(target: RemoteTarget) {
    this.target = target;
    this.route = target.route;
  }

  add(input: RecordInput): void {
    const bytes = recordBytesOf(input);
    // The conditions on a batch's keys go into its request.
    if (bytes > this.#freeBytes || (this.checks.length > CHECKS_MAX && this.inputs.at(-1)!.length === CHECKS_MAX)) {
      this.inputs.push([]);
      this.#freeBytes = this.target.topic.recordBytesMax;
    }
    this.inputs.at(-1)!.push(input);
    this.#freeBytes -= bytes;
  }

  /** For batches that were appended in one step. */
  noteConsecutive(baseOffset: number): void {
    this.inputs.reduce((offset, { length }, at) => (this.baseOffsets[at] = offset) + length, baseOffset);
  }

  /** Of each record in turn. */
  nextOffset(): number {
    if (this.#record === this.inputs[this.#batch]!.length) [this.#batch, this.#record] = [this.#batch + 1, 0];
    return this.baseOffsets[this.#batch]! + this.#record++;
  }
}

export class GroupPlan {
  readonly #writes: readonly PlannedWrite[];
  readonly #parts = new Map<Target, Part>();
  readonly #moves = new Map<string, GuardedMove>();
  #lastPart: Part | undefined;
  /** Stream changes and tombstones. They are the first records of their partitions. */
  #late: PlacedRecord[] = [];

  private constructor(writes: readonly PlannedWrite[]) {
    this.#writes = writes;
  }

  /**
   * With `waitsForKeys`, it first waits for the transactions that have written the keys of conditions, which a
   * transaction must not do. Rejects with Conflicts, or like a lookup.
   */
  static async of(link: Link, writes: readonly PlannedWrite[], waitsForKeys: boolean): Promise<GroupPlan> {
    const plan = new GroupPlan(writes);
    const involved = writes.filter(
      ({ changes, conditions, deletions, saves }) =>
        conditions.length + deletions.length + saves.length > 0 || changes !== undefined,
    );
    if (involved.length > 0) await plan.#resolve(involved, waitsForKeys);
    for (const { input, target } of plan.#late) plan.#partOf(target).add(input);
    for (const { records } of writes) for (const { input, target } of records) plan.#partOf(target).add(input);
    const nowMs = link.machine.clock.wallMs();
    for (const part of plan.#parts.values()) {
      part.batches = part.inputs.map((inputs) => encodeBatch(inputs, nowMs, link.encoding));
      part.route.topic.renewIfOld();
    }
    return plan;
  }

  get parts(): Part[] {
    return [...this.#parts.values()];
  }

  get moves(): GuardedMove[] {
    return [...this.#moves.values()];
  }

  /** After the commit. Returns the addresses of each write's records. */
  finish(): RecordAddress[][] {
    for (const { target } of this.#late) this.#partOf(target).nextOffset();
    for (const { baseOffsets, inputs, target } of this.#parts.values()) {
      if (inputs.length > 0) target.acknowledgedEnd = baseOffsets.at(-1)! + inputs.at(-1)!.length;
    }
    return this.#writes.map(({ records, saves }) => {
      for (const save of saves) save.begun();
      for (const save of saves) save.ended(true);
      return records.map(({ target }) => {
        const part = this.#partOf(target);
        return { topic: part.route.topic.place.name, partition: target.index, offset: part.nextOffset() };
      });
    });
  }

  #partOf(target: Target): Part {
    if (this.#lastPart?.target === target) return this.#lastPart;
    return (this.#lastPart = this.#parts.getOrInsertComputed(target, newPart));
  }

  async #resolve(writes: readonly PlannedWrite[], waitsForKeys: boolean): Promise<void> {
    const conflicts: Conflict[] = [];
    const resolving = writes.flatMap((write) => {
      const noting = (condition: Condition | null) => (error: unknown) => {
        if (!(error instanceof ConflictError)) throw error;
        conflicts.push({ write, error, condition });
      };
      return [
        ...write.conditions.map((condition) =>
          this.#addChecks(write, condition, waitsForKeys).catch(noting(condition)),
        ),
        ...write.saves.map((save) => this.#addMoves(write, save).catch(noting(null))),
      ];
    });
    const planning = writes.flatMap(({ changes = [], deletions }) => [
      planChanges(changes).catch(naming("erase, expire or closeStream")),
      ...deletions.map(tombstonesElsewhere),
    ]);
    [this.#late] = await Promise.all([Promise.all(planning).then((all) => all.flat()), Promise.all(resolving)]);
    if (conflicts.length > 0) throw new Conflicts(conflicts);
  }

  async #addChecks(write: PlannedWrite, condition: Condition, waitsForKeys: boolean): Promise<void> {
    const { key, target } = condition;
    const topic = key === null ? null : condition.topic;
    const add = (where: Target, expected: number | null): void =>
      void this.#partOf(where).checks.push({
        key,
        expected,
        partitionCount: topic?.all.length ?? -1,
        write,
        condition,
      });
    if (key === null || (!waitsForKeys && (topic === null || topic.all.length === 1)))
      return add(target, condition.expected);
    const holders = await verifiedHolders(condition).catch(naming("ifLastOffset"));
    if (holders.every((holder) => holder.target === target)) return add(target, condition.expected);
    // The verdict holds for as long as none of these partitions gets another record of the key.
    if (!holders.some((holder) => holder.target === target)) add(target, null);
    for (const holder of holders) add(holder.target, holder.location.offset);
  }

  async #addMoves(write: PlannedWrite, save: Save): Promise<void> {
    const { guarded, offsets, position } = save;
    const { all, id, name } = position.topic;
    save.verify((partition) => save.expectedIn(partition));
    for (const [partition, offset] of offsets) {
      const place = `${id} ${partition} ${position.name}`;
      const own = guarded.includes(partition) ? { expected: save.expectedIn(partition), write, save } : null;
      this.#moves.set(place, { position, partition, offset, guard: this.#moves.get(place)?.guard ?? own });
    }
    for (const [partition, offset] of offsets) {
      const target = all[partition] as RemoteTarget;
      // The bounds also tell the leader epoch that is saved with the offset.
      if (offset === null || offset <= target.highWatermark) continue;
      if (offset <= Math.max((await target.bounds()).highWatermark, target.acknowledgedEnd)) continue;
      throw new UsageError(
        `position ${position.name}: save the processed records, as they were read from topic ${name}`,
      );
    }
  }
}

function newPart(target: Target): Part {
  return new Part(target as RemoteTarget);
}

/** Rejects with ConflictError. */
async function verifiedHolders(condition: KeyCondition): Promise<KeyHolder<Target>[]> {
  const { expected, key, target, topic } = condition;
  const holders = await holdersOf(key, topic ?? { all: [target] });
  const hiding = new Set<Target>();
  for (const suspect of suspectsOf(expected, holders)) {
    if (await (suspect.target as RemoteTarget).hasRecord(key, expected!)) hiding.add(suspect.target);
  }
  requireLastOffset<Target>(condition, holders, (suspect) => hiding.has(suspect));
  return holders;
}

/** See database/writes/tombstones.ts. Apache Kafka cannot tell where else the key is. */
async function tombstonesElsewhere({ key, target: routed, timestamp, topic }: KeyDeletion) {
  const holders = await holdersOf(new SearchKey(key), topic).catch((error: unknown) => {
    if (error instanceof Unsupported) return [];
    throw error;
  });
  const input = { key, value: null, timestamp: Math.max(0, timestamp - 1) };
  return holders.flatMap(({ location, target }) =>
    target === routed || location.isTombstone ? [] : { target, input },
  );
}
