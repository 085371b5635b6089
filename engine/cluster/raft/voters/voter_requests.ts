import { METADATA_TOPIC_ID } from "../../../core/base/uuid.ts";
import type { Uuid } from "../../../core/base/uuid.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { LeaderEpoch, Offset } from "../../../core/model/offsets.ts";
import { METADATA_TOPIC_NAME } from "../../../core/model/topic_name.ts";
import type { fetchRequest, fetchResponse } from "../../../core/wire/api/01_fetch.ts";
import type { voteRequest, voteResponse } from "../../../core/wire/api/52_vote.ts";
import type {
  beginQuorumEpochRequest,
  beginQuorumEpochResponse,
} from "../../../core/wire/api/53_begin_quorum_epoch.ts";
import type { endQuorumEpochRequest, endQuorumEpochResponse } from "../../../core/wire/api/54_end_quorum_epoch.ts";
import type { describeQuorumRequest, describeQuorumResponse } from "../../../core/wire/api/55_describe_quorum.ts";
import type { fetchSnapshotRequest, fetchSnapshotResponse } from "../../../core/wire/api/59_fetch_snapshot.ts";
import type { addRaftVoterRequest, addRaftVoterResponse } from "../../../core/wire/api/80_add_raft_voter.ts";
import type { removeRaftVoterRequest, removeRaftVoterResponse } from "../../../core/wire/api/81_remove_raft_voter.ts";
import type { updateRaftVoterRequest, updateRaftVoterResponse } from "../../../core/wire/api/82_update_raft_voter.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { NOBODY, isSameReplica } from "../election/election.ts";
import type { Election, ElectionEvent, ReplicaKey } from "../election/election.ts";
import { EMPTY_HISTORY, hasUnusedSeed } from "../history/history.ts";
import { decodeHistory } from "../history/history_file.ts";
import { FOREIGN_HISTORY } from "../history/history_guard.ts";
import type { HistoryGuard } from "../history/history_guard.ts";
import type { HolderCheck } from "../history/holder_check.ts";
import type { RaftLog } from "../log/raft_log.ts";
import type { FollowerResponse, Leading } from "../leading.ts";
import type { QuorumResponse, QuorumRequests } from "../quorum_requests.ts";
import type { Peers } from "../peers.ts";
import type { Progress } from "../replica_progress.ts";
import type { SnapshotId } from "../snapshots/snapshot_file.ts";
import { mayVoteFor } from "./voter_status.ts";
import type { VoterChanges } from "./voter_changes.ts";

/** The local voter, as the request handlers see it. */
export interface LocalVoter {
  /** While this is false, requests are rejected. */
  isRunning(): boolean;
  election(): Election;
  /** Returns null unless this node leads. */
  leading(): Leading | null;
  readonly self: ReplicaKey;
  readonly log: RaftLog;
  readonly changes: VoterChanges;
  readonly peers: Peers;
  readonly guard: HistoryGuard;
  readonly holder: HolderCheck;
  /** Resolves to true when the election state is durable and may be sent, or to false if the disk is stalled. */
  persisted(): Promise<boolean>;
  take(event: ElectionEvent): void;
  /** Whether the candidate gets this node's vote in the current epoch. */
  vote(candidate: ReplicaKey, isPreVote: boolean, log: { lastEpoch: number; endOffset: number }): boolean;
  /** The leader has resigned. The voters should campaign in this order, the first one at once. */
  succeed(successors: readonly number[]): void;
}

export interface VoterRequestsOptions {
  readonly voter: LocalVoter;
  readonly clusterId: string;
  /** The name of the controller listener. */
  readonly listenerName: string;
}

/** The first versions whose responses include the leader's endpoint. */
const FETCH_ENDPOINTS_SINCE = 16;
const QUORUM_ENDPOINTS_SINCE = 1;
/** The first version of DescribeQuorum with directory ids and nodes. */
const DIRECTORIES_SINCE = 2;

const NO_RECORDS = new Uint8Array(0);
const NOT_SERVED_TEXT = "This server does not host this topic-partition.";

/**
 * VoterRequests: handles the Raft requests to a voter, as Apache Kafka does.
 *
 * A response is sent when the ballot that it depends on is durable. If the disk is stalled the request is refused
 * instead, so that brokers look for the active controller elsewhere before their sessions end.
 *
 * Owner: a controller, which routes the requests here. Errors: none; they are in the responses.
 */
export class VoterRequests implements QuorumRequests {
  readonly #options: VoterRequestsOptions;
  readonly #voter: LocalVoter;

  constructor(options: VoterRequestsOptions) {
    this.#options = options;
    this.#voter = options.voter;
  }

