import { UsageError } from "../../core/model/errors.ts";
import { deleteRecords } from "../delete_records.ts";
import { requireKnown } from "../options.ts";
import type { OptionTable } from "../options.ts";
import type {
  CheckOptions,
  KeysOptions,
  PartitionOption,
  RecordAddress,
  TopicAppendOptions,
  TopicRecord,
} from "./api.ts";
import { requireCount } from "./arguments.ts";
import { holdersOf, latestOf } from "./key_lookup.ts";
import { SearchKey } from "./keys/index_part.ts";
import { owned } from "./owned_partition.ts";
import { StoredPosition } from "./position.ts";
import { listEntries, listKeys } from "./reads/list_keys.ts";
import type { AnyReadOptions } from "./reads/plan_ranges.ts";
import { TopicReader } from "./reads/topic_reader.ts";
import { decodeRecord, encodeText, withOwnBytes } from "./record_format.ts";
import type { AnyCodec } from "./record_format.ts";
import { cleanUp } from "./space/clean_up.ts";
import { spendReserveIfFull, withReserve } from "./space/reserve.ts";
import type { TopicPartitions } from "./topic_partitions.ts";
import { planBatches } from "./writes/batches.ts";
import { LastOffsetCondition } from "./writes/conditions.ts";
import type { PartitionCondition } from "./writes/conditions.ts";
import { planAppend } from "./writes/plan_append.ts";
import type { AnyRecords } from "./writes/plan_append.ts";
import type { AppendPlan } from "./writes/write.ts";
import type { SourcePartition } from "./source_partition.ts";

const PARTITION_OPTION: OptionTable<PartitionOption> = { partition: null };
const NO_OPTIONS = {};

/** Implements `Topic` of api.ts, which documents the methods. */
export class TopicHandle {
  readonly name: string;
  readonly #partitions: TopicPartitions;
  readonly #codec: AnyCodec;

  constructor(partitions: TopicPartitions, codec: AnyCodec) {
    this.name = partitions.name;
    this.#partitions = partitions;
    this.#codec = codec;
  }

  static partitionsOf(topic: TopicHandle): TopicPartitions {
    return topic.#partitions;
  }

  /** For a write that is encoded after the call returns, when the caller may have reused its byte arrays. */
  static planLaterAppend(topic: TopicHandle, records: AnyRecords, options?: TopicAppendOptions): AppendPlan {
    return planAppend(topic.#partitions, withOwnBytes(topic.#codec), records, options);
  }

  static planCheck(topic: TopicHandle, key: string, options: CheckOptions): PartitionCondition {
    if (options?.ifLastOffset === undefined) {
      throw new UsageError("check: give { ifLastOffset } with the offset of the key's record, or null if it has none");
    }
    requireKnown<object>(options, { partition: null, ifLastOffset: null });
    requireCount("ifLastOffset", options.ifLastOffset ?? 0);
    const search = new SearchKey(encodeText("the key", key), key);
    return new LastOffsetCondition(topic.#partitions, options.partition, search, options.ifLastOffset);
  }

  get partitionCount(): number {
    return this.#partitions.all.length;
  }

  append(records: AnyRecords, options?: TopicAppendOptions): Promise<RecordAddress | RecordAddress[]> {
    const { session } = this.#partitions;
    const written = session.write(() => {
      const plan = planAppend(this.#partitions, this.#codec, records, options);
      const batches = planBatches(plan.records, session.engine.machine.clock.wallMs());
      return { batches, conditions: plan.conditions, saves: [], deletions: plan.deletions };
    });
    return Array.isArray(records) ? written : written.then(first);
  }

  async get(key: string, options: PartitionOption = NO_OPTIONS): Promise<TopicRecord<unknown> | null> {
    this.#partitions.session.requireOpen();
    if (options !== NO_OPTIONS) requireKnown(options, PARTITION_OPTION);
    const search = new SearchKey(encodeText("the key", key), key);
    this.#partitions.refresh();
    let target = this.#partitions.ofKey(search.bytes, options.partition);
    const { all, session } = this.#partitions;
    if (options.partition === undefined && all.length > 1) {
      const latest = latestOf(search, await holdersOf(search, all).catch(session.rethrow), target);
      if (latest === null || latest.location.isTombstone) return null;
      ({ target } = latest);
    } else target.refresh();
    const found = target.withIndex((index) => index.latest(search, this.#codec.parse !== undefined));
    const record = found instanceof Promise ? await found.catch(session.rethrow) : found;
    return record === null ? null : decodeRecord(this.name, target.partition.index, record, this.#codec, key);
  }

  keys(options: KeysOptions = {}): AsyncGenerator<string, void, undefined> {
    return listKeys(this.#partitions, options);
  }

  entries(options: KeysOptions = {}): AsyncGenerator<TopicRecord<unknown>, void, undefined> {
    return listEntries(this.#partitions, this.#codec, options);
  }

  read(options: AnyReadOptions = {}): AsyncGenerator<TopicRecord<unknown>, void, undefined> {
    return new TopicReader(this.#partitions, this.#codec, options, false).records();
  }

  follow(options: AnyReadOptions = {}): AsyncGenerator<TopicRecord<unknown>, void, undefined> {
    return new TopicReader(this.#partitions, this.#codec, options, true).records();
  }

  readMany(options: AnyReadOptions = {}): AsyncGenerator<TopicRecord<unknown>[], void, undefined> {
    return new TopicReader(this.#partitions, this.#codec, options, false).arrays();
  }

  followMany(options: AnyReadOptions = {}): AsyncGenerator<TopicRecord<unknown>[], void, undefined> {
    return new TopicReader(this.#partitions, this.#codec, options, true).arrays();
  }

  startOffset(partition?: number): number {
    return this.#refreshed(partition).log.logStartOffset;
  }

  endOffset(partition?: number): number {
    return this.#refreshed(partition).lastStableOffset;
  }

  position(name: string): Promise<StoredPosition> {
    return this.#partitions.session.run(() => StoredPosition.load(this.#partitions, name));
  }

  deleteBefore(offset: number, options: PartitionOption = {}): Promise<void> {
    const { session } = this.#partitions;
    return session.run(async () => {
      requireKnown(options, PARTITION_OPTION);
      const { store } = session.owner;
      const { partition } = owned(this.#partitions.at(options.partition));
      await withReserve(store, () => deleteRecords(store, partition, offset));
    });
  }

  cleanUp(): Promise<void> {
    const { session } = this.#partitions;
    return session.run(async () => {
      const { reclaimer, store } = session.owner;
      spendReserveIfFull(store);
      for (const target of this.#partitions.all) await cleanUp(store, reclaimer, owned(target));
    });
  }

  dropIndex(): Promise<void> {
    return this.#partitions.session.run(async () => {
      spendReserveIfFull(this.#partitions.session.owner.store);
      for (const target of this.#partitions.all) await target.dropIndex();
    });
  }

  #refreshed(index: number | undefined): SourcePartition {
    const { partition } = this.#partitions.at(index);
    partition.refresh?.();
    return partition;
  }
}

function first(addresses: readonly RecordAddress[]): RecordAddress {
  return addresses[0]!;
}
