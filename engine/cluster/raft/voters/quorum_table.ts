/** Routes requests by cluster id to the quorums that one listener serves. */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { METADATA_TOPIC_NAME } from "../../../core/model/topic_name.ts";
import { produceRequest, produceResponse } from "../../../core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../core/wire/api/01_fetch.ts";
import { voteRequest, voteResponse } from "../../../core/wire/api/52_vote.ts";
import { beginQuorumEpochRequest, beginQuorumEpochResponse } from "../../../core/wire/api/53_begin_quorum_epoch.ts";
import { endQuorumEpochRequest, endQuorumEpochResponse } from "../../../core/wire/api/54_end_quorum_epoch.ts";
import { fetchSnapshotRequest, fetchSnapshotResponse } from "../../../core/wire/api/59_fetch_snapshot.ts";
import { addRaftVoterRequest, addRaftVoterResponse } from "../../../core/wire/api/80_add_raft_voter.ts";
import { removeRaftVoterRequest, removeRaftVoterResponse } from "../../../core/wire/api/81_remove_raft_voter.ts";
import { updateRaftVoterRequest, updateRaftVoterResponse } from "../../../core/wire/api/82_update_raft_voter.ts";
import type { Message, ValueOf } from "../../../core/wire/schema.ts";
import type { QuorumResponse, QuorumRequests } from "../quorum_requests.ts";

export interface ServedQuorum {
  readonly requests: QuorumRequests;
  /** Takes the writes that a follower forwards. Absent: the quorum has no such request. */
  produce?(request: ValueOf<typeof produceRequest>): QuorumResponse<typeof produceResponse>;
}

/** By cluster id. A quorum may be added while the listener is open. */
export type QuorumTable = Map<string, ServedQuorum>;

export interface QuorumApi {
  readonly request: Message;
  readonly response: Message;
  /** `find` returns the quorum that is to respond, if only with an error. */
  readonly respond: (find: FindQuorum, request: never, version: number) => object | Promise<object>;
}

export type FindQuorum = (clusterId: string | null) => ServedQuorum;

function routed(name: keyof QuorumRequests, request: Message, response: Message): QuorumApi {
  return {
    request,
    response,
    respond: (find, value: { readonly clusterId: string | null }, version) =>
      find(value.clusterId).requests[name](value as never, version),
  };
}

/** All that a quorum with static voters needs. */
export const RAFT_APIS: readonly QuorumApi[] = [
  routed("fetch", fetchRequest, fetchResponse),
  routed("fetchSnapshot", fetchSnapshotRequest, fetchSnapshotResponse),
  routed("vote", voteRequest, voteResponse),
  routed("beginQuorumEpoch", beginQuorumEpochRequest, beginQuorumEpochResponse),
  routed("endQuorumEpoch", endQuorumEpochRequest, endQuorumEpochResponse),
  routed("updateRaftVoter", updateRaftVoterRequest, updateRaftVoterResponse),
];

export const VOTER_CHANGE_APIS: readonly QuorumApi[] = [
  routed("addRaftVoter", addRaftVoterRequest, addRaftVoterResponse),
  routed("removeRaftVoter", removeRaftVoterRequest, removeRaftVoterResponse),
];

const REJECTED = { index: 0, errorCode: ErrorCode.INVALID_REQUEST, baseOffset: -1, recordErrors: [] };
const UNKNOWN_QUORUM = { responses: [{ name: METADATA_TOPIC_NAME, partitionResponses: [REJECTED] }] };

/** Its transactional id is the cluster id. */
export const FORWARDED_WRITE_API: QuorumApi = {
  request: produceRequest,
  response: produceResponse,
  respond: (find, request: ValueOf<typeof produceRequest>) =>
    find(request.transactionalId).produce?.(request) ?? UNKNOWN_QUORUM,
};
