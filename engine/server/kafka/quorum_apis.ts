import type { ControllerRole } from "../../cluster/member/controller_role.ts";
import { znodeVotersOf } from "../../cluster/metadata/configs/znode_configs.ts";
import type { MetadataQuorum } from "../../cluster/quorum/metadata_quorum.ts";
import { FORWARDED_WRITE_API, RAFT_APIS, VOTER_CHANGE_APIS } from "../../cluster/raft/voters/quorum_table.ts";
import type { FindQuorum, QuorumApi, QuorumTable } from "../../cluster/raft/voters/quorum_table.ts";
import { describeQuorumRequest, describeQuorumResponse } from "../../core/wire/api/55_describe_quorum.ts";
import { findApi } from "../../core/wire/apis.ts";
import type { Message } from "../../core/wire/schema.ts";
import { sharedApi } from "./call.ts";
import type { AnswerOf, NodeServices, ServedApi } from "./call.ts";
import { kraftVersionApis } from "./kraft_version.ts";

/** The requests of voters and observers on a controller's listener. `others`: its further quorums, if any. */
export function quorumApis(
  metadata: MetadataQuorum,
  role: ControllerRole,
  others: QuorumTable | null,
): ServedApi<NodeServices>[] {
  const find: FindQuorum = (clusterId) => others?.get(clusterId ?? "") ?? metadata;
  const describe: QuorumApi = {
    request: describeQuorumRequest,
    response: describeQuorumResponse,
    respond: async (_, request, version) => ({
      ...(await metadata.requests.describeQuorum(request, version)),
      znodeVoters: znodeVotersOf(metadata.image),
      impairedBrokers: role.active?.impairedBrokers ?? [],
      sickBrokers: role.active?.sickBrokers ?? [],
    }),
  };
  const apis = [...RAFT_APIS, ...VOTER_CHANGE_APIS, describe, ...(others === null ? [] : [FORWARDED_WRITE_API])];
  return [
    ...kraftVersionApis(metadata),
    ...apis.map(({ request, respond, response }) =>
      sharedApi(
        findApi(request.apiKey),
        request,
        response,
        (value, { version }) => respond(find, value as never, version) as AnswerOf<Message>,
      ),
    ),
  ];
}
