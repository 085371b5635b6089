import type { RecordInput } from "../../../core/model/records.ts";
import { isTooLarge } from "../../../tools/client/batch_sender.ts";
import type { PlacedRecord } from "../backend.ts";
import { joined, writeOf } from "./queue_topics.ts";
import type { QueueTopics, StateEntry } from "./queue_topics.ts";
import { planSuccessor } from "./repeats.ts";
import { Prefix, decodeJob, padded, withOwnHeaders } from "../../../server/coordinators/share/stored_job.ts";

const JOBS_MAX = 2_000;

/** Moves the earliest due jobs into the jobs topic. Resolves to whether there were any; rejects with ConflictError. */
export async function releaseDue(topics: QueueTopics): Promise<boolean> {
  const before = Prefix.DUE + padded(topics.clock.earliestMs + 1);
  const due = await topics.page({ prefix: Prefix.DUE, before, limit: JOBS_MAX });
  if (due.length === 0) return false;
  await release(topics, due);
  return true;
}

/** A job that the topic refuses, because somebody has lowered its limit, is dead and holds up no other. */
async function release(topics: QueueTopics, due: readonly StateEntry[]): Promise<void> {
  const move = (place: (job: RecordInput) => PlacedRecord): Promise<unknown> => {
    const records = due.flatMap(({ value }) => {
      const job = decodeJob(value);
      if (job.schedule == null) return [place(job)];
      return [place(withOwnHeaders(job, `${job.schedule.name}@${job.atMs}`)), ...planSuccessor(topics, job)];
    });
    return topics.session.writeInBackground(joined(topics.removal(due), writeOf(records)));
  };
  try {
    await move((job) => topics.enqueue(job));
  } catch (error) {
    if (!isTooLarge(error)) throw error;
    if (due.length === 1) return void (await move((job) => topics.bury(job, topics.newName(), error.message)));
    await release(topics, due.slice(0, due.length >> 1));
    await release(topics, due.slice(due.length >> 1));
  }
}
