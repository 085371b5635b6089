import type { Client } from "../client/client.ts";
import type { Clock } from "../../io/clock.ts";
import { formatHostAndPort } from "../../core/config/listener.ts";
import type { ServerAddress } from "../raft/peers.ts";

/** How long one controller holds up the search for the leader. */
const CONNECT_WAIT_MS = 250;

/**
 * ConnectAttempts: connects to controllers without waiting long for any one of them. A machine that is down
 * answers no SYN, and waiting for its timeout would cost a broker its session. An attempt goes on in the
 * background and is picked up at that controller's next turn, so a slow one is still reached.
 *
 * Owner: one QuorumObserver. Errors: those of `connect`.
 */
export class ConnectAttempts {
  readonly #clock: Clock;
  readonly #connect: (address: ServerAddress) => Promise<Client>;
  readonly #attempts = new Map<string, Promise<Client>>();

  constructor(clock: Clock, connect: (address: ServerAddress) => Promise<Client>) {
    this.#clock = clock;
    this.#connect = connect;
  }

  /** The connection, which the caller then owns; null while it is not established yet. */
  async take(address: ServerAddress): Promise<Client | null> {
    const name = formatHostAndPort(address.host, address.port);
    const attempt = this.#attempts.get(name) ?? this.#connect(address);
    this.#attempts.delete(name);
    const slow = Promise.withResolvers<null>();
    const cancel = this.#clock.after(CONNECT_WAIT_MS, () => slow.resolve(null));
    const client = await Promise.race([attempt, slow.promise]).finally(cancel);
    if (client === null) this.#attempts.set(name, attempt);
    return client;
  }

  /** Closes the connections that nobody took. */
  discard(): void {
    for (const attempt of this.#attempts.values()) attempt.then((client) => client.close(), () => {});
    this.#attempts.clear();
  }
}
