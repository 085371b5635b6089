/** Lists and retries the dead jobs of a queue. */
import type { DeadJob } from "../../embed/database/api.ts";
import { errorSummary } from "../client/job_error.ts";
import { jsonBytes } from "../client/record_json.ts";
import type { ApiRequest, ApiResponse } from "./browser/api.ts";
import type { DeadJobRow, DeadSelection, Excerpt } from "./browser/queue_api.ts";
import { bounded, openQueue } from "./queue_access.ts";
import { Refusal } from "./refusal.ts";
import type { RequestContext } from "./request_context.ts";

const READ_MS_MAX = 20_000;
const LISTED_MAX = 200;
const DETAILED_MAX = 10;
/** A listing reads each job's value too, and a view repeats it every few seconds. */
const READ_BYTES_MAX = 8 << 20;
const EXCERPT_LENGTH_MAX = 32 * 1024;

export function listDeadJobs(context: RequestContext, { id, queue }: DeadSelection): Promise<ApiResponse<"deadJobs">> {
  const rowsMax = id === null ? LISTED_MAX : DETAILED_MAX;
  return bounded(context, READ_MS_MAX, async (signal) => {
    const opened = await openQueue(context, queue, "see the dead jobs");
    const rows: DeadJobRow[] = [];
    let bytes = 0;
    for await (const job of opened.dead({ limit: rowsMax + 1, signal, ...(id !== null && { id }) })) {
      if (rows.length === rowsMax || bytes > READ_BYTES_MAX) return { rows, isCutOff: true };
      rows.push(rowOf(job, id !== null));
      bytes += (job.bytes?.length ?? 0) + job.error.length;
    }
    return { rows, isCutOff: false };
  });
}

export function planRetry(context: RequestContext, { id, queue }: DeadSelection): Promise<ApiResponse<"planRetry">> {
  return bounded(context, READ_MS_MAX, async (signal) => {
    const opened = await openQueue(context, queue, "retry the dead jobs");
    if (id === null) return { count: (await opened.counts({ signal })).dead };
    return { count: (await Array.fromAsync(opened.dead({ id, signal }), () => null)).length };
  });
}

export async function retryDead(
  context: RequestContext,
  request: ApiRequest<"retryDead">,
): Promise<ApiResponse<"retryDead">> {
  const { id, queue } = request;
  const { count } = await planRetry(context, request);
  if (count !== request.count) {
    const change = `the number of dead jobs has changed from ${request.count} to ${count}`;
    throw new Refusal("conflict", `nothing was retried: ${change}, so confirm it again`);
  }
  const opened = await openQueue(context, queue, "retry the dead jobs");
  return { count: await opened.retryDead(id === null ? { all: true } : { id }) };
}

function rowOf({ attempts, bytes, diedAt, error, headers, id }: DeadJob<unknown>, withDetails: boolean): DeadJobRow {
  const row = { id, diedAt, attempts, summary: errorSummary(error) };
  if (!withDetails) return { ...row, details: null };
  return { ...row, details: { error: excerpt(error), value: excerpt(jsonBytes(bytes)), headers: excerpt(headers) } };
}

function excerpt(value: unknown): Excerpt {
  const text = typeof value === "string" ? value : JSON.stringify(value);
  return { text: text.slice(0, EXCERPT_LENGTH_MAX).toWellFormed(), isCutOff: text.length > EXCERPT_LENGTH_MAX };
}
