/**
 * Topics that a client's request creates as a side effect. They are created as that client, and count against
 * its controller_mutation_rate as those of CreateTopics do.
 */
import type { CreateTopics } from "../coordinators/group/streams/internal_topics.ts";
import type { Outcome } from "../../cluster/metadata/plans/plan.ts";
import type { TopicRequest } from "../../cluster/metadata/plans/plan_topics.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import type { Call } from "./call.ts";
import { OVER_QUOTA } from "./quotas/mutations.ts";
import { requesterOf } from "./requester.ts";

export function topicCreatorFor(call: Call): CreateTopics {
  return async (requests) => {
    const { store } = call.services;
    // In a cluster the controller enforces the quota.
    const quota = store.controller === null ? (call.services.quotas?.mutationsOf(call) ?? null) : null;
    const granted: TopicRequest[] = [];
    const refused: (Outcome & { readonly name: string })[] = [];
    for (const request of requests) {
      const { name, numPartitions } = request;
      if (quota !== null && quota.waitMs() > 0) refused.push({ name, ...OVER_QUOTA });
      else {
        quota?.take(numPartitions > 0 ? numPartitions : store.config.number("num.partitions"));
        granted.push(request);
      }
    }
    const requester = store.controller === null ? undefined : requesterOf(call);
    return [...(await store.createTopics(granted, { validateOnly: false }, requester)), ...refused];
  };
}

/** Metadata has no quota error code, so a throttled topic is reported as unknown and the client retries. */
export async function ensureTopicFor(call: Call, name: string): Promise<Outcome> {
  const outcome = await call.services.store.ensureTopic(name, topicCreatorFor(call));
  const isThrottled = outcome.errorCode === OVER_QUOTA.errorCode;
  return isThrottled ? { ...outcome, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION } : outcome;
}
