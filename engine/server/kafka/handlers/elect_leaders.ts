/**
 * ElectLeaders (43), versions 0-2: on a single node the one replica of a partition leads it already, so that
 * an election is not needed. Version 0 means the preferred leader. Null topics mean every partition, and then
 * only those that need an election are named.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { electLeaders as elect } from "../../../cluster/store/partition_changes.ts";
import { electLeadersRequest, electLeadersResponse } from "../../../core/wire/api/43_elect_leaders.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { sharedApi } from "../call.ts";
import type { AnswerOf, NodeCall } from "../call.ts";
import { changePartitions } from "../partition_parts.ts";
import type { PartitionImage } from "../../../cluster/metadata/image.ts";
import { requestTurn } from "../turns.ts";

type Response = AnswerOf<typeof electLeadersResponse>;
const ElectionType = { PREFERRED: 0, UNCLEAN: 1 } as const;
const CODE_SINCE_VERSION = 1;

export const electLeaders = sharedApi(
  findApi(electLeadersRequest.apiKey),
  electLeadersRequest,
  electLeadersResponse,
  handle,
);

async function handle(request: ValueOf<typeof electLeadersRequest>, call: NodeCall): Promise<Response> {
  const { store } = call.services;
  const electionType = call.version >= CODE_SINCE_VERSION ? request.electionType : ElectionType.PREFERRED;
  if (electionType !== ElectionType.PREFERRED && electionType !== ElectionType.UNCLEAN) {
    return allRefused(request, call, ErrorCode.INVALID_REQUEST, `Unknown election type ${electionType}`);
  }
  const kind = electionType === ElectionType.PREFERRED ? "preferred" : "unclean";
  const { clock } = call.services;
  const isAll = request.topicPartitions === null;
  const needsElection = ({ leader, replicas }: PartitionImage): boolean =>
    kind === "preferred" ? leader !== replicas[0] : leader < 0;
  const asked = request.topicPartitions ?? await requestTurn(clock).map(store.image.topics(), ({ name, partitions }) =>
    ({ topic: name, partitions: [...partitions.keys()].filter((index) => needsElection(partitions[index]!)) }));
  const topics = await requestTurn(clock).map(asked, ({ partitions, topic: name }) =>
    ({ name, partitions: partitions.map((partitionIndex) => ({ partitionIndex })) }));
  const elected = await changePartitions(call, topics, (part) => elect(store, part, kind));
  const replicaElectionResults = await requestTurn(clock).map(topics.entries(), ([at, { name: topic, partitions }]) => {
    const results = partitions.map(({ partitionIndex: partitionId }, index) =>
      ({ partitionId, ...elected[at]![index]! }));
    const partitionResult = isAll
      ? results.filter(({ errorCode }) => errorCode !== ErrorCode.ELECTION_NOT_NEEDED)
      : results;
    return { topic, partitionResult };
  });
  return { replicaElectionResults };
}

function allRefused(
  { topicPartitions }: ValueOf<typeof electLeadersRequest>,
  { version }: NodeCall,
  errorCode: ErrorCode,
  errorMessage: string,
): Response {
  return {
    ...(version >= CODE_SINCE_VERSION && { errorCode }),
    replicaElectionResults: (topicPartitions ?? []).map(({ topic, partitions }) => ({
      topic,
      partitionResult: [...partitions].map((partitionId) => ({ partitionId, errorCode, errorMessage })),
    })),
  };
}
