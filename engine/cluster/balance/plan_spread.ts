/** Plans the moves within one machine whose number of brokers has changed. No replica leaves the machine. */
import { isSameData } from "../../core/base/same_data.ts";
import { Partners } from "../metadata/plans/partners.ts";
import { afterMoves } from "./layout.ts";
import type { BalanceBroker, Layout, Move, SizedPartition } from "./layout.ts";
import { planBalance } from "./plan_balance.ts";

/**
 * Spreads the replicas of the brokers `kept` and `surplus` evenly over `kept`. Where another machine already has as
 * many brokers, a replica goes to the partner of its replica there, so that machines that change one after another end
 * up aligned. A partition with more replicas here than there are kept brokers keeps some on surplus brokers.
 */
export function planSpread(layout: Layout, kept: readonly number[], surplus: readonly number[]): Move[] {
  const isOwn = (id: number): boolean => kept.includes(id) || surplus.includes(id);
  const partners = new Partners(layout.brokers.filter(({ id }) => !surplus.includes(id)));
  const partitions = layout.partitions.filter(({ replicas }) => replicas.some(isOwn));
  const brokers = layout.brokers
    .filter(({ id }) => isOwn(id))
    .map(({ id, isCordoned, isFenced }) => ({
      id,
      rack: null,
      isFenced,
      isCordoned: isCordoned || surplus.includes(id),
    }));
  // A machine that an operator has drained gets no replicas, but its surplus brokers still have to be emptied.
  if (brokers.every(({ isCordoned }) => isCordoned)) return [];
  const aligned = partitions.map((each) => ({ ...each, replicas: alignedReplicas(each, isOwn, kept[0]!, partners) }));
  const own = { brokers, partitions: aligned };
  return afterMoves(own, planBalance(own).moves).partitions.flatMap(({ replicas: chosen }, at) => {
    const { replicas: from, ...partition } = partitions[at]!;
    // Those that stay keep their position, unless the whole partition is here and the planner has chosen its leader.
    const arriving = chosen.filter((id) => !from.includes(id));
    const to = from.every(isOwn)
      ? chosen
      : from.map((id) => (!isOwn(id) || chosen.includes(id) ? id : arriving.shift()!));
    return isSameData(from, to) ? [] : { ...partition, from, to };
  });
}

/** The partition's replicas on this machine, with a single one moved to its partner. */
function alignedReplicas(
  { replicas }: SizedPartition,
  isOwn: (id: number) => boolean,
  anyKept: number,
  partners: Partners<BalanceBroker>,
): number[] {
  const own = replicas.filter(isOwn);
  const machine = partners.positionOf(anyKept)?.machine;
  if (own.length > 1 || machine === undefined) return own;
  const ranks = replicas.flatMap((id) => {
    const position = partners.positionOf(id);
    return position?.machine.length === machine.length ? position.rank : [];
  });
  // New brokers rank last, so the highest rank is that of a machine that has spread its replicas already.
  const partner = machine[Math.max(...ranks)]?.id;
  return partner !== undefined && isOwn(partner) ? [partner] : own;
}
