/**
 * A broker that replicates with few others sends each of them large frames. So the nth broker of a machine shares its
 * partitions with the nth brokers of the other machines, which are its partners.
 *
 *   machine a   |  1  |  4  |  7  |  9  |      Each machine divides the same range among its brokers.
 *   machine b   |  2  |  5  |  8  | 10  |      Brokers whose parts overlap are partners: 4 has 5 and 3.
 *   machine c   |     3     |     6     |
 */
import { sharedMachinesOf } from "./failure_domains.ts";
import type { LocatedBroker } from "./failure_domains.ts";

/** A broker's position among those of its machine, which are ordered by ID. */
export interface Position<Broker> {
  readonly machine: readonly Broker[];
  readonly rank: number;
}

export class Partners<Broker extends LocatedBroker> {
  readonly #positions = new Map<number, Position<Broker>>();

  constructor(brokers: readonly Broker[]) {
    for (const machine of sharedMachinesOf(brokers)) {
      for (const [rank, { id }] of machine.entries()) this.#positions.set(id, { machine, rank });
    }
  }

  /** Undefined for a broker on an unknown machine, and for all if no machine is shared or there is only one. */
  positionOf(id: number): Position<Broker> | undefined {
    return this.#positions.get(id);
  }

  /** How many of `others` are not partners of this broker. */
  nonPartners(id: number, others: readonly number[]): number {
    const own = this.#positions.get(id);
    if (own === undefined) return 0;
    const isNonPartner = (other: Position<Broker> | undefined): boolean =>
      other !== undefined && (liesBefore(own, other) || liesBefore(other, own));
    return others.filter((other) => isNonPartner(this.#positions.get(other))).length;
  }
}

function liesBefore<Broker>(one: Position<Broker>, other: Position<Broker>): boolean {
  return (one.rank + 1) * other.machine.length <= other.rank * one.machine.length;
}
