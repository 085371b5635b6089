import { Coordinators } from "../server/kafka/coordinators.ts";
import { ErrorCode, errorName } from "../core/model/error_code.ts";
import { KafkaError, UsageError } from "../core/model/errors.ts";
import type { Partition } from "../storage/partition/partition.ts";
import type { Store } from "../cluster/store/store.ts";
import type { Machine } from "./machine.ts";
import { keepingAlive } from "../io/keep_alive.ts";
import { OFFSETS_TOPIC } from "../server/coordinators/runtime/internal_topic.ts";
import { damageBehind } from "./internal_damage.ts";

/**
 * How far a named reader has come. Kafka's tools and clients see it as the committed offset of a consumer group with
 * that name, and can change it.
 */
export interface Position {
  readonly name: string;
  /** The next offset to read: the last one saved, or the oldest record's. */
  readonly offset: number;
  /**
   * Stores that the records before `next` have been processed: `save(record.offset + 1)`. Resolves when that is as
   * durable as an acknowledged record. Saved positions do not expire.
   */
  save(next: number): Promise<void>;
}

/** Effectively forever. By default, an offset expires once its group has been idle for a week. */
export const RETENTION_MS = 1000 * 365 * 24 * 3_600_000;
/** This version identifies topics by id, so a recreated topic never inherits an old offset. */
export const API_VERSION = 10;

/**
 * The positions of one open log, stored by the group coordinator that this process's brokers share.
 * Owner: the log, which closes them before it releases the store.
 */
export class Positions {
  readonly #store: Store;
  readonly #partition: Partition;
  readonly #coordinators: Coordinators;
  /** Settles after all earlier saves. */
  #lastSave: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(store: Store, machine: Machine, partition: Partition) {
    this.#store = store;
    this.#partition = partition;
    this.#coordinators = Coordinators.of({ ...machine, store });
    this.#coordinators.start();
  }

  /** Waits for pending saves. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#lastSave.catch(() => {}); // the caller of `save` gets the error
    this.#coordinators.stop();
  }

  async open(name: string): Promise<Position> {
    if (typeof name !== "string" || name === "") throw new UsageError("a position needs a name");
    let offset = await this.#load(name);
    const save = async (next: number): Promise<void> => {
      const saved = this.#save(name, next);
      this.#lastSave = saved;
      await keepingAlive(saved);
      offset = next;
    };
    return {
      name,
      get offset() {
        return offset;
      },
      save,
    };
  }

  async #load(name: string): Promise<number> {
    const { index, log, topic, topicId } = this.#partition;
    await this.#coordinators.groups.ensureTopic();
    const fetched = await this.#coordinators.groups.fetchOffsets({
      groupId: name,
      memberId: null,
      memberEpoch: -1,
      topics: [{ name: topic, id: topicId, partitions: [index] }],
      requireStable: true,
    });
    if (typeof fetched === "number")
      throw damageBehind(fetched, this.#store, OFFSETS_TOPIC.name) ?? this.#refused(name, fetched);
    const { errorCode, offset } = fetched[0]!.partitions[0]!;
    if (errorCode !== ErrorCode.NONE) throw this.#refused(name, errorCode);
    return offset < 0 ? log.logStartOffset : offset;
  }

  async #save(name: string, next: number): Promise<void> {
    const { highWatermark, index, topic, topicId } = this.#partition;
    if (this.#isClosed) throw this.#refused(name, ErrorCode.NOT_LEADER_OR_FOLLOWER);
    if (!Number.isSafeInteger(next) || next < 0 || next > highWatermark) {
      const range = `from 0 to ${highWatermark}, the end of the log`;
      throw new UsageError(`position ${name}: ${String(next)} is no offset ${range}`);
    }
    const codes = await this.#coordinators.groups.commitOffsets({
      groupId: name,
      memberId: "",
      groupInstanceId: null,
      epoch: -1,
      retentionMs: RETENTION_MS,
      isTransactional: false,
      apiVersion: API_VERSION,
      topics: [
        { name: topic, id: topicId, partitions: [{ partition: index, offset: next, leaderEpoch: -1, metadata: null }] },
      ],
    });
    const errorCode = typeof codes === "number" ? codes : codes[0]![0]!;
    if (errorCode !== ErrorCode.NONE) throw this.#refused(name, errorCode);
  }

  #refused(name: string, errorCode: ErrorCode): KafkaError {
    const { index, topic } = this.#partition;
    let why: string = errorName(errorCode);
    if (this.#isClosed) why = "the log was closed";
    if (errorCode === ErrorCode.UNKNOWN_MEMBER_ID) {
      why = "consumers are members of the group of that name: take another name, or stop them";
    }
    return new KafkaError(errorCode, `position ${name} in ${topic}-${index}: ${why}`);
  }
}
