import type { QueueCounts } from "../api.ts";
import type { Target } from "../backend.ts";
import type { QueueTopics } from "./queue_topics.ts";
import type { ShareLink } from "./share_link.ts";
import { Prefix } from "../../../server/coordinators/share/stored_job.ts";

const BUFFER_BYTES = 1 << 20;

/** It counts in the order in which jobs move, so it can miss only one that is retried meanwhile. */
export async function countJobs(topics: QueueTopics, shares: ShareLink, signal?: AbortSignal): Promise<QueueCounts> {
  const delayed = await countKeys(topics, Prefix.DUE, signal);
  // Acknowledged writes may be beyond the last stable offset for a moment.
  const { targets } = await topics.jobs.withEnds(null, signal);
  if (targets.length > shares.routes.partitions.length) await shares.routes.renew();
  let waiting = 0;
  let running = 0;
  for (const route of shares.routes.partitions.slice(0, targets.length)) {
    const { acquiredCount, available } = await shares.progress(route, signal);
    running += acquiredCount;
    for (const range of available) waiting += await countRecords(targets[route.index]!, range, signal);
  }
  return { waiting, delayed, running, dead: await countKeys(topics, Prefix.DEAD, signal) };
}

async function countKeys(topics: QueueTopics, prefix: string, signal: AbortSignal | undefined): Promise<number> {
  let count = 0;
  for await (const _ of topics.keys({ prefix, ...(signal && { signal }) })) count++;
  return count;
}

/** Offsets would also count markers and aborted records. */
async function countRecords(target: Target, { from, to }: { from: number; to: number }, stop = { aborted: false }) {
  const range = { target, key: null, from, to, end: to, skipsDeleted: true, wantsText: false, stop };
  let count = 0;
  for await (const { records } of target.readForwards(range, BUFFER_BYTES)) count += records.length;
  return count;
}
