import { ignore } from "../../io/async/wait.ts";
import type { Call, Client } from "../client/client.ts";
import { ConnectionLost } from "../client/connection_lost.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Fields, InputOfFields, ValueOfFields } from "../../core/wire/schema.ts";
import type { LostLeaders } from "../replication/lost_leaders.ts";

export type ConnectPeer = (brokerId: number) => Promise<Client>;

/**
 * Sends inter-broker requests over one connection per broker and channel, opened on demand and after a loss. Responses
 * come in order, so requests that may wait for different partitions take different channels.
 *
 * Owner: one Store. Errors: KafkaError with COORDINATOR_NOT_AVAILABLE when there is no response.
 */
export class Peers {
  readonly lostLeaders: LostLeaders;
  readonly #connect: ConnectPeer;
  readonly #clients = new Map<number, Map<string, Promise<Client>>>();
  #isStopped = false;

  constructor(connect: ConnectPeer, lostLeaders: LostLeaders) {
    this.lostLeaders = lostLeaders;
    this.#connect = connect;
  }

  async call<Q extends Fields, S extends Fields>(
    brokerId: number,
    call: Call<Q, S>,
    value: InputOfFields<Q>,
    channel = "",
    version?: number,
  ): Promise<ValueOfFields<S>> {
    try {
      const client = await this.#clientOf(brokerId, channel);
      return await client.call(call, value, version);
    } catch (error) {
      if (!(error instanceof ConnectionLost)) throw error;
      const text = `broker ${brokerId} does not respond: ${error.message}`;
      throw new KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE, text, error);
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.hangUp(() => true);
  }

  /** Disconnects from these brokers, so that pending requests fail now and can be retried elsewhere. */
  hangUp(isGone: (brokerId: number) => boolean): void {
    for (const [brokerId, channels] of this.#clients) {
      if (!isGone(brokerId)) continue;
      for (const connecting of channels.values()) connecting.then((client) => client.close(), ignore);
      this.#clients.delete(brokerId);
    }
  }

  async #clientOf(brokerId: number, channel: string): Promise<Client> {
    if (this.#isStopped) throw new ConnectionLost("this broker is stopping");
    const channels = this.#clients.get(brokerId) ?? new Map<string, Promise<Client>>();
    const connecting = channels.get(channel) ?? this.#connect(brokerId);
    this.#clients.set(brokerId, channels.set(channel, connecting));
    try {
      const client = await connecting;
      if (!client.isLost) return client;
    } catch (error) {
      if (channels.get(channel) === connecting) channels.delete(channel);
      throw error;
    }
    if (channels.get(channel) === connecting) channels.delete(channel);
    return this.#clientOf(brokerId, channel);
  }
}
