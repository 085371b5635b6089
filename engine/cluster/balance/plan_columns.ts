/**
 * The plan for machines with equally many brokers. The nth brokers of all machines form a column, in which all are
 * partners (partners.ts). Each partition goes to one column, which is then balanced like a cluster of its own.
 */
import { eachSteps, filterSteps, mapSteps } from "../../core/base/steps.ts";
import type { Stepwise } from "../../core/base/steps.ts";
import { failureDomainsOf, sharedMachinesOf } from "../metadata/plans/failure_domains.ts";
import { afterMovesSteps, keyOf, movesTo } from "./layout.ts";
import type { BalanceBroker, Layout, Move, SizedPartition } from "./layout.ts";

type Machine = readonly BalanceBroker[];
type Planner = (layout: Layout) => Stepwise<{ readonly moves: readonly Move[] }>;

/** A column or broker that does not exist, and that the planner therefore empties. */
const NOWHERE = -1;

/** Returns null if the brokers form no columns, or a partition does not fit into one. */
export function* planColumns(layout: Layout, plan: Planner): Stepwise<Move[] | null> {
  const usable = layout.brokers.filter(({ isCordoned }) => !isCordoned);
  const machines = sharedMachinesOf(usable);
  const domains = failureDomainsOf(usable);
  const isRegular = (machine: Machine): boolean =>
    machine.length === machines[0]!.length &&
    machine.every(({ id, isFenced }) => !isFenced && domains.get(id) === domains.get(machine[0]!.id));
  if (machines.length === 0 || machines.flat().length < usable.length || !machines.every(isRegular)) return null;
  const tooWide = yield* filterSteps(layout.partitions, ({ replicas }) => replicas.length > machines.length);
  if (tooWide.length > 0) return null;

  const indexes = new Map(machines.map(([first], index) => [first!.machine, index]));
  const machineIndexes = new Map(layout.brokers.map((broker) => [broker.id, indexes.get(broker.machine)]));
  const columns = yield* columnsOf(layout.partitions, machines, plan);
  const targets = new Map<string, readonly number[]>();
  for (const [column, partitions] of Map.groupBy(layout.partitions, (_, at) => columns[at]!)) {
    const brokers = machines.map((machine) => standIn(machine[column]!.id, domains.get(machine[column]!.id)));
    const nowhere = machines.map((_, at) => standIn(NOWHERE - at));
    const projected = yield* mapSteps(partitions, (partition) => {
      const ids = partition.replicas.map((id) => brokers[machineIndexes.get(id) ?? NOWHERE]?.id ?? NOWHERE);
      return { ...partition, replicas: ids.map((id, at) => (id >= 0 && ids.indexOf(id) === at ? id : NOWHERE - at)) };
    });
    const ofColumn = { brokers: [...brokers, ...nowhere], partitions: projected };
    yield* eachSteps(yield* planned(ofColumn, plan), (each) => targets.set(keyOf(each), each.replicas));
  }
  return yield* movesTo(
    layout.partitions.values().map((before) => ({ before, replicas: targets.get(keyOf(before))! })),
  );
}

function* planned(layout: Layout, plan: Planner): Stepwise<readonly SizedPartition[]> {
  const { moves } = yield* plan(layout);
  return (yield* afterMovesSteps(layout, moves)).partitions;
}

/** Each partition starts in the column that has most of its replicas, and the columns are levelled from there. */
function* columnsOf(
  partitions: readonly SizedPartition[],
  machines: readonly Machine[],
  plan: Planner,
): Stepwise<number[]> {
  const ranks = new Map(machines.flatMap((machine) => machine.map(({ id }, rank) => [id, rank] as const)));
  const commonest = (replicas: readonly number[]): number => {
    const groups = Map.groupBy(
      replicas.flatMap((id) => ranks.get(id) ?? []),
      (rank) => rank,
    );
    return [...groups.values()].reduce((most, group) => (group.length > most.length ? group : most), [])[0] ?? NOWHERE;
  };
  const layout = {
    brokers: [...machines[0]!.map((_, column) => standIn(column)), standIn(NOWHERE)],
    partitions: yield* mapSteps(partitions, (each) => ({
      ...each,
      replicas: [commonest(each.replicas)],
      bytes: each.bytes * each.replicas.length,
    })),
  };
  return yield* mapSteps(yield* planned(layout, plan), ({ replicas }) => replicas[0]!);
}

function standIn(id: number, rack: string | null = null): BalanceBroker {
  return { id, rack, isFenced: false, isCordoned: id <= NOWHERE };
}
