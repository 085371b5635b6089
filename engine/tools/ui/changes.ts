/** Write operations that each map to one Kafka request. */
import { CREATE_IN_CLUSTER, CREATE_TOPIC, DELETE_GROUP } from "../../server/security/needs.ts";
import { DELETE_IN_CLUSTER, DELETE_TOPIC, DESCRIBE_TOPIC } from "../../server/security/needs.ts";
import { GROUP_KEY, coordinatorOf, refuseError } from "../../cluster/client/coordinators.ts";
import { LATEST } from "../client/offsets.ts";
import { createTopicsRequest, createTopicsResponse } from "../../core/wire/api/19_create_topics.ts";
import { deleteTopicsRequest, deleteTopicsResponse } from "../../core/wire/api/20_delete_topics.ts";
import { deleteGroupsRequest, deleteGroupsResponse } from "../../core/wire/api/42_delete_groups.ts";
import type { ApiRequest } from "./browser/api.ts";
import { offsetsOf } from "./leaders.ts";
import { sleep } from "../../io/async/wait.ts";
import { placesOf } from "./topics.ts";
import { requirePermission, may } from "./request_context.ts";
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
  refuseError(result.errorCode, group, result.errorMessage);
}
