import { assert } from "../../core/base/assert.ts";
import { ConflictError } from "../../database/conflict_error.ts";
import type { MetadataAt, NewOffsets } from "../../database/group_offsets.ts";
import { positionMetadata } from "../../server/coordinators/group/committed_offset.ts";
import type { BackendTopic, Position, Save, Target } from "./backend.ts";

/** What one position object has loaded and saved. It differs from the stored offsets once somebody else moves them. */
export class PositionState implements Position {
  readonly topic: BackendTopic;
  readonly name: string;
  readonly #saved = new Map<number, number | null>();
  /** By partition: the leader epoch that goes with the saved offset. */
  readonly #epochs = new Map<number, number>();
  /** Its own saves that are appended and not durable yet, oldest first. */
  readonly #pending: Map<number, number | null>[] = [];
  /** As of the last save, which may end after the deletion of the topic. */
  #targets: readonly Target[] = [];
  #readerCount = 0;
  /** Several loops have read from this object at the same time, so they may hold the same records. */
  #isShared = false;
  /** By partition: the offset after the records that finished reads have delivered. */
  readonly #deliveredEnds = new Map<number, number>();
  /** By partition: records below this offset were delivered again, so two callers may hold them. */
  readonly #repeatedEnds = new Map<number, number>();
  /** After a reset, a loop that began before it would move the position past the records to replay. */
  #reads: "none" | "current" | "before a reset" = "none";

  constructor(topic: BackendTopic, name: string) {
    this.topic = topic;
    this.name = name;
  }

  async load(): Promise<void> {
    for (const [partition, { leaderEpoch, offset }] of (await this.topic.loadPosition(this)).entries()) {
      this.#saved.set(partition, offset);
      this.#epochs.set(partition, leaderEpoch);
    }
  }

  readonly metadataAt: MetadataAt = (partition, offset) =>
    positionMetadata(this.topic.id, offset === null ? -1 : this.#targets[partition]!.epochBefore(offset));

  /** -1 if none was saved. */
  savedEpoch(partition: number): number {
    return this.#epochs.get(partition) ?? -1;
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

  planReset(offsets: NewOffsets): Save {
    if (this.#reads === "current") this.#reads = "before a reset";
    return this.planSave(offsets, null);
  }

  /** With `firsts`, the lowest processed offset by partition, the save fails if another has moved the position. */
  planSave(offsets: NewOffsets, firsts: ReadonlyMap<number, number> | null): Save {
    const own = new Map(offsets);
    this.#targets = this.topic.all;
    return {
      position: this,
      offsets,
      guarded: [...(firsts?.keys() ?? [])],
      expectedIn: (partition) => this.#expectedIn(partition),
      verify: (storedIn) => firsts?.forEach((first, at) => this.#requireUnmoved(at, first, storedIn(at))),
      conflictAt: (partition, stored) => this.#conflictAt(partition, stored),
      begun: () => {
        assert(!this.#pending.includes(own), "a position's save is appended twice", this.name);
        this.#pending.push(own);
      },
      ended: (isCommitted) => this.#finish(own, isCommitted),
    };
  }

  /** A plain save can end before an earlier atomic one, which must not take the position back afterwards. */
  #finish(offsets: Map<number, number | null>, isCommitted: boolean): void {
    const at = this.#pending.indexOf(offsets);
    if (at < 0) return;
    this.#pending.splice(at, 1);
    for (const [partition, offset] of isCommitted ? offsets : []) {
      this.#saved.set(partition, offset);
      this.#epochs.set(partition, offset === null ? -1 : this.#targets[partition]!.epochBefore(offset));
      for (let earlier = 0; earlier < at; earlier++) this.#pending[earlier]!.delete(partition);
    }
  }

  #expectedIn(partition: number): number | null {
    return (this.#pending.findLast((offsets) => offsets.has(partition)) ?? this.#saved).get(partition) ?? null;
  }

  #requireUnmoved(partition: number, firstProcessed: number, actual: number | null): void {
    const isShared = this.#isShared || firstProcessed < (this.#repeatedEnds.get(partition) ?? 0);
    const isStale = this.#reads === "before a reset" || (isShared && firstProcessed < (actual ?? 0));
    if (actual !== this.#expectedIn(partition) || isStale) throw this.#conflictAt(partition, actual);
  }

  #conflictAt(partition: number, actual: number | null): ConflictError {
    const position = `position ${this.name} in ${this.topic.name}-${partition}`;
    const advice = "load it again with `topic.position`, and read from there";
    return new ConflictError(`another reader has moved ${position} to ${actual ?? "the start"}: ${advice}`, actual);
  }
}
