import { assert } from "../../core/base/assert.ts";
import { endOfTick } from "../../io/async/turn.ts";
import { POSITION_METADATA_PREFIX } from "../../server/coordinators/group/committed_offset.ts";
import type { StateRecord } from "../../server/coordinators/runtime/state_machine.ts";
import { GroupOffsets } from "../group_offsets.ts";
import type { NewOffsets } from "../group_offsets.ts";
import { ConflictError } from "./conflict_error.ts";
import type { TopicPartitions } from "./topic_partitions.ts";
import type { Ordered, PositionSave } from "./writes/write.ts";

/** What one position object has loaded and saved. It differs from the stored offsets once somebody else moves them. */
export class PositionState implements Ordered {
  lastWrite: Promise<void> | null = null;
  readonly #topic: TopicPartitions;
  readonly #name: string;
  readonly #metadata: string;
  readonly #group: GroupOffsets;
  readonly #saved = new Map<number, number | null>();
  /** Its own saves that are appended and not durable yet, oldest first. */
  readonly #unsettled: Map<number, number | null>[] = [];
  #readerCount = 0;
  /** Several loops have read from this object at the same time, so they may hold the same records. */
  #isShared = false;
  /** By partition: the offset after the records that finished reads have delivered. */
  readonly #deliveredEnds = new Map<number, number>();
  /** By partition: records below this offset were delivered again, so two callers may hold them. */
  readonly #repeatedEnds = new Map<number, number>();
  /** After a reset, a loop that began before it would move the position past the records to replay. */
  #reads: "none" | "current" | "before a reset" = "none";

  constructor(topic: TopicPartitions, name: string) {
    const { coordinators, store } = topic.session.owner;
    this.#topic = topic;
    this.#name = name;
    this.#metadata = POSITION_METADATA_PREFIX + topic.id;
    this.#group = new GroupOffsets(store, coordinators, name, topic);
  }

  async load(): Promise<void> {
    const partitions = [...this.#topic.all.keys()];
    while (!this.#isStable(partitions)) await this.#stabilize();
    for (const partition of partitions) this.#saved.set(partition, this.#stored(partition));
    await this.#group.partition.log.settled();
  }

  /** Undefined if nothing was saved for the partition. */
  savedOffset(partition: number): number | undefined {
    return this.#saved.get(partition) ?? undefined;
  }

  /** The reader calls the result when it ends. Both arguments are by partition. */
  addReader(starts: ReadonlyMap<number, number>): (deliveredEnds: readonly number[]) => void {
    if (++this.#readerCount > 1) this.#isShared = true;
    else this.#reads = "current";
    for (const [partition, end] of this.#deliveredEnds) {
      if ((starts.get(partition) ?? end) < end) this.#repeatedEnds.set(partition, end);
    }
    return (ends) => {
      this.#readerCount--;
      ends.forEach((end, at) => this.#deliveredEnds.set(at, Math.max(end, this.#deliveredEnds.get(at) ?? 0)));
    };
  }

  planReset(offsets: NewOffsets): PositionSave {
    if (this.#reads === "current") this.#reads = "before a reset";
    return this.planSave(offsets, null);
  }

  /** With `firsts`, the lowest processed offset by partition, the save fails if another has moved the position. */
  planSave(offsets: NewOffsets, firsts: ReadonlyMap<number, number> | null): PositionSave {
    const guarded = [...(firsts?.keys() ?? [])];
    const own = new Map(offsets);
    let records: readonly StateRecord[] = [];
    return {
      position: this,
      isDecidable: () => this.#isStable(guarded),
      prepare: () => this.#stabilize(),
      verify: () => {
        firsts?.forEach((first, partition) => this.#requireUnmoved(partition, first));
        records = this.#group.plan(offsets, this.#metadata);
      },
      planned: () => ({ partition: this.#group.partition, records }),
      append: (producer, nowMs) => {
        assert(!this.#unsettled.includes(own), "a position's save is appended twice", this.#name);
        const durable = this.#group.append(records, producer, nowMs);
        this.#unsettled.push(own);
        return durable;
      },
      ended: (isCommitted) => this.#settle(own, isCommitted),
    };
  }

  /** A plain save can end before an earlier atomic one, which must not take the position back afterwards. */
  #settle(offsets: Map<number, number | null>, isCommitted: boolean): void {
    const at = this.#unsettled.indexOf(offsets);
    if (at < 0) return;
    this.#unsettled.splice(at, 1);
    for (const [partition, offset] of isCommitted ? offsets : []) {
      this.#saved.set(partition, offset);
      for (let earlier = 0; earlier < at; earlier++) this.#unsettled[earlier]!.delete(partition);
    }
  }

  #requireUnmoved(partition: number, firstProcessed: number): void {
    const known = (this.#unsettled.findLast((offsets) => offsets.has(partition)) ?? this.#saved).get(partition) ?? null;
    const actual = this.#stored(partition);
    const isShared = this.#isShared || firstProcessed < (this.#repeatedEnds.get(partition) ?? 0);
    const isStale = this.#reads === "before a reset" || (isShared && firstProcessed < (actual ?? 0));
    if (actual === known && !isStale) return;
    const position = `position ${this.#name} in ${this.#topic.name}-${partition}`;
    const advice = "load it again with `topic.position`, and read from there";
    throw new ConflictError(`another reader has moved ${position} to ${actual ?? "the start"}: ${advice}`, actual);
  }

  #stored(partition: number): number | null {
    const { metadata = "", offset = -1 } = this.#group.get(partition) ?? {};
    const isOfDeletedTopic = metadata !== this.#metadata && metadata.startsWith(POSITION_METADATA_PREFIX);
    return offset < 0 || isOfDeletedTopic ? null : offset;
  }

  #isStable(partitions: readonly number[]): boolean {
    return this.#group.isLoaded && !partitions.some((partition) => this.#group.isUnstable(partition));
  }

  async #stabilize(): Promise<void> {
    if (!this.#group.isLoaded) return this.#group.load();
    const [{ owner }, { partition }] = [this.#topic.session, this.#group];
    await owner.writer.recover();
    if (partition.log.firstUnstableOffset !== null) await owner.open(partition).untilStable(partition.log.logEndOffset);
    // The coordinator applies a marker only after the log has made it stable.
    else await endOfTick(owner.machine.clock);
  }
}
