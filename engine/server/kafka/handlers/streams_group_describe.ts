/**
 * StreamsGroupDescribe (89), versions 0-1: describes the topology, members and tasks of Kafka Streams groups.
 *
 * GROUP_ID_NOT_FOUND for a group that does not exist, or is of another protocol; INVALID_GROUP_ID for "".
 * A request for the topology's description gets NOT_STORED, as from a Kafka without a plugin to store it.
 */
import type { StreamsDescription } from "../../coordinators/group/streams/streams_describe.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import {
  streamsGroupDescribeRequest,
  streamsGroupDescribeResponse,
} from "../../../core/wire/api/89_streams_group_describe.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { GROUP_OPERATIONS, OPERATIONS_NOT_ASKED } from "../cluster_view.ts";
import { forGroups, once } from "../turns.ts";
import { hasStreamsGroups } from "./streams_group_heartbeat.ts";

type Response = AnswerOf<typeof streamsGroupDescribeResponse>;
type Described = Response["groups"][number];

const DescriptionStatus = { NOT_REQUESTED: 0, NOT_STORED: 1 } as const;

export const streamsGroupDescribe = servedApi(
  findApi(streamsGroupDescribeRequest.apiKey),
  streamsGroupDescribeRequest,
  streamsGroupDescribeResponse,
  handle,
);

async function handle(
  { groupIds, includeAuthorizedOperations, includeTopologyDescription }: ValueOf<typeof streamsGroupDescribeRequest>,
  call: Call,
): Promise<Response> {
  const isServed = hasStreamsGroups(call);
  const operations = includeAuthorizedOperations ? GROUP_OPERATIONS : OPERATIONS_NOT_ASKED;
  const status = includeTopologyDescription ? DescriptionStatus.NOT_STORED : DescriptionStatus.NOT_REQUESTED;
  const groups = await forGroups(call.services.clock, once(groupIds), async (groupId) => {
    if (!isServed) return refusal(groupId, ErrorCode.UNSUPPORTED_VERSION, null);
    return describedGroup(groupId, await call.services.groups.describeStreams(groupId), operations, status);
  });
  return { groups };
}

function describedGroup(
  groupId: string,
  found: StreamsDescription | KafkaError,
  authorizedOperations: number,
  topologyDescriptionStatus: number,
): Described {
  if (found instanceof KafkaError) return refusal(groupId, found.errorCode, found.message);
  return { ...found, errorCode: ErrorCode.NONE, authorizedOperations, topologyDescriptionStatus };
}

function refusal(groupId: string, errorCode: ErrorCode, errorMessage: string | null): Described {
  return {
    groupId,
    errorCode,
    errorMessage,
    groupState: "",
    groupEpoch: 0,
    assignmentEpoch: 0,
    topology: null,
    members: [],
    authorizedOperations: OPERATIONS_NOT_ASKED,
  };
}
