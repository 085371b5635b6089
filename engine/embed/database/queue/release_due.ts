import { joined, writeOf } from "./queue_topics.ts";
import type { QueueTopics, StateEntry } from "./queue_topics.ts";
import { planSuccessor } from "./repeats.ts";
import { Prefix, decodeJob, padded, withOwnHeaders } from "./stored_job.ts";

const JOBS_MAX = 2_000;
const BYTES_MAX = 1 << 20;

/** Moves the earliest due jobs into the jobs topic. Resolves to whether there were any; rejects with ConflictError. */
export async function releaseDue(topics: QueueTopics): Promise<boolean> {
  const due: StateEntry[] = [];
  let bytes = 0;
  const before = Prefix.DUE + padded(topics.nowMs + 1);
  for await (const entry of topics.entries({ prefix: Prefix.DUE, before, limit: JOBS_MAX })) {
    due.push(entry);
    if ((bytes += entry.value.length) >= BYTES_MAX) break;
  }
  if (due.length === 0) return false;
  const records = due.flatMap(({ value }) => {
    const job = decodeJob(value);
    if (job.schedule == null) return [topics.enqueue(job)];
    return [topics.enqueue(withOwnHeaders(job, `${job.schedule.name}@${job.atMs}`)), ...planSuccessor(topics, job)];
  });
  await topics.session.writeInBackground(joined(topics.removal(due), writeOf(records)));
  return true;
}
