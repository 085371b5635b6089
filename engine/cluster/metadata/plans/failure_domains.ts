/** Which brokers fail together, so that the planners keep a partition's replicas apart. */
import type { BrokerImage, FeatureRange } from "../image.ts";
import { canonicalHost } from "../../../core/config/listener.ts";

export interface LocatedBroker {
  readonly id: number;
  readonly rack: string | null;
  /** Equal for the brokers of one machine. Absent: unknown. */
  readonly host?: string | undefined;
  /** Its machine.name, which takes the place of the host. */
  readonly machine?: string | undefined;
}

/**
 * A broker registers its machine.name as a feature that stays at level 0. Controllers of every release store a feature
 * that they do not know, and would drop a tagged field.
 */
const MACHINE_FEATURE_PREFIX = "millrace.machine.";

export function machineFeatures(name: string | null): FeatureRange[] {
  return name ? [{ name: MACHINE_FEATURE_PREFIX + name, minSupportedVersion: 0, maxSupportedVersion: 0 }] : [];
}

export function machineNameIn(features: readonly FeatureRange[]): string | undefined {
  return features
    .find(({ name }) => name.startsWith(MACHINE_FEATURE_PREFIX))
    ?.name.slice(MACHINE_FEATURE_PREFIX.length);
}

/** Undefined if it is not known. */
export function machineOf({ host, machine = host }: LocatedBroker): string | undefined {
  return machine === undefined ? undefined : canonicalHost(machine);
}

/** The brokers of each machine, by ID. Empty unless there are several machines, and one has several brokers. */
export function sharedMachinesOf<Broker extends LocatedBroker>(brokers: readonly Broker[]): Broker[][] {
  const located = brokers.filter((each) => machineOf(each) !== undefined).sort((one, other) => one.id - other.id);
  const machines = Map.groupBy(located, machineOf);
  return machines.size === 1 || machines.size === located.length ? [] : [...machines.values()];
}

/** By broker ID: what fails as one. That is its machine if `sharedMachinesOf` finds any, and otherwise the broker. */
export function failureUnitsOf(brokers: ReadonlyMap<number, BrokerImage>): Map<number, number> {
  const units = new Map(Array.from(brokers.keys(), (id) => [id, id]));
  const located = Array.from(brokers.values(), (broker) => ({ ...broker, host: hostOf(broker) }));
  for (const machine of sharedMachinesOf(located)) for (const { id } of machine) units.set(id, machine[0]!.id);
  return units;
}

/** Brokers behind one load balancer share the host of a listener, so all listeners have to agree. */
export function hostOf(broker: Pick<BrokerImage, "endpoints"> & Partial<BrokerImage>): string {
  const { endpoints, features = [] } = broker;
  return machineNameIn(features) ?? [...new Set(endpoints.map(({ host }) => canonicalHost(host)))].sort().join();
}

/**
 * By broker ID: its rack, or null if it has none. In a cluster that runs several brokers on a machine, and has several
 * machines, a broker without a rack takes that of another on its machine, or else the machine counts as a rack.
 */
export function failureDomainsOf(brokers: readonly LocatedBroker[]): Map<number, string | null> {
  const domains = new Map(brokers.map(({ id, rack }) => [id, rack]));
  for (const neighbours of sharedMachinesOf(brokers)) {
    const shared = neighbours.find(({ rack }) => rack !== null)?.rack ?? machineOf(neighbours[0]!)!;
    for (const { id, rack } of neighbours) domains.set(id, rack ?? shared);
  }
  return domains;
}
