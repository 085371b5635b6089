import { METADATA_TOPIC_ID } from "../../core/base/uuid.ts";
import type { Client } from "../client/client.ts";
import type { Clock } from "../../io/clock.ts";
import { METADATA_TOPIC_NAME } from "../../core/model/topic_name.ts";
import { fetchRequest, fetchResponse } from "../../core/wire/api/01_fetch.ts";
import type { ElectionEvent, ReplicaKey } from "./election.ts";
import { isOfPeer } from "./peers.ts";
import type { Peers, ServerAddress } from "./peers.ts";

export interface SearchingOptions {
  readonly clock: Clock;
  readonly clusterId: string;
  readonly self: ReplicaKey;
  readonly epoch: number;
  /** Controllers that may be asked. */
  readonly servers: readonly ServerAddress[];
  readonly connect: (address: ServerAddress) => Promise<Client>;
  readonly peers: Peers;
  readonly take: (event: ElectionEvent) => void;
}

const FETCH = { request: fetchRequest, response: fetchResponse };
const ASK_AGAIN_MS = 100;

/**
 * Searching: a node without a vote asks one controller after the other who leads them: nobody tells it.
 *
 * Owner: one RaftVoter, until `end`. Errors: none.
 */
export class Searching {
  readonly #options: SearchingOptions;
  #isOver = false;

  constructor(options: SearchingOptions) {
    this.#options = options;
  }

  async run(): Promise<void> {
    await Promise.all(this.#options.servers.map((server, turn) => this.#keepAsking(server, turn)));
  }

  end(): void {
    this.#isOver = true;
  }

  /** Each server has a loop of its own, so that a silent one does not delay the others. */
  async #keepAsking(server: ServerAddress, turn: number): Promise<void> {
    const { clock, servers } = this.#options;
    const waitTurns = (turns: number): Promise<void> =>
      new Promise((resolve) => clock.after(turns * ASK_AGAIN_MS, resolve));
    if (turn > 0) await waitTurns(turn);
    while (!this.#isOver) {
      try {
        await this.#ask(server);
      } catch (error) {
        if (!isOfPeer(error)) throw error;
      }
      if (!this.#isOver) await waitTurns(servers.length);
    }
  }

  /** A fetch of nothing: whoever does not lead says who does. */
  async #ask(server: ServerAddress): Promise<void> {
    const { clusterId, connect, epoch, peers, self, take } = this.#options;
    const client = await connect(server);
    try {
      const answer = await client.call(FETCH, {
        clusterId,
        replicaState: { replicaId: self.id, replicaEpoch: -1 },
        maxWaitMs: 0,
        minBytes: 0,
        topics: [{
          topic: METADATA_TOPIC_NAME,
          topicId: METADATA_TOPIC_ID,
          partitions: [{
            partition: 0,
            currentLeaderEpoch: epoch,
            fetchOffset: 0,
            lastFetchedEpoch: 0,
            partitionMaxBytes: 0,
            replicaDirectoryId: self.directoryId,
          }],
        }],
        forgottenTopicsData: [],
      });
      if (this.#isOver) return;
      peers.learn(answer.nodeEndpoints);
      const leader = answer.responses[0]?.partitions[0]?.currentLeader;
      if (leader !== undefined) take({ kind: "heard", epoch: leader.leaderEpoch, leaderId: leader.leaderId });
    } finally {
      client.close();
    }
  }
}
