import { KafkaError, UsageError } from "../../core/model/errors.ts";
import { requireKnown } from "../options.ts";
import type { PositionResetOptions, RecordAddress, TopicPosition } from "./api.ts";
import { listOf } from "./arguments.ts";
import type { OpenPartition } from "./open_partition.ts";
import { PositionState } from "./position_state.ts";
import type { TopicPartitions } from "./topic_partitions.ts";
import type { PositionSave } from "./writes/write.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { skipToRecord } from "../../storage/log/next_record.ts";
import { hasMissedNothing } from "../../storage/log/skipped_front.ts";
import { owned } from "./owned_partition.ts";

/** Implements `TopicPosition` of api.ts, which documents the methods. */
export class StoredPosition implements TopicPosition {
  readonly name: string;
  readonly topic: TopicPartitions;
  readonly state: PositionState;
  /** By partition: the latest consecutive offsets that a read has found to be records, with `to` excluded. */
  readonly #knownRecords = new Map<number, { readonly from: number; readonly to: number }>();

  static async load(topic: TopicPartitions, name: string): Promise<StoredPosition> {
    const position = new StoredPosition(topic, name);
    await position.state.load();
    return position;
  }

  private constructor(topic: TopicPartitions, name: string) {
    this.name = name;
    this.topic = topic;
    this.state = new PositionState(topic, name);
  }

  get offsets(): number[] {
    return this.topic.all.map(
      ({ partition }) => this.state.savedOffset(partition.index) ?? partition.log.logStartOffset,
    );
  }

  async save(processed: RecordAddress | readonly RecordAddress[]): Promise<void> {
    await this.topic.session.write(() => ({ batches: [], conditions: [], saves: this.plan(processed, false) }));
  }

  async reset(options: PositionResetOptions = {}): Promise<void> {
    await this.topic.session.write(() => {
      requireKnown(options, { to: null, partition: null });
      const { partition, to = "start" } = options;
      const targets = partition !== undefined || typeof to === "number" ? [this.topic.at(partition)] : this.topic.all;
      const offsets = new Map(targets.map((target) => [target.partition.index, resetOffset(target, to)]));
      return { batches: [], conditions: [], saves: [this.state.planReset(offsets)] };
    });
  }

  /** Where a read continues. Undefined stands for the oldest record. */
  resumeOffset(target: OpenPartition): number | undefined {
    const { index, log } = owned(target).partition;
    const saved = this.state.savedOffset(index);
    if (saved === undefined || saved >= log.logStartOffset) return saved;
    return hasMissedNothing(log, this.topic.session.owner.store.environment.scanner, saved)
      ? log.logStartOffset
      : saved;
  }

  /** Spares most saves their search for markers. */
  noteChunk(partition: number, records: readonly { readonly offset: number }[]): void {
    const [from, to] = [records[0]!.offset, records.at(-1)!.offset + 1];
    if (to - from === records.length) this.#knownRecords.set(partition, { from, to });
  }

  /** Empty if there are no records. */
  plan(processed: RecordAddress | readonly RecordAddress[], isAtomic: boolean): PositionSave[] {
    const firsts = new Map<number, number>();
    const offsets = new Map<number, number>();
    const { all, name } = this.topic;
    const records = listOf(processed);
    for (let at = 0; at < records.length;) {
      // A read yields many consecutive records of one partition, which share the lookups.
      const partition = records[at]?.partition as number;
      const end = all[partition]?.partition.highWatermark ?? 0;
      let first = firsts.get(partition) ?? Infinity;
      let next = offsets.get(partition) ?? 0;
      do {
        const record = records[at];
        if (
          record?.topic !== name ||
          !Number.isSafeInteger(record.offset) ||
          record.offset < 0 ||
          record.offset >= end
        ) {
          throw new UsageError(
            `position ${this.name}: save the processed records, as they were read from topic ${name}`,
          );
        }
        first = Math.min(first, record.offset);
        next = Math.max(next, record.offset + 1);
      } while (++at < records.length && records[at]?.partition === partition);
      firsts.set(partition, first);
      offsets.set(partition, next);
    }
    for (const [index, offset] of offsets) offsets.set(index, this.#nextRecord(all[index]!, offset));
    return offsets.size === 0 ? [] : [this.state.planSave(offsets, isAtomic ? firsts : null)];
  }

  /** A position on a marker would look as if it had missed a record once the marker is deleted. */
  #nextRecord(target: OpenPartition, offset: number): number {
    const { index, lastStableOffset, log } = owned(target).partition;
    const known = this.#knownRecords.get(index);
    if (known !== undefined && offset >= known.from && offset < known.to) return offset;
    try {
      return skipToRecord(log, this.topic.session.owner.store.environment.scanner, offset as Offset, lastStableOffset);
    } catch (error) {
      // Damage behind the processed records is for the next read to report.
      if (error instanceof KafkaError) return offset;
      throw error;
    }
  }
}

/** Null leaves no offset, so that the position stays at the oldest record when records are deleted. */
function resetOffset({ name, partition }: OpenPartition, to: NonNullable<PositionResetOptions["to"]>): number | null {
  const [start, end] = [partition.log.logStartOffset, partition.lastStableOffset];
  if (to === "start" || to === "end") return to === "end" ? end : null;
  if (Number.isSafeInteger(to) && to >= start && to <= end) return to;
  throw new UsageError(`to ${String(to)}: give "start", "end", or an offset of ${name} from ${start} to ${end}`);
}
