/** Write operations that each map to one Kafka request. */
import { CREATE_IN_CLUSTER, CREATE_TOPIC, DELETE_GROUP } from "../../server/security/needs.ts";
import { DELETE_IN_CLUSTER, DELETE_TOPIC, DESCRIBE_TOPIC, WRITE_TOPIC } from "../../server/security/needs.ts";
import { GROUP_KEY, coordinatorOf, refuseError } from "../../cluster/client/coordinators.ts";
import { LATEST } from "../client/offsets.ts";
import { partitionOfKey } from "../../cluster/client/partitioner.ts";
import { plainBatch } from "../../core/model/records.ts";
import { produceRequest, produceResponse } from "../../core/wire/api/00_produce.ts";
import { createTopicsRequest, createTopicsResponse } from "../../core/wire/api/19_create_topics.ts";
import { deleteTopicsRequest, deleteTopicsResponse } from "../../core/wire/api/20_delete_topics.ts";
import { deleteGroupsRequest, deleteGroupsResponse } from "../../core/wire/api/42_delete_groups.ts";
import type { ApiResponse, ApiRequest } from "./browser/api.ts";
import { offsetsOf } from "./leaders.ts";
import { sleep } from "../../io/async/wait.ts";
import { scans } from "../../io/scans.ts";
import { placesOf } from "./topics.ts";
import { requirePermission, may, topicFor } from "./request_context.ts";
import type { RequestContext } from "./request_context.ts";

const TIMEOUT_MS = 20_000;
const POLL_MS = 50;
const POLLS_MAX = 200;
const DELETE_BY_NAMES_VERSION = 5;

export async function createTopic(context: RequestContext, params: ApiRequest<"createTopic">): Promise<void> {
  if (!may(context, CREATE_IN_CLUSTER)) requirePermission(context, CREATE_TOPIC, params.topic);
  const { partitions: numPartitions, policy, replicas: replicationFactor, topic: name } = params;
  const configs = policy === "" ? [] : [{ name: "cleanup.policy", value: policy }];
  const {
    topics: [result],
  } = await context.cluster.any(
    { request: createTopicsRequest, response: createTopicsResponse },
    { topics: [{ name, numPartitions, replicationFactor, assignments: [], configs }], timeoutMs: TIMEOUT_MS },
  );
  refuseError(result.errorCode, name, result.errorMessage);
  if (may(context, DESCRIBE_TOPIC, name)) await untilServed(context, name);
}

/** Waits for the leaders, because the browser opens the new topic next and brokers lag behind the controller. */
async function untilServed(context: RequestContext, name: string): Promise<void> {
  for (let attempt = 0; attempt < POLLS_MAX; attempt++) {
    const { image } = context.broker.store;
    const topic = image.topic(name);
    const ends = topic === undefined ? [null] : await offsetsOf({ ...context, image }, placesOf(topic), LATEST);
    if (!ends.includes(null)) return;
    await sleep(context.clock, POLL_MS);
  }
}

export async function deleteTopic(context: RequestContext, { topic }: ApiRequest<"deleteTopic">): Promise<void> {
  if (!may(context, DELETE_IN_CLUSTER)) requirePermission(context, DELETE_TOPIC, topic);
  const {
    responses: [result],
  } = await context.cluster.any(
    { request: deleteTopicsRequest, response: deleteTopicsResponse },
    { topicNames: [topic], timeoutMs: TIMEOUT_MS },
    DELETE_BY_NAMES_VERSION,
  );
  refuseError(result.errorCode, topic, result.errorMessage);
}

export async function deleteGroup(context: RequestContext, { group }: ApiRequest<"deleteGroup">): Promise<void> {
  requirePermission(context, DELETE_GROUP, group);
  const client = await coordinatorOf(context.cluster, context.clock, GROUP_KEY, group);
  const call = { request: deleteGroupsRequest, response: deleteGroupsResponse };
  const {
    results: [result],
  } = await client.call(call, { groupsNames: [group] });
  refuseError(result.errorCode, group);
}

export async function produce(context: RequestContext, params: ApiRequest<"produce">): Promise<ApiResponse<"produce">> {
  const { id, name, partitions } = topicFor(context, WRITE_TOPIC, params.topic, params.partition);
  const bytesOf = (text: string | null): Buffer | null => (text === null ? null : Buffer.from(text));
  const [key, value] = [params.key, params.value].map(bytesOf);
  const headers = params.headers.map((header) => ({ key: header.key, value: bytesOf(header.value) }));
  const index =
    params.partition ??
    (key === null ? context.broker.random.below(partitions.length) : partitionOfKey(key, partitions.length));
  const records = plainBatch([{ key, value, headers }], context.clock.wallMs(), scans().crc32c);
  const client = await context.cluster.broker(partitions[index].leader);
  const { responses } = await client.call(
    { request: produceRequest, response: produceResponse },
    { acks: -1, timeoutMs: TIMEOUT_MS, topicData: [{ name, topicId: id, partitionData: [{ index, records }] }] },
  );
  const [result] = responses[0].partitionResponses;
  refuseError(result.errorCode, name, result.errorMessage);
  return { partition: index, offset: result.baseOffset };
}
