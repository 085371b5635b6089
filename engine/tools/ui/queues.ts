import { KafkaError, UsageError } from "../../core/model/errors.ts";
import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import { jobsTopicOf, stateTopicOf } from "../../core/model/queue_names.ts";
import { topicNamesInOrder } from "../../server/kafka/topic_order.ts";
import { DESCRIBE_TOPIC } from "../../server/security/needs.ts";
import { queuesAmong } from "../client/queue_list.ts";
import type { ListedQueue } from "../client/queue_list.ts";
import type { ApiRequest, ApiResponse } from "./browser/api.ts";
import type { QueueRow } from "./browser/queue_api.ts";
import { pageOf } from "./listing.ts";
import { bounded, missingQueue, openQueue } from "./queue_access.ts";
import { Refusal } from "./refusal.ts";
import { may, requirePermission } from "./request_context.ts";
import type { RequestContext } from "./request_context.ts";

/** One queue without a leader must not hold up the list for long. */
const LISTED_COUNT_MS_MAX = 5_000;
const COUNT_MS_MAX = 20_000;

/** Counts only the visible rows. */
export async function listQueues(context: RequestContext, query: ApiRequest<"queues">): Promise<ApiResponse<"queues">> {
  const { broker, image, permissions } = context;
  const topics = await topicNamesInOrder(broker, image);
  const filter = query.filter.trim().toLowerCase();
  const all = queuesAmong(topics).filter(
    ({ name }) => name.toLowerCase().includes(filter) && may(context, DESCRIBE_TOPIC, jobsTopicOf(name)),
  );
  const page = pageOf(all, query.skip);
  const rows = await Promise.all(page.rows.map((queue) => rowOf(context, queue, LISTED_COUNT_MS_MAX)));
  // It does not depend on which queues exist, because that is what the ACLs hide.
  return { ...page, rows, isFiltered: permissions !== null && !permissions.isSuperUser };
}

export async function describeQueue(
  context: RequestContext,
  { queue: name }: ApiRequest<"queue">,
): Promise<ApiResponse<"queue">> {
  const topic = jobsTopicOf(name);
  requirePermission(context, DESCRIBE_TOPIC, topic);
  const [queue] = queuesAmong([topic, stateTopicOf(name)].filter((each) => context.image.topic(each) !== undefined));
  if (queue === undefined) throw missingQueue(name);
  return { ...(await rowOf(context, queue, COUNT_MS_MAX)), topic };
}

async function rowOf(context: RequestContext, { missingTopic, name }: ListedQueue, ms: number): Promise<QueueRow> {
  if (missingTopic !== null && may(context, DESCRIBE_TOPIC, missingTopic)) {
    return { name, counts: null, trouble: `it lacks ${missingTopic} until a program opens it` };
  }
  try {
    const counts = await bounded(context, ms, async (signal) =>
      (await openQueue(context, name, "count the jobs")).counts({ signal }),
    );
    return { name, counts, trouble: null };
  } catch (error) {
    if (![Refusal, KafkaError, UsageError, ConnectionLost].some((kind) => error instanceof kind)) throw error;
    return { name, counts: null, trouble: (error as Error).message };
  }
}
