import type { ServerAddress } from "../raft/peers.ts";

/**
 * QuorumLeader: this node's view of which controller is active.
 *
 * Owner: the connection to one cluster; the observer of the metadata log updates it, and other users wait for it.
 * Errors: none.
 */
export class QuorumLeader {
  #epoch = 0;
  #leaderId = -1;
  #known: ServerAddress | null = null;
  #whyUnknown = "none has been contacted yet";
  #waiting: ((address: ServerAddress) => void)[] = [];
  readonly #listeners: ((address: ServerAddress) => void)[] = [];

  /** The highest quorum epoch seen. */
  get epoch(): number {
    return this.#epoch;
  }

  /** -1 if that epoch has no known leader. */
  get leaderId(): number {
    return this.#leaderId;
  }

  /** Explains in error messages why no leader is known. */
  get whyUnknown(): string {
    return this.#whyUnknown;
  }

  /** Null if no leader is known. */
  get address(): ServerAddress | null {
    return this.#known;
  }

  /** Returns whether the information is new: a later epoch, or the leader of the current one. */
  heard(epoch: number, leaderId: number): boolean {
    const isNews = epoch > this.#epoch || (epoch === this.#epoch && this.#leaderId < 0 && leaderId >= 0);
    if (isNews) [this.#epoch, this.#leaderId] = [epoch, leaderId];
    return isNews;
  }

  /** Records that the controller at `address` responded as the leader. */
  confirm(address: ServerAddress): void {
    this.#known = address;
    this.#whyUnknown = `the one at ${address.host}:${address.port} takes too long`;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const resolve of waiting) resolve(address);
    for (const listener of this.#listeners) listener(address);
  }

  /** The listener runs on every `confirm`, even if the leader is unchanged. */
  onConfirmed(listener: (address: ServerAddress) => void): void {
    this.#listeners.push(listener);
  }

  /** Forgets the leader's address until the next `confirm`. */
  lose(why: string): void {
    this.#whyUnknown = why;
    this.#known = null;
  }

  /** Resolves once a leader is confirmed. */
  found(): Promise<ServerAddress> {
    if (this.#known !== null) return Promise.resolve(this.#known);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }
}
