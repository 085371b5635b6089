import { UsageError } from "../../../core/model/errors.ts";
import { KEEP_JOBS, KEEP_STATE, jobsTopicOf, stateTopicOf } from "../../../core/model/queue_names.ts";
import { topicNameInvalidReason } from "../../../core/model/topic_name.ts";
import { requireKnown } from "../../../database/options.ts";
import { untilAborted } from "../../../io/async/wait.ts";
import { keepingAlive } from "../../../io/keep_alive.ts";
import type * as Api from "../api.ts";
import { requireCount } from "../arguments.ts";
import { JOB_SINKS } from "../atomic_write.ts";
import type { PlannedWrite } from "../backend.ts";
import { codecOf } from "../record_format.ts";
import type { AnyCodec } from "../record_format.ts";
import { SIGNAL_OPTION, liveSignal } from "../session.ts";
import type { Session } from "../session.ts";
import { openPartitions } from "../topic_partitions.ts";
import { JOB_OPTIONS, encodeNewJob, planJob, requireId, writeWithJobs } from "./add_jobs.ts";
import type { PlannedJob } from "./add_jobs.ts";
import { countJobs } from "./counts.ts";
import { deadJobOf, removeDead } from "./dead_jobs.ts";
import type { Handler } from "./job_pool.ts";
import { QueueCodec, QueueTopics, writeOf } from "./queue_topics.ts";
import { scheduleOf, setRepeating } from "./repeats.ts";
import { ShareLink } from "./share_link.ts";
import { Prefix, deadPrefixOf, decodeJob, idOfAddress } from "../../../server/coordinators/share/stored_job.ts";
import { Upkeep } from "./upkeep.ts";
import { workRulesOf } from "./work_options.ts";
import { WorkerHandle } from "./worker.ts";

/** A broker frees whole segments, and compacts only those that it has closed. */
const SEGMENTS = { "segment.bytes": String(64 << 20), "segment.ms": "600000" };
const JOBS_CONFIG = { ...SEGMENTS, ...KEEP_JOBS, "max.message.bytes": String(2 << 20) };
/** A job that a Kafka producer has compressed is stored here without compression. */
const STATE_CONFIG = {
  ...SEGMENTS,
  ...KEEP_STATE,
  "delete.retention.ms": "600000",
  "max.message.bytes": String(48 << 20),
};

const ADD_OPTIONS = { ...JOB_OPTIONS, signal: null };
const NEW_JOB_FIELDS = { ...JOB_OPTIONS, value: null };
const REPEAT_OPTIONS = { cron: null, timezone: null, every: null, headers: null, signal: null };
const DEAD_OPTIONS = { id: null, limit: null, signal: null };
const SELECTION = { id: null, all: null, signal: null };
const NO_OPTIONS = {};

/** What all Queue objects of one name and one database handle share. */
export class OpenQueue {
  readonly topics: QueueTopics;
  readonly upkeep: Upkeep | null;
  #shares: Promise<ShareLink> | null = null;

  constructor(topics: QueueTopics, hasUpkeep = true) {
    this.topics = topics;
    this.upkeep = hasUpkeep ? new Upkeep(topics, () => this.shares()) : null;
  }

  shares(): Promise<ShareLink> {
    return (this.#shares ??= ShareLink.open(this.topics).catch((error: unknown) => {
      this.#shares = null;
      throw error;
    }));
  }
}

const OPEN = new WeakMap<Session, Map<string, OpenQueue>>();

export type AnyQueueOptions = Api.QueueOptions & { readonly values?: string | AnyCodec };

function requireQueueName(name: string): void {
  if (typeof name !== "string" || name === "") throw new UsageError("give the name of the queue");
  const reason = topicNameInvalidReason(stateTopicOf(name));
  if (reason !== null) throw new UsageError(`a queue's name becomes part of a topic's: ${reason}`);
}

