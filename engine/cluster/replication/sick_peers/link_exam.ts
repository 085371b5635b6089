import { probe } from "../../../core/base/probes.ts";
import type { Lifetime } from "../../../io/async/lifetime.ts";
import type { Clock } from "../../../io/clock.ts";
import type { Pinger } from "./pinger.ts";

export interface LinkExamOptions {
  readonly clock: Clock;
  readonly lifetime: Lifetime;
  readonly nodeId: number;
  readonly pingers: ReadonlyMap<number, Pinger>;
  readonly onChange: () => void;
}

/** How a run of pings to one peer went. */
export interface Tally {
  /** Delayed by a retransmission timeout, or as long. */
  readonly lost: number;
  /** Delayed by less, as by a busy event loop. */
  readonly slow: number;
}

const PINGS = 40;
const PING_PAUSE_MS = 20;
/** TCP retransmits after 200 ms at the earliest. */
const LOST_MS = 180;
const SLOW_MS = 20;
/** Half of what a link with 10 % loss brings. */
const LOST_MIN = 4;
/** The peers that are examined beside the suspect, to tell its fault from this node's. */
const CONTROLS_MAX = 2;
/** After an exam without a finding. */
const PAUSE_MS = 3_000;

/** The broker whose link explains the tallies, if one does. */
export function erraticBroker(tallies: ReadonlyMap<number, Tally>, nodeId: number): number | null {
  // Overload spreads the delays evenly. With packet loss, a response is either prompt or very late.
  const erratic = [...tallies].filter(([, { lost, slow }]) => lost >= LOST_MIN && slow <= lost / 2);
  const cleanCount = [...tallies.values()].filter(({ lost }) => lost <= 1).length;
  if (tallies.size < 2 || erratic.length === 0) return null;
  if (erratic.length === 1) return cleanCount === tallies.size - 1 ? erratic[0]![0] : null;
  return cleanCount === 0 ? nodeId : null;
}

/**
 * LinkExam: finds packet loss, on a peer's link or this node's own.
 *
 * Under steady traffic the next packet reveals a lost one, so most losses delay an ack no more than a busy moment
 * does. A ping has no packet behind it, so each loss costs it a whole retransmission timeout.
 *
 * Owner: SickPeers. Errors: none.
 */
export class LinkExam {
  readonly #options: LinkExamOptions;
  #erraticId: number | null = null;
  /** Infinity during an exam. */
  #nextMs = -Infinity;

  constructor(options: LinkExamOptions) {
    this.#options = options;
  }

  /** According to the last exam. */
  get erraticId(): number | null {
    return this.#erraticId;
  }

  /** Starts an exam, unless one is running or has just found nothing. */
  examine(suspectId: number): void {
    if (this.#options.clock.monotonicMs() >= this.#nextMs) void this.#run(suspectId);
  }

  /** The broker has restarted or left service. */
  forget(brokerId: number): void {
    if (this.#erraticId === brokerId) this.#erraticId = null;
  }

  async #run(suspectId: number): Promise<void> {
    const { clock, lifetime, nodeId, onChange, pingers } = this.#options;
    this.#nextMs = Infinity;
    const others = [...pingers.keys()].filter((id) => id !== suspectId);
    const ids = [...(pingers.has(suspectId) ? [suspectId] : []), ...others].slice(0, 1 + CONTROLS_MAX);
    const results = await Promise.all(ids.map(async (id) => [id, await this.#tally(pingers.get(id)!)] as const));
    if (lifetime.isStopped) return;
    const tallies = new Map(results.flatMap(([id, tally]) => (tally === null ? [] : [[id, tally] as const])));
    const before = this.#erraticId;
    this.#erraticId = erraticBroker(tallies, nodeId);
    if (this.#erraticId !== null) probe("a link loses packets");
    // A lossy link passes an exam now and then, so the next one follows at once.
    this.#nextMs = clock.monotonicMs() + ((this.#erraticId ?? before) === null ? PAUSE_MS : 0);
    if (this.#erraticId !== before) onChange();
  }

  /** Null if the peer has stopped responding. */
  async #tally(pinger: Pinger): Promise<Tally | null> {
    const tally = { lost: 0, slow: 0 };
    for (let count = 0; count < PINGS && tally.lost < 2 * LOST_MIN; count++) {
      const delayMs = await pinger.delayMs();
      if (delayMs === null) return null;
      if (delayMs >= LOST_MS) tally.lost++;
      else if (delayMs >= SLOW_MS) tally.slow++;
      await this.#options.lifetime.sleep(PING_PAUSE_MS);
    }
    return tally;
  }
}
