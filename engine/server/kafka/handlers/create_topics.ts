/**
 * CreateTopics (19), versions 2-7: topics with partitions and configs, each granted or refused on its
 * own. -1 partitions or replicas mean the broker's defaults, in any version. The rules are the
 * controller's (cluster/metadata/plans/plan_topics.ts); an answer says success once the record is durable.
 */
import { withSafeReplicas } from "../../../cluster/metadata/plans/library_replicas.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../core/wire/api/19_create_topics.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { sharedApi } from "../call.ts";
import type { AnswerOf, NodeCall } from "../call.ts";
import { OVER_QUOTA, withinQuota } from "../quotas/mutations.ts";

const REFUSED_SINCE = 6;

export const createTopics = sharedApi(
  findApi(createTopicsRequest.apiKey),
  createTopicsRequest,
  createTopicsResponse,
  handle,
);

async function handle(
  request: ValueOf<typeof createTopicsRequest>,
  call: NodeCall,
): Promise<AnswerOf<typeof createTopicsResponse>> {
  const { validateOnly } = request;
  const { store } = call.services;
  const { granted, refused } = withinQuota(call, request.topics, REFUSED_SINCE, (topic) => {
    if (store.image.topic(topic.name) !== undefined) return 0;
    const { assignments, numPartitions } = topic;
    if (assignments.length > 0) return assignments.length;
    return numPartitions > 0 ? numPartitions : store.config.number("num.partitions");
  });
  const wanted = granted.map((one) => (one.isOfLibrary ? withSafeReplicas(one, store.image, store.config) : one));
  const topics = await store.createTopics(wanted, { validateOnly });
  return { topics: [...topics, ...refused.map(({ name }) => ({ name, ...OVER_QUOTA, configs: null }))] };
}
