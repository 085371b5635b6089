import { Coordinators } from "../server/kafka/coordinators.ts";
import { ErrorCode } from "../core/model/error_code.ts";
import { UsageError } from "../core/model/errors.ts";
import type { Partition } from "../storage/partition/partition.ts";
import type { Store } from "../cluster/store/store.ts";
import type { Machine } from "../database/machine.ts";
import { keepingAlive } from "../io/keep_alive.ts";
import { GroupOffsets } from "../database/group_offsets.ts";
import { ZERO_UUID } from "../core/base/uuid.ts";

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
    const { topic, topicId: id } = this.#partition;
    const group = new GroupOffsets(this.#store, this.#coordinators, name, { name: topic, id });
    let offset = await this.#load(group);
    const save = async (next: number): Promise<void> => {
      const saved = this.#save(group, name, next);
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

  async #load(group: GroupOffsets): Promise<number> {
    const { index, log, topicId } = this.#partition;
    await group.load();
    if (group.isUnstable(index))
      throw group.error(ErrorCode.UNSTABLE_OFFSET_COMMIT, "an open transaction has saved it");
    const stored = group.get(index);
    await group.partition.log.settled();
    const isOfTopic = stored !== undefined && [ZERO_UUID, topicId].includes(stored.topicId);
    return isOfTopic && stored.offset >= 0 ? stored.offset : log.logStartOffset;
  }

  async #save(group: GroupOffsets, name: string, next: number): Promise<void> {
    const { highWatermark, index } = this.#partition;
    if (this.#isClosed) throw group.error(ErrorCode.NOT_LEADER_OR_FOLLOWER, "the log was closed");
    if (!Number.isSafeInteger(next) || next < 0 || next > highWatermark) {
      const range = `from 0 to ${highWatermark}, the end of the log`;
      throw new UsageError(`position ${name}: ${String(next)} is no offset ${range}`);
    }
    while (!group.isLoaded) await group.load();
    await group.append(group.plan(new Map([[index, next]]), null), null, this.#store.clock.wallMs());
  }
}
