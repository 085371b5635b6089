import { sharedApi } from "./call.ts";
import type { AnswerOf, NodeServices, ServedApi } from "./call.ts";
import type { MetadataQuorum } from "../../cluster/quorum/metadata_quorum.ts";
import type { QuorumAnswer, QuorumRequests } from "../../cluster/raft/quorum_requests.ts";
import { fetchRequest, fetchResponse } from "../../core/wire/api/01_fetch.ts";
import { voteRequest, voteResponse } from "../../core/wire/api/52_vote.ts";
import {
  beginQuorumEpochRequest, beginQuorumEpochResponse,
} from "../../core/wire/api/53_begin_quorum_epoch.ts";
import { endQuorumEpochRequest, endQuorumEpochResponse } from "../../core/wire/api/54_end_quorum_epoch.ts";
import { describeQuorumRequest, describeQuorumResponse } from "../../core/wire/api/55_describe_quorum.ts";
import { fetchSnapshotRequest, fetchSnapshotResponse } from "../../core/wire/api/59_fetch_snapshot.ts";
import { addRaftVoterRequest, addRaftVoterResponse } from "../../core/wire/api/80_add_raft_voter.ts";
import { removeRaftVoterRequest, removeRaftVoterResponse } from "../../core/wire/api/81_remove_raft_voter.ts";
import { updateRaftVoterRequest, updateRaftVoterResponse } from "../../core/wire/api/82_update_raft_voter.ts";
import { findApi } from "../../core/wire/apis.ts";
import type { Fields, Message, ValueOfFields } from "../../core/wire/schema.ts";
import { kraftVersionApis } from "./kraft_version.ts";

/** Another quorum on the same listener. Requests name it by its own cluster id. */
export interface SecondQuorum {
  /** Null: the id is another's, or that quorum does not run here yet. */
  requestsFor(clusterId: string | null): QuorumRequests | null;
  /** What only that one answers. */
  readonly apis: readonly ServedApi<NodeServices>[];
}

/** What the quorum itself answers: other voters, and those who follow the metadata log, ask it. */
export function quorumApis(quorum: MetadataQuorum, second?: SecondQuorum): ServedApi<NodeServices>[] {
  const of = ({ clusterId }: { readonly clusterId: string | null }): QuorumRequests =>
    second?.requestsFor(clusterId) ?? quorum.requests;
  return [
    ...second?.apis ?? [],
    ...kraftVersionApis(quorum),
    passed(addRaftVoterRequest, addRaftVoterResponse, (asked, version) =>
      of(asked).addRaftVoter(asked, version)),
    passed(removeRaftVoterRequest, removeRaftVoterResponse, (asked, version) =>
      of(asked).removeRaftVoter(asked, version)),
    passed(updateRaftVoterRequest, updateRaftVoterResponse, (asked, version) =>
      of(asked).updateRaftVoter(asked, version)),
    passed(fetchRequest, fetchResponse, (asked, version) => of(asked).fetch(asked, version)),
    passed(fetchSnapshotRequest, fetchSnapshotResponse, (asked, version) =>
      of(asked).fetchSnapshot(asked, version)),
    passed(voteRequest, voteResponse, (asked, version) => of(asked).vote(asked, version)),
    passed(beginQuorumEpochRequest, beginQuorumEpochResponse, (asked, version) =>
      of(asked).beginQuorumEpoch(asked, version)),
    passed(endQuorumEpochRequest, endQuorumEpochResponse, (asked, version) =>
      of(asked).endQuorumEpoch(asked, version)),
    passed(describeQuorumRequest, describeQuorumResponse, (asked, version) =>
      quorum.requests.describeQuorum(asked, version)),
  ];
}

type Later<Value> = Value | Promise<Value>;

function passed<Q extends Fields, S extends Fields>(
  request: Message<Q>,
  response: Message<S>,
  answer: (value: ValueOfFields<Q>, version: number) => Later<QuorumAnswer<Message<S>>>,
): ServedApi<NodeServices> {
  return sharedApi(findApi(request.apiKey), request, response, (value, { version }) =>
    answer(value, version) as Later<AnswerOf<Message<S>>>);
}
