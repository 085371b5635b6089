import type { Call, Client } from "../client/client.ts";
import { ConnectionLost } from "../client/connection_lost.ts";
import { ErrorCode } from "../model/error_code.ts";
import { KafkaError } from "../model/errors.ts";
import type { Fields, InputOfFields, ValueOfFields } from "../wire/schema.ts";

export type ConnectPeer = (brokerId: number) => Promise<Client>;

/**
 * The other brokers of the cluster, for questions among themselves: one connection to each that was asked,
 * made again when it is lost.
 *
 * Owner: one Store. Errors: KafkaError with COORDINATOR_NOT_AVAILABLE when there is no answer.
 */
export class Peers {
  readonly #connect: ConnectPeer;
  readonly #clients = new Map<number, Promise<Client>>();
  #isStopped = false;

  constructor(connect: ConnectPeer) {
    this.#connect = connect;
  }

  async call<Q extends Fields, S extends Fields>(
    brokerId: number,
    call: Call<Q, S>,
    value: InputOfFields<Q>,
  ): Promise<ValueOfFields<S>> {
    try {
      const client = await this.#clientOf(brokerId);
      return await client.call(call, value);
    } catch (error) {
      if (!(error instanceof ConnectionLost)) throw error;
      const text = `broker ${brokerId} does not answer: ${error.message}`;
      throw new KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE, text, error);
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.hangUp(() => true);
  }

  /** What these were asked fails now, and can be asked of others. */
  hangUp(isGone: (brokerId: number) => boolean): void {
    for (const [brokerId, connecting] of this.#clients) {
      if (!isGone(brokerId)) continue;
      connecting.then((client) => client.close(), ignore);
      this.#clients.delete(brokerId);
    }
  }

  async #clientOf(brokerId: number): Promise<Client> {
    if (this.#isStopped) throw new ConnectionLost("this broker stops");
    const connecting = this.#clients.get(brokerId) ?? this.#connect(brokerId);
    this.#clients.set(brokerId, connecting);
    try {
      const client = await connecting;
      if (!client.isLost) return client;
    } catch (error) {
      this.#forget(brokerId, connecting);
      throw error;
    }
    this.#forget(brokerId, connecting);
    return this.#clientOf(brokerId);
  }

  #forget(brokerId: number, connecting: Promise<Client>): void {
    if (this.#clients.get(brokerId) === connecting) this.#clients.delete(brokerId);
  }
}

function ignore(): void {}
