/**
 * What the registrations say about machines and services. A service is one `millrace serve`: a first broker, and the
 * further ones that `--brokers` adds. A broker registers these facts as features that stay at level 0, because a
 * controller stores a feature that it does not know, and would drop a tagged field.
 */
import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import { canonicalHost } from "../../../core/config/listener.ts";
import { FIRST_SLOT } from "../../../core/config/machine_config.ts";
import { LEASE_FEATURE } from "../ack_leases.ts";
import type { BrokerImage, FeatureRange } from "../image.ts";
import { KNOWN_FEATURES } from "../known_features.ts";

const NAME_PREFIX = "millrace.machine.";
/** What follows is the distance from the first broker's ports, by which the others find that broker. */
const FURTHER_PREFIX = "millrace.further.";

type Registration = Pick<BrokerImage, "endpoints"> & Partial<BrokerImage>;
type Brokers = ReadonlyMap<number, BrokerImage>;

export function registeredFeatures(config: BrokerConfig): FeatureRange[] {
  const portOffset = Math.max(0, config.number("machine.slot") - FIRST_SLOT) * config.number("machine.port.step");
  return [...KNOWN_FEATURES, LEASE_FEATURE, ...machineFeatures(config.text("machine.name"), portOffset)];
}

export function machineFeatures(name: string | null, portOffset: number = 0): FeatureRange[] {
  const names = [...(name ? [NAME_PREFIX + name] : []), ...(portOffset > 0 ? [FURTHER_PREFIX + portOffset] : [])];
  return names.map((each) => ({ name: each, minSupportedVersion: 0, maxSupportedVersion: 0 }));
}

function valueOf({ features = [] }: Registration, prefix: string): string | undefined {
  return features.find(({ name }) => name.startsWith(prefix))?.name.slice(prefix.length);
}

export function machineNameOf(broker: Registration): string | undefined {
  return valueOf(broker, NAME_PREFIX);
}

/** Brokers behind one load balancer share the host of a listener, so all listeners have to agree. */
export function hostsOf({ endpoints }: Registration): string {
  return [...new Set(endpoints.map(({ host }) => canonicalHost(host)))].sort().join();
}

/** Equal for the brokers of one machine. */
export function machineOf(broker: Registration): string {
  const name = machineNameOf(broker);
  return name === undefined ? hostsOf(broker) : canonicalHost(name);
}

/** By the ID of each further broker: the ID of its service's first broker, or of one that stands in for that. */
export function firstBrokersOf(brokers: Brokers): Map<number, number> {
  const isFurther = (broker: BrokerImage): boolean => valueOf(broker, FURTHER_PREFIX) !== undefined;
  const firsts = new Map<number, number>();
  if (!brokers.values().some(isFurther)) return firsts;
  const all = [...brokers.values()].sort((one, other) => one.id - other.id);
  for (const neighbours of Map.groupBy(all, machineOf).values()) {
    const candidates = neighbours.filter((each) => !isFurther(each));
    for (const broker of neighbours.filter(isFurther)) {
      const firstPorts = broker.endpoints.map(({ port }) => port - Number(valueOf(broker, FURTHER_PREFIX)));
      const first = candidates.find(({ endpoints }) => endpoints.some(({ port }) => firstPorts.includes(port)));
      firsts.set(broker.id, (first ?? candidates[0] ?? neighbours[0]!).id);
    }
  }
  return firsts;
}

/** The number of services that have a broker for which `counts` is true. */
export function serviceCount(brokers: Brokers, counts: (broker: BrokerImage) => boolean = () => true): number {
  const firsts = firstBrokersOf(brokers);
  return new Set([...brokers.values()].filter(counts).map(({ id }) => firsts.get(id) ?? id)).size;
}
