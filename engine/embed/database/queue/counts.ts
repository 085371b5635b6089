import type { QueueCounts } from "../api.ts";
import type { QueueTopics } from "./queue_topics.ts";
import type { ShareLink } from "./share_link.ts";

/**
 * It counts in the order in which jobs move, so it can miss only one that is retried meanwhile. Each count names the
 * end of its partition, because acknowledged writes may be beyond the last stable offset for a moment.
 */
export async function countJobs(topics: QueueTopics, shares: ShareLink, signal?: AbortSignal): Promise<QueueCounts> {
  const state = await shares.stateRoute(topics, signal);
  const delayed = (await shares.count(state, "delayed", await topics.stateEnd(signal), signal)).count;
  const { ends } = await topics.jobs.withEnds(null, signal);
  if (ends.length > shares.routes.partitions.length) await shares.routes.renew();
  let waiting = 0;
  let running = 0;
  for (const route of shares.routes.partitions.slice(0, ends.length)) {
    const { count, runningCount } = await shares.count(route, "waiting", ends[route.index]!, signal);
    waiting += count;
    running += runningCount;
  }
  const dead = (await shares.count(state, "dead", await topics.stateEnd(signal), signal)).count;
  return { waiting, delayed, running, dead };
}
