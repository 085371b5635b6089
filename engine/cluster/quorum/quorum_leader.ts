import type { ServerAddress } from "../raft/peers.ts";

/**
 * QuorumLeader: which controller is the active one, as far as this node has heard.
 *
 * Owner: the connection to one cluster; the observer of the metadata log finds out, everybody else waits
 * for that. Errors: none.
 */
export class QuorumLeader {
  #epoch = 0;
  #leaderId = -1;
  #known: ServerAddress | null = null;
  #whyUnknown = "none was asked yet";
  #waiting: ((address: ServerAddress) => void)[] = [];
  readonly #listeners: ((address: ServerAddress) => void)[] = [];

  /** The highest epoch of the quorum that was heard of. */
  get epoch(): number {
    return this.#epoch;
  }

  /** For people, while nobody is known to lead. */
  get whyUnknown(): string {
    return this.#whyUnknown;
  }

  /** Null: nobody is known to lead. */
  get address(): ServerAddress | null {
    return this.#known;
  }

  /** Returns whether that is news: a later epoch, or the leader of the current one. */
  heard(epoch: number, leaderId: number): boolean {
    const isNews = epoch > this.#epoch || (epoch === this.#epoch && this.#leaderId < 0 && leaderId >= 0);
    if (isNews) [this.#epoch, this.#leaderId] = [epoch, leaderId];
    return isNews;
  }

  /** It answers as the leader does. */
  confirm(address: ServerAddress): void {
    this.#known = address;
    this.#whyUnknown = `the one at ${address.host}:${address.port} takes too long`;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const resolve of waiting) resolve(address);
    for (const listener of this.#listeners) listener(address);
  }

  /** Called whenever one answers as the leader, be it the same as before. */
  onConfirmed(listener: (address: ServerAddress) => void): void {
    this.#listeners.push(listener);
  }

  /** Who was asked last does not answer: neither is it known who leads, nor where. */
  lose(why: string): void {
    this.#whyUnknown = why;
    this.#known = null;
  }

  /** Resolves once there is one. */
  found(): Promise<ServerAddress> {
    if (this.#known !== null) return Promise.resolve(this.#known);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }
}
