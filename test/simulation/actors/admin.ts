/** Admin requests that are retried until the controller responds. */
import { ErrorCode, errorName } from "../../../engine/core/model/error_code.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../engine/core/wire/api/19_create_topics.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../../engine/core/wire/api/44_incremental_alter_configs.ts";
import {
  alterPartitionReassignmentsRequest,
  alterPartitionReassignmentsResponse,
} from "../../../engine/core/wire/api/45_alter_partition_reassignments.ts";
import type { Chance } from "../../support/chance.ts";
import type { Caller } from "./caller.ts";
import { Violation } from "../history.ts";

const CREATE = { request: createTopicsRequest, response: createTopicsResponse } as const;
const CONFIGURE = { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse } as const;
const REASSIGN = {
  request: alterPartitionReassignmentsRequest,
  response: alterPartitionReassignmentsResponse,
} as const;
const TOPIC_RESOURCE = 2;
const SET = 0;

const OF_REASSIGNMENTS: ReadonlySet<number> = new Set([
  ErrorCode.NONE,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NO_REASSIGNMENT_IN_PROGRESS,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, // an internal topic that nobody needed yet
  ErrorCode.INVALID_REPLICA_ASSIGNMENT, // going back would lose records
]);

/** Creates one partition for each list of replicas. */
export async function createTopic(
  caller: Caller,
  name: string,
  replicas: readonly (readonly number[])[],
  configs: Readonly<Record<string, string>>,
): Promise<void> {
  const topic = {
    name,
    numPartitions: -1,
    replicationFactor: -1,
    configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
    assignments: replicas.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
  };
  for (;;) {
    const { errorCode } = (await caller.anybody(CREATE, { topics: [topic], timeoutMs: 3_000 })).topics[0]!;
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) return;
    await caller.pause();
  }
}

export async function configure(caller: Caller, topic: string, name: string, value: string): Promise<void> {
  const resources = [
    { resourceType: TOPIC_RESOURCE, resourceName: topic, configs: [{ name, configOperation: SET, value }] },
  ];
  const { errorCode, errorMessage } = (await caller.anybody(CONFIGURE, { resources, validateOnly: false }))
    .responses[0]!;
  if (errorCode === ErrorCode.INVALID_CONFIG) throw new Violation(`${name}=${value} is refused: ${errorMessage}`);
}

/** A null `replicas` cancels the reassignment in progress. */
export async function reassign(
  caller: Caller,
  name: string,
  partitionIndex: number,
  replicas: readonly number[] | null,
): Promise<void> {
  const response = await caller.anybody(REASSIGN, { topics: [{ name, partitions: [{ partitionIndex, replicas }] }] });
  const errorCode =
    response.errorCode === ErrorCode.NONE ? response.responses[0]!.partitions[0]!.errorCode : response.errorCode;
  if (OF_REASSIGNMENTS.has(errorCode)) return;
  throw new Violation(
    `${name}-${partitionIndex} cannot move to [${replicas?.join() ?? "where it was"}]: ${errorName(errorCode as ErrorCode)}`,
  );
}

/** Picks between `least` and three distinct brokers. */
export function someBrokers(chance: Chance, brokers: number, least: number): number[] {
  const ids = Array.from({ length: brokers }, (_, index) => index + 1);
  return Array.from({ length: least + chance.below(4 - least) }, () => ids.splice(chance.below(ids.length), 1)[0]!);
}
