import { Client } from "./client.ts";
import type { Call, ClientOptions } from "./client.ts";
import type { ClientSecurity } from "./client_security.ts";
import { LOGIN_ADVICE, connectFailureText } from "./connect_advice.ts";
import { ConnectionClosed, ConnectionLost } from "./connection_lost.ts";
import { findErrorMessage } from "./error_message.ts";
import { checkSchemes, parseServers } from "./server_address.ts";
import type { ServerAddress } from "./server_address.ts";
import { ignore, within } from "../../io/async/wait.ts";
import type { Clock } from "../../io/clock.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../core/model/errors.ts";
import type { Uuid } from "../../core/base/uuid.ts";
import { metadataRequest, metadataResponse } from "../../core/wire/api/03_metadata.ts";
import type { Fields, InputOfFields, ValueOf, ValueOfFields } from "../../core/wire/schema.ts";

export interface TopicPlace {
  readonly name: string;
  readonly id: Uuid;
  /** By partition index: the node that leads it, -1 while none does. */
  readonly leaders: readonly number[];
  readonly leaderEpochs: readonly number[];
  readonly isrs: readonly (readonly number[])[];
}

/** The head start that a broker has over the next one. */
const HEDGE_MS = 250;

export function placeOf(name: string, topic: ValueOf<typeof metadataResponse>["topics"][number]): TopicPlace {
  const partitions = topic.partitions.toSorted((one, other) => one.partitionIndex - other.partitionIndex);
  return {
    name,
    id: topic.topicId,
    leaders: partitions.map(({ leaderId }) => leaderId),
    leaderEpochs: partitions.map(({ leaderEpoch }) => leaderEpoch),
    isrs: partitions.map(({ isrNodes }) => isrNodes),
  };
}

function isSame(one: ServerAddress, other: ServerAddress): boolean {
  return one.host === other.host && one.port === other.port;
}

/** Tries the next item when one has failed, or is silent for HEDGE_MS. Only a lost connection is not final. */
async function hedged<Item, Result>(
  clock: Clock | undefined,
  items: readonly Item[],
  attemptWith: (item: Item) => Promise<Result>,
): Promise<Result> {
  const attempts: Promise<Result>[] = [];
  for (const item of items) {
    const attempt = attemptWith(item);
    attempts.push(attempt);
    const isServed = Promise.race([attempt, Promise.any(attempts)]).then(
      () => true,
      (error: unknown) => !(error instanceof ConnectionLost),
    );
    if (await (clock === undefined ? isServed : within(clock, HEDGE_MS, isServed))) {
      return Promise.race([attempt, Promise.any(attempts)]);
    }
  }
  return Promise.any(attempts).catch(({ errors }: AggregateError) => Promise.reject(errors[0]));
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
  readonly #clients = new Map<string, Client>();
  /** Who asks for a broker that is being connected to gets that connection: `close` must know them all. */
  readonly #connecting = new Map<string, Promise<Client>>();
  #turn = 0;
  #isClosed = false;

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

  /** Uses the first of `servers` that responds. With a clock, a silent one has only a head start over the next. */
  static async connect(
    servers: string,
    clientId: string,
    clock?: Clock,
    security: ClientSecurity & Omit<ClientOptions, "host" | "port" | "clientId"> = {},
  ): Promise<Cluster> {
    const options = { clientId, ...(clock === undefined ? {} : { clock }), ...security };
    const addresses = parseServers(servers);
    checkSchemes(servers, security);
    const attempts: Promise<Client>[] = [];
    const connect = (address: ServerAddress): Promise<Client> => {
      attempts.push(Client.connect({ ...options, ...address }));
      return attempts.at(-1)!;
    };
    let first: Client | null = null;
    try {
      first = await hedged(clock, addresses, connect);
      return new Cluster(options, addresses, first);
    } catch (error) {
      if (!(error instanceof ConnectionLost)) throw error;
      const reasons = await Promise.all(attempts.map((attempt) => attempt.catch((reason: unknown) => reason)));
      const failures = reasons.filter((reason) => reason instanceof ConnectionLost);
      throw new UsageError(connectFailureText(failures, security), { cause: error });
    } finally {
      for (const attempt of attempts) attempt.then((client) => client === first || client.close(), ignore);
    }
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
        return await this.#connect(address);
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

  /** So many calls of `anyInTurn` ask every broker. */
  get addressCount(): number {
    return this.#knownAddresses.length;
  }

  get #knownAddresses(): [string, ServerAddress][] {
    const all = [...this.#addresses.values(), ...this.#servers];
    return [...new Map(all.map((address) => [`${address.host}:${address.port}`, address]))];
  }

  /**
   * For a request that may be served twice. It begins with another broker each time, because one that is cut off
   * answers from old metadata, and it does not wait long for a silent one.
   */
  async anyInTurn<Result>(ask: (client: Client) => Promise<Result>): Promise<Result> {
    const addresses = this.#knownAddresses;
    const first = this.#turn++;
    const inTurn = addresses.map((_, at) => addresses[(first + at) % addresses.length]!);
    return hedged(this.#options.clock, inTurn, (address) => this.#connection(...address).then(ask));
  }

  /**
   * The connection to one broker, by the id that metadata gave it. A broker responds in the order of the requests, so
   * those that wait there need a `lane` of their own.
   */
  broker(nodeId: number, lane = "", partition = "the partition"): Promise<Client> {
    const address = this.#addresses.get(nodeId);
    if (address !== undefined) return this.#connection(`${nodeId} ${lane}`, address);
    const reason = nodeId < 0 ? `no broker leads ${partition} now` : `no broker has the id ${nodeId}`;
    return Promise.reject(new KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, `${reason}: see \`millrace cluster\``));
  }

  #connection(name: string, address: ServerAddress): Promise<Client> {
    const known = this.#clients.get(name);
    if (known !== undefined && !known.isLost) return Promise.resolve(known);
    const connect = async (): Promise<Client> => {
      const client = await this.#connect(address);
      this.#clients.set(name, client);
      return client;
    };
    if (!this.#connecting.has(name)) this.#connecting.set(name, connect().finally(() => this.#connecting.delete(name)));
    return this.#connecting.get(name)!;
  }

  /** A hedged request or a renewal may outlive the work that it was for, and its connection would keep the process. */
  async #connect(address: ServerAddress): Promise<Client> {
    const client = this.#isClosed ? null : await Client.connect({ ...this.#options, ...address });
    if (!this.#isClosed) return client!;
    client?.close();
    throw new ConnectionLost("the connection to the cluster is closed");
  }

  /** Where the partitions of a topic live. Throws KafkaError when there is no such topic. */
  async topic(name: string, create: boolean, isInTurn = false): Promise<TopicPlace> {
    const call = { request: metadataRequest, response: metadataResponse };
    const value = { topics: [{ name }], allowAutoTopicCreation: create };
    const answer = await (isInTurn ? this.anyInTurn((client) => client.call(call, value)) : this.any(call, value));
    for (const broker of answer.brokers) {
      this.#addresses.set(broker.nodeId, { host: broker.host, port: broker.port });
    }
    const topic = answer.topics[0];
    if (topic === undefined || topic.errorCode !== ErrorCode.NONE) {
      const code = (topic?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) as ErrorCode;
      throw new KafkaError(code, `topic ${name}: ${findErrorMessage(code)}`);
    }
    return placeOf(name, topic);
  }

  close(): void {
    this.#isClosed = true;
    this.#first.close();
    for (const client of this.#clients.values()) client.close();
  }
}
