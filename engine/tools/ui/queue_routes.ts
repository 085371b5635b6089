import type { QueueApi } from "./browser/queue_api.ts";
import { listDeadJobs, planRetry, retryDead } from "./dead_jobs.ts";
import { describeQueue, listQueues } from "./queues.ts";
import { count, name, topic } from "./route.ts";
import type { Routes } from "./route.ts";
import { orNull } from "./shapes.ts";

const selection = { queue: topic, id: orNull(name) };

export const QUEUE_ROUTES: Routes<keyof QueueApi> = {
  queues: { kind: "look", serve: listQueues, fields: { filter: name, skip: count } },
  queue: { kind: "look", serve: describeQueue, fields: { queue: topic } },
  deadJobs: { kind: "records", serve: listDeadJobs, fields: selection },
  planRetry: { kind: "look", serve: planRetry, fields: selection },
  retryDead: { kind: "change", serve: retryDead, fields: { ...selection, count } },
};
