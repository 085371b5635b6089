import { ConflictError } from "../../../database/conflict_error.ts";
import { ignore } from "../../../io/async/wait.ts";
import type { DeadJob } from "../api.ts";
import { codecOf } from "../record_format.ts";
import { QueueCodec, joined, writeOf } from "./queue_topics.ts";
import type { QueueTopics, StateEntry } from "./queue_topics.ts";
import {
  ID_HEADER,
  Prefix,
  attemptOf,
  deadPrefixOf,
  decodeJob,
  ownHeader,
  withOwnHeaders,
} from "../../../server/coordinators/share/stored_job.ts";

const JOBS_MAX = 1_000;

export function deadJobOf(queue: QueueCodec, { offset, value: stored }: StateEntry): DeadJob<unknown> {
  const job = decodeJob(stored);
  const { headers, value: bytes } = new QueueCodec(queue.topics, codecOf("bytes")).decode(job, 0, offset);
  const facts = {
    attempts: attemptOf(job),
    error: job.error ?? "",
    diedAt: job.atMs,
    bytes: bytes as Uint8Array | null,
  };
  const dead = { id: ownHeader(job, ID_HEADER)!, headers, ...facts };
  try {
    return { ...dead, value: queue.decode(job, 0, offset).value };
  } catch {
    return { ...dead, value: undefined }; // `error` tells why
  }
}

/** Removes the dead jobs with this ID, or all, and may add them again. Resolves to their number. */
export async function removeDead(topics: QueueTopics, id: string | null, retries: boolean, signal?: AbortSignal) {
  const prefix = id === null ? Prefix.DEAD : deadPrefixOf(id);
  // A job that dies again meanwhile must not be retried without end.
  const endOffset = await topics.stateEnd(signal);
  let count = 0;
  for (let after = prefix; ;) {
    const page = await topics.page({ prefix, after, limit: JOBS_MAX, ...(signal && { signal }) });
    if (page.length === 0) break;
    const dead = page.filter(({ offset }) => offset < endOffset);
    const jobs = retries ? dead.map(({ value }) => decodeJob(value)) : [];
    const again = jobs.map((job) => topics.enqueue(withOwnHeaders(job, ownHeader(job, ID_HEADER)!)));
    try {
      await topics.write(joined(topics.removal(dead), writeOf(again)), signal);
      count += dead.length;
      after = page.at(-1)!.key;
    } catch (error) {
      if (!(error instanceof ConflictError)) throw error;
    }
  }
  // Tombstones are too small to start a compaction. The jobs are gone even if it fails, as without an Alter ACL.
  if (id === null && count > 0 && !retries) await topics.compactState().catch(ignore);
  return count;
}
