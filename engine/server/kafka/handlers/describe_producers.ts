/**
 * DescribeProducers (61), version 0: the producers that a partition remembers, for finding
 * transactions that hang.
 */
import { ErrorCode, errorName } from "../../../core/model/error_code.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import {
  describeProducersRequest,
  describeProducersResponse,
} from "../../../core/wire/api/61_describe_producers.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call, Services } from "../call.ts";
import { whyMissing } from "../cluster_view.ts";
import { once, onceInTurns, requestTurn } from "../turns.ts";

export const describeProducers = servedApi(
  findApi(describeProducersRequest.apiKey),
  describeProducersRequest,
  describeProducersResponse,
  handle,
);

async function handle(
  request: ValueOf<typeof describeProducersRequest>,
  call: Call,
): Promise<AnswerOf<typeof describeProducersResponse>> {
  const { clock } = call.services;
  const named = await onceInTurns(clock, request.topics, ({ name }) => name);
  const topics = await requestTurn(clock).map(named, async ({ name, partitionIndexes }) => ({
    name,
    partitions: await requestTurn(clock).map(once(partitionIndexes), (index) => describe(name, index, call)),
  }));
  return { topics };
}

/** Any replica tells: to find hanging transactions, one broker is asked for all partitions that it has. */
function findReplica(services: Services, topic: string, index: number): Partition | ErrorCode {
  const { store } = services;
  const partition = store.partitions.find(topic, index);
  if (partition?.isGone === false) return partition;
  return partition === undefined
    ? whyMissing(services, store.image.topic(topic), index)
    : ErrorCode.NOT_LEADER_OR_FOLLOWER;
}

function describe(topic: string, partitionIndex: number, call: Call) {
  const found = findReplica(call.services, topic, partitionIndex);
  if (typeof found === "number") {
    return { partitionIndex, errorCode: found, errorMessage: errorName(found), activeProducers: [] };
  }
  const activeProducers = found.log.producers.activeProducers();
  return { partitionIndex, errorCode: ErrorCode.NONE, errorMessage: null, activeProducers };
}
