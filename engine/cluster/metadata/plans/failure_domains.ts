/** Which brokers fail together, so that the planners keep a partition's replicas apart. */
import type { BrokerImage } from "../image.ts";
import { canonicalHost } from "../../../core/config/listener.ts";

export interface LocatedBroker {
  readonly id: number;
  readonly rack: string | null;
  /** Equal for the brokers of one machine. Absent: unknown. */
  readonly host?: string | undefined;
}

/** Brokers behind one load balancer share the host of a listener, so all listeners have to agree. */
export function hostOf({ endpoints }: Pick<BrokerImage, "endpoints">): string {
  return [...new Set(endpoints.map(({ host }) => canonicalHost(host)))].sort().join();
}

/**
 * By broker ID: its rack, or null if it has none. In a cluster that runs several brokers on a machine, and has several
 * machines, a broker without a rack takes that of another on its machine, or else the machine counts as a rack.
 */
export function failureDomainsOf(brokers: readonly LocatedBroker[]): Map<number, string | null> {
  const located = brokers.filter(({ host }) => host !== undefined);
  const machines = Map.groupBy(located, ({ host }) => canonicalHost(host!));
  const domains = new Map(brokers.map(({ id, rack }) => [id, rack]));
  if (machines.size === 1 || machines.size === located.length) return domains;
  for (const [host, neighbours] of machines) {
    const shared = neighbours.find(({ rack }) => rack !== null)?.rack ?? host;
    for (const { id, rack } of neighbours) domains.set(id, rack ?? shared);
  }
  return domains;
}
