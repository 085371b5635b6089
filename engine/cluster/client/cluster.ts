import { Client } from "./client.ts";
import type { Call, ClientOptions } from "./client.ts";
import type { ClientSecurity } from "./client_security.ts";
import { LOGIN_ADVICE, connectFailureText } from "./connect_advice.ts";
import { ConnectionClosed, ConnectionLost } from "./connection_lost.ts";
import { findErrorMessage } from "./error_message.ts";
import { checkSchemes, parseServers } from "./server_address.ts";
import type { ServerAddress } from "./server_address.ts";
import type { Clock } from "../../io/clock.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../core/model/errors.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import { metadataRequest, metadataResponse } from "../../core/wire/api/03_metadata.ts";
import type { Fields, InputOfFields, ValueOfFields } from "../../core/wire/schema.ts";

export interface TopicPlace {
  readonly name: string;
  readonly id: Uuid;
  /** By partition index: the node that leads it, -1 while none does. */
  readonly leaders: readonly number[];
}

function isSame(one: ServerAddress, other: ServerAddress): boolean {
  return one.host === other.host && one.port === other.port;
}

/** Connections to the brokers of one cluster, made as they are needed, and again when they are lost. */
export class Cluster {
  /** What all connections have in common. */
  readonly #options: Omit<ClientOptions, "host" | "port">;
  /** Those that one may begin with. */
  readonly #servers: readonly ServerAddress[];
  #first: Client;
  /** A SASL listener tells anybody its versions, and closes the connection at the next request. */
  #mayNeedLogin: boolean;
  readonly #addresses = new Map<number, ServerAddress>();
  readonly #clients = new Map<number, Client>();
  /** Who asks for a broker that is being connected to gets that connection: `close` must know them all. */
  readonly #connecting = new Map<number, Promise<Client>>();

  private constructor(
    options: Omit<ClientOptions, "host" | "port">,
    servers: readonly ServerAddress[],
    first: Client,
  ) {
    this.#options = options;
    this.#servers = servers;
    this.#first = first;
    this.#mayNeedLogin = options.login === undefined;
  }

  /** Uses the first of `servers` that answers. */
  static async connect(
    servers: string,
    clientId: string,
    clock?: Clock,
    security: ClientSecurity = {},
  ): Promise<Cluster> {
    const options = { clientId, ...(clock === undefined ? {} : { clock }), ...security };
    const failures: ConnectionLost[] = [];
    const addresses = parseServers(servers);
    checkSchemes(servers, security);
    for (const address of addresses) {
      try {
        return new Cluster(options, addresses, await Client.connect({ ...options, ...address }));
      } catch (error) {
        if (!(error instanceof ConnectionLost)) throw error;
        failures.push(error);
      }
    }
    throw new UsageError(connectFailureText(failures, security), { cause: failures[0] });
  }

  /** Then others lead when one dies. */
  get hasSeveralBrokers(): boolean {
    return this.#addresses.size > 1;
  }

  /** Asks whichever broker answered first; when that is gone, another one. */
  async any<Q extends Fields, S extends Fields>(
    call: Call<Q, S>,
    value: InputOfFields<Q>,
    version?: number,
  ): Promise<ValueOfFields<S>> {
    if (this.#first.isLost) this.#first = await this.#connectToAny();
    try {
      const answer = await this.#first.call(call, value, version);
      this.#mayNeedLogin = false;
      return answer;
    } catch (error) {
      if (!this.#mayNeedLogin || !(error instanceof ConnectionClosed)) throw error;
      throw new ConnectionClosed(`${error.message}: ${LOGIN_ADVICE}`, { cause: error });
    }
  }

  /** Throws what the first one says, when none answers. */
  async #connectToAny(): Promise<Client> {
    const { host, port } = this.#first;
    const others = [...this.#servers, ...this.#addresses.values()];
    let reason: unknown = null;
    for (const address of [{ host, port }, ...others.filter((other) => !isSame(other, this.#first))]) {
      try {
        return await Client.connect({ ...this.#options, ...address });
      } catch (error) {
        if (!(error instanceof ConnectionLost)) throw error;
        reason ??= error;
      }
    }
    throw reason;
  }

  versionOf(request: Parameters<Client["versionOf"]>[0]): number {
    return this.#first.versionOf(request);
  }

  /** Where a broker listens, from an answer other than that of metadata. */
  learn(nodeId: number, host: string, port: number): void {
    this.#addresses.set(nodeId, { host, port });
  }

  /** The connection to one broker, by the id that metadata gave it. */
  async broker(nodeId: number): Promise<Client> {
    const known = this.#clients.get(nodeId);
    if (known !== undefined && !known.isLost) return known;
    const connecting = this.#connecting.get(nodeId) ?? this.#connect(nodeId);
    this.#connecting.set(nodeId, connecting);
    try {
      return await connecting;
    } finally {
      this.#connecting.delete(nodeId);
    }
  }

  async #connect(nodeId: number): Promise<Client> {
    const address = this.#addresses.get(nodeId);
    if (address === undefined) {
      const reason = nodeId < 0 ? "no broker leads the partition now" : `no broker has the id ${nodeId}`;
      throw new KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, reason);
    }
    const client = await Client.connect({ ...this.#options, ...address });
    this.#clients.set(nodeId, client);
    return client;
  }

  /** Where the partitions of a topic live. Throws KafkaError when there is no such topic. */
  async topic(name: string, create: boolean): Promise<TopicPlace> {
    const answer = await this.any(
      { request: metadataRequest, response: metadataResponse },
      { topics: [{ name }], allowAutoTopicCreation: create },
    );
    for (const broker of answer.brokers) {
      this.#addresses.set(broker.nodeId, { host: broker.host, port: broker.port });
    }
    const topic = answer.topics[0];
    if (topic === undefined || topic.errorCode !== ErrorCode.NONE) {
      const code = (topic?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) as ErrorCode;
      throw new KafkaError(code, `topic ${name}: ${findErrorMessage(code)}`);
    }
    const leaders: number[] = [];
    for (const partition of topic.partitions) leaders[partition.partitionIndex] = partition.leaderId;
    return { name, id: topic.topicId, leaders };
  }

  close(): void {
    this.#first.close();
    for (const client of this.#clients.values()) client.close();
  }
}
