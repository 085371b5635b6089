import type { Socket } from "../../io/net.ts";

export interface SocketLimits {
  /** At this limit, a new connection evicts the one that has been silent longest. */
  readonly connectionsMax: number;
  /** For partial requests and unsent responses together. Beyond it, their connections are evicted in the same order. */
  readonly heldBytesMax?: number;
}

/** New clients need some connections to authenticate on, even if authenticated ones would fill the server. */
const UNAUTHENTICATED_SHARE = 1 / 8;

/**
 * The connections of one HTTP server with the bytes that each holds, the least recently active first.
 *
 * Invariant: beyond their share, unauthenticated connections evict only each other.
 */
export class OpenSockets {
  readonly #limits: SocketLimits;
  readonly #unauthenticated = new Map<Socket, number>();
  readonly #authenticated = new Map<Socket, number>();
  #heldBytes = 0;

  constructor(limits: SocketLimits) {
    this.#limits = limits;
  }

  add(socket: Socket): void {
    const { connectionsMax } = this.#limits;
    const { size } = this.#unauthenticated;
    if (size + this.#authenticated.size >= connectionsMax) {
      const [oldest] = (
        size >= connectionsMax * UNAUTHENTICATED_SHARE ? this.#unauthenticated : this.#authenticated
      ).keys();
      this.#close(oldest!);
    }
    this.#unauthenticated.set(socket, 0);
  }

  /** Records that the socket is active and holds `bytes`. */
  touch(socket: Socket, bytes: number, isAuthenticated: boolean): void {
    if (!this.delete(socket)) return;
    (isAuthenticated ? this.#authenticated : this.#unauthenticated).set(socket, bytes);
    this.#heldBytes += bytes;
    const { heldBytesMax = Infinity } = this.#limits;
    if (this.#heldBytes <= heldBytesMax) return;
    for (const [other, held] of [...this.#unauthenticated, ...(isAuthenticated ? this.#authenticated : [])]) {
      if (this.#heldBytes > heldBytesMax && held > 0 && other !== socket) this.#close(other);
    }
  }

  delete(socket: Socket): boolean {
    this.#heldBytes -= this.#unauthenticated.get(socket) ?? this.#authenticated.get(socket) ?? 0;
    return this.#unauthenticated.delete(socket) || this.#authenticated.delete(socket);
  }

  closeAll(): void {
    for (const socket of [...this.#unauthenticated.keys(), ...this.#authenticated.keys()]) this.#close(socket);
  }

  #close(socket: Socket): void {
    this.delete(socket);
    socket.close();
  }
}