export async function openQueue(session: Session, name: string, options: AnyQueueOptions): Promise<QueueHandle> {
  requireQueueName(name);
  requireCount("partitions", options.partitions, 1);
  const codec = codecOf(options.values);
  session.backend.requireQueues();
  const { jobs, state } = await openTopics(session, name, options.partitions);
  const open = OPEN.getOrInsertComputed(session, () => new Map()).getOrInsertComputed(
    `${jobs.stored.id} ${state.stored.id}`,
    () => new OpenQueue(new QueueTopics(name, jobs, state)),
  );
  await open.topics.clock.sync();
  return new QueueHandle(open, codec);
}

/** The state is there before the jobs, and is checked after them, because a deletion may have come in between. */
async function openTopics(session: Session, name: string, partitions: number | undefined) {
  for (let before; ;) {
    const state = await openPartitions(session, stateTopicOf(name), undefined, STATE_CONFIG);
    if (before?.state.stored.id === state.stored.id) return before;
    before = { state, jobs: await openPartitions(session, jobsTopicOf(name), partitions, JOBS_CONFIG) };
  }
}

export async function deleteQueue({ backend }: Session, name: string): Promise<boolean> {
  requireQueueName(name);
  const jobs = jobsTopicOf(name);
  const state = stateTopicOf(name);
  for (let existed = false; ;) {
    for (const topic of [jobs, state]) existed = (await backend.deleteTopic(topic)) || existed;
    // Whoever has opened the queue between the two deletions has created its jobs again.
    const left = new Set(await backend.topicNames());
    if (!left.has(jobs) || left.has(state)) return existed;
  }
}

/** Implements `Queue` of api.ts, which documents the methods. */
export class QueueHandle implements Api.Queue<unknown> {
  readonly name: string;
  readonly topic: string;
  readonly #open: OpenQueue;
  readonly #topics: QueueTopics;
  readonly #queue: QueueCodec;

