import { failureDomainsOf, neighboursAmong, sharedMachineIds } from "./failure_domains.ts";
import type { LocatedBroker } from "./failure_domains.ts";
import { Partners } from "./partners.ts";

/** A partition, with where its replicas are. */
export interface PlacedPartition {
  readonly topic: string;
  readonly partition: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
}

/** New assignments for the chosen partitions whose replication factor differs from `factor`. */
export function planFactor(
  partitions: readonly PlacedPartition[],
  chosen: (partition: PlacedPartition) => boolean,
  brokers: readonly LocatedBroker[],
  factor: number,
): Omit<PlacedPartition, "isr">[] {
  const load = new Map(brokers.map(({ id }) => [id, 0]));
  const partners = new Partners(brokers);
  const machines = sharedMachineIds(brokers);
  const racks = new Map(Array.from(failureDomainsOf(brokers), ([id, domain]) => [id, domain ?? `broker ${id}`]));
  for (const id of partitions.flatMap(({ replicas }) => replicas)) load.set(id, (load.get(id) ?? 0) + 1);
  return partitions
    .filter((each) => chosen(each) && each.replicas.length !== factor)
    .map((partition) => {
      const replicas = kept(partition, factor);
      while (replicas.length < factor) {
        const taken = new Set(replicas.map((id) => racks.get(id)));
        const rank = (id: number) =>
          factor * ((taken.has(racks.get(id)) ? factor : 0) + neighboursAmong(machines, id, replicas)) +
          partners.nonPartners(id, replicas);
        const [next] = brokers
          .map(({ id }) => id)
          .filter((id) => !replicas.includes(id))
          .sort((one, other) => rank(one) - rank(other) || load.get(one)! - load.get(other)! || one - other);
        replicas.push(next!);
        load.set(next!, load.get(next!)! + 1);
      }
      return { topic: partition.topic, partition: partition.partition, replicas };
    });
}

/** Keeps the preferred leader, then in-sync replicas before lagging ones. */
function kept({ isr, replicas }: PlacedPartition, factor: number): number[] {
  const [first, ...others] = replicas;
  const inSync = others.filter((id) => isr.includes(id));
  const lagging = others.filter((id) => !isr.includes(id));
  const stay = new Set([first, ...inSync, ...lagging].slice(0, factor));
  return replicas.filter((id) => stay.has(id));
}
