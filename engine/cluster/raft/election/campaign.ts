import { Lifetime } from "../../../io/async/lifetime.ts";
import type { Clock } from "../../../io/clock.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { METADATA_TOPIC_NAME } from "../../../core/model/topic_name.ts";
import { voteRequest, voteResponse } from "../../../core/wire/api/52_vote.ts";
import type { ElectionEvent, ReplicaKey } from "./election.ts";
import type { HistoryGuard } from "../history/history_guard.ts";
import { isPeerError } from "../peers.ts";
import type { Peers } from "../peers.ts";

export interface CampaignOptions {
  readonly clock: Clock;
  readonly clusterId: string;
  readonly self: ReplicaKey;
  readonly epoch: number;
  readonly isPreVote: boolean;
  /** A follower only asks, so a voter that knows no pre-vote does not count as granting. */
  readonly isPoll: boolean;
  /** The last epoch and end offset of this node's log. */
  readonly lastEpoch: number;
  readonly endOffset: number;
  /** The other voters. */
  readonly others: readonly ReplicaKey[];
  readonly peers: Peers;
  readonly guard: HistoryGuard;
  readonly retryMs: number;
  readonly take: (event: ElectionEvent) => void;
}

const VOTE = { request: voteRequest, response: voteResponse };
/** The first version of Vote that supports pre-vote. */
const PRE_VOTE_SINCE = 2;

/**
 * Campaign: requests the other voters' votes, and retries each request until it gets a decision.
 *
 * Owner: one RaftVoter, for one epoch, until `end`. Errors: none.
 */
export class Campaign {
  readonly #options: CampaignOptions;
  readonly #lifetime: Lifetime;

  constructor(options: CampaignOptions) {
    this.#lifetime = new Lifetime(options.clock);
    this.#options = options;
  }

  async run(): Promise<void> {
    await Promise.all(this.#options.others.map((voter) => this.#requestVote(voter)));
  }

  end(): void {
    this.#lifetime.stop();
  }

  async #requestVote(voter: ReplicaKey): Promise<void> {
    const { isPreVote, retryMs, take } = this.#options;
    while (!this.#lifetime.isStopped) {
      try {
        const isGranted = await this.#votes(voter);
        if (this.#lifetime.isStopped) return;
        if (isGranted !== null) return take({ kind: "vote", from: voter.id, isGranted, isPreVote });
      } catch (error) {
        if (!isPeerError(error)) throw error;
      }
      await this.#lifetime.sleep(retryMs);
    }
  }

  /** Returns null if the voter gave no decision. */
  async #votes(voter: ReplicaKey): Promise<boolean | null> {
    const { clusterId, endOffset, epoch, guard, isPreVote, lastEpoch, peers, self, take } = this.#options;
    const client = await peers.connected(voter.id, "elections");
    if (this.#lifetime.isStopped) return null;
    if (isPreVote && client.versionOf(voteRequest) < PRE_VOTE_SINCE) return !this.#options.isPoll;
    const partition = {
      partitionIndex: 0,
      replicaEpoch: epoch,
      replicaId: self.id,
      replicaDirectoryId: self.directoryId,
      voterDirectoryId: voter.directoryId,
      lastOffsetEpoch: lastEpoch,
      lastOffset: endOffset,
      preVote: isPreVote,
    };
    const topics = [{ topicName: METADATA_TOPIC_NAME, partitions: [partition] }];
    const response = await client.call(VOTE, { clusterId, voterId: voter.id, topics, history: guard.encoded() });
    guard.responded(client, response.errorCode);
    peers.learn(response.nodeEndpoints);
    const part = response.topics[0]?.partitions[0];
    if (part === undefined) return null;
    take({ kind: "heard", epoch: part.leaderEpoch, leaderId: part.leaderId });
    return part.errorCode === ErrorCode.NONE ? part.voteGranted : null;
  }
}
