import { Refusal } from "./plan.ts";
import type { Below } from "./plan.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { failureDomainsOf, neighboursAmong, sharedMachineIds } from "./failure_domains.ts";
import type { LocatedBroker } from "./failure_domains.ts";
import { PartnerChoice } from "./partner_choice.ts";

/** A broker that may be given replicas. */
export interface UsableBroker extends LocatedBroker {
  readonly isFenced: boolean;
}

/** A round-robin over brokers. Each new partition starts one broker further. */
class Ring {
  readonly #ids: number[];
  #start: number;

  constructor(ids: readonly number[], below: Below) {
    this.#ids = ids.toSorted((one, other) => one - other);
    this.#start = ids.length === 0 ? 0 : below(ids.length);
  }

  /** The first broker that `fits` for the current partition, or null. */
  next(fits: (id: number) => boolean): number | null {
    for (let step = 0; step < this.#ids.length; step++) {
      const id = this.#ids[(this.#start + step) % this.#ids.length]!;
      if (fits(id)) return id;
    }
    return null;
  }

  moveOn(): void {
    if (this.#ids.length > 0) this.#start = (this.#start + 1) % this.#ids.length;
  }

  shuffle(below: Below): void {
    shuffle(this.#ids, below);
  }
}

interface Rack {
  readonly inService: Ring;
  readonly fenced: Ring;
}

/**
 * ReplicaPlacer: assigns replicas to new partitions, one partition at a time.
 *
 *   racks      a: 1 4    b: 2 5    c: 3
 *   partition 0   1 2 3       1: 5 3 4       2: 3 1 2 ...
 *
 * Replicas spread over the racks, and within a rack over its machines; leaders spread over racks and brokers.
 * The first replica, the preferred leader, is unfenced.
 * When each broker has led once the order is reshuffled, so that the same brokers do not always go together.
 * Where machines have several brokers, PartnerChoice has the last word on which of them it is.
 *
 * Errors: Refusal INVALID_REPLICATION_FACTOR.
 */
export class ReplicaPlacer {
  readonly #racks: Rack[];
  readonly #below: Below;
  readonly #partners: PartnerChoice;
  readonly #machines: ReadonlyMap<number, number>;
  readonly #brokerCount: number;
  readonly #inServiceCount: number;
  #firstRack: number;
  #placed = 0;

  constructor(brokers: readonly UsableBroker[], below: Below) {
    const domains = failureDomainsOf(brokers);
    const byRack = Map.groupBy(brokers, ({ id }) => domains.get(id) ?? null);
    const names = [...byRack.keys()].sort((one, other) => ((one ?? "") < (other ?? "") ? -1 : 1));
    this.#racks = names.map((name) => {
      const ids = (isFenced: boolean) =>
        byRack
          .get(name)!
          .filter((broker) => broker.isFenced === isFenced)
          .map(({ id }) => id);
      return { inService: new Ring(ids(false), below), fenced: new Ring(ids(true), below) };
    });
    this.#below = below;
    this.#partners = new PartnerChoice(brokers, below);
    this.#machines = sharedMachineIds(brokers);
    this.#brokerCount = brokers.length;
    this.#inServiceCount = brokers.filter(({ isFenced }) => !isFenced).length;
    this.#firstRack = this.#racks.length === 0 ? 0 : below(this.#racks.length);
  }

  place(replicationFactor: number): number[] {
    this.#check(replicationFactor);
    if (this.#placed === this.#inServiceCount && this.#inServiceCount > 1) this.#reshuffle();
    const leader = this.#takeLeader();
    const replicas = [leader.id];
    const isFree = (id: number): boolean => !replicas.includes(id);
    const isApart = (id: number): boolean => isFree(id) && neighboursAmong(this.#machines, id, replicas) === 0;
    let mustSkip = true; // skip the leader's rack once: it already has a replica
    for (let rack = this.#firstRack; replicas.length < replicationFactor; rack = this.#after(rack)) {
      if (rack === leader.rack && mustSkip) {
        mustSkip = false;
        continue;
      }
      const { fenced, inService } = this.#racks[rack]!;
      const id = inService.next(isApart) ?? fenced.next(isApart) ?? inService.next(isFree) ?? fenced.next(isFree);
      if (id !== null) replicas.push(id);
    }
    this.#placed++;
    this.#firstRack = this.#after(this.#firstRack);
    for (const { fenced, inService } of this.#racks) {
      inService.moveOn();
      fenced.moveOn();
    }
    return this.#partners.align(replicas);
  }

  #check(replicationFactor: number): void {
    const refuse = (text: string) => new Refusal(ErrorCode.INVALID_REPLICATION_FACTOR, text);
    if (replicationFactor < 1) {
      const rule = "the replication factor must be positive";
      throw refuse(`Invalid replication factor ${replicationFactor}: ${rule}.`);
    }
    const failed = `Unable to replicate the partition ${replicationFactor} time(s): `;
    if (this.#inServiceCount === 0) {
      throw refuse(`${failed}All brokers are currently fenced or in controlled shutdown.`);
    }
    if (replicationFactor > this.#brokerCount) {
      const reason = `only ${this.#brokerCount} broker(s) are registered`;
      const target = `The target replication factor of ${replicationFactor}`;
      throw refuse(`${failed}${target} cannot be reached because ${reason}.`);
    }
  }

  #takeLeader(): { id: number; rack: number } {
    for (let rack = this.#firstRack; ; rack = this.#after(rack)) {
      const id = this.#racks[rack]!.inService.next(() => true);
      if (id !== null) return { id, rack };
    }
  }

  #after(rack: number): number {
    return (rack + 1) % this.#racks.length;
  }

  #reshuffle(): void {
    this.#placed = 0;
    shuffle(this.#racks, this.#below);
    for (const { fenced, inService } of this.#racks) {
      inService.shuffle(this.#below);
      fenced.shuffle(this.#below);
    }
  }
}

function shuffle<Item>(items: Item[], below: Below): void {
  for (let last = items.length - 1; last > 0; last--) {
    const other = below(last + 1);
    [items[last], items[other]] = [items[other]!, items[last]!];
  }
}
