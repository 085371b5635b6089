import { ErrorCode } from "../../../core/model/error_code.ts";
import { Lifetime } from "../../../io/async/lifetime.ts";
import type { Clock } from "../../../io/clock.ts";
import type { Client } from "../../client/client.ts";
import { NO_REPLICA, errorOf, fetchLog, partitionOf } from "../log/fetch_log.ts";
import { decodeHistory } from "../history/history_file.ts";
import type { HistoryGuard } from "../history/history_guard.ts";
import { isPeerError } from "../peers.ts";
import type { Peers, ServerAddress } from "../peers.ts";

export interface SearchingOptions {
  readonly clock: Clock;
  readonly clusterId: string;
  readonly epoch: () => number;
  /** The controllers to query. */
  readonly servers: readonly ServerAddress[];
  /** Further ones, whose addresses may have passed to another cluster. So their rejections do not count. */
  readonly possibleServers?: readonly ServerAddress[];
  readonly peers: Peers;
  readonly guard: HistoryGuard;
  readonly retryMs: number;
  readonly heard: (epoch: number, leaderId: number) => void;
  /** Gets each server's error code, which is NONE from the leader, or the reason why it gave none. */
  readonly asked: (server: ServerAddress, outcome: ErrorCode | Error) => void;
}

const RETRY_MS_MIN = 50;
const RECONNECT_MS = 200;

/**
 * Searching: a non-voter queries the controllers for their leader and their history.
 *
 * Owner: one RaftVoter or QuorumObserver, until `end`. Errors: none.
 */
export class Searching {
  readonly #options: SearchingOptions;
  readonly #clients = new Set<Client>();
  readonly #lifetime: Lifetime;

  constructor(options: SearchingOptions) {
    this.#lifetime = new Lifetime(options.clock);
    this.#options = options;
  }

  /** Each server has a loop of its own, so that a silent one does not delay the others. */
  async run(): Promise<void> {
    const { possibleServers = [], servers } = this.#options;
    await Promise.all([...servers, ...possibleServers].map((server) => this.#keepConnecting(server)));
  }

  end(): void {
    this.#lifetime.stop();
    for (const client of this.#clients) client.close();
  }

  async #keepConnecting(server: ServerAddress): Promise<void> {
    const { asked, peers } = this.#options;
    while (!this.#lifetime.isStopped) {
      try {
        await this.#keepProbing(server, await peers.dial(server));
      } catch (error) {
        if (!isPeerError(error)) throw error;
        if (!this.#lifetime.isStopped) asked(server, error);
      }
      await this.#lifetime.sleep(RECONNECT_MS);
    }
  }

  async #keepProbing(server: ServerAddress, client: Client): Promise<void> {
    this.#clients.add(client);
    try {
      while (!this.#lifetime.isStopped) {
        await this.#probe(server, client);
        await this.#lifetime.sleep(Math.max(RETRY_MS_MIN, this.#options.retryMs));
      }
    } finally {
      this.#clients.delete(client);
      client.close();
    }
  }

  async #probe(server: ServerAddress, client: Client): Promise<void> {
    const { asked, clusterId, epoch, guard, heard, peers, servers } = this.#options;
    const response = await fetchLog(client, {
      clusterId,
      replica: NO_REPLICA,
      leaderEpoch: epoch(),
      fetchOffset: 0,
      lastFetchedEpoch: 0,
      maxBytes: 1,
      history: guard.encoded(),
    });
    if (this.#lifetime.isStopped) return;
    if (servers.includes(server)) guard.responded(server, response.errorCode);
    guard.compare(decodeHistory(response.history));
    peers.learn(response.nodeEndpoints);
    const leader = partitionOf(response)?.currentLeader;
    if (leader !== undefined) heard(leader.leaderEpoch, leader.leaderId);
    const isDeposed = errorOf(response) === ErrorCode.NONE && leader!.leaderEpoch < epoch();
    asked(server, isDeposed ? ErrorCode.FENCED_LEADER_EPOCH : errorOf(response));
  }
}
