/** A repeating job is a delayed job whose release adds its successor. */
import { UsageError } from "../../../core/model/errors.ts";
import { ConflictError } from "../../../database/conflict_error.ts";
import { croner } from "../../../io/late_packages.ts";
import type { RepeatOptions } from "../api.ts";
import { requireAtMostOne, requireCount } from "../arguments.ts";
import type { PlacedRecord } from "../backend.ts";
import { encodeText } from "../record_format.ts";
import { TIME_MS_MAX } from "./add_jobs.ts";
import { writeOf } from "./queue_topics.ts";
import type { QueueTopics } from "./queue_topics.ts";
import { Prefix, decodeJob, encodeJob, timedKey } from "../../../server/coordinators/share/stored_job.ts";
import type { Schedule, StoredJob } from "../../../server/coordinators/share/stored_job.ts";

export function scheduleOf(name: string, options: RepeatOptions, nowMs: number): Schedule {
  const { cron = null, every, timezone = null } = options;
  requireAtMostOne(options, ["cron", "every"]);
  requireAtMostOne(options, ["timezone", "every"]);
  if (cron === null && every === undefined) throw new UsageError('repeat: give { cron: "0 9 * * *" } or { every: ms }');
  requireCount("every", every, 1);
  if (nowMs + (every ?? 0) > TIME_MS_MAX) throw new UsageError("every: this is after the last Date: give milliseconds");
  if (cron !== null) encodeText("cron", cron);
  // Any process may compute the next time, so none may use its own zone.
  const schedule = { name, cron, everyMs: every ?? 0, timezone: cron === null ? null : (timezone ?? "UTC") };
  try {
    if (nextTime(schedule, nowMs, nowMs) !== null) return schedule;
  } catch (cause) {
    throw new UsageError(`repeat: check cron and timezone: ${(cause as Error).message}`, { cause });
  }
  throw new UsageError(`repeat: "${cron}" matches no later time`);
}

/** Times that have been missed are skipped. Null if there is no next one. */
function nextTime({ cron, everyMs, timezone }: Schedule, lastMs: number, nowMs: number): number | null {
  if (cron === null) return lastMs + everyMs * (Math.floor((nowMs - lastMs) / everyMs) + 1);
  return new (croner().Cron)(cron, { timezone: timezone! }).nextRun(new Date(nowMs))?.getTime() ?? null;
}

/** Stores the job for its next time after `job.atMs`. */
export function planSuccessor(topics: QueueTopics, job: StoredJob): PlacedRecord[] {
  const { name } = job.schedule!;
  const atMs = nextTime(job.schedule!, job.atMs, Math.max(job.atMs, topics.clock.earliestMs));
  if (atMs === null) return [topics.put(Prefix.REPEAT + name, null)];
  const value = encodeJob({ ...job, atMs });
  return [topics.put(Prefix.REPEAT + name, value), topics.put(dueKeyOf(name, atMs), value)];
}

/** Replaces the repeating job of this name, or with null removes it. Resolves to whether there was one. */
export async function setRepeating(topics: QueueTopics, name: string, job: StoredJob | null, signal?: AbortSignal) {
  const key = Prefix.REPEAT + name;
  for (;;) {
    const entry = await topics.get(key, signal);
    const old = entry && decodeJob(entry.value);
    // A program sets its schedules at each start, which must not move them.
    if (old === null ? job === null : job !== null && isSameJob(old, job)) return old !== null;
    const records = [
      ...(old === null ? [] : [topics.put(dueKeyOf(name, old.atMs), null)]),
      ...(job === null ? [topics.put(key, null)] : planSuccessor(topics, job)),
    ];
    try {
      await topics.write(writeOf(records, [topics.expect(key, entry?.offset ?? null)]), signal);
      topics.onDue(topics.clock.earliestMs);
      return old !== null;
    } catch (error) {
      if (!(error instanceof ConflictError)) throw error;
    }
  }
}

function dueKeyOf(name: string, atMs: number): string {
  return timedKey(Prefix.DUE, atMs, Prefix.REPEAT + name);
}

function isSameJob(one: StoredJob, other: StoredJob): boolean {
  return Buffer.compare(encodeJob({ ...one, atMs: 0 }), encodeJob({ ...other, atMs: 0 })) === 0;
}