  async vote(
    { clusterId, history, topics, voterId }: ValueOf<typeof voteRequest>,
    version: number,
  ): Promise<QuorumResponse<typeof voteResponse>> {
    const requested = onlyPartition(
      topics,
      ({ topicName }) => topicName,
      ({ partitionIndex }) => partitionIndex,
    );
    const theirs = decodeHistory(history);
    const refused = this.#refuse(clusterId, requested) || this.#voter.guard.checkLeader(theirs);
    if (refused !== ErrorCode.NONE) return { errorCode: refused, topics: [] };
    const { lastOffset, lastOffsetEpoch, preVote, replicaDirectoryId, replicaEpoch, replicaId } = requested!;
    const reply = (errorCode: ErrorCode, voteGranted = false) =>
      this.#quorumResponse({ errorCode, voteGranted, ...this.#leader() }, version);
    const isImpossible = preVote ? lastOffsetEpoch > replicaEpoch : lastOffsetEpoch >= replicaEpoch;
    if (lastOffset < 0 || lastOffsetEpoch < 0 || isImpossible) return reply(ErrorCode.INVALID_REQUEST);
    const fenced = this.#observeEpoch(replicaId, replicaEpoch, NOBODY);
    if (fenced !== ErrorCode.NONE) return reply(fenced);
    if (!this.#isMeant(voterId, requested!.voterDirectoryId)) return reply(ErrorCode.INVALID_VOTER_KEY);
    const known = theirs ?? (lastOffset === 0 ? EMPTY_HISTORY : null);
    if (!mayVoteFor(this.#voter.guard.facts, known)) return reply(ErrorCode.NONE);
    const candidate = { id: replicaId, directoryId: replicaDirectoryId };
    const log = { endOffset: lastOffset, lastEpoch: lastOffsetEpoch };
    return reply(ErrorCode.NONE, this.#voter.vote(candidate, preVote, log));
  }

  async beginQuorumEpoch(
    { clusterId, history, leaderEndpoints, topics, voterId }: ValueOf<typeof beginQuorumEpochRequest>,
    version: number,
  ): Promise<QuorumResponse<typeof beginQuorumEpochResponse>> {
    const requested = onlyPartition(
      topics,
      ({ topicName }) => topicName,
      ({ partitionIndex }) => partitionIndex,
    );
    const refused = this.#refuse(clusterId, requested) || this.#voter.guard.checkLeader(decodeHistory(history));
    if (refused !== ErrorCode.NONE) return { errorCode: refused, topics: [] };
    const { listenerName } = this.#options;
    const address = leaderEndpoints.find(({ name }) => name === listenerName) ?? leaderEndpoints[0];
    if (address !== undefined) this.#voter.peers.learn([{ ...address, nodeId: requested!.leaderId }]);
    const fenced = this.#observeEpoch(requested!.leaderId, requested!.leaderEpoch, requested!.leaderId);
    const isMeant = this.#isMeant(voterId, requested!.voterDirectoryId);
    const errorCode = fenced === ErrorCode.NONE && !isMeant ? ErrorCode.INVALID_VOTER_KEY : fenced;
    return this.#quorumResponse({ errorCode, ...this.#leader() }, version);
  }

  async endQuorumEpoch(
    { clusterId, history, topics }: ValueOf<typeof endQuorumEpochRequest>,
    version: number,
  ): Promise<QuorumResponse<typeof endQuorumEpochResponse>> {
    const requested = onlyPartition(
      topics,
      ({ topicName }) => topicName,
      ({ partitionIndex }) => partitionIndex,
    );
    const refused = this.#refuse(clusterId, requested) || this.#voter.guard.checkLeader(decodeHistory(history));
    if (refused !== ErrorCode.NONE) return { errorCode: refused, topics: [] };
    const { leaderEpoch, leaderId, preferredCandidates, preferredSuccessors } = requested!;
    const errorCode = this.#observeEpoch(leaderId, leaderEpoch, leaderId);
    if (errorCode === ErrorCode.NONE && this.#voter.election().leaderId === leaderId) {
      const candidates = preferredCandidates.map(({ candidateId }) => candidateId);
      this.#voter.succeed(version === 0 ? preferredSuccessors : candidates);
    }
    return this.#quorumResponse({ errorCode, ...this.#leader() }, version);
  }

  async fetch(request: ValueOf<typeof fetchRequest>, version: number): Promise<QuorumResponse<typeof fetchResponse>> {
    const { askedId, clusterId } = request;
    const response = await this.#serveLog(request, version);
    const isAsked = askedId >= 0 && this.#refuse(clusterId, {}) === ErrorCode.NONE;
    return isAsked ? { ...response, holder: this.#voter.holder.describe(askedId) } : response;
  }

  /** Serves the log to voters and observers. */
  async #serveLog(
    request: ValueOf<typeof fetchRequest>,
    version: number,
  ): Promise<QuorumResponse<typeof fetchResponse>> {
    const requested = onlyPartition(
      request.topics,
      ({ topic, topicId }) => (topicId === METADATA_TOPIC_ID ? METADATA_TOPIC_NAME : topic),
      ({ partition }) => partition,
    );
    const refused = this.#refuse(request.clusterId, requested);
    if (refused !== ErrorCode.NONE) return { errorCode: refused, responses: [] };
    const unavailable = { errorCode: ErrorCode.BROKER_NOT_AVAILABLE, responses: [] };
    if (!(await this.#voter.persisted())) return unavailable;
    const { guard } = this.#voter;
    const theirs = decodeHistory(request.history);
    const relation = guard.compare(theirs);
    const needsSeed = relation === "other seed" && hasUnusedSeed(theirs!);
    if (relation === "foreign") return { errorCode: FOREIGN_HISTORY, responses: [] };
    if (relation === "other seed" && !needsSeed) return unavailable;
    const { currentLeaderEpoch, fetchOffset, highWatermark, lastFetchedEpoch, replicaDirectoryId } = requested!;
    const isImpossible =
      request.maxWaitMs < 0 || fetchOffset < 0 || lastFetchedEpoch < 0 || lastFetchedEpoch > currentLeaderEpoch;
    let errorCode = isImpossible ? ErrorCode.INVALID_REQUEST : this.#refuseEpoch(currentLeaderEpoch);
    let reply: FollowerResponse | null = null;
    if (errorCode === ErrorCode.NONE) {
      const { replicaId, replicaState } = request;
      reply = await this.#voter
        .leading()!
        .fetch({
          replica: { id: Math.max(replicaId, replicaState.replicaId), directoryId: replicaDirectoryId },
          endOffset: (needsSeed ? 0 : fetchOffset) as Offset,
          lastEpoch: lastFetchedEpoch as LeaderEpoch,
          highWatermark,
          maxBytes: request.maxBytes,
          maxWaitMs: request.maxWaitMs,
        });
      if (reply === null) errorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER;
      else if (reply.place.kind === "parted") guard.parted(theirs, reply.place.end.endOffset);
    }
    const response = {
      errorCode: ErrorCode.NONE,
      responses: [
        {
          topic: METADATA_TOPIC_NAME,
          topicId: METADATA_TOPIC_ID,
          partitions: [this.#partitionResponse(errorCode, reply)],
        },
      ],
      history: theirs !== null || reply?.place.kind === "snapshot" ? guard.encoded() : null,
      ...(version >= FETCH_ENDPOINTS_SINCE && { nodeEndpoints: this.#leaderEndpoints() }),
    };
    return (await this.#voter.persisted()) ? response : unavailable;
  }

  async fetchSnapshot(
    { clusterId, maxBytes, replicaId, topics }: ValueOf<typeof fetchSnapshotRequest>,
    version: number,
  ): Promise<QuorumResponse<typeof fetchSnapshotResponse>> {
    const requested = onlyPartition(
      topics,
      ({ name }) => name,
      ({ partition }) => partition,
    );
    const refused = this.#refuse(clusterId, requested);
    if (refused !== ErrorCode.NONE) return { errorCode: refused, topics: [] };
    if (!(await this.#voter.persisted())) return { errorCode: ErrorCode.BROKER_NOT_AVAILABLE, topics: [] };
    const { currentLeaderEpoch, position, replicaDirectoryId } = requested!;
    const snapshotId = requested!.snapshotId as SnapshotId;
    let errorCode = this.#refuseEpoch(currentLeaderEpoch);
    let piece = null;
    if (errorCode === ErrorCode.NONE) {
      const { log } = this.#voter;
      this.#voter.leading()!.heardOf({ id: replicaId, directoryId: replicaDirectoryId });
      // The bootstrap snapshot is never served: the first leader writes its contents to the log.
      piece = snapshotId.endOffset === 0 ? null : await log.readSnapshot(snapshotId, position, maxBytes);
      if (piece === null) errorCode = ErrorCode.SNAPSHOT_NOT_FOUND;
      else if (position < 0 || position >= piece.size) errorCode = ErrorCode.POSITION_OUT_OF_RANGE;
    }
    const isGiven = errorCode === ErrorCode.NONE;
    const partition = {
      index: 0,
      errorCode,
      snapshotId,
      currentLeader: this.#leader(),
      size: isGiven ? piece!.size : 0,
      position: isGiven ? position : 0,
      unalignedRecords: isGiven ? piece!.bytes : NO_RECORDS,
    };
    return {
      errorCode: ErrorCode.NONE,
      topics: [{ name: METADATA_TOPIC_NAME, partitions: [partition] }],
      ...(version >= QUORUM_ENDPOINTS_SINCE && { nodeEndpoints: this.#leaderEndpoints() }),
    };
  }

  async addRaftVoter(
    request: ValueOf<typeof addRaftVoterRequest>,
  ): Promise<QuorumResponse<typeof addRaftVoterResponse>> {
    const { ackWhenCommitted, clusterId, listeners, voterDirectoryId, voterId } = request;
    return this.#changed(clusterId, async () => {
      const key = { id: voterId, directoryId: voterDirectoryId };
      const { committed } = await this.#voter.changes.add(key, listeners);
      if (ackWhenCommitted) await committed;
      else committed.catch(() => {}); // the change may or may not survive a failover
    });
  }

  async removeRaftVoter({
    clusterId,
    voterDirectoryId,
    voterId,
  }: ValueOf<typeof removeRaftVoterRequest>): Promise<QuorumResponse<typeof removeRaftVoterResponse>> {
    return this.#changed(clusterId, () => this.#voter.changes.remove({ id: voterId, directoryId: voterDirectoryId }));
  }

  async updateRaftVoter(
    request: ValueOf<typeof updateRaftVoterRequest>,
  ): Promise<QuorumResponse<typeof updateRaftVoterResponse>> {
    const { clusterId, currentLeaderEpoch, kRaftVersionFeature, listeners } = request;
    const { errorCode } = await this.#changed(clusterId, async () => {
      const refused = this.#refuseEpoch(currentLeaderEpoch);
      if (refused !== ErrorCode.NONE) throw new KafkaError(refused, "of another epoch");
      const { maxSupportedVersion: max, minSupportedVersion: min } = kRaftVersionFeature;
      const key = { id: request.voterId, directoryId: request.voterDirectoryId };
      await this.#voter.changes.update({ key, listeners, versions: { min, max } });
    });
    const [endpoint] = this.#leaderEndpoints();
    const { host, port } = endpoint ?? { host: "", port: -1 };
    return { errorCode, currentLeader: { ...this.#leader(), host, port } };
  }

  async #changed(clusterId: string | null, change: () => Promise<void>) {
    const refused = this.#refuse(clusterId, {});
    if (refused !== ErrorCode.NONE) return { errorCode: refused, errorMessage: null };
    try {
      await change();
      return { errorCode: ErrorCode.NONE, errorMessage: null };
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      return { errorCode: error.errorCode, errorMessage: error.message };
    }
  }

  describeQuorum(
    { topics }: ValueOf<typeof describeQuorumRequest>,
    version: number,
  ): QuorumResponse<typeof describeQuorumResponse> {
    const requested = onlyPartition(
      topics,
      ({ topicName }) => topicName,
      ({ partitionIndex }) => partitionIndex,
    );
    const hasNodes = version >= DIRECTORIES_SINCE;
    if (requested === null) {
      const errorCode = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
      const unknown = { ...NOTHING, errorCode, errorMessage: NOT_SERVED_TEXT };
      return {
        errorCode: ErrorCode.NONE,
        topics: topics.map(({ partitions, topicName }) => ({
          topicName,
          partitions: partitions.map(({ partitionIndex }) => ({ ...unknown, partitionIndex })),
        })),
        ...(hasNodes && { nodes: [] }),
      };
    }
    const { epoch, leaderId } = this.#voter.election();
    const leading = this.#voter.leading();
    const replica = ({ endOffset, key, lastCaughtUpMs, lastFetchMs }: Progress) => ({
      replicaId: key.id,
      ...(hasNodes && { replicaDirectoryId: key.directoryId }),
      logEndOffset: endOffset,
      lastFetchTimestamp: lastFetchMs,
      lastCaughtUpTimestamp: lastCaughtUpMs,
    });
    const partition =
      leading === null
        ? { ...NOTHING, partitionIndex: 0, errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }
        : {
            partitionIndex: 0,
            errorCode: ErrorCode.NONE,
            leaderId,
            leaderEpoch: epoch,
            highWatermark: leading.highWatermark,
            currentVoters: leading.progress.voters.map(replica),
            observers: leading.progress.observers.map(replica),
          };
    return {
      errorCode: ErrorCode.NONE,
      topics: [{ topicName: METADATA_TOPIC_NAME, partitions: [partition] }],
      ...(hasNodes && { nodes: leading === null ? [] : this.#nodes() }),
    };
  }

  /** Returns the top-level error code for a request. */
  #refuse(clusterId: string | null, requested: object | null): ErrorCode {
    if (!this.#voter.isRunning()) return ErrorCode.BROKER_NOT_AVAILABLE;
    if (clusterId !== null && clusterId !== this.#options.clusterId) return ErrorCode.INCONSISTENT_CLUSTER_ID;
    return requested === null ? ErrorCode.INVALID_REQUEST : ErrorCode.NONE;
  }

  /** Applies the sender's epoch, or rejects it if it is stale. */
  #observeEpoch(senderId: number, epoch: number, leaderId: number): ErrorCode {
    if (epoch < this.#voter.election().epoch) return ErrorCode.FENCED_LEADER_EPOCH;
    if (senderId < 0) return ErrorCode.INVALID_REQUEST;
    this.#voter.take({ kind: "heard", epoch, leaderId });
    return ErrorCode.NONE;
  }

  #refuseEpoch(epoch: number): ErrorCode {
    if (!this.#voter.isRunning()) return ErrorCode.BROKER_NOT_AVAILABLE;
    if (epoch < this.#voter.election().epoch) return ErrorCode.FENCED_LEADER_EPOCH;
    if (epoch > this.#voter.election().epoch) return ErrorCode.UNKNOWN_LEADER_EPOCH;
    return this.#voter.leading() === null ? ErrorCode.NOT_LEADER_OR_FOLLOWER : ErrorCode.NONE;
  }

  /** Whether the request is addressed to this node id and directory id. */
  #isMeant(voterId: number, directoryId: Uuid): boolean {
    const { self } = this.#voter;
    return voterId < 0 || isSameReplica(self, { id: voterId, directoryId });
  }

  #leader() {
    return { leaderId: this.#voter.election().leaderId, leaderEpoch: this.#voter.election().epoch };
  }

  /** Captures the current state, and responds once that state is durable. */
  async #quorumResponse<Part extends { readonly errorCode: ErrorCode }>(part: Part, version: number) {
    const nodeEndpoints = this.#leaderEndpoints();
    // A ballot that could not be stored was not cast.
    const isStored = (await this.#voter.persisted()) && this.#voter.isRunning();
    if (!isStored) return { errorCode: ErrorCode.BROKER_NOT_AVAILABLE, topics: [] };
    return {
      errorCode: ErrorCode.NONE,
      topics: [{ topicName: METADATA_TOPIC_NAME, partitions: [{ partitionIndex: 0, ...part }] }],
      ...(version >= QUORUM_ENDPOINTS_SINCE && { nodeEndpoints }),
    };
  }

  #partitionResponse(errorCode: ErrorCode, reply: FollowerResponse | null) {
    const place = reply?.place;
    return {
      partitionIndex: 0,
      errorCode,
      highWatermark: reply?.highWatermark ?? -1,
      logStartOffset: reply === null ? -1 : this.#voter.log.startOffset,
      currentLeader: this.#leader(),
      ...(place?.kind === "parted" && { divergingEpoch: place.end }),
      ...(place?.kind === "snapshot" && { snapshotId: place.id }),
      abortedTransactions: null,
      records: reply?.records ?? NO_RECORDS,
    };
  }

  #leaderEndpoints() {
    const { leaderId } = this.#voter.election();
    const address = this.#voter.peers.addressOf(leaderId);
    return address === null ? [] : [{ nodeId: leaderId, host: address.host, port: address.port }];
  }

  #nodes() {
    const name = this.#options.listenerName;
    return this.#voter.leading()!.progress.voters.map(({ key: { id } }) => {
      const address = this.#voter.peers.addressOf(id);
      const listeners = address === null ? [] : [{ name, host: address.host, port: address.port }];
      return { nodeId: id, listeners };
    });
  }
}

const NOTHING = { leaderId: 0, leaderEpoch: 0, highWatermark: 0, currentVoters: [], observers: [] } as const;

/** Returns the quorum's only partition, or null if the request names anything else. */
function onlyPartition<Topic extends { readonly partitions: readonly Partition[] }, Partition>(
  topics: readonly Topic[],
  nameOf: (topic: Topic) => string,
  indexOf: (partition: Topic["partitions"][number]) => number,
): Topic["partitions"][number] | null {
  const [topic] = topics;
  if (topics.length !== 1 || topic!.partitions.length !== 1) return null;
  const partition = topic!.partitions[0] as Topic["partitions"][number];
  return nameOf(topic!) === METADATA_TOPIC_NAME && indexOf(partition) === 0 ? partition : null;
}
