import type { Uuid } from "../../../core/base/uuid.ts";
import type { TierContext } from "../tier_context.ts";

/** An owner looks for a challenge once per task interval, and needs time to respond. */
const WAIT_INTERVALS = 2;

/**
 * Challenge: asks whether another process owns the store. A snapshot of a running node cannot be told from that node
 * after a power loss, so such a node writes a challenge and waits. A running owner then renews its claim, which
 * outdates the snapshot for good. A cluster that takes a topic over writes one too, since idle topics are not polled.
 *
 * Owner: the Ownership. Errors: promises reject with KafkaError.
 */
export class Challenge {
  readonly #context: TierContext;
  #writtenAtMs: number | null = null;
  #readAtMs = -Infinity;
  #seenId: Uuid | null = null;

  constructor(context: TierContext) {
    this.#context = context;
  }

  /** The first call writes the challenge. `nowMs` is from before the caller has read the owner marker. */
  async hasExpired(storeId: Uuid, nowMs: number): Promise<boolean> {
    const { clock, host, intervalMs, notes } = this.#context;
    if (this.#writtenAtMs !== null) return nowMs - this.#writtenAtMs >= WAIT_INTERVALS * intervalMs;
    await notes.challenge(storeId).write({ id: host.environment.random.uuid() });
    this.#writtenAtMs = clock.monotonicMs();
    return false;
  }

  /** For an owner: calls `renew` if there is a new challenge. */
  async respond(storeId: Uuid, renew: () => Promise<void>): Promise<void> {
    const { clock, intervalMs, notes } = this.#context;
    if (clock.monotonicMs() - this.#readAtMs < intervalMs) return;
    const id = (await notes.challenge(storeId).read())?.id ?? null;
    if (id !== null && id !== this.#seenId) await renew();
    [this.#seenId, this.#readAtMs] = [id, clock.monotonicMs()];
  }
}
