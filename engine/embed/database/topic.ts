import { UsageError } from "../../core/model/errors.ts";
import { latestOf } from "../../database/key_lookup.ts";
import { SearchKey } from "../../database/keys/index_part.ts";
import { requireKnown } from "../../database/options.ts";
import { ignore, untilAborted } from "../../io/async/wait.ts";
import type { Soon } from "../../io/disk.ts";
import { andThen } from "../../io/file_steps.ts";
import type {
  CheckOptions,
  ConditionOptions,
  Erasable,
  EraseOptions,
  ExpireOptions,
  KeysOptions,
  PartitionOption,
  PurgeOptions,
  PurgeResult,
  RecordAddress,
  SignalOption,
  TopicAppendOptions,
  TopicRecord,
} from "./api.ts";
import { requireCount } from "./arguments.ts";
import type { KeyCondition, PlannedWrite, StreamChange, Target } from "./backend.ts";
import { keyCondition, planAppend } from "./plan_append.ts";
import type { AnyRecords } from "./plan_append.ts";
import { StoredPosition } from "./position.ts";
import { listEntries, listKeys } from "./reads/list_keys.ts";
import type { AnyReadOptions } from "./reads/plan_ranges.ts";
import { TopicReader } from "./reads/topic_reader.ts";
import { decodeRecord, encodeText, withOwnBytes } from "./record_format.ts";
import type { AnyCodec } from "./record_format.ts";
import { liveSignal } from "./session.ts";
import { planClose, planErase, planExpire, writeOf } from "./streams/stream_changes.ts";
import { holdersOf } from "./topic_partitions.ts";
import type { TopicPartitions } from "./topic_partitions.ts";

type AnyRecord = TopicRecord<unknown>;

const PARTITION_OPTIONS = { partition: null, signal: null };
const CONDITION_OPTIONS = { partition: null, ifLastOffset: null, ifEndOffset: null };
const APPEND_OPTIONS = { ...CONDITION_OPTIONS, signal: null };
const PURGE_OPTIONS = { onProgress: null, signal: null };
const NO_OPTIONS = {};

/** Implements `ConnectionTopic` and `Topic` of api.ts, which documents the methods. */
export class TopicHandle {
  readonly name: string;
  readonly #partitions: TopicPartitions;
  readonly #codec: AnyCodec;

  constructor(partitions: TopicPartitions, codec: AnyCodec) {
    this.name = partitions.name;
    this.#partitions = partitions;
    this.#codec = partitions.session.backend.isLocal ? codec : withOwnBytes(codec);
  }

  static partitionsOf(topic: TopicHandle): TopicPartitions {
    return topic.#partitions;
  }

