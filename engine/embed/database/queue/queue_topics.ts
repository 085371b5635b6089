import type { RecordInput } from "../../../core/model/records.ts";
import { SearchKey } from "../../../database/keys/index_part.ts";
import { utf8Of } from "../../../io/text_bytes.ts";
import type { KeysOptions, RecordAddress, TopicEntry } from "../api.ts";
import type { Condition, PlacedRecord, PlannedWrite } from "../backend.ts";
import { codecOf, decodeRecord, withOwnBytes } from "../record_format.ts";
import type { AnyCodec } from "../record_format.ts";
import type { Session } from "../session.ts";
import { TopicHandle } from "../topic.ts";
import type { TopicPartitions } from "../topic_partitions.ts";
import { OWN_HEADERS, Prefix, deadRecord, parseTimedKey } from "../../../server/coordinators/share/stored_job.ts";
import { QueueClock } from "./queue_clock.ts";

export type StateEntry = TopicEntry<Uint8Array>;

/** More of them borrow from the next millisecond. */
const NAMES_PER_MS = 32;
const PAGE_BYTES_MAX = 1 << 20;
const NONE: readonly never[] = [];

export function writeOf(records: readonly PlacedRecord[], conditions: readonly Condition[] = NONE): PlannedWrite {
  return { records, conditions, deletions: NONE, saves: NONE };
}

export function joined(one: PlannedWrite, other: PlannedWrite): PlannedWrite {
  return {
    records: [...one.records, ...other.records],
    conditions: [...one.conditions, ...other.conditions],
    deletions: [...one.deletions, ...other.deletions],
    changes: one.changes && other.changes ? [...one.changes, ...other.changes] : (one.changes ?? other.changes),
    saves: [...one.saves, ...other.saves],
  };
}

/** The two topics of a queue, and the parts of writes to them. */
export class QueueTopics {
  readonly name: string;
  readonly session: Session;
  readonly jobs: TopicPartitions;
  readonly clock: QueueClock;
  /** Told of each due time that this process has stored. */
  onDue: (atMs: number) => void = () => {};
  readonly #state: TopicPartitions;
  readonly #stateHandle: TopicHandle;
  readonly #ownSuffix: string;
  #serial = 0;

  constructor(name: string, jobs: TopicPartitions, state: TopicPartitions) {
    this.name = name;
    this.session = jobs.session;
    this.jobs = jobs;
    this.clock = new QueueClock(this.session.backend.machine.clock, () => state.at(0).leaderTimeMs());
    this.#state = state;
    this.#stateHandle = new TopicHandle(state, codecOf("bytes"));
    this.#ownSuffix = this.session.backend.machine.random.uuid().slice(-12);
  }

  /** Unique, and later ones sort later, so that jobs with one due time keep their order. */
  newName(): string {
    this.#serial = Math.max(this.#serial + 1, this.clock.latestMs * NAMES_PER_MS);
    return this.#serial.toString(36).padStart(11, "0") + this.#ownSuffix;
  }

  get isDeleted(): boolean {
    try {
      return this.jobs.all.length + this.#state.all.length === 0;
    } catch {
      return true;
    }
  }

  async stateEnd(signal: AbortSignal | undefined): Promise<number> {
    return (await this.#state.withEnds(this.#state.at(0), signal)).ends[0]!;
  }

  async compactState(): Promise<void> {
    await this.#state.stored.cleanUp();
  }

  /** A waiting job. Records get the queue's time, because a broker refuses those of a clock that is far ahead. */
  enqueue({ headers = NONE, key = null, value }: RecordInput): PlacedRecord {
    return {
      target: this.jobs.nextWithoutKey(undefined),
      input: { key, value, headers, timestamp: this.clock.earliestMs },
    };
  }

  bury(job: RecordInput, name: string, error: string): PlacedRecord {
    const timestamp = this.clock.earliestMs;
    return { target: this.#state.at(0), input: { ...deadRecord(job, name, error, timestamp), timestamp } };
  }

  put(key: string, value: Uint8Array | null): PlacedRecord {
    return { target: this.#state.at(0), input: { key: utf8Of(key), value, timestamp: this.clock.earliestMs } };
  }

  expect(key: string, offset: number | null): Condition {
    return { topic: null, target: this.#state.at(0), key: new SearchKey(utf8Of(key), key), expected: offset };
  }

  /** Fails with ConflictError if somebody has changed one of them since it was read. */
  removal(entries: readonly Pick<StateEntry, "key" | "offset">[]): PlannedWrite {
    return writeOf(
      entries.map(({ key }) => this.put(key, null)),
      entries.map(({ key, offset }) => this.expect(key, offset)),
    );
  }

  write(write: PlannedWrite, signal?: AbortSignal): Promise<RecordAddress[]> {
    return this.session.write(() => write, signal && { signal });
  }

  get(key: string, signal?: AbortSignal): Promise<StateEntry | null> {
    return this.#stateHandle.get(key, { partition: 0, ...(signal && { signal }) }) as Promise<StateEntry | null>;
  }

  keys(options: KeysOptions): AsyncGenerator<string, void, undefined> {
    return this.#stateHandle.keys({ ...options, partition: 0 });
  }

  entries(options: KeysOptions): AsyncGenerator<StateEntry, void, undefined> {
    return this.#stateHandle.entries({ ...options, partition: 0 }) as AsyncGenerator<StateEntry, void, undefined>;
  }

  /** The first entries of a listing, as many as suit one write. */
  async page(options: KeysOptions): Promise<StateEntry[]> {
    const page: StateEntry[] = [];
    let bytes = 0;
    for await (const entry of this.entries(options)) {
      page.push(entry);
      if ((bytes += entry.value.length) >= PAGE_BYTES_MAX) break;
    }
    return page;
  }

  /** Infinity if no job is delayed. */
  async firstDueMs(): Promise<number> {
    const [first] = await Array.fromAsync(this.keys({ prefix: Prefix.DUE, limit: 1 }));
    return first === undefined ? Infinity : parseTimedKey(first).atMs;
  }
}

/** What one Queue object has: the topics are shared by all of its name. */
export class QueueCodec {
  readonly topics: QueueTopics;
  readonly codec: AnyCodec;

  constructor(topics: QueueTopics, codec: AnyCodec) {
    this.topics = topics;
    this.codec = withOwnBytes(codec);
  }

  /** Throws UsageError if the value cannot be decoded. */
  decode({ headers = NONE, value }: RecordInput, partition: number, offset: number) {
    const visible = headers.length === 0 ? headers : headers.filter(({ key }) => !key.startsWith(OWN_HEADERS));
    // A handler may change its bytes, and a retry needs the stored ones.
    const own = value === null || this.codec.parse !== undefined ? value : new Uint8Array(value);
    const record = { offset, timestamp: 0, key: null, value: own, headers: visible } as Parameters<
      typeof decodeRecord
    >[2];
    return decodeRecord(this.topics.jobs.name, partition, record, this.codec);
  }
}
