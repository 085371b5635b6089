import type { Call, Client } from "../client/client.ts";
import { ConnectionLost } from "../client/connection_lost.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Clock } from "../../io/clock.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { MonotonicMs } from "../../core/model/offsets.ts";
import type { Fields, InputOfFields, ValueOfFields } from "../../core/wire/schema.ts";
import type { VersionRange } from "../../core/wire/version_range.ts";
import type { ServerAddress } from "../raft/peers.ts";
import type { QuorumLeader } from "./quorum_leader.ts";

export interface ChannelOptions {
  readonly clock: Clock;
  readonly leader: QuorumLeader;
  /** Rejects with ConnectionLost. */
  readonly connect: (address: ServerAddress) => Promise<Client>;
  /** The timeout of a request, across all retries and controllers. */
  readonly responseMsMax: number;
  /**
   * While no leader is known, an open connection to the last one is still used. Only for requests that are
   * harmless when a frozen controller reads them late.
   */
  readonly triesLastLeader?: boolean;
}

interface Connection {
  readonly address: ServerAddress;
  readonly client: Promise<Client>;
  readonly dialedMs: MonotonicMs;
  /** Null until the connection is established. */
  connected: Client | null;
  /** Fails the pending connect and all pending requests with ConnectionLost. */
  end(): void;
}

/** The progress of one request across its retries. */
interface Attempt {
  isOver: boolean;
  sentOn: Client | null;
  /** Why the last try failed. */
  failure: string | null;
}

/** The retry backoff when a controller is unreachable or no longer active. */
const RETRY_MS = 50;
/** A connect outlives requests with a shorter timeout, or a slow handshake or login could never finish. */
const CONNECT_MS_MIN = 2_000;

/**
 * ControllerChannel: sends requests to the active controller, in order, over one connection. After a failover it
 * resends pending requests to the new controller.
 *
 * Owner: the sender of one kind of request, because a controller handles a connection's requests one by one, and a
 * heartbeat must not wait for the creation of a thousand topics. Errors: KafkaError REQUEST_TIMED_OUT when no
 * controller responds in time; the request may or may not have taken effect, but is not sent later.
 */
export class ControllerChannel {
  readonly #options: ChannelOptions;
  #connection: Connection | null = null;
  #lastVersions: ReadonlyMap<number, VersionRange> | null = null;
  readonly #lifetime: Lifetime;

  constructor(options: ChannelOptions) {
    this.#lifetime = new Lifetime(options.clock);
    this.#options = options;
    // A frozen or partitioned controller does not close its connections.
    options.leader.onConfirmed((address) => {
      if (this.#connection !== null && !isSame(this.#connection.address, address)) this.#disconnect();
    });
  }

  /** The API versions of the last controller used, by API key; null before the first request. */
  get lastVersions(): ReadonlyMap<number, VersionRange> | null {
    return this.#lastVersions;
  }

  async call<Q extends Fields, S extends Fields>(call: Call<Q, S>, value: InputOfFields<Q>): Promise<ValueOfFields<S>> {
    const { responseMsMax } = this.#options;
    const attempt: Attempt = { isOver: false, sentOn: null, failure: null };
    return this.#lifetime.within(responseMsMax, this.#send(call, value, attempt), () => {
      attempt.isOver = true;
      this.#dropSilent(attempt.sentOn);
      throw this.#timedOut(attempt);
    });
  }

  async #send<Q extends Fields, S extends Fields>(
    call: Call<Q, S>,
    value: InputOfFields<Q>,
    attempt: Attempt,
  ): Promise<ValueOfFields<S>> {
    while (!attempt.isOver && !this.#lifetime.isStopped) {
      try {
        const client = await this.#client();
        if (attempt.isOver) break;
        attempt.sentOn = client;
        this.#lastVersions = client.serverVersions;
        const response = await client.call(call, value);
        if (codeOf(response) !== ErrorCode.NOT_CONTROLLER) return response;
        attempt.failure = `${client.host}:${client.port} is not the active controller`;
      } catch (error) {
        if (!(error instanceof ConnectionLost)) throw error;
        attempt.failure = error.message;
      }
      attempt.sentOn = null;
      await this.#lifetime.sleep(RETRY_MS);
    }
    throw this.#timedOut(attempt);
  }

  #timedOut({ failure }: Attempt): KafkaError {
    const why = this.#lifetime.isStopped ? "this broker is stopping" : (failure ?? this.#options.leader.whyUnknown);
    return new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `no controller responds: ${why}`);
  }

  stop(): void {
    this.#lifetime.stop();
    this.#disconnect();
  }

  /** After a timeout: the request must not arrive later, and the next one must not queue behind it. */
  #dropSilent(sentOn: Client | null): void {
    sentOn?.close();
    const line = this.#connection;
    if (line?.connected !== null) return;
    if (this.#options.clock.monotonicMs() - line.dialedMs >= CONNECT_MS_MIN) this.#disconnect();
  }

  #disconnect(): void {
    this.#connection?.end();
    this.#connection = null;
  }

  #dial(address: ServerAddress): Connection {
    const connecting = this.#options.connect(address);
    const { promise: client, reject, resolve } = Promise.withResolvers<Client>();
    const end = (): void => {
      reject(new ConnectionLost(`${address.host}:${address.port} is no longer used`));
      connecting.then((connected) => connected.close(), ignore);
    };
    const line: Connection = { address, client, dialedMs: this.#options.clock.monotonicMs(), connected: null, end };
    connecting.then((connected) => resolve((line.connected = connected)), reject);
    return line;
  }

  async #client(): Promise<Client> {
    const { leader, triesLastLeader = false } = this.#options;
    const open = this.#connection?.connected;
    if (triesLastLeader && leader.address === null && open?.isLost === false) return open;
    const address = await leader.found();
    if (this.#lifetime.isStopped) throw new ConnectionLost("this broker is stopping");
    const known = this.#connection;
    if (known !== null && isSame(known.address, address)) {
      const client = await known.client.catch(ignore);
      if (client?.isLost === false) return client;
      // Another caller may have connected or disconnected meanwhile.
      if (this.#connection !== known) return this.#client();
    }
    this.#disconnect();
    this.#connection = this.#dial(address);
    return this.#connection.client;
  }
}

function isSame(one: ServerAddress, other: ServerAddress): boolean {
  return one.host === other.host && one.port === other.port && one.nodeId === other.nodeId;
}

function codeOf(response: object): unknown {
  return "errorCode" in response ? response.errorCode : ErrorCode.NONE;
}
