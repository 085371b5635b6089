/**
 * The rebalance planner, a pure function from a layout to moves:
 *
 *   empty cordoned brokers -> repair rack spread -> level bytes and replica counts -> level preferred leaders
 */
import { eachSteps, finishNow } from "../../core/base/steps.ts";
import type { Stepwise } from "../../core/base/steps.ts";
import { Draft } from "./draft.ts";
import type { DraftBroker, DraftPartition } from "./draft.ts";
import type { Layout, Move, SizedPartition } from "./layout.ts";
import { level, meanOf } from "./level.ts";
import type { Measure } from "./level.ts";
import { planColumns } from "./plan_columns.ts";

export interface BalancePlan {
  readonly moves: readonly Move[];
  /** Partitions that keep a replica on a cordoned broker, because every other broker has one already. */
  readonly stuck: readonly SizedPartition[];
}

/** Partitions up to this size are spread by count. */
const TINY_BYTES = 64 * 1024;
const BYTES_TOLERANCE = 0.07;
const BYTES_AIM = 0.03;
const BYTES_TOLERANCE_MIN = 4 * TINY_BYTES;
const COUNT_TOLERANCE = 0.02;
/** Levelling normally ends after a few rounds. The limit bounds the cost of an unusual layout. */
const ROUNDS_MAX = 100;

export function planBalance(layout: Layout): BalancePlan {
  return finishNow(balanceSteps(layout));
}

/** `planBalance` for a controller, which has to serve others meanwhile. */
export function* balanceSteps(layout: Layout): Stepwise<BalancePlan> {
  const moves = yield* planColumns(layout, planBrokers);
  return moves === null ? yield* planBrokers(layout) : { moves, stuck: [] };
}

function* planBrokers(layout: Layout): Stepwise<BalancePlan> {
  const draft = yield* Draft.of(layout);
  const stuck = yield* evacuate(draft, layout);
  yield* eachSteps(draft.partitions, (partition) => {
    while (improveRacks(draft, partition));
  });
  const bytes = bytesMeasure(draft);
  yield* levelAll(draft, [bytes, replicasMeasure(draft, bytes)]);
  yield* levelAll(draft, [leadersMeasure(draft)]);
  return { moves: yield* draft.moves(), stuck };
}

/** Moves only the replicas on cordoned brokers. */
export function planEvacuation(layout: Layout): BalancePlan {
  const draft = finishNow(Draft.of(layout));
  const stuck = finishNow(evacuate(draft, layout));
  return { moves: finishNow(draft.moves()), stuck };
}

function* evacuate(draft: Draft, { brokers }: Layout): Stepwise<SizedPartition[]> {
  const cordoned = new Set(brokers.filter(({ isCordoned }) => isCordoned).map(({ id }) => id));
  const stuck = new Set<SizedPartition>();
  yield* eachSteps(draft.partitions, (partition) => {
    for (const from of partition.replicas.filter((id) => cordoned.has(id))) {
      const to = bestDestination(draft, partition, from, cordoned);
      if (to === null) stuck.add(partition.before);
      else draft.move(partition, from, to.id);
    }
  });
  return [...stuck];
}

/** Moves one replica out of a rack that has more than its share. Returns false if there is no such move. */
function improveRacks(draft: Draft, partition: DraftPartition): boolean {
  const crowded = partition.replicas
    .filter((id) => draft.sharingRack(partition, id, id) > 0)
    .flatMap((id) => draft.broker(id) ?? [])
    .sort((one, other) => compareLoad(partition, other, one));
  for (const { id: from } of crowded) {
    const to = bestDestination(draft, partition, from);
    if (to === null || draft.sharingRack(partition, to.id, from) >= draft.sharingRack(partition, from, from)) continue;
    draft.move(partition, from, to.id);
    return true;
  }
  return false;
}

/** The lightest partner in the racks with the fewest of the partition's replicas, not counting those that leave. */
function bestDestination(
  draft: Draft,
  partition: DraftPartition,
  from: number,
  leaving?: ReadonlySet<number>,
): DraftBroker | null {
  const staying = { ...partition, replicas: partition.replicas.filter((id) => leaving?.has(id) !== true) };
  const others = staying.replicas.filter((id) => id !== from);
  let best: DraftBroker | null = null;
  let fewest = Infinity;
  for (const broker of draft.brokers) {
    if (partition.replicas.includes(broker.id)) continue;
    const inRack = draft.sharingRack(staying, broker.id, from);
    const flaws = inRack * partition.replicas.length + draft.partners.nonPartners(broker.id, others);
    if (flaws < fewest || (flaws === fewest && compareLoad(partition, broker, best!) < 0))
      [best, fewest] = [broker, flaws];
  }
  return best;
}

function compareLoad({ bytes }: DraftPartition, one: DraftBroker, other: DraftBroker): number {
  return (bytes > TINY_BYTES ? one.bytes - other.bytes : 0) || one.replicas - other.replicas;
}

/** A measure gets a round only when the ones before it have nothing to transfer. */
function* levelAll({ brokers }: Draft, measures: readonly Measure[]): Stepwise {
  for (let round = 0, hasChanged = true; hasChanged && round < ROUNDS_MAX; round++) {
    hasChanged = false;
    for (const measure of measures) hasChanged ||= yield* level(brokers, measure);
  }
}

function bytesMeasure(draft: Draft): Measure {
  const loadOf = ({ bytes }: DraftBroker): number => bytes;
  const mean = meanOf(draft.brokers, loadOf);
  return {
    tolerance: Math.max(BYTES_TOLERANCE * mean, BYTES_TOLERANCE_MIN),
    aim: Math.max(BYTES_AIM * mean, BYTES_TOLERANCE_MIN / 2),
    loadOf,
    weightOf: ({ bytes }) => bytes,
    mayTransfer: (partition, from, to) => draft.mayMove(partition, from.id, to.id),
    transfer: (partition, from, to) => draft.move(partition, from.id, to.id),
  };
}

/** Moves only tiny partitions, and only where that cannot make the planner move bytes back. */
function replicasMeasure(draft: Draft, bytes: Measure): Measure {
  const mean = meanOf(draft.brokers, bytes.loadOf);
  const keepsBytesLevel = (size: number, from: DraftBroker, to: DraftBroker): boolean =>
    size === 0 || (size <= TINY_BYTES && to.bytes + size <= mean + bytes.aim && from.bytes - size >= mean - bytes.aim);
  return {
    ...countMeasure(draft, ({ replicas }) => replicas),
    mayTransfer: (partition, from, to) =>
      keepsBytesLevel(partition.bytes, from, to) && bytes.mayTransfer(partition, from, to),
    transfer: bytes.transfer,
  };
}

function leadersMeasure(draft: Draft): Measure {
  return {
    ...countMeasure(draft, ({ leaders }) => leaders),
    mayTransfer: ({ replicas }, from, to) => replicas[0] === from.id && replicas.includes(to.id),
    transfer: (partition, _from, to) => draft.prefer(partition, to),
  };
}

/** A count is level when it is the mean, rounded up or down. */
function countMeasure({ brokers }: Draft, loadOf: Measure["loadOf"]): Omit<Measure, "mayTransfer" | "transfer"> {
  return { tolerance: Math.max(COUNT_TOLERANCE * meanOf(brokers, loadOf), 0.999), aim: 0.5, loadOf, weightOf: () => 1 };
}
