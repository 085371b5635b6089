import { ErrorCode, errorName } from "../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../core/model/errors.ts";
import { OFFSETS_TOPIC } from "../../server/coordinators/runtime/internal_topic.ts";
import { API_VERSION, RETENTION_MS } from "../positions.ts";
import type { RecordAddress, TopicPosition } from "./api.ts";
import { listOf } from "./arguments.ts";
import type { Session } from "./session.ts";
import type { TopicPartitions } from "./topic_partitions.ts";
import { untilDecided } from "./writes/transactions.ts";
import type { Ordered, PositionSave, Producer } from "./writes/write.ts";
import { damageBehind } from "../internal_damage.ts";

/** An offset that never expires cannot record its topic's id, so its metadata does. */
const METADATA_PREFIX = "millrace topic ";

export class StoredPosition implements TopicPosition, Ordered {
  readonly name: string;
  readonly topic: TopicPartitions;
  lastWrite: Promise<void> | null = null;
  readonly #session: Session;
  readonly #saved = new Map<number, number>();

  static async load(topic: TopicPartitions, name: string): Promise<StoredPosition> {
    if (typeof name !== "string" || name === "") throw new UsageError("a position needs a name");
    const position = new StoredPosition(topic, name);
    const { coordinators, store, writer } = topic.session.engine;
    await coordinators.groups.ensureTopic();
    let errorCode = await position.#fetch();
    store.lost?.refuse(OFFSETS_TOPIC.name, coordinators.groups.partitionOf(name));
    if (errorCode === ErrorCode.UNSTABLE_OFFSET_COMMIT) {
      await writer.recover();
      errorCode = await position.#fetch();
    }
    if (errorCode !== ErrorCode.NONE)
      throw damageBehind(errorCode, store, OFFSETS_TOPIC.name) ?? position.#refused(errorCode);
    return position;
  }

  private constructor(topic: TopicPartitions, name: string) {
    this.name = name;
    this.topic = topic;
    this.#session = topic.session;
  }

  get offsets(): number[] {
    return this.topic.all.map(({ partition }) => this.#saved.get(partition.index) ?? partition.log.logStartOffset);
  }

  /** Undefined if nothing was saved for the partition. */
  savedOffset(partition: number): number | undefined {
    return this.#saved.get(partition);
  }

  async save(processed: RecordAddress | readonly RecordAddress[]): Promise<void> {
    await this.#session.write(() => ({ batches: [], conditions: [], saves: this.plan(processed) }));
  }

  /** Empty if there are no records. */
  plan(processed: RecordAddress | readonly RecordAddress[]): PositionSave[] {
    const offsets = new Map<number, number>();
    const { all, name } = this.topic;
    for (const record of listOf(processed)) {
      const end = all[record?.partition]?.partition.highWatermark ?? 0;
      if (record?.topic !== name || !Number.isSafeInteger(record.offset) || record.offset < 0 || record.offset >= end) {
        throw new UsageError(`position ${this.name}: save the processed records, as they were read from topic ${name}`);
      }
      offsets.set(record.partition, Math.max(offsets.get(record.partition) ?? 0, record.offset + 1));
    }
    if (offsets.size === 0) return [];
    const store = (producer: Producer | null) => this.#store(offsets, producer);
    const committed = () => offsets.forEach((offset, partition) => this.#saved.set(partition, offset));
    return [{ position: this, groupId: this.name, store, committed }];
  }

  async #fetch(): Promise<ErrorCode> {
    const { coordinators, store } = this.#session.engine;
    const { all, id, name } = this.topic;
    const topics = [{ name, id, partitions: [...all.keys()] }];
    const request = { groupId: this.name, memberId: null, memberEpoch: -1, topics, requireStable: true };
    const fetched = await untilDecided(store, () => coordinators.groups.fetchOffsets(request), codeOf);
    if (typeof fetched === "number") return fetched;
    for (const [partition, { errorCode, metadata, offset }] of fetched[0]!.partitions.entries()) {
      if (errorCode !== ErrorCode.NONE) return errorCode;
      const isOfDeletedTopic = metadata?.startsWith(METADATA_PREFIX) === true && metadata !== METADATA_PREFIX + id;
      if (offset >= 0 && !isOfDeletedTopic) this.#saved.set(partition, offset);
    }
    return ErrorCode.NONE;
  }

  async #store(offsets: ReadonlyMap<number, number>, producer: Producer | null): Promise<void> {
    const { groups } = this.#session.engine.coordinators;
    const { id, name } = this.topic;
    const metadata = METADATA_PREFIX + id;
    const partitions = Array.from(offsets, ([partition, offset]) => ({ partition, offset, leaderEpoch: -1, metadata }));
    const commit = {
      groupId: this.name,
      memberId: "",
      groupInstanceId: null,
      epoch: -1,
      retentionMs: RETENTION_MS,
      isTransactional: producer !== null,
      apiVersion: API_VERSION,
      topics: [{ name, id, partitions }],
    };
    const codes = await (producer === null
      ? groups.commitOffsets(commit)
      : groups.commitInTransaction(commit, producer, null));
    const errorCode = typeof codes === "number" ? codes : codes[0]!.find((code) => code !== ErrorCode.NONE);
    if (errorCode !== undefined) throw this.#refused(errorCode);
  }

  #refused(errorCode: ErrorCode): KafkaError {
    const hasMembers = errorCode === ErrorCode.UNKNOWN_MEMBER_ID;
    const why = hasMembers ? "a consumer group of that name is active: choose another name" : errorName(errorCode);
    return new KafkaError(errorCode, `position ${this.name} in ${this.topic.name}: ${why}`);
  }
}

function codeOf(result: ErrorCode | object): ErrorCode {
  return typeof result === "number" ? result : ErrorCode.NONE;
}
