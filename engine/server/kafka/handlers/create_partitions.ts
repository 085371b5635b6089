/**
 * CreatePartitions (37), versions 0-3: more partitions for topics that exist; `count` is the number in
 * all. Each topic is granted or refused on its own (cluster/metadata/plans/plan_partitions.ts).
 */
import * as changes from "../../../cluster/store/metadata_changes.ts";
import {
  createPartitionsRequest,
  createPartitionsResponse,
} from "../../../core/wire/api/37_create_partitions.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { sharedApi } from "../call.ts";
import type { AnswerOf, NodeCall } from "../call.ts";
import { OVER_QUOTA, withinQuota } from "../quotas/mutations.ts";

const REFUSED_SINCE = 3;

export const createPartitions = sharedApi(
  findApi(createPartitionsRequest.apiKey),
  createPartitionsRequest,
  createPartitionsResponse,
  handle,
);

async function handle(
  request: ValueOf<typeof createPartitionsRequest>,
  call: NodeCall,
): Promise<AnswerOf<typeof createPartitionsResponse>> {
  const { validateOnly } = request;
  const { store } = call.services;
  const { granted, refused } = withinQuota(call, request.topics, REFUSED_SINCE, ({ count, name }) => {
    const topic = store.image.topic(name);
    return topic === undefined ? 0 : Math.max(0, count - topic.partitions.length);
  });
  const results = await changes.createPartitions(store, granted, { validateOnly });
  return { results: [...results, ...refused.map(({ name }) => ({ name, ...OVER_QUOTA }))] };
}
