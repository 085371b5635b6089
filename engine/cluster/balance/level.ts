/** Evens out one measure of load, such as bytes or leaders, by transfers from heavier to lighter brokers. */
import { sortSteps } from "../../core/base/sort_steps.ts";
import { eachSteps, filterSteps } from "../../core/base/steps.ts";
import type { Stepwise } from "../../core/base/steps.ts";
import { largestFirst } from "./draft.ts";
import type { DraftBroker, DraftPartition } from "./draft.ts";

export interface Measure {
  /** Levelling starts only if a broker is further than this from the mean. */
  readonly tolerance: number;
  /** Once started, it brings brokers this close. The margin keeps ordinary growth from starting it again. */
  readonly aim: number;
  readonly loadOf: (broker: DraftBroker) => number;
  readonly weightOf: (partition: DraftPartition) => number;
  readonly mayTransfer: (partition: DraftPartition, from: DraftBroker, to: DraftBroker) => boolean;
  readonly transfer: (partition: DraftPartition, from: DraftBroker, to: DraftBroker) => void;
}

/** A transfer of nearly the whole gap between two brokers only swaps their roles, and slight growth would undo it. */
const GAP_SHARE_MAX = 0.75;

export function meanOf(brokers: readonly DraftBroker[], loadOf: Measure["loadOf"]): number {
  return brokers.reduce((sum, broker) => sum + loadOf(broker), 0) / brokers.length;
}

/** Makes one round of transfers, and returns whether there were any. Each transfer lowers the variance. */
export function* level(brokers: readonly DraftBroker[], measure: Measure): Stepwise<boolean> {
  const { aim, loadOf, tolerance } = measure;
  const mean = meanOf(brokers, loadOf);
  const isOff = (broker: DraftBroker): boolean => Math.abs(loadOf(broker) - mean) > tolerance;
  if (!brokers.some(isOff)) return false;
  function* forPairs(work: (from: DraftBroker, to: DraftBroker) => Stepwise<boolean>): Stepwise<boolean> {
    const lightestFirst = brokers.toSorted((one, other) => loadOf(one) - loadOf(other));
    let hasChanged = false;
    for (const from of lightestFirst.toReversed()) {
      for (const to of lightestFirst) if (yield* work(from, to)) hasChanged = true;
      yield;
    }
    return hasChanged;
  }
  // Transfers from above the mean to below it waste nothing, so they are exhausted first.
  function* direct(from: DraftBroker, to: DraftBroker): Stepwise<boolean> {
    const excess = loadOf(from) - mean;
    const deficit = mean - loadOf(to);
    const amount = Math.min(excess, deficit);
    return amount > 0 && Math.max(excess, deficit) > aim && (yield* transferAmount(measure, from, to, amount));
  }
  // Racks or large partitions can put the mean out of reach. Brokers then meet halfway.
  function* halfway(from: DraftBroker, to: DraftBroker): Stepwise<boolean> {
    const gap = loadOf(from) - loadOf(to);
    if (gap <= tolerance || !(isOff(from) || isOff(to))) return false;
    return (yield* transferAmount(measure, from, to, gap / 2)) || (yield* transferSmallest(measure, from, to));
  }
  return (yield* forPairs(direct)) || (yield* forPairs(halfway));
}

/** Returns the partitions that can go from one broker to the other, largest first. */
function* candidates(measure: Measure, from: DraftBroker, to: DraftBroker): Stepwise<DraftPartition[]> {
  const found = yield* filterSteps(
    from.partitions,
    (partition) => narrowsGap(measure, partition, from, to) && measure.mayTransfer(partition, from, to),
  );
  return yield* sortSteps(found, largestFirst);
}

function narrowsGap(
  { loadOf, weightOf }: Measure,
  partition: DraftPartition,
  from: DraftBroker,
  to: DraftBroker,
): boolean {
  const weight = weightOf(partition);
  return weight > 0 && weight <= GAP_SHARE_MAX * (loadOf(from) - loadOf(to));
}

/**
 * Transfers an even sample of the candidates, and then the largest that still fit. Taking only the largest would put
 * the busiest topic on one broker.
 */
function* transferAmount(measure: Measure, from: DraftBroker, to: DraftBroker, amount: number): Stepwise<boolean> {
  const all = yield* candidates(measure, from, to);
  const share = amount / all.reduce((sum, partition) => sum + measure.weightOf(partition), 0);
  let seen = 0;
  let taken = 0;
  const take = (partition: DraftPartition): void => {
    const weight = measure.weightOf(partition);
    if (taken + weight / 2 > amount || taken + weight > amount + measure.aim) return;
    if (!narrowsGap(measure, partition, from, to) || !measure.mayTransfer(partition, from, to)) return;
    measure.transfer(partition, from, to);
    taken += weight;
  };
  yield* eachSteps(all, (partition) => {
    seen += measure.weightOf(partition);
    if (taken + measure.weightOf(partition) / 2 <= share * seen) take(partition);
  });
  yield* eachSteps(all, (partition) => from.partitions.has(partition) && take(partition));
  return taken > 0;
}

function* transferSmallest(measure: Measure, from: DraftBroker, to: DraftBroker): Stepwise<boolean> {
  const smallest = (yield* candidates(measure, from, to)).at(-1);
  if (smallest !== undefined) measure.transfer(smallest, from, to);
  return smallest !== undefined;
}
