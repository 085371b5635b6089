import { queueOwning } from "../../core/model/queue_names.ts";
import { DESCRIBE_TOPIC } from "../../server/security/needs.ts";
import type { ApiRequest, ApiResponse } from "./browser/api.ts";
import { Refusal } from "./refusal.ts";
import { topicFor } from "./request_context.ts";
import type { RequestContext } from "./request_context.ts";

/** A missing or forbidden topic is an answer, so that the browser can tell it from a call that has failed. */
export function findTopic(context: RequestContext, { topic }: ApiRequest<"findTopic">): ApiResponse<"findTopic"> {
  try {
    return { id: topicFor(context, DESCRIBE_TOPIC, topic).id, problem: null, queue: queueOwning(topic) };
  } catch (error) {
    if (error instanceof Refusal) return { id: null, problem: error.message, queue: null };
    throw error;
  }
}
