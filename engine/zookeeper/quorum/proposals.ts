import type { Cancel, Clock } from "../../io/clock.ts";
import { inBatches } from "./znode_leader.ts";
import type { ZnodeVoter } from "./znode_voter.ts";

const RETRY_MS = 20;
/** An entry that is the oldest for so long may have overtaken, or been dropped by a leader that lived on. */
const STUCK_MS = 1_000;

/**
 * Proposals: the entries of this server's clients, from their requests until they are applied. Whenever some
 * may be lost, all are submitted again in order, and the state ignores repetitions. So a client keeps its
 * connection, and its writes, while the leader changes.
 */
export class Proposals {
  readonly #clock: Clock;
  readonly #voter: ZnodeVoter;
  readonly #cancelWatch: Cancel;
  /** Oldest first. */
  readonly #pending = new Set<Uint8Array>();
  #unsent: Uint8Array[] = [];
  #oldest: Uint8Array | undefined;
  #isSendPlanned = false;
  /** Counts repetitions: the failure of an earlier round needs no new one. */
  #round = 0;

  constructor(clock: Clock, voter: ZnodeVoter) {
    this.#clock = clock;
    this.#voter = voter;
    voter.onNewLeader = () => this.#repeat();
    this.#cancelWatch = clock.every(STUCK_MS, () => {
      const [oldest] = this.#pending;
      if (oldest !== undefined && oldest === this.#oldest) this.#repeat();
      this.#oldest = oldest;
    });
  }

  get count(): number {
    return this.#pending.size;
  }

  add(entry: Uint8Array): void {
    this.#pending.add(entry);
    // A leader gathers the entries of a tick by itself.
    if (this.#voter.isLeading && this.#unsent.length === 0) return void this.#voter.submit([entry]);
    this.#unsent.push(entry);
    this.#planSend();
  }

  /** It is applied, or its client has gone. */
  forget(entry: Uint8Array): void {
    this.#pending.delete(entry);
  }

  stop(): void {
    this.#cancelWatch();
    this.#pending.clear();
  }

  #repeat(): void {
    this.#round++;
    this.#unsent = [...this.#pending];
    if (this.#unsent.length > 0) this.#planSend();
  }

  #planSend(): void {
    if (this.#isSendPlanned) return;
    this.#isSendPlanned = true;
    this.#clock.atEndOfTick(() => {
      this.#isSendPlanned = false;
      for (const entries of inBatches(this.#unsent.splice(0))) void this.#send(entries);
    });
  }

  async #send(entries: readonly Uint8Array[]): Promise<void> {
    const round = this.#round;
    if (await this.#voter.submit(entries)) return;
    this.#clock.after(RETRY_MS, () => {
      if (round === this.#round) this.#repeat();
    });
  }
}
