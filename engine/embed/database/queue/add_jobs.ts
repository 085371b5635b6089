/** Plans new jobs, and writes them alone or as part of an atomic write. */
import { UsageError } from "../../../core/model/errors.ts";
import type { RecordInput } from "../../../core/model/records.ts";
import { ConflictError } from "../../../database/conflict_error.ts";
import type { JobOptions, RecordAddress } from "../api.ts";
import { millisecondsOf, requireAtMostOne, requireCount } from "../arguments.ts";
import type { PlacedRecord, PlannedWrite } from "../backend.ts";
import { encodeRecord, encodeText } from "../record_format.ts";
import { liveSignal } from "../session.ts";
import { joined, writeOf } from "./queue_topics.ts";
import type { QueueCodec, QueueTopics } from "./queue_topics.ts";
import {
  OWN_HEADERS,
  Prefix,
  encodeJob,
  idOfAddress,
  sizeOf,
  timedKey,
  withOwnHeaders,
} from "../../../server/coordinators/share/stored_job.ts";

export const JOB_OPTIONS = { id: null, delay: null, at: null, headers: null };
export const JOB_BYTES_MAX = 1 << 20;
const ID_BYTES_MAX = 1_024;
/** The last time that a Date can have. */
export const TIME_MS_MAX = 8.64e15;
const PRESENT = new Uint8Array(0);

export interface PlannedJob {
  readonly topics: QueueTopics;
  /** Null for a job that is known by its address. */
  readonly id: string | null;
  /** Its key in the state topic, if the program has chosen the ID. */
  readonly idKey: string | null;
  /** Null if it is due now. */
  readonly dueMs: number | null;
  readonly records: readonly PlacedRecord[];
  /** Begins its delay anew. Only a job whose delay must wait for the broker's time has it. */
  readonly replan?: () => PlannedJob;
}

export type Submit = (write: PlannedWrite) => Promise<RecordAddress[]>;

export function requireId(name: string, id: string): void {
  const { length } = encodeText(name, id);
  if (length === 0 || length > ID_BYTES_MAX) throw new UsageError(`${name} must have 1 to ${ID_BYTES_MAX} bytes`);
}

export function encodeNewJob({ codec }: QueueCodec, value: unknown, headers: JobOptions["headers"]): RecordInput {
  if (value === undefined) throw new UsageError("a job needs a value: give null if it has no data");
  const input = encodeRecord(headers === undefined ? { value } : { value, headers }, codec);
  if (input.headers?.some(({ key }) => key.startsWith(OWN_HEADERS)) === true) {
    throw new UsageError(`headers that begin with ${OWN_HEADERS} are the queue's own: choose another name`);
  }
  if (sizeOf(input) <= JOB_BYTES_MAX) return input;
  throw new UsageError(`a job can have at most ${JOB_BYTES_MAX} bytes: store its data elsewhere, and add a reference`);
}

export function planJob(queue: QueueCodec, value: unknown, options: JobOptions): PlannedJob {
  const { topics } = queue;
  const input = encodeNewJob(queue, value, options.headers);
  const job = placeJob(topics, input, options);
  const { delay } = options;
  // Behind a held job, it would otherwise be due before one with the same delay.
  if (delay === undefined || delay === 0 || (!topics.clock.hasStepped && !topics.session.holdsWrites)) return job;
  const same = options.id === undefined ? { delay } : { delay, id: options.id };
  return { ...job, replan: () => placeJob(topics, input, same) };
}

function placeJob(topics: QueueTopics, input: RecordInput, options: JobOptions): PlannedJob {
  const dueMs = dueTimeOf(topics, options);
  if (dueMs === null && options.id === undefined) {
    return { topics, id: null, idKey: null, dueMs, records: [topics.enqueue(input)] };
  }
  const id = options.id === undefined ? topics.newName() : options.id;
  requireId("id", id);
  const job = withOwnHeaders(input, id);
  const record = dueMs === null ? topics.enqueue(job) : delayed(topics, job, dueMs);
  if (options.id === undefined) return { topics, id, idKey: null, dueMs, records: [record] };
  const idKey = Prefix.ID + id;
  const added = timedKey(Prefix.ADDED, dueMs ?? topics.clock.latestMs, id);
  return { topics, id, idKey, dueMs, records: [record, topics.put(idKey, PRESENT), topics.put(added, PRESENT)] };
}

