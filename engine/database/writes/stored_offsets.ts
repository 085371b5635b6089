import type { Uuid } from "../../core/base/uuid.ts";
import { endOfTick } from "../../io/async/turn.ts";
import type { CommittedOffset } from "../../server/coordinators/group/committed_offset.ts";
import type { StateRecord } from "../../server/coordinators/runtime/state_machine.ts";
import { GroupOffsets } from "../group_offsets.ts";
import type { MetadataAt, NewOffsets } from "../group_offsets.ts";
import type { OwnedPartition } from "../owned_partition.ts";
import type { Ordered, PositionSave } from "./write.ts";
import type { Store } from "../../cluster/store/store.ts";
import type { Coordinators } from "../../server/kafka/coordinators.ts";
import type { Partition } from "../../storage/partition/partition.ts";

/** What stored offsets need of the SharedEngine. */
interface Owner {
  readonly store: Store;
  readonly coordinators: Coordinators;
  readonly writer: { recover(): Promise<void> };
  open(partition: Partition): OwnedPartition;
}

export interface OffsetsChange {
  readonly offsets: NewOffsets;
  readonly metadataAt: MetadataAt;
  /** The partitions whose stored offsets `verify` looks at. */
  readonly guarded: readonly number[];
  /** Throws ConflictError. */
  verify(): void;
  begun?(): void;
  ended?(isCommitted: boolean): void;
}

/** The offsets of one position in a directory that this process owns. */
export class StoredOffsets implements Ordered {
  lastWrite: Promise<void> | null = null;
  readonly #owner: Owner;
  readonly #group: GroupOffsets;

  constructor(owner: Owner, name: string, topic: { readonly name: string; readonly id: Uuid }) {
    this.#owner = owner;
    this.#group = new GroupOffsets(owner.store, owner.coordinators, name, topic);
  }

  /** Resolves to offsets that are durable. */
  async load(partitions: readonly number[]): Promise<(CommittedOffset | undefined)[]> {
    while (!this.#isStable(partitions)) await this.#stabilize();
    const stored = partitions.map((partition) => this.get(partition));
    await this.#group.partition.log.settled();
    return stored;
  }

  /** For a change's `verify`. */
  get(partition: number): CommittedOffset | undefined {
    return this.#group.get(partition);
  }

  planSave(change: OffsetsChange): PositionSave {
    let records: readonly StateRecord[] = [];
    return {
      position: this,
      isDecidable: () => this.#isStable(change.guarded),
      prepare: () => this.#stabilize(),
      verify: () => {
        change.verify();
        records = this.#group.plan(change.offsets, change.metadataAt);
      },
      planned: () => ({ partition: this.#group.partition, records }),
      append: (producer, nowMs) => {
        const durable = this.#group.append(records, producer, nowMs);
        change.begun?.();
        return durable;
      },
      ended: (isCommitted) => change.ended?.(isCommitted),
    };
  }

  #isStable(partitions: readonly number[]): boolean {
    return this.#group.isLoaded && !partitions.some((partition) => this.#group.isUnstable(partition));
  }

  async #stabilize(): Promise<void> {
    if (!this.#group.isLoaded) return this.#group.load();
    const owner = this.#owner;
    const { partition } = this.#group;
    await owner.writer.recover();
    if (partition.log.firstUnstableOffset !== null) await owner.open(partition).untilStable(partition.log.logEndOffset);
    // The coordinator applies a marker only after the log has made it stable.
    else await endOfTick(owner.store.clock);
  }
}
