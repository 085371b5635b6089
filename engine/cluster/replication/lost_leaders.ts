import type { Cancel, Clock } from "../../io/clock.ts";

/**
 * Long enough for the controller to replace a killed leader, and to be elected first if it was killed too.
 * Responses leave a connection in order, so a longer wait would delay the healthy partitions noticeably.
 */
export const HOLD_MS_MAX = 500;

/** A client can notice a broker failure a millisecond before this broker does. */
export const NOTICE_MS = 4;

/**
 * If one response moves a partition and drops its old leader from the list of brokers, librdkafka 2.15 detaches the
 * partition from the new leader, too, and waits for its one-second timer. So a dead broker stays listed for this long.
 * Apache Kafka lists it for its whole session.
 */
export const LISTED_MS = 3_000;

interface Loss {
  readonly over: PromiseWithResolvers<void>;
  readonly cancel: Cancel;
}

/**
 * LostLeaders: the leaders to which this broker has just lost its connection, and which are probably about to
 * be replaced.
 *
 * A client notices a killed broker at the same moment and asks for metadata. If librdkafka hears of the dead
 * leader again, it does not ask for another second or two. So Metadata responses wait for the replacement.
 *
 * Owner: ClusterMember. Errors: none.
 */
export class LostLeaders {
  readonly #clock: Clock;
  readonly #losses = new Map<number, Loss>();
  readonly #lostAtMs = new Map<number, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#losses.size === 0;
  }

  add(brokerId: number): void {
    if (this.#losses.has(brokerId)) return;
    this.#lostAtMs.set(brokerId, this.#clock.monotonicMs());
    const cancel = this.#clock.after(HOLD_MS_MAX, () => this.remove(brokerId));
    this.#losses.set(brokerId, { over: Promise.withResolvers(), cancel });
  }

  /** Called when the broker responds again, or leads nothing that this broker follows. */
  remove(brokerId: number): void {
    const loss = this.#losses.get(brokerId);
    this.#losses.delete(brokerId);
    loss?.cancel();
    loss?.over.resolve();
  }

  isStillListed(brokerId: number): boolean {
    return this.#clock.monotonicMs() - (this.#lostAtMs.get(brokerId) ?? -Infinity) < LISTED_MS;
  }

  /**
   * Resolves when none of these brokers is in doubt any more; null if none is now. `mayBeNews`: the client may be
   * reacting to a failure that this broker is about to notice.
   */
  outcomeOf(brokerIds: ReadonlySet<number>, mayBeNews = false): Promise<unknown> | null {
    const waits = [...this.#losses].filter(([id]) => brokerIds.has(id)).map(([, { over }]) => over.promise);
    if (waits.length > 0) return Promise.all(waits);
    if (!mayBeNews) return null;
    return new Promise((resolve) => this.#clock.after(NOTICE_MS, () => resolve(this.outcomeOf(brokerIds))));
  }
}
