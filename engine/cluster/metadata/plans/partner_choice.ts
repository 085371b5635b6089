import { Partners } from "./partners.ts";
import type { Position } from "./partners.ts";
import type { LocatedBroker } from "./failure_domains.ts";
import type { Below } from "./plan.ts";

interface Candidate extends LocatedBroker {
  readonly isFenced: boolean;
}

/** Multiples of it are spread evenly between 0 and 1, however few there are. */
const GOLDEN_RATIO = 0.618_033_988_749_895;

/** For new partitions whose machines and racks are chosen: picks brokers on those machines that are partners. */
export class PartnerChoice {
  readonly #partners: Partners<Candidate>;
  readonly #below: Below;
  /** By machine: its brokers lead in turn. */
  readonly #turns = new Map<readonly Candidate[], number>();

  constructor(brokers: readonly Candidate[], below: Below) {
    this.#partners = new Partners(brokers);
    this.#below = below;
  }

  /** The first replica is in service, and stays so. */
  align(replicas: number[]): number[] {
    const first = this.#partners.positionOf(replicas[0]!);
    if (first === undefined) return replicas;
    const point = this.#nextPoint(first);
    const aligned: number[] = [];
    for (const id of replicas) {
      const position = this.#partners.positionOf(id);
      aligned.push(position === undefined ? id : nearest(position, point, aligned));
    }
    return aligned;
  }

  /** A point in the part of the machine's next leader. */
  #nextPoint({ machine }: Position<Candidate>): number {
    let turn = this.#turns.get(machine) ?? this.#below(machine.length);
    while (machine[turn % machine.length]!.isFenced) turn++;
    this.#turns.set(machine, turn + 1);
    const within = (0.3 + Math.floor(turn / machine.length) * GOLDEN_RATIO) % 1;
    return ((turn % machine.length) + within) / machine.length;
  }
}

/** The broker at `point`, or the next one that is free, in the same rack, and if possible in service. */
function nearest({ machine, rank }: Position<Candidate>, point: number, taken: readonly number[]): number {
  const start = Math.floor(point * machine.length);
  const free = [...machine.slice(start), ...machine.slice(0, start)].filter(
    ({ id, rack }) => !taken.includes(id) && rack === machine[rank]!.rack,
  );
  return (free.find(({ isFenced }) => !isFenced) ?? free[0]!).id;
}
