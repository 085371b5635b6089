export interface HostedBroker {
  readonly id: number;
  /** Of a broker in service: its machine.name, or else its advertised host. */
  readonly machine?: string | undefined;
  readonly rack?: string | null;
  readonly isDrained?: boolean;
}

/** HostSharing: which nodes fail together with a machine. It says nothing about a set with a node of unknown host. */
export class HostSharing {
  readonly hostCount: number;
  /** No rack spans two hosts, and no host two racks, so a rebalance by racks also separates hosts. */
  readonly areRacksHosts: boolean;
  readonly #hosts: ReadonlyMap<number, string>;
  /** Those with a broker that takes replicas. */
  readonly #openHosts: readonly string[];

  constructor(brokers: readonly HostedBroker[]) {
    const located = brokers.filter(({ machine }) => machine !== undefined);
    const racked = located.filter(({ rack }) => typeof rack === "string");
    const countOf = (key: (broker: HostedBroker) => unknown): number => new Set(racked.map(key)).size;
    const pairCount = countOf(({ machine, rack }) => `${machine} ${rack}`);
    this.areRacksHosts = pairCount === countOf(({ machine }) => machine) && pairCount === countOf(({ rack }) => rack);
    this.#hosts = new Map(located.map(({ id, machine }) => [id, machine!]));
    this.hostCount = new Set(this.#hosts.values()).size;
    this.#openHosts = [
      ...new Set(located.filter(({ isDrained }) => isDrained !== true).map(({ machine }) => machine!)),
    ];
  }

  /** The most of these nodes that share a host. */
  largestGroup(ids: readonly number[]): number[] {
    if (!ids.every((id) => this.#hosts.has(id))) return [];
    const groups = Map.groupBy(ids, (id) => this.#hosts.get(id));
    return [...groups.values()].reduce((most, group) => (group.length > most.length ? group : most), []);
  }

  /** Some of these share a host, and another host could take one. */
  hasRoomFor(ids: readonly number[]): boolean {
    if (!this.#mayShare(ids) || this.largestGroup(ids).length < 2) return false;
    return this.#openHosts.some((host) => ids.every((id) => this.#hosts.get(id) !== host));
  }

  /** Some of these share a host, whose loss leaves fewer than `needed`. */
  isFragile(ids: readonly number[], needed: number): boolean {
    const lost = this.#mayShare(ids) ? this.largestGroup(ids).length : 0;
    return lost > 1 && ids.length - lost < needed;
  }

  /** Spares nearly all partitions of a large cluster the allocations of `largestGroup`. */
  #mayShare(ids: readonly number[]): boolean {
    if (this.hostCount === this.#hosts.size) return false;
    return ids.some((id, at) => ids.findIndex((other) => this.#hosts.get(other) === this.#hosts.get(id)) < at);
  }
}
