import { KafkaError } from "../../core/model/errors.ts";
import { ignore } from "../../io/async/wait.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { Client, Traffic } from "../client/client.ts";
import { ConnectionLost } from "../client/connection_lost.ts";
import { ping } from "../client/ping.ts";
import type { LostLeaders } from "./lost_leaders.ts";

export interface ConnectionOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly settings: { readonly waitMsMax: number };
  readonly leaderId: number;
  /** Connects to the leader's current address. Rejects if it is unreachable. */
  readonly connect: (traffic?: Traffic) => Promise<Client>;
  readonly lostLeaders: LostLeaders;
}

/** An unused connection gets a ping at every second check, long before a firewall or the leader would drop it. */
const CHECK_MS = 2_000;

/**
 * FetchConnection: a fetcher's connection to its leader. It stays open while the fetcher has no partitions, because a
 * stream can hand one back at a time when no new connection is possible, as during a DNS outage.
 *
 * Invariant: a connection that has not failed is closed only when its replacement is established.
 *
 * Owner: ReplicaFetcher. Errors: `connect` rejects with ConnectionLost or KafkaError.
 */
export class FetchConnection {
  readonly #options: ConnectionOptions;
  #client: Client | null = null;
  #attempt: Promise<void> | null = null;
  /** The client that owes the response to a ping. */
  #pinged: Client | null = null;
  /** The current attempt replaces the client even if it responds. */
  #isUnwanted = false;
  /** The client's `receivedBytes` at the last check, and the check that first saw this count. */
  #heardBytes = 0;
  #heardAtMs = -Infinity;
  /** Null until the first attempt. */
  #stopChecks: Cancel | null = null;
  #isStopped = false;

  constructor(options: ConnectionOptions) {
    this.#options = options;
  }

  /** It can be replaced across any `await`, which fails the requests in flight. */
  get client(): Client | null {
    return this.#client?.isLost === false ? this.#client : null;
  }

  get isWorking(): boolean {
    const { client } = this;
    if (client === null) return false;
    const { clock, settings } = this.#options;
    const silentMs = client.receivedBytes === this.#heardBytes ? clock.monotonicMs() - this.#heardAtMs : 0;
    return silentMs < 2 * CHECK_MS + settings.waitMsMax;
  }

  /** Makes the first attempt. The checks repeat it. */
  open(): void {
    if (this.#stopChecks === null) this.#connectInBackground();
  }

  /** Joins the attempt in progress, if there is one. */
  connect(): Promise<void> {
    this.#stopChecks ??= this.#options.clock.every(CHECK_MS, () => this.#check());
    return (this.#attempt ??= this.#establish().finally(() => {
      this.#attempt = null;
      this.#isUnwanted = false;
    }));
  }

  /** The connection may be dead. A ping races against a new connection, and the winner stays. */
  verify(): void {
    this.#ping();
    this.#connectInBackground();
  }

  /** The peer may be the wrong broker. */
  replace(): void {
    this.#isUnwanted = true;
    this.#connectInBackground();
  }

  /** The connection has failed. */
  close(): void {
    this.#client?.close();
    this.#client = null;
  }

  stop(): void {
    this.#isStopped = true;
    this.#stopChecks?.();
    this.close();
  }

  #check(): void {
    const { client } = this;
    if (client === null) return this.#connectInBackground();
    if (client.receivedBytes !== this.#heardBytes) this.#heard(client);
    else if (this.#pinged === client) this.#connectInBackground();
    // A fetch in flight has its own deadline.
    else if (!client.awaitsResponse) this.#ping();
  }

  #heard(client: Client): void {
    this.#heardBytes = client.receivedBytes;
    this.#heardAtMs = this.#options.clock.monotonicMs();
  }

  #ping(): void {
    const { client } = this;
    if (client === null || this.#pinged === client) return;
    this.#pinged = client;
    // A failure leaves the client lost, which the next check or fetch notices.
    ping(client).then(() => {
      if (client !== this.#client) return;
      this.#pinged = null;
      this.#options.lostLeaders.remove(this.#options.leaderId);
    }, ignore);
  }

  #connectInBackground(): void {
    if (this.#attempt !== null) return;
    const { leaderId, logger } = this.#options;
    this.connect().catch((error: unknown) => {
      if (!(error instanceof ConnectionLost || error instanceof KafkaError)) throw error;
      logger.debug("cannot open a connection for fetches", { leaderId, reason: error.message });
    });
  }

  async #establish(): Promise<void> {
    const { connect, leaderId, lostLeaders } = this.#options;
    const client = await connect("fetches");
    const old = this.client;
    const isNeeded = old === null || old === this.#pinged || this.#isUnwanted;
    if (this.#isStopped || !isNeeded) return client.close();
    this.close();
    this.#client = client;
    this.#pinged = null;
    this.#heard(client);
    lostLeaders.remove(leaderId);
  }
}
