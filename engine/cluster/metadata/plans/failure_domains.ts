/** Which brokers fail together, so that the planners keep a partition's replicas apart. */
import type { BrokerImage } from "../image.ts";
import { firstBrokersOf, machineOf } from "./machines.ts";

export interface LocatedBroker {
  readonly id: number;
  readonly rack: string | null;
  /** Equal for the brokers of one machine (machines.ts). Absent: unknown. */
  readonly machine?: string | undefined;
}

/** The brokers of each machine, by ID. Empty unless there are several machines, and one has several brokers. */
export function sharedMachinesOf<Broker extends LocatedBroker>(brokers: readonly Broker[]): Broker[][] {
  const located = brokers.filter(({ machine }) => machine !== undefined).sort((one, other) => one.id - other.id);
  const machines = Map.groupBy(located, ({ machine }) => machine);
  return machines.size === 1 || machines.size === located.length ? [] : [...machines.values()];
}

/** By broker ID. Empty where `sharedMachinesOf` is. */
export function sharedMachineIds(brokers: readonly LocatedBroker[]): Map<number, number> {
  return new Map(sharedMachinesOf(brokers).flatMap((machine, index) => machine.map(({ id }) => [id, index] as const)));
}

/** How many of `others` are on the machine of broker `id`. `machines` is from `sharedMachineIds`. */
export function neighboursAmong(machines: ReadonlyMap<number, number>, id: number, others: readonly number[]): number {
  const machine = machines.get(id);
  return machine === undefined ? 0 : others.filter((other) => machines.get(other) === machine).length;
}

/**
 * By broker ID: what fails as one, named by one of its brokers. That is its machine. Where all share one machine, it is
 * its service, since those are what an operator stops one at a time.
 */
export function failureUnitsOf(brokers: ReadonlyMap<number, BrokerImage>): Map<number, number> {
  const machines = Map.groupBy(brokers.values(), machineOf);
  const firsts = firstBrokersOf(brokers);
  const unitOf = (broker: BrokerImage): number =>
    machines.size > 1 ? machines.get(machineOf(broker))![0]!.id : (firsts.get(broker.id) ?? broker.id);
  return new Map(Array.from(brokers.values(), (broker) => [broker.id, unitOf(broker)]));
}

/**
 * By broker ID: its rack, or null if it has none. In a cluster that runs several brokers on a machine, and has several
 * machines, a broker without a rack takes that of another on its machine, or else the machine counts as a rack.
 */
export function failureDomainsOf(brokers: readonly LocatedBroker[]): Map<number, string | null> {
  const domains = new Map(brokers.map(({ id, rack }) => [id, rack]));
  for (const neighbours of sharedMachinesOf(brokers)) {
    const shared = neighbours.find(({ rack }) => rack !== null)?.rack ?? neighbours[0]!.machine!;
    for (const { id, rack } of neighbours) domains.set(id, rack ?? shared);
  }
  return domains;
}
