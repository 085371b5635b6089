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
  const followed = partitions.map((each) => partnerOf(each, isOwn, kept[0]!, partners));
  let own: Layout = {
    brokers,
    partitions: partitions.map((each, at) => ({ ...each, replicas: followed[at] ?? each.replicas.filter(isOwn) })),
  };
  // Other machines will follow these choices, so the partitions that each machine leads are spread by themselves first.
  const groups = Map.groupBy(own.partitions, (_, at) => {
    const leader = partitions[at]!.replicas[0]!;
    if (followed[at] !== null) return null;
    return isOwn(leader) ? kept[0] : (partners.positionOf(leader)?.machine[0]!.id ?? leader);
  });
  groups.delete(null);
  own = afterMoves(
    own,
    [...groups.values()].flatMap((group) => planBalance({ brokers, partitions: group }).moves),
  );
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

/** Where the partition's only replica on this machine belongs. Null if no machine with as many brokers has another. */
function partnerOf(
  { replicas }: SizedPartition,
  isOwn: (id: number) => boolean,
  anyKept: number,
  partners: Partners<BalanceBroker>,
): [number] | null {
  const machine = partners.positionOf(anyKept)?.machine;
  const alike = replicas.filter(
    (id) => machine !== undefined && partners.positionOf(id)?.machine.length === machine.length,
  );
  if (replicas.filter(isOwn).length > 1 || alike.every(isOwn)) return null;
  // New brokers rank last, so the highest rank is that of a machine that has spread its replicas already.
  const partner = machine![Math.max(...alike.map((id) => partners.positionOf(id)!.rank))]!.id;
  return isOwn(partner) ? [partner] : null;
}
