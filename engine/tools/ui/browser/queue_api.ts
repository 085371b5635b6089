import type { Listed } from "./list_api.ts";

/** The calls for job queues. An `id` selects the dead jobs with that ID, and null selects all. */
export interface QueueApi {
  /** `isFiltered`: ACLs may hide queues from this user. */
  queues(request: { filter: string; skip: number }): Listed<QueueRow> & { isFiltered: boolean };
  queue(request: { queue: string }): QueueRow & { topic: string };
  /** In the order of their IDs. `isCutOff`: there are more. */
  deadJobs(request: DeadSelection): { rows: readonly DeadJobRow[]; isCutOff: boolean };
  planRetry(request: DeadSelection): { count: number };
  /** Fails if the number of these jobs is no longer `count`. */
  retryDead(request: DeadSelection & { count: number }): { count: number };
}

export interface DeadSelection {
  readonly queue: string;
  readonly id: string | null;
}

export interface JobCounts {
  readonly waiting: number;
  readonly delayed: number;
  readonly running: number;
  readonly dead: number;
}

export interface QueueRow {
  readonly name: string;
  readonly counts: JobCounts | null;
  /** Why the counts are unknown. */
  readonly trouble: string | null;
}

export interface DeadJobRow {
  readonly id: string;
  readonly diedAt: number;
  readonly attempts: number;
  /** The start of the error. */
  readonly summary: string;
  /** Only if the job was selected by its ID. */
  readonly details: { readonly error: Excerpt; readonly value: Excerpt; readonly headers: Excerpt } | null;
}

export interface Excerpt {
  readonly text: string;
  readonly isCutOff: boolean;
}
