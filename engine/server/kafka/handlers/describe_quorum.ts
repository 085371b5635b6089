/**
 * DescribeQuorum (55), versions 0-2: this node is the whole quorum and leads it. Only partition 0 of
 * __cluster_metadata can be asked for; anything else is UNKNOWN_TOPIC_OR_PARTITION.
 */
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { describeQuorumRequest, describeQuorumResponse } from "../../../core/wire/api/55_describe_quorum.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";

const METADATA_TOPIC = "__cluster_metadata";
const NODES_SINCE_VERSION = 2;

export const describeQuorum = servedApi(
  findApi(describeQuorumRequest.apiKey),
  describeQuorumRequest,
  describeQuorumResponse,
  handle,
);

function handle(
  { topics }: ValueOf<typeof describeQuorumRequest>,
  call: Call,
): AnswerOf<typeof describeQuorumResponse> {
  const isQuorum = topics.length === 1 && topics[0]!.topicName === METADATA_TOPIC &&
    topics[0]!.partitions.length === 1 && topics[0]!.partitions[0]!.partitionIndex === 0;
  const hasNodes = call.version >= NODES_SINCE_VERSION;
  if (!isQuorum) {
    return {
      errorCode: ErrorCode.NONE,
      errorMessage: "",
      topics: topics.map(({ topicName, partitions }) => ({
        topicName,
        partitions: partitions.map(({ partitionIndex }) => ({ ...UNKNOWN, partitionIndex })),
      })),
      ...(hasNodes && { nodes: [] }),
    };
  }
  return {
    errorCode: ErrorCode.NONE,
    errorMessage: "",
    topics: [{ topicName: METADATA_TOPIC, partitions: [describe(call)] }],
    ...(hasNodes && { nodes: [{ nodeId: call.services.store.nodeId, listeners: listeners(call) }] }),
  };
}

const UNKNOWN = {
  errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  errorMessage: "This server does not host this topic-partition.",
  leaderId: 0,
  leaderEpoch: 0,
  highWatermark: 0,
  currentVoters: [],
  observers: [],
} as const;

function describe({ services: { clock, store }, version }: Call) {
  const { epoch, offset } = store.image.position;
  const now = clock.wallMs();
  const voter = {
    replicaId: store.nodeId,
    // A fixed voter is known by its number alone (KIP-853).
    ...(version >= NODES_SINCE_VERSION && { replicaDirectoryId: ZERO_UUID }),
    logEndOffset: offset + 1,
    lastFetchTimestamp: now,
    lastCaughtUpTimestamp: now,
  };
  return {
    partitionIndex: 0,
    errorCode: ErrorCode.NONE,
    errorMessage: "",
    leaderId: store.nodeId,
    leaderEpoch: epoch,
    highWatermark: offset + 1,
    currentVoters: [voter],
    observers: [],
  };
}

/** Where server.properties says that the controller is; nothing listens there. */
function listeners({ services: { store } }: Call) {
  const [name = "CONTROLLER"] = store.config.list("controller.listener.names");
  return store.config.list("controller.quorum.voters").flatMap((voter) => {
    const found = /^\d+@(.+):(\d+)$/.exec(voter);
    return found === null ? [] : [{ name, host: found[1]!, port: Number(found[2]) }];
  });
}
