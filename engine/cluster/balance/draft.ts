import { assert } from "../../core/base/assert.ts";
import { sortSteps } from "../../core/base/sort_steps.ts";
import { eachSteps, mapSteps } from "../../core/base/steps.ts";
import type { Stepwise } from "../../core/base/steps.ts";
import { loadsSteps, movesTo } from "./layout.ts";
import type { BalanceBroker, BrokerLoad, Layout, Move, SizedPartition } from "./layout.ts";
import { failureDomainsOf, sharedMachineIds } from "../metadata/plans/failure_domains.ts";
import { Partners } from "../metadata/plans/partners.ts";

export interface DraftPartition {
  readonly before: SizedPartition;
  readonly bytes: number;
  readonly replicas: number[];
}

/** A broker that may receive replicas. */
export interface DraftBroker extends BrokerLoad {
  readonly id: number;
  readonly partitions: Set<DraftPartition>;
}

export function largestFirst(one: DraftPartition, other: DraftPartition): number {
  return other.bytes - one.bytes;
}

/**
 * Draft: a layout while the planner changes it, with each broker's load kept current. Owner: one plan.
 *
 * Invariants: a partition keeps its replication factor, has at most one replica on a broker, and gets a new replica
 * only on a broker that is in service and not cordoned.
 */
export class Draft {
  /** Largest first. */
  readonly partitions: readonly DraftPartition[];
  readonly brokers: readonly DraftBroker[];
  readonly partners: Partners<BalanceBroker>;
  readonly #byId: ReadonlyMap<number, DraftBroker>;
  readonly #racks: ReadonlyMap<number, string | null>;
  readonly #machines: ReadonlyMap<number, number>;

  static *of(layout: Layout): Stepwise<Draft> {
    const unsorted = yield* mapSteps(layout.partitions, (before) => ({
      before,
      bytes: before.bytes,
      replicas: [...before.replicas],
    }));
    const draft = new Draft(layout, yield* loadsSteps(layout), yield* sortSteps(unsorted, largestFirst));
    yield* eachSteps(draft.partitions, (partition) => {
      for (const id of partition.replicas) draft.broker(id)?.partitions.add(partition);
    });
    return draft;
  }

  private constructor(layout: Layout, loads: ReadonlyMap<number, BrokerLoad>, partitions: readonly DraftPartition[]) {
    this.#racks = failureDomainsOf(layout.brokers);
    this.#machines = sharedMachineIds(layout.brokers);
    this.partners = new Partners(layout.brokers.filter(({ isCordoned }) => !isCordoned));
    this.brokers = layout.brokers
      .filter(({ isCordoned, isFenced }) => !isCordoned && !isFenced)
      .map(({ id }) => ({ id, ...loads.get(id)!, partitions: new Set<DraftPartition>() }));
    this.#byId = new Map(this.brokers.map((broker) => [broker.id, broker]));
    this.partitions = partitions;
  }

  broker(id: number): DraftBroker | undefined {
    return this.#byId.get(id);
  }

  /**
   * Weighs the replicas in the rack of broker `id`, if it has one, except the one on `leaving`. Among equal counts,
   * those on its machine decide.
   */
  sharingRack({ replicas }: DraftPartition, id: number, leaving: number): number {
    const rack = this.#racks.get(id) ?? null;
    if (rack === null) return 0;
    let count = 0;
    const machine = this.#machines.get(id);
    for (const other of replicas) {
      if (other === leaving || this.#racks.get(other) !== rack) continue;
      count += replicas.length + Number(machine !== undefined && this.#machines.get(other) === machine);
    }
    return count;
  }

  /** Whether the replica can move without making the partition's rack spread worse. */
  mayMove(partition: DraftPartition, from: number, to: number): boolean {
    if (partition.replicas.includes(to)) return false;
    return this.sharingRack(partition, to, from) <= this.sharingRack(partition, from, from);
  }

  move(partition: DraftPartition, from: number, to: number): void {
    assert(partition.replicas.includes(from), "a move from a broker without the replica", from);
    assert(!partition.replicas.includes(to), "a move puts two replicas on one broker", to);
    assert(this.#byId.has(to), "a move to a fenced or cordoned broker", to);
    this.#count(partition, from, -1);
    this.#byId.get(from)?.partitions.delete(partition);
    partition.replicas[partition.replicas.indexOf(from)] = to;
    this.#byId.get(to)!.partitions.add(partition);
    this.#count(partition, to, 1);
  }

  prefer({ replicas }: DraftPartition, leader: DraftBroker): void {
    assert(replicas.includes(leader.id), "the preferred leader has no replica", leader.id);
    this.#byId.get(replicas[0]!)!.leaders--;
    replicas.unshift(...replicas.splice(replicas.indexOf(leader.id), 1));
    leader.leaders++;
  }

  moves(): Stepwise<Move[]> {
    return movesTo(this.partitions);
  }

  #count(partition: DraftPartition, id: number, sign: 1 | -1): void {
    const broker = this.#byId.get(id);
    if (broker === undefined) return;
    broker.bytes += sign * partition.bytes;
    broker.replicas += sign;
    if (partition.replicas[0] === id) broker.leaders += sign;
    assert(0 <= broker.leaders && broker.leaders <= broker.replicas, "a broker's counts are inconsistent", id);
  }
}
