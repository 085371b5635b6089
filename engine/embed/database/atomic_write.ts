import { UsageError } from "../../core/model/errors.ts";
import { requireKnown } from "../../database/options.ts";
import type {
  AtomicWrite,
  CheckOptions,
  ConditionOptions,
  Erasable,
  EraseOptions,
  ExpireOptions,
  JobOptions,
  NewRecord,
  PartitionOption,
  RecordAddress,
  SignalOption,
  TopicPosition,
} from "./api.ts";
import type { Condition, KeyDeletion, PlacedRecord, PlannedWrite, Save, StreamChange } from "./backend.ts";
import { StoredPosition } from "./position.ts";
import type { PlannedJob, writeWithJobs } from "./queue/add_jobs.ts";
import { SIGNAL_OPTION } from "./session.ts";
import type { Session } from "./session.ts";
import { planClose, planErase, planExpire } from "./streams/stream_changes.ts";
import { TopicHandle } from "./topic.ts";
import type { TopicPartitions } from "./topic_partitions.ts";

type Commit = (write: PlannedWrite, options: SignalOption) => Promise<RecordAddress[]>;

/** What an atomic write needs of a queue. A program without one does not load that code. */
export interface JobSink {
  readonly jobs: TopicPartitions;
  readonly write: typeof writeWithJobs;
  plan(value: unknown, options: JobOptions): PlannedJob;
}

/** By Queue object. */
export const JOB_SINKS = new WeakMap<object, JobSink>();

export class AtomicBuilder implements AtomicWrite {
  readonly #session: Session;
  readonly #commit: Commit;
  readonly #jobs: PlannedJob[] = [];
  readonly #records: PlacedRecord[] = [];
  readonly #deletions: KeyDeletion[] = [];
  readonly #conditions: Condition[] = [];
  readonly #saves: Save[] = [];
  #changes: StreamChange[] | undefined;
  /** Any of them writes the jobs of all. */
  #sink: JobSink | null = null;
  /** Why this builder cannot be used any more. */
  #spent: string | null = null;

  constructor(session: Session, commit: Commit = (write, options) => session.write(() => write, options)) {
    this.#session = session;
    this.#commit = commit;
  }

  append(
    topic: unknown,
    records: NewRecord<unknown> | readonly NewRecord<unknown>[],
    options?: ConditionOptions,
  ): this {
    return this.#add(() => {
      const plan = TopicHandle.planLaterAppend(this.#ownTopic("append", topic), records, options);
      for (const placed of plan.records) this.#records.push(placed);
      for (const deletion of plan.deletions) this.#deletions.push(deletion);
      for (const condition of plan.conditions) this.#conditions.push(condition);
    });
  }

  check(topic: unknown, key: string, options: CheckOptions): this {
    return this.#add(() => this.#conditions.push(TopicHandle.planCheck(this.#ownTopic("check", topic), key, options)));
  }

  erase(topic: unknown, what: Erasable, options?: EraseOptions): this {
    return this.#change("erase", topic, (partitions) => planErase(partitions, what, options));
  }

  expire(topic: unknown, key: string, options: ExpireOptions): this {
    return this.#change("expire", topic, (partitions) => planExpire(partitions, key, options));
  }

  closeStream(topic: unknown, key: string, options?: PartitionOption): this {
    return this.#change("closeStream", topic, (partitions) => planClose(partitions, key, options));
  }

  save(position: TopicPosition, processed: RecordAddress | readonly RecordAddress[]): this {
    return this.#add(() => {
      if (!(position instanceof StoredPosition))
        throw new UsageError("save: give a position from `await topic.position(name)` first");
      this.#requireOwn(position.topic);
      this.#saves.push(...position.plan(processed, true));
    });
  }

  add(handle: unknown, value: unknown, options: JobOptions = {}): this {
    return this.#add(() => {
      const sink = JOB_SINKS.get(handle as object);
      if (sink === undefined) throw new UsageError("add: give a queue from `await db.queue(name)` first");
      this.#requireOwn(sink.jobs);
      this.#jobs.push(sink.plan(value, options));
      this.#sink = sink;
    });
  }

  commit(options: SignalOption = {}): Promise<RecordAddress[]> {
    return Promise.try(() => {
      this.#session.requireOpen();
      this.#session.backend.requireWritable();
      this.#requireUsable();
      requireKnown(options, SIGNAL_OPTION);
      this.#spent = "commit was already called";
      const write = {
        records: this.#records,
        conditions: this.#conditions,
        saves: this.#saves,
        deletions: this.#deletions,
        changes: this.#changes,
      };
      if (this.#sink === null) return this.#commit(write, options);
      return this.#sink
        .write(write, this.#jobs, (whole) => this.#commit(whole, options), options.signal)
        .then(({ addresses }) => addresses);
    });
  }

  #change(method: string, topic: unknown, plan: (partitions: TopicPartitions) => StreamChange): this {
    return this.#add(() => (this.#changes ??= []).push(plan(TopicHandle.partitionsOf(this.#ownTopic(method, topic)))));
  }

  /** After an error the write is incomplete, so it must never be committed. */
  #add(step: () => void): this {
    this.#requireUsable();
    this.#spent = "an earlier call of it failed";
    step();
    this.#spent = null;
    return this;
  }

  #requireUsable(): void {
    if (this.#spent !== null)
      throw new UsageError(`this atomic write is over, because ${this.#spent}: start a new one`);
  }

  #ownTopic(method: string, topic: unknown): TopicHandle {
    if (!(topic instanceof TopicHandle)) {
      throw new UsageError(`${method}: give a topic from \`await db.topic(name)\` first`);
    }
    this.#requireOwn(TopicHandle.partitionsOf(topic));
    return topic;
  }

  #requireOwn({ name, session }: TopicPartitions): void {
    const { backend } = this.#session;
    backend.requireWritable();
    if (session.backend.identity !== backend.identity)
      throw new UsageError(`topic ${name} belongs to another database`);
  }
}
