import type { Cancel, Clock } from "../../io/clock.ts";
import { inBatches } from "./znode_leader.ts";
import type { ZnodeVoter } from "./znode_voter.ts";

const RETRY_MS = 20;
/** An entry that stays the oldest this long may have been reordered, or dropped without a leader change. */
const STUCK_MS = 1_000;
/** Entries come back through the log at least this fast. */
const SLOW_BYTES_PER_MS = 64;

/**
 * Tracks the entries of this server's clients until they are applied. Whenever some may be lost, all are resubmitted in
 * order, and the state machine ignores duplicates. A client therefore keeps its connection and its writes across a
 * leader change.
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
  #sending = 0;
  /** Counts retry rounds, so that a failure from an earlier round triggers no further retry. */
  #round = 0;

  constructor(clock: Clock, voter: ZnodeVoter) {
    this.#clock = clock;
    this.#voter = voter;
    voter.onNewLeader = () => this.#repeat();
    let stuckMs = 0;
    this.#cancelWatch = clock.every(STUCK_MS, () => {
      const [oldest] = this.#pending;
      // On a slow link, retries would queue behind the originals and add to the delay.
      const isStuck = oldest !== undefined && oldest === this.#oldest && this.#sending === 0;
      this.#oldest = oldest;
      stuckMs = isStuck ? stuckMs + STUCK_MS : 0;
      if (!isStuck || stuckMs < this.#pendingBytes / SLOW_BYTES_PER_MS) return;
      stuckMs = 0;
      this.#repeat();
    });
  }

  get count(): number {
    return this.#pending.size;
  }

  add(entry: Uint8Array): void {
    this.#pending.add(entry);
    // A local leader already batches the entries of a tick.
    if (this.#voter.isLeading && this.#unsent.length === 0) return void this.#voter.submit([entry]);
    this.#unsent.push(entry);
    this.#planSend();
  }

  /** Called when the entry is applied or its client has disconnected. */
  forget(entry: Uint8Array): void {
    this.#pending.delete(entry);
  }

  stop(): void {
    this.#cancelWatch();
    this.#pending.clear();
  }

  get #pendingBytes(): number {
    return this.#pending.values().reduce((sum, { length }) => sum + length, 0);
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
    this.#sending++;
    const isTaken = await this.#voter.submit(entries);
    this.#sending--;
    if (isTaken) return;
    this.#clock.after(RETRY_MS, () => {
      if (round === this.#round) this.#repeat();
    });
  }
}
