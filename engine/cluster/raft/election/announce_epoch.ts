import { METADATA_TOPIC_NAME } from "../../../core/model/topic_name.ts";
import { beginQuorumEpochRequest, beginQuorumEpochResponse } from "../../../core/wire/api/53_begin_quorum_epoch.ts";
import { endQuorumEpochRequest, endQuorumEpochResponse } from "../../../core/wire/api/54_end_quorum_epoch.ts";
import type { ElectionEvent, ReplicaKey } from "./election.ts";
import type { HistoryGuard } from "../history/history_guard.ts";
import { isPeerError } from "../peers.ts";
import type { Peers } from "../peers.ts";
import type { VoterListener } from "../voters/voter_set.ts";

/** The leader's fields in BeginQuorumEpoch and EndQuorumEpoch. */
export interface LedEpoch {
  readonly clusterId: string;
  readonly leaderId: number;
  readonly epoch: number;
  /** A voter whose log is behind may not know the leader's endpoints. */
  readonly leaderEndpoints: readonly VoterListener[];
  readonly guard: HistoryGuard;
}

const BEGIN = { request: beginQuorumEpochRequest, response: beginQuorumEpochResponse };
const END = { request: endQuorumEpochRequest, response: endQuorumEpochResponse };

/** Sends BeginQuorumEpoch once. A voter that misses it does not fetch, which makes the leader resend it. */
export async function announceEpoch(
  peers: Peers,
  voter: ReplicaKey,
  { clusterId, epoch, guard, leaderEndpoints, leaderId }: LedEpoch,
  take: (event: ElectionEvent) => void,
): Promise<void> {
  const partition = { partitionIndex: 0, voterDirectoryId: voter.directoryId, leaderId, leaderEpoch: epoch };
  const topics = [{ topicName: METADATA_TOPIC_NAME, partitions: [partition] }];
  try {
    const request = { clusterId, voterId: voter.id, topics, leaderEndpoints, history: guard.encoded() };
    const client = await peers.connected(voter.id, "elections");
    const response = await client.call(BEGIN, request);
    guard.responded(client, response.errorCode);
    peers.learn(response.nodeEndpoints);
    const part = response.topics[0]?.partitions[0];
    if (part !== undefined) take({ kind: "heard", epoch: part.leaderEpoch, leaderId: part.leaderId });
  } catch (error) {
    if (!isPeerError(error)) throw error;
  }
}

/** Sends EndQuorumEpoch to the other voters, with the order in which they should campaign. */
export async function endEpoch(
  peers: Peers,
  successors: readonly ReplicaKey[],
  { clusterId, epoch, guard, leaderEndpoints, leaderId }: LedEpoch,
): Promise<void> {
  const partition = {
    partitionIndex: 0,
    leaderId,
    leaderEpoch: epoch,
    preferredSuccessors: successors.map(({ id }) => id),
    preferredCandidates: successors.map(({ directoryId, id }) => ({
      candidateId: id,
      candidateDirectoryId: directoryId,
    })),
  };
  const topics = [{ topicName: METADATA_TOPIC_NAME, partitions: [partition] }];
  await Promise.all(
    successors.map(async ({ id }) => {
      try {
        await peers.call(id, "elections", END, { clusterId, topics, leaderEndpoints, history: guard.encoded() });
      } catch (error) {
        if (!isPeerError(error)) throw error; // the voter's fetch timeout is the fallback
      }
    }),
  );
}
