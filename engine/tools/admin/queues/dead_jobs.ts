/** The actions of `millrace queues` on dead jobs. */
import { printable, printableLines } from "../../../core/base/printable.ts";
import { UsageError } from "../../../core/model/errors.ts";
import type { DeadJob } from "../../../embed/database/api.ts";
import type { QueueHandle } from "../../../embed/database/queue/queue.ts";
import { errorSummary } from "../../client/job_error.ts";
import { jsonBytes } from "../../client/record_json.ts";
import type { Flags, Terminal } from "../../shell/command.ts";
import { tableText } from "../../shell/table.ts";

type Job = DeadJob<unknown>;

export async function listDead(queue: QueueHandle, flags: Flags, terminal: Terminal): Promise<void> {
  const limit = flags.number("limit", 1) ?? Infinity;
  const ids = await existingIds(queue, flags);
  const isJson = flags.switch("json");
  const rows: string[][] = [];
  let count = 0;
  // Values are printed as they come, because all of them may not fit into memory.
  for await (const job of deadJobs(queue, ids)) {
    if (isJson) terminal.out(`${count === 0 ? "[" : ","}${jsonOf(job)}`);
    else if (ids.length > 0) terminal.out(`${count === 0 ? "" : "\n"}${detailsOf(job)}`);
    else rows.push([job.id, timeOf(job), String(job.attempts), errorSummary(job.error)]);
    if (++count === limit) break;
    await terminal.drained();
  }
  if (isJson) terminal.out(count === 0 ? "[]\n" : "]\n");
  else if (ids.length === 0) terminal.out(tableText(["ID", "DIED", "ATTEMPTS", "ERROR"], rows));
}

export async function removeDead(queue: QueueHandle, retries: boolean, flags: Flags, terminal: Terminal) {
  const ids = await existingIds(queue, flags);
  let count = 0;
  for (const which of flags.switch("all") ? [{ all: true } as const] : ids.map((id) => ({ id }))) {
    count += await (retries ? queue.retryDead(which) : queue.dropDead(which));
  }
  const json = JSON.stringify({ queue: queue.name, [retries ? "retried" : "dropped"]: count });
  const text = `${retries ? "Retried" : "Dropped"} ${count} dead job${count === 1 ? "" : "s"} of ${queue.name}.`;
  terminal.out(`${flags.switch("json") ? json : text}\n`);
}

/** Throws UsageError for an ID without a dead job, before anything is changed. */
async function existingIds(queue: QueueHandle, flags: Flags): Promise<string[]> {
  const ids = [...new Set(flags.list("id"))];
  for (const id of ids) {
    if ((await Array.fromAsync(queue.dead({ id, limit: 1 }))).length > 0) continue;
    const advice = `\`millrace queues dead ${queue.name}\` lists those that it has`;
    throw new UsageError(`${queue.name} has no dead job with the ID ${printable(id)}: ${advice}`);
  }
  return ids;
}

async function* deadJobs(queue: QueueHandle, ids: readonly string[]): AsyncGenerator<Job, void, undefined> {
  if (ids.length === 0) yield* queue.dead();
  for (const id of ids) yield* queue.dead({ id });
}

/** Only the program knows how its values are encoded, so they are text or base64, as in `consume --json`. */
function jsonOf({ attempts, bytes, diedAt, error, headers, id }: Job): string {
  return JSON.stringify({ id, diedAt, attempts, error, value: jsonBytes(bytes), headers });
}

function detailsOf(job: Job): string {
  const value = jsonBytes(job.bytes);
  const fields = {
    ID: printable(job.id),
    Died: timeOf(job),
    Attempts: String(job.attempts),
    Headers: printable(JSON.stringify(job.headers)),
    Value: printable(typeof value === "string" ? value : JSON.stringify(value)),
    // Indented, so that no line of an error can pass for a field.
    Error: printableLines(job.error).replaceAll("\n", "\n  "),
  };
  return Object.entries(fields)
    .map(([name, text]) => `${name}: ${text}\n`)
    .join("");
}

function timeOf({ diedAt }: Job): string {
  return new Date(diedAt).toISOString();
}