  /** For a write that is encoded after the call returns, when the caller may have reused its byte arrays. */
  static planLaterAppend(topic: TopicHandle, records: AnyRecords, options?: ConditionOptions): PlannedWrite {
    if (options !== undefined) requireKnown(options, CONDITION_OPTIONS);
    return planAppend(topic.#partitions, withOwnBytes(topic.#codec), records, options);
  }

  static planCheck(topic: TopicHandle, key: string, options: CheckOptions): KeyCondition {
    if (options?.ifLastOffset === undefined) {
      throw new UsageError("check: give { ifLastOffset } with the offset of the key's record, or null if it has none");
    }
    requireKnown<object>(options, { partition: null, ifLastOffset: null });
    requireCount("ifLastOffset", options.ifLastOffset ?? 0);
    const search = new SearchKey(encodeText("the key", key), key);
    return keyCondition(topic.#partitions, options.partition, search, options.ifLastOffset);
  }

  get partitionCount(): number {
    return this.#partitions.all.length;
  }

  append(records: AnyRecords, options?: TopicAppendOptions): Promise<RecordAddress | RecordAddress[]> {
    const written = this.#partitions.session.write(() => {
      if (options !== undefined) requireKnown(options, APPEND_OPTIONS);
      return planAppend(this.#partitions, this.#codec, records, options);
    }, options);
    return Array.isArray(records) ? written : written.then(first);
  }

  async get(key: string, options: PartitionOption & SignalOption = NO_OPTIONS): Promise<AnyRecord | null> {
    const { session } = this.#partitions;
    session.requireOpen();
    if (options !== NO_OPTIONS) requireKnown(options, PARTITION_OPTIONS);
    const signal = liveSignal(options.signal);
    const search = new SearchKey(encodeText("the key", key), key);
    this.#partitions.stored.refresh();
    const wantsText = this.#codec.parse !== undefined;
    try {
      if (options.partition !== undefined || this.#partitions.all.length === 1) {
        const target = this.#partitions.at(options.partition);
        target.refresh();
        const found = target.latest(search, wantsText);
        const record = found instanceof Promise ? await untilAborted(found, signal) : found;
        // A server tells of new partitions with its response.
        if (options.partition !== undefined || this.#partitions.all.length === 1) {
          return record && decodeRecord(this.name, target.index, record, this.#codec, key);
        }
      }
      return await untilAborted(this.#search(search, key), signal);
    } catch (error) {
      return session.rethrow(error);
    }
  }

  keys(options: KeysOptions = {}): AsyncGenerator<string, void, undefined> {
    return listKeys(this.#partitions, options);
  }

  entries(options: KeysOptions = {}): AsyncGenerator<AnyRecord, void, undefined> {
    return listEntries(this.#partitions, this.#codec, options);
  }

  read(options: AnyReadOptions = {}): AsyncGenerator<AnyRecord, void, undefined> {
    return new TopicReader(this.#partitions, this.#codec, options, false).records();
  }

  follow(options: AnyReadOptions = {}): AsyncGenerator<AnyRecord, void, undefined> {
    return new TopicReader(this.#partitions, this.#codec, options, true).records();
  }

  readMany(options: AnyReadOptions = {}): AsyncGenerator<AnyRecord[], void, undefined> {
    return new TopicReader(this.#partitions, this.#codec, options, false).arrays();
  }

  followMany(options: AnyReadOptions = {}): AsyncGenerator<AnyRecord[], void, undefined> {
    return new TopicReader(this.#partitions, this.#codec, options, true).arrays();
  }

  startOffset(partition?: number, options?: SignalOption): Soon<number> {
    return this.#offsetOf(partition, options, ({ startOffset }) => startOffset);
  }

  endOffset(partition?: number, options?: SignalOption): Soon<number> {
    return this.#offsetOf(partition, options, ({ stableOffset }) => stableOffset);
  }

  position(name: string, options?: SignalOption): Promise<StoredPosition> {
    return this.#partitions.session.run(() => StoredPosition.load(this.#partitions, name), options);
  }

  deleteBefore(offset: number, options: PartitionOption & SignalOption = {}): Promise<void> {
    const { session } = this.#partitions;
    const remove = (): Promise<void> => {
      session.backend.requireWritable();
      const target = this.#partitions.at(options.partition);
      if (Number.isSafeInteger(offset) && offset >= 0) return target.deleteBefore(offset);
      throw new UsageError(`deleteBefore ${String(offset)}: give an offset, from 0`);
    };
    return session.run(remove, options, PARTITION_OPTIONS);
  }

  erase(what: Erasable, options?: EraseOptions & SignalOption): Promise<void> {
    return this.#change(options, (rest) => planErase(this.#partitions, what, rest));
  }

  expire(key: string, options: ExpireOptions & SignalOption): Promise<void> {
    return this.#change(options, (rest) => planExpire(this.#partitions, key, rest));
  }

  closeStream(key: string, options?: PartitionOption & SignalOption): Promise<void> {
    return this.#change(options, (rest) => planClose(this.#partitions, key, rest));
  }

  purge(options: PurgeOptions = {}): Promise<PurgeResult> {
    const { session, stored } = this.#partitions;
    const purge = async (): Promise<PurgeResult> => {
      const { onProgress = ignore } = options;
      if (typeof onProgress !== "function") throw new UsageError("onProgress: give a function");
      await session.erasures.untilWritten();
      return stored.purge((done) => onProgress({ done, total: stored.all.length }));
    };
    return session.run(purge, options, PURGE_OPTIONS);
  }

  cleanUp(options?: SignalOption): Promise<void> {
    return this.#partitions.session.run(() => this.#partitions.stored.cleanUp(), options);
  }

  dropIndex(options?: SignalOption): Promise<void> {
    return this.#partitions.session.run(() => this.#partitions.stored.dropIndex(), options);
  }

  #change<Options extends SignalOption>(
    options: Options | undefined,
    plan: (rest: Omit<Options, "signal">) => StreamChange,
  ): Promise<void> {
    const write = (): PlannedWrite => {
      if (typeof (options ?? {}) !== "object") requireKnown<object>(options!, {});
      const { signal: _, ...rest } = options ?? ({} as Options);
      return writeOf(plan(rest));
    };
    return this.#partitions.session.write(write, options).then(ignore);
  }

  /** `get` in all partitions. */
  async #search(search: SearchKey, key: string): Promise<AnyRecord | null> {
    const holders = await holdersOf(search, this.#partitions.stored, true);
    const latest = latestOf(search, holders, this.#partitions.ofKey(search.bytes, undefined));
    if (latest === null || latest.location.isTombstone) return null;
    const { location, target } = latest;
    const record = await target.recordOf([search.binary, location], this.#codec.parse !== undefined, []);
    return record && decodeRecord(this.name, target.index, record, this.#codec, key);
  }

  #offsetOf(index: number | undefined, options: SignalOption | undefined, pick: (of: Target) => number): Soon<number> {
    return this.#partitions.session.ask(() => {
      const target = this.#partitions.at(index);
      return andThen(this.#partitions.stored.refreshOffsets([target]), () => pick(target));
    }, options);
  }
}

function first(addresses: readonly RecordAddress[]): RecordAddress {
  return addresses[0]!;
}
