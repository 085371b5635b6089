import { findErrorMessage } from "../../cluster/client/error_message.ts";
import type { TopicImage } from "../../cluster/metadata/image.ts";
import { isRegistryTopic } from "../../cluster/metadata/registry_topic.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { queueOwning } from "../../core/model/queue_names.ts";
import { REMOTE_METADATA_TOPIC, SCHEMAS_TOPIC, isInternalTopic } from "../../core/model/topic_name.ts";
import { deleteRecordsRequest, deleteRecordsResponse } from "../../core/wire/api/21_delete_records.ts";
import { DELETE_TOPIC } from "../../server/security/needs.ts";
import { EARLIEST, LATEST } from "../client/offsets.ts";
import type { ApiRequest } from "./browser/api.ts";
import type { PurgePlan, PurgeRange } from "./browser/message_api.ts";
import { offsetsOf } from "./leaders.ts";
import { Refusal } from "./refusal.ts";
import { topicFor, unheard } from "./request_context.ts";
import type { RequestContext } from "./request_context.ts";
import { placesOf } from "./topics.ts";

const TIMEOUT_MS = 20_000;
const FAILURES_NAMED = 5;

export async function planPurge(context: RequestContext, request: ApiRequest<"planPurge">): Promise<PurgePlan> {
  const topic = purgeable(context, request.topic, request.partition);
  const places = placesOf(topic).filter(({ partition }) => (request.partition ?? partition) === partition);
  const starts = await offsetsOf(context, places, EARLIEST);
  const ends = await offsetsOf(context, places, LATEST);
  const ranges = places.map(({ partition }, at): PurgeRange => {
    const start = starts[at];
    const end = ends[at];
    if (start !== null && end !== null) return { partition, start, end };
    throw new Refusal("away", `no leader of partition ${partition} responds: try again when it has one`);
  });
  return { topicId: topic.id, ranges };
}

/** Deletes up to the previewed offsets, so messages that arrived since the preview stay. */
export async function purge(context: RequestContext, request: ApiRequest<"purge">): Promise<void> {
  const last = request.ranges.reduce((max, { partition }) => Math.max(max, partition), 0);
  const topic = purgeable(context, request.topic, last);
  if (topic.id !== request.topicId) {
    throw new Refusal("conflict", "the topic was created anew since this preview: open the purge again");
  }
  const byLeader = Map.groupBy(request.ranges, ({ partition }) => topic.partitions[partition].leader);
  const results = await Promise.all(Array.from(byLeader, ([leader, led]) => deleteAt(context, leader, topic, led)));
  const failures = results.flat();
  if (failures.length === 0) return;
  const share = `${failures.length} of ${request.ranges.length} partitions may not be purged`;
  throw new Refusal("away", `${share}; it is safe to try again (${failures.slice(0, FAILURES_NAMED).join("; ")})`);
}

/** Returns a line for each partition that failed. */
async function deleteAt(
  { cluster }: RequestContext,
  leader: number,
  { name }: TopicImage,
  ranges: readonly PurgeRange[],
): Promise<string[]> {
  const partitions = ranges.map(({ end, partition }) => ({ partitionIndex: partition, offset: end }));
  const call = { request: deleteRecordsRequest, response: deleteRecordsResponse };
  const response = await cluster
    .broker(leader)
    .then((client) => client.call(call, { topics: [{ name, partitions }], timeoutMs: TIMEOUT_MS }))
    .catch(unheard);
  if (response === null) return ranges.map(({ partition }) => `partition ${partition}: no leader responds`);
  return response.topics
    .flatMap((one) => one.partitions)
    .filter(({ errorCode }) => errorCode !== ErrorCode.NONE)
    .map(({ errorCode, partitionIndex }) => `partition ${partitionIndex}: ${findErrorMessage(errorCode)}`);
}

function purgeable(context: RequestContext, name: string, partition: number | null): TopicImage {
  const topic = topicFor(context, DELETE_TOPIC, name, partition);
  if (isInternalTopic(name) || name === REMOTE_METADATA_TOPIC) {
    throw new Refusal("bad", `${name} holds the cluster's own state and cannot be purged`);
  }
  const queue = queueOwning(name);
  if (queue !== null) throw new Refusal("bad", `${name} holds the jobs of the queue ${queue} and cannot be purged`);
  const isCompacted = !context.broker.store.logConfigOf(topic).cleanupPolicy.includes("delete");
  // An external registry keeps its schemas under the same name.
  if (isRegistryTopic(context.image, name) || (name === SCHEMAS_TOPIC && isCompacted)) {
    throw new Refusal("bad", `${name} holds the schema registry's schemas and cannot be purged`);
  }
  if (!isCompacted) return topic;
  const advice =
    "open a message and produce it again as a tombstone, which keeps its partition, " +
    "or set `cleanup.policy=compact,delete` first";
  throw new Refusal("bad", `${name} is compacted, so it cannot be purged: ${advice}`);
}
