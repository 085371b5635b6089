import type { fetchRequest, fetchResponse } from "../../core/wire/api/01_fetch.ts";
import type { voteRequest, voteResponse } from "../../core/wire/api/52_vote.ts";
import type { beginQuorumEpochRequest, beginQuorumEpochResponse } from "../../core/wire/api/53_begin_quorum_epoch.ts";
import type { endQuorumEpochRequest, endQuorumEpochResponse } from "../../core/wire/api/54_end_quorum_epoch.ts";
import type { describeQuorumRequest, describeQuorumResponse } from "../../core/wire/api/55_describe_quorum.ts";
import type { fetchSnapshotRequest, fetchSnapshotResponse } from "../../core/wire/api/59_fetch_snapshot.ts";
import type { addRaftVoterRequest, addRaftVoterResponse } from "../../core/wire/api/80_add_raft_voter.ts";
import type { removeRaftVoterRequest, removeRaftVoterResponse } from "../../core/wire/api/81_remove_raft_voter.ts";
import type { updateRaftVoterRequest, updateRaftVoterResponse } from "../../core/wire/api/82_update_raft_voter.ts";
import type { InputOf, ValueOf } from "../../core/wire/schema.ts";

/** A response body without the throttle time, which the listener sets. */
export type QuorumResponse<Response> = Omit<InputOf<Response>, "throttleTimeMs">;

/** A handler may be async, but must not reject or return fields that `version` cannot carry. */
type Handler<Request, Response> = (
  request: ValueOf<Request>,
  version: number,
) => QuorumResponse<Response> | Promise<QuorumResponse<Response>>;

/** The handlers of the Raft protocol (KIP-595, KIP-630) on the controller listener. */
export interface QuorumRequests {
  /** Serves voters and observers. Waits for new data as long as the request allows. */
  readonly fetch: Handler<typeof fetchRequest, typeof fetchResponse>;
  readonly fetchSnapshot: Handler<typeof fetchSnapshotRequest, typeof fetchSnapshotResponse>;
  readonly vote: Handler<typeof voteRequest, typeof voteResponse>;
  readonly beginQuorumEpoch: Handler<typeof beginQuorumEpochRequest, typeof beginQuorumEpochResponse>;
  readonly endQuorumEpoch: Handler<typeof endQuorumEpochRequest, typeof endQuorumEpochResponse>;
  readonly describeQuorum: Handler<typeof describeQuorumRequest, typeof describeQuorumResponse>;
  /** These change the voters of a dynamic quorum (KIP-853). */
  readonly addRaftVoter: Handler<typeof addRaftVoterRequest, typeof addRaftVoterResponse>;
  readonly removeRaftVoter: Handler<typeof removeRaftVoterRequest, typeof removeRaftVoterResponse>;
  readonly updateRaftVoter: Handler<typeof updateRaftVoterRequest, typeof updateRaftVoterResponse>;
}
