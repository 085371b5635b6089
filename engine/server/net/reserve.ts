import type { Socket } from "../../io/net.ts";

/** The other nodes of a cluster. */
export interface Peers {
  /** The listener that they connect to. */
  readonly listener: string;
  /** Returns the number of connections that peers may need. */
  connectionsMax(): number;
  /** Classifies a connection by its first bytes, which anybody can send. Returns null if it needs more. */
  claimsToBePeer(start: Uint8Array): boolean | null;
}

/** What a connection's principal shows. */
export type Standing = "peer" | "unknown" | "client";

/**
 * Counts the served connections that are reserved for peers. A client must be served before it can authenticate, so a
 * claim is enough to get one. The principal then decides whether the client keeps it.
 *
 * Invariant: clients cannot keep a peer out. A new claim displaces the oldest one that has not authenticated, and
 * principals of unknown standing keep at most half of the connections.
 *
 * Owner: Admission. Errors: none.
 */
export class Reserve {
  /** Not authenticated yet; the oldest first. */
  readonly #claims = new Set<Socket>();
  readonly #kept = new Set<Socket>();
  readonly #unknown = new Set<Socket>();

  get count(): number {
    return this.#claims.size + this.#kept.size;
  }

  /** The connections that cannot be displaced. */
  get keptCount(): number {
    return this.#kept.size;
  }

  claim(socket: Socket): void {
    this.#claims.add(socket);
  }

  /** Returns whether the connection, which has a claim, may stay. `countMax` is the size of the reserve. */
  decide(socket: Socket, standing: Standing, countMax: number): boolean {
    if (standing === "client" || (standing === "unknown" && this.#unknown.size + 1 > countMax / 2)) return false;
    if (!this.#claims.delete(socket)) return false;
    this.#kept.add(socket);
    if (standing === "unknown") this.#unknown.add(socket);
    return true;
  }

  release(socket: Socket): void {
    for (const sockets of [this.#claims, this.#kept, this.#unknown]) sockets.delete(socket);
  }

  closeOldestClaim(): void {
    const [oldest] = this.#claims;
    if (oldest === undefined) return;
    this.release(oldest);
    oldest.close();
  }
}
