/** What the rebalance planner reads and returns. */
import { eachSteps, finishNow, mapSteps } from "../../core/base/steps.ts";
import type { Stepwise } from "../../core/base/steps.ts";
import type { LocatedBroker } from "../metadata/plans/failure_domains.ts";

export interface PartitionName {
  readonly topic: string;
  readonly partition: number;
}

export interface BalanceBroker extends LocatedBroker {
  /** The planner neither takes replicas from a fenced broker, unless it is cordoned, nor gives it any. */
  readonly isFenced: boolean;
  /** The planner moves all replicas off a cordoned broker. */
  readonly isCordoned: boolean;
}

export interface SizedPartition extends PartitionName {
  /** The preferred leader comes first. */
  readonly replicas: readonly number[];
  /** The size of one replica. */
  readonly bytes: number;
}

export interface Layout {
  readonly brokers: readonly BalanceBroker[];
  readonly partitions: readonly SizedPartition[];
}

/** A new replica list of the same length. A move that only reorders the list copies nothing. */
export interface Move extends PartitionName {
  readonly from: readonly number[];
  readonly to: readonly number[];
  readonly bytes: number;
}

export interface BrokerLoad {
  bytes: number;
  replicas: number;
  /** The partitions that have this broker as their preferred leader. */
  leaders: number;
}

export function keyOf({ partition, topic }: PartitionName): string {
  return `${topic}-${partition}`;
}

export function addedBy({ from, to }: Move): number[] {
  return to.filter((id) => !from.includes(id));
}

export function copiedBytes(moves: readonly Move[]): number {
  return moves.reduce((sum, move) => sum + move.bytes * addedBy(move).length, 0);
}

/** The moves of the partitions whose replica list differs from their target. */
export function* movesTo(targets: Iterable<{ before: SizedPartition; replicas: readonly number[] }>): Stepwise<Move[]> {
  const moves: Move[] = [];
  yield* eachSteps(targets, ({ before: { bytes, partition, replicas: from, topic }, replicas: to }) => {
    if (to.some((id, at) => id !== from[at])) moves.push({ topic, partition, from, to, bytes });
  });
  return moves;
}

export function afterMoves(layout: Layout, moves: readonly Move[]): Layout {
  return finishNow(afterMovesSteps(layout, moves));
}

export function* afterMovesSteps(layout: Layout, moves: readonly Move[]): Stepwise<Layout> {
  const targets = new Map<string, readonly number[]>();
  yield* eachSteps(moves, (move) => targets.set(keyOf(move), move.to));
  const partitions = yield* mapSteps(layout.partitions, (each) => ({
    ...each,
    replicas: targets.get(keyOf(each)) ?? each.replicas,
  }));
  return { ...layout, partitions };
}

export function loadsOf(layout: Layout): Map<number, BrokerLoad> {
  return finishNow(loadsSteps(layout));
}

export function* loadsSteps({ brokers, partitions }: Layout): Stepwise<Map<number, BrokerLoad>> {
  const loads = new Map(brokers.map(({ id }): [number, BrokerLoad] => [id, { bytes: 0, replicas: 0, leaders: 0 }]));
  yield* eachSteps(partitions, ({ bytes, replicas }) => {
    for (const id of replicas) {
      const load = loads.get(id);
      if (load === undefined) continue;
      load.bytes += bytes;
      load.replicas++;
      if (id === replicas[0]) load.leaders++;
    }
  });
  return loads;
}
