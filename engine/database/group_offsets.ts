import type { Store } from "../cluster/store/store.ts";
import type { Uuid } from "../core/base/uuid.ts";
import { ErrorCode, errorName } from "../core/model/error_code.ts";
import { KafkaError, UsageError } from "../core/model/errors.ts";
import type { TimestampMs } from "../core/model/offsets.ts";
import { AwakeTime } from "../io/async/awake_time.ts";
import { POSITION_RETENTION_MS } from "../server/coordinators/group/committed_offset.ts";
import type { CommittedOffset } from "../server/coordinators/group/committed_offset.ts";
import type { GroupShard } from "../server/coordinators/group/group_shard.ts";
import { planOffsetCommit } from "../server/coordinators/group/offset_commit.ts";
import { OFFSETS_TOPIC } from "../server/coordinators/runtime/internal_topic.ts";
import type { PartitionShard } from "../server/coordinators/runtime/partition_shard.ts";
import type { TransactionalProducer } from "../server/coordinators/runtime/shard.ts";
import type { StateRecord } from "../server/coordinators/runtime/state_machine.ts";
import type { Coordinators } from "../server/kafka/coordinators.ts";
import type { Partition } from "../storage/partition/partition.ts";
import { damageBehind } from "./internal_damage.ts";

const API_VERSION = 10;
const NAME_BYTES_MAX = 32_767;
const LOAD_MS_MAX = 3_600_000;

/** By partition. Null is stored as Kafka's -1 for no offset, so that the group stays marked as a position. */
export type NewOffsets = ReadonlyMap<number, number | null>;

export type MetadataAt = (partition: number, offset: number | null) => string;

export function requirePositionName(name: string): void {
  if (typeof name !== "string" || name === "") throw new UsageError("a position needs a name");
  if (!name.isWellFormed() || Buffer.byteLength(name) > NAME_BYTES_MAX) {
    throw new UsageError(`the name of a position must be valid Unicode of at most ${NAME_BYTES_MAX} bytes`);
  }
}

/**
 * The committed offsets of one consumer group in one topic. It works on the coordinator's state directly, so neither a
 * request timeout nor a coordinator's error code reaches the program. All methods but `load` require `isLoaded`.
 */
export class GroupOffsets {
  readonly #store: Store;
  readonly #coordinators: Coordinators;
  readonly #groupId: string;
  readonly #topic: { readonly name: string; readonly id: Uuid };
  #shard: PartitionShard<GroupShard> | null = null;

  constructor(
    store: Store,
    coordinators: Coordinators,
    groupId: string,
    topic: { readonly name: string; readonly id: Uuid },
  ) {
    requirePositionName(groupId);
    this.#store = store;
    this.#coordinators = coordinators;
    this.#groupId = groupId;
    this.#topic = topic;
  }

  /** A failed write unloads the state. */
  get isLoaded(): boolean {
    return this.#shard?.isLoaded === true;
  }

  /** The partition of `__consumer_offsets` that has the group. */
  get partition(): Partition {
    return this.#shard!.partition;
  }

  async load(): Promise<void> {
    const { groups } = this.#coordinators;
    for (const waited = new AwakeTime(this.#store.clock); !this.isLoaded;) {
      try {
        await groups.ensureTopic();
        this.#shard = await groups.shardFor(this.#groupId);
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        if (this.#store.disk.fault !== null) throw this.#store.disk.fault;
        if (error.errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS && !waited.hasPassed(LOAD_MS_MAX)) continue;
        throw damageBehind(error.errorCode, this.#store, OFFSETS_TOPIC.name) ?? this.#storageError(error);
      }
    }
  }

  /** Includes a commit that is not durable yet. */
  get(partition: number): CommittedOffset | undefined {
    return this.#shard!.state.offsets.get(this.#groupId, this.#topic.name, partition);
  }

  /** Whether an open transaction has an offset for the partition. */
  isUnstable(partition: number): boolean {
    return this.#shard!.state.offsets.isUnstable(this.#groupId, this.#topic.name, partition);
  }

  /** Throws KafkaError if the group refuses the commit, or a new position does not fit into memory. */
  plan(offsets: NewOffsets, metadataAt: MetadataAt | null): readonly StateRecord[] {
    const groupId = this.#groupId;
    const { id, name } = this.#topic;
    const partitions = [...offsets].map(([partition, offset]) => ({
      partition,
      offset: offset ?? -1,
      leaderEpoch: -1,
      metadata: metadataAt?.(partition, offset) ?? null,
    }));
    const commit = {
      groupId,
      memberId: "",
      groupInstanceId: null,
      epoch: -1,
      retentionMs: POSITION_RETENTION_MS,
      isTransactional: false,
      apiVersion: API_VERSION,
      topics: [{ name, id, partitions }],
    };
    const rules = { nowMs: this.#store.clock.wallMs(), metadataLengthMax: Infinity };
    const plan = planOffsetCommit(this.#shard!.state.groups.get(groupId), commit, rules);
    if (typeof plan !== "number") {
      this.#shard!.state.admitOffsets(commit);
      return plan.records;
    }
    const advice = "consumers are members of the group of that name: take another name, or stop them";
    throw this.error(plan, plan === ErrorCode.UNKNOWN_MEMBER_ID ? advice : errorName(plan));
  }

  /** Throws KafkaError if the log refuses the records. The result resolves when they are durable. */
  append(records: readonly StateRecord[], producer: TransactionalProducer | null, nowMs: TimestampMs): Promise<void> {
    const result = this.#shard!.append(records, producer, nowMs);
    if (!(result instanceof KafkaError)) return result;
    throw result.errorCode === ErrorCode.MESSAGE_TOO_LARGE ? result : this.#storageError(result);
  }

  error(errorCode: ErrorCode, reason: string, cause?: Error): KafkaError {
    return new KafkaError(errorCode, `position ${this.#groupId} in ${this.#topic.name}: ${reason}`, cause);
  }

  #storageError(cause: Error): KafkaError {
    return this.error(ErrorCode.KAFKA_STORAGE_ERROR, cause.message, cause);
  }
}