export function delayed(topics: QueueTopics, job: RecordInput, atMs: number): PlacedRecord {
  const key = timedKey(Prefix.DUE, atMs, topics.newName());
  return topics.put(key, encodeJob({ ...job, atMs }));
}

function dueTimeOf({ clock }: QueueTopics, options: JobOptions): number | null {
  const { at, delay } = options;
  if (at === undefined && delay === undefined) return null;
  requireAtMostOne(options, ["delay", "at"]);
  requireCount("delay", typeof delay === "number" && delay > 0 ? Math.ceil(delay) : delay);
  if (delay === 0) return null;
  const dueMs = at === undefined ? clock.latestMs + Math.ceil(delay!) : millisecondsOf("at", at);
  if (dueMs > TIME_MS_MAX) throw new UsageError("this job would be due after the last Date: give milliseconds");
  return dueMs > clock.earliestMs ? dueMs : null;
}

/**
 * Writes `base` with the jobs whose IDs are new. Resolves to the addresses of the records of `base`, and the IDs of all
 * jobs. The first attempt is submitted before this returns, so that it keeps its place in the call order. If it has to
 * ask a broker for the time, the session keeps that place.
 */
export async function writeWithJobs(
  base: PlannedWrite,
  all: readonly PlannedJob[],
  submit: Submit,
  signal?: AbortSignal,
) {
  if (all.every(({ replan }) => replan === undefined)) return writeNow(base, all, submit);
  liveSignal(signal);
  const queues = [...new Set(all.map(({ topics }) => topics))];
  const { session } = queues[0]!;
  const waits = queues.map(({ clock }) => clock.hasStepped && clock.sync()).filter((wait) => wait instanceof Promise);
  const write = () =>
    writeNow(
      base,
      all.map((job) => job.replan?.() ?? job),
      submit,
    );
  return waits.length === 0 && !session.holdsWrites ? write() : session.inTurn(Promise.all(waits), write, signal);
}

async function writeNow(base: PlannedWrite, all: readonly PlannedJob[], submit: Submit) {
  for (let jobs = withoutRepeats(all); ;) {
    const named = jobs.filter(({ idKey }) => idKey !== null);
    const own = writeOf(
      jobs.flatMap(({ records }) => records),
      named.map(({ idKey, topics }) => topics.expect(idKey!, null)),
    );
    try {
      const addresses = await submit(joined(base, own));
      let at = base.records.length;
      const ids = new Map<PlannedJob, string>();
      for (const job of jobs) {
        if (job.id === null) ids.set(job, idOfAddress(addresses[at]!));
        if (job.dueMs !== null) job.topics.onDue(job.dueMs);
        at += job.records.length;
      }
      return { addresses: addresses.slice(0, base.records.length), ids: all.map((job) => job.id ?? ids.get(job)!) };
    } catch (error) {
      if (!(error instanceof ConflictError)) throw error;
      const found = await Promise.all(named.map(({ idKey, topics }) => topics.get(idKey!)));
      const known = new Set(named.filter((_, at) => found[at] !== null));
      // Otherwise an ID has expired just now.
      if (known.size === 0 && (named.length === 0 || base.conditions.length + base.saves.length > 0)) throw error;
      jobs = jobs.filter((job) => !known.has(job));
    }
  }
}

function withoutRepeats(jobs: readonly PlannedJob[]): readonly PlannedJob[] {
  const seen = new Set<string>();
  return jobs.filter(({ idKey, topics }) => idKey === null || seen.size < seen.add(`${topics.name} ${idKey}`).size);
}
