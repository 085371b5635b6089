import { formatHostAndPort } from "../../core/config/listener.ts";
import type { Call, Client } from "../client/client.ts";
import { ConnectionLost } from "../client/connection_lost.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Fields, InputOfFields, ValueOfFields } from "../../core/wire/schema.ts";
import { WireError } from "../../core/wire/wire_error.ts";

export interface ServerAddress {
  readonly host: string;
  readonly port: number;
  /** The node that is expected there. A connection to another one fails. */
  readonly nodeId?: number;
}

/** The purpose of a connection. Responses come in order, and a vote must not queue behind a parked fetch. */
export type Channel = "elections" | "log" | "writes";

/** Whether the peer or the network caused the error, so that the request should be retried. */
export function isPeerError(error: unknown): error is Error {
  return error instanceof ConnectionLost || error instanceof KafkaError || error instanceof WireError;
}

/** A refused connection means that the host is up but the process is gone. */
export function isRefused(error: unknown): boolean {
  for (let each = error; Error.isError(each); each = each.cause) {
    if ("code" in each && each.code === "ECONNREFUSED") return true;
  }
  return false;
}

/**
 * Peers: the connections of one voter to the others, made when they are needed.
 *
 * Owner: one RaftVoter. Errors: those of `isPeerError`.
 */
export class Peers {
  readonly #connect: (address: ServerAddress) => Promise<Client>;
  readonly #knownAddress: (id: number) => ServerAddress | null;
  readonly #mayHaveMoved: (id: number) => boolean;
  /** Addresses that peers reported, used if `#knownAddress` has none or may be outdated. */
  readonly #reportedAddresses = new Map<number, ServerAddress>();
  readonly #clients = new Map<string, Promise<Client>>();
  /** Why the latest connection to each address has failed. */
  readonly #failures = new Map<string, string>();
  #isClosed = false;

  constructor(
    connect: (address: ServerAddress) => Promise<Client>,
    addressOf: (id: number) => ServerAddress | null,
    mayHaveMoved: (id: number) => boolean = () => false,
  ) {
    this.#mayHaveMoved = mayHaveMoved;
    this.#connect = connect;
    this.#knownAddress = addressOf;
  }

  addressOf(id: number): ServerAddress | null {
    const known = this.#knownAddress(id);
    const reported = this.#reportedAddresses.get(id) ?? null;
    const address = this.#mayHaveMoved(id) ? (reported ?? known) : (known ?? reported);
    return address && { host: address.host, port: address.port, nodeId: id };
  }

  /** Records endpoints from responses and leader announcements. */
  learn(nodes: readonly (ServerAddress & { readonly nodeId: number })[]): void {
    for (const { host, nodeId, port } of nodes) this.#reportedAddresses.set(nodeId, { host, port });
  }

  /** The connection errors, for log messages. */
  get failures(): string {
    return [...this.#failures.values()].join("; ");
  }

  /** A new connection, which the caller owns. */
  dial(address: ServerAddress): Promise<Client> {
    const name = formatHostAndPort(address.host, address.port);
    const client = this.#connect(address);
    client.then(
      () => this.#failures.delete(name),
      ({ message }: Error) => this.#failures.set(name, message),
    );
    return client;
  }

  async connected(id: number, channel: Channel): Promise<Client> {
    const name = `${id} ${channel}`;
    const known = this.#clients.get(name);
    const client = await known?.catch(() => null);
    if (client != null && !client.isLost) return client;
    if (this.#isClosed) throw new ConnectionLost("this node is stopping");
    const address = this.addressOf(id);
    if (address === null) throw new ConnectionLost(`it is not known where node ${id} listens`);
    // Another caller may have connected meanwhile.
    if (this.#clients.get(name) === known) this.#clients.set(name, this.dial(address));
    return this.#clients.get(name)!;
  }

  async call<Q extends Fields, S extends Fields>(
    id: number,
    channel: Channel,
    call: Call<Q, S>,
    value: InputOfFields<Q>,
  ): Promise<ValueOfFields<S>> {
    const client = await this.connected(id, channel);
    return client.call(call, value);
  }

  close(): void {
    this.#isClosed = true;
    for (const client of this.#clients.values())
      client.then(
        (one) => one.close(),
        () => {},
      );
  }
}