  constructor(open: OpenQueue, codec: AnyCodec) {
    this.name = open.topics.name;
    this.topic = open.topics.jobs.name;
    this.#open = open;
    this.#topics = open.topics;
    this.#queue = new QueueCodec(open.topics, codec);
    const plan = (value: unknown, options: Api.JobOptions): PlannedJob => {
      requireKnown(options, JOB_OPTIONS);
      return planJob(this.#queue, value, options);
    };
    JOB_SINKS.set(this, { jobs: open.topics.jobs, plan, write: writeWithJobs });
  }

  add(value: unknown, options: Api.JobOptions & Api.SignalOption = NO_OPTIONS): Promise<string> {
    if (options !== NO_OPTIONS) return this.#addWith(value, options);
    const plan = (): PlannedWrite => writeOf(planJob(this.#queue, value, options).records);
    return this.#topics.session.write(plan, undefined).then(idOfFirst);
  }

  async #addWith(value: unknown, options: Api.JobOptions & Api.SignalOption): Promise<string> {
    this.#topics.session.requireOpen();
    requireKnown(options, ADD_OPTIONS);
    return (await this.#addAll([planJob(this.#queue, value, options)], options))[0]!;
  }

  async addMany(jobs: readonly Api.NewJob<unknown>[], options: Api.SignalOption = NO_OPTIONS): Promise<string[]> {
    this.#topics.session.requireOpen();
    requireKnown(options, SIGNAL_OPTION);
    if (!Array.isArray(jobs)) throw new UsageError("addMany: give an array of jobs, such as [{ value }]");
    const plan = (job: Api.NewJob<unknown>): PlannedJob => {
      if (typeof job !== "object" || job === null) throw new UsageError("addMany: give each job as { value }");
      requireKnown(job, NEW_JOB_FIELDS);
      return planJob(this.#queue, job.value, job);
    };
    return this.#addAll(Array.from(jobs, plan), options);
  }

  async work(handler: Handler, options: Api.WorkOptions = NO_OPTIONS): Promise<Api.QueueWorker> {
    if (typeof handler !== "function") throw new UsageError("work: give a function that takes a job");
    const rules = workRulesOf(options);
    const start = async (): Promise<WorkerHandle> => {
      const worker = new WorkerHandle(this.#queue, await this.#open.shares(), handler, rules);
      await worker.start();
      this.#open.upkeep?.volunteer();
      return worker;
    };
    return this.#run(start, rules, null);
  }

  counts(options: Api.SignalOption = NO_OPTIONS): Promise<Api.QueueCounts> {
    return this.#run(async () => countJobs(this.#topics, await this.#open.shares(), options.signal), options);
  }

  async *dead(options: Api.DeadJobsOptions = NO_OPTIONS): AsyncGenerator<Api.DeadJob<unknown>, void, undefined> {
    requireKnown(options, DEAD_OPTIONS);
    const { id, ...rest } = options;
    if (id !== undefined) requireId("id", id);
    const prefix = id === undefined ? Prefix.DEAD : deadPrefixOf(id);
    for await (const entry of this.#topics.entries({ prefix, ...rest })) yield deadJobOf(this.#queue, entry);
  }

  retryDead(which: Api.DeadJobSelection): Promise<number> {
    return this.#run(() => removeDead(this.#topics, selectedId(which), true, which.signal), which, SELECTION);
  }

  dropDead(which: Api.DeadJobSelection): Promise<number> {
    return this.#run(() => removeDead(this.#topics, selectedId(which), false, which.signal), which, SELECTION);
  }

  repeat(name: string, value: unknown, options: Api.RepeatOptions): Promise<void> {
    const set = async (): Promise<void> => {
      requireId("the name", name);
      const input = encodeNewJob(this.#queue, value, options?.headers);
      const { clock } = this.#topics;
      if (clock.hasStepped) await clock.sync();
      const atMs = clock.latestMs;
      const schedule = scheduleOf(name, options ?? NO_OPTIONS, atMs);
      await setRepeating(this.#topics, name, { ...input, atMs, schedule }, options.signal);
    };
    return this.#run(set, options, REPEAT_OPTIONS);
  }

  stopRepeating(name: string, options: Api.SignalOption = NO_OPTIONS): Promise<boolean> {
    const stop = (): Promise<boolean> => {
      requireId("the name", name);
      return setRepeating(this.#topics, name, null, options.signal);
    };
    return this.#run(stop, options);
  }

  async *repeating(options: Api.SignalOption = NO_OPTIONS): AsyncGenerator<Api.RepeatingJob, void, undefined> {
    requireKnown(options, SIGNAL_OPTION);
    for await (const { value } of this.#topics.entries({ prefix: Prefix.REPEAT, ...options })) {
      const { atMs, schedule } = decodeJob(value);
      const { cron, everyMs, name, timezone } = schedule!;
      yield { name, next: atMs, ...(cron === null ? { every: everyMs } : { cron, timezone: timezone! }) };
    }
  }

  async #addAll(jobs: readonly PlannedJob[], { signal }: Api.SignalOption): Promise<string[]> {
    return (await writeWithJobs(writeOf([]), jobs, (write) => this.#topics.write(write, signal), signal)).ids;
  }

  /** Unlike `Session.run`, it does not make `close` wait: these are several steps, of which the next fails after it. */
  async #run<Result>(work: () => Promise<Result>, options: object = {}, known: object | null = SIGNAL_OPTION) {
    const { session } = this.#topics;
    session.requireOpen();
    if (known !== null) requireKnown(options, known);
    const signal = liveSignal((options as Api.SignalOption).signal);
    return untilAborted(keepingAlive(work()), signal).catch(session.rethrow);
  }
}

function idOfFirst(addresses: readonly Api.RecordAddress[]): string {
  return idOfAddress(addresses[0]!);
}

/** An ID that is undefined by mistake must not select every job. */
function selectedId(which: Api.DeadJobSelection | undefined): string | null {
  const { all, id } = (which ?? {}) as { readonly all?: unknown; readonly id?: string };
  if (all === true && id === undefined) return null;
  if (all !== undefined || id === undefined) throw new UsageError("give { id } of a dead job, or { all: true }");
  requireId("id", id);
  return id;
}
