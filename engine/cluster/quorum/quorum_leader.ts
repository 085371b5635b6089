import { assert } from "../../core/base/assert.ts";
import type { ServerAddress } from "../raft/peers.ts";

/** What controllers say of who leads them. */
export interface LeaderNews {
  readonly leaderId: number;
  readonly leaderEpoch: number;
  /** Some of the controllers; newer ones tell where they listen. */
  readonly endpoints: readonly (ServerAddress & { readonly nodeId: number })[];
}

/**
 * QuorumLeader: which controller is the active one, as far as this node has heard.
 *
 *   unknown -- asks one controller after the other --> named by one -- answers as the leader --> known
 *      ^------------------------------- does not answer, leads no more -------------------------'
 *
 * Owner: the connection to one cluster; the observer of the metadata log finds out, everybody else waits
 * for that. Errors: none.
 */
export class QuorumLeader {
  readonly #servers: readonly ServerAddress[];
  /** Where controllers listen, by their ids. */
  readonly #voters: Map<number, ServerAddress>;
  #turn = 0;
  #epoch = 0;
  #leaderId = -1;
  #named: ServerAddress | null = null;
  #known: ServerAddress | null = null;
  #whyUnknown = "none was asked yet";
  #waiting: ((address: ServerAddress) => void)[] = [];
  readonly #listeners: ((address: ServerAddress) => void)[] = [];

  /** `voters` where they are fixed, `servers` for all whom one may ask. */
  constructor(servers: readonly ServerAddress[], voters: ReadonlyMap<number, ServerAddress>) {
    assert(servers.length > 0, "a quorum that nobody can ask");
    this.#servers = servers;
    this.#voters = new Map(voters);
  }

  /** The highest epoch of the quorum that was heard of. */
  get epoch(): number {
    return this.#epoch;
  }

  /** Who leads in that epoch; -1: nobody knows. */
  get leaderId(): number {
    return this.#leaderId;
  }

  /** The controllers that were heard of. */
  get voterIds(): readonly number[] {
    return [...this.#voters.keys()];
  }

  /** For people, while nobody is known to lead. */
  get whyUnknown(): string {
    return this.#whyUnknown;
  }

  /** Null: nobody is known to lead. */
  get address(): ServerAddress | null {
    return this.#known;
  }

  /** Whom a controller has named, and nobody has asked yet. */
  get named(): ServerAddress | null {
    return this.#named;
  }

  /** Who is asked next. */
  next(): ServerAddress {
    return this.#known ?? this.#named ?? this.#servers[this.#turn++ % this.#servers.length]!;
  }

  heard({ endpoints, leaderEpoch, leaderId }: LeaderNews): void {
    for (const { host, nodeId, port } of endpoints) this.#voters.set(nodeId, { host, port });
    if (leaderEpoch < this.#epoch) return;
    this.#epoch = leaderEpoch;
    this.#leaderId = leaderId;
    this.#named = this.#voters.get(leaderId) ?? null;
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

  /** Who was taken for the leader says that it is not. */
  deny(): void {
    this.#known = null;
  }

  /** Who was asked last does not answer: neither is it known who leads, nor where. */
  lose(why: string): void {
    this.#whyUnknown = why;
    this.#known = null;
    this.#named = null;
  }

  /** Whoever was to be asked is slow to connect: the others are asked meanwhile. */
  skip(): void {
    this.#known = null;
    this.#named = null;
  }

  /** Resolves once there is one. */
  found(): Promise<ServerAddress> {
    if (this.#known !== null) return Promise.resolve(this.#known);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }
}
