import { UsageError } from "../../core/model/errors.ts";
import { requirePositionName } from "../../database/group_offsets.ts";
import type { SearchKey } from "../../database/keys/index_part.ts";
import { requireKnown } from "../../database/options.ts";
import { untilAborted } from "../../io/async/wait.ts";
import type { PositionResetOptions, RecordAddress, SignalOption, TopicPosition } from "./api.ts";
import { listOf } from "./arguments.ts";
import type { PlannedWrite, Save, Target } from "./backend.ts";
import { PositionState } from "./position_state.ts";
import { SIGNAL_OPTION, liveSignal } from "./session.ts";
import type { TopicPartitions } from "./topic_partitions.ts";

/** Implements `TopicPosition` of api.ts, which documents the methods. */
export class StoredPosition implements TopicPosition {
  readonly name: string;
  readonly topic: TopicPartitions;
  readonly state: PositionState;
  /** By partition: the latest consecutive offsets that a read has found to be records, with `to` excluded. */
  readonly #knownRecords = new Map<number, { readonly from: number; readonly to: number }>();

  static async load(topic: TopicPartitions, name: string): Promise<StoredPosition> {
    topic.session.backend.requireWritable();
    requirePositionName(name);
    const position = new StoredPosition(topic, name);
    await position.state.load();
    return position;
  }

  private constructor(topic: TopicPartitions, name: string) {
    this.name = name;
    this.topic = topic;
    this.state = new PositionState(topic.stored, name);
  }

  get offsets(): number[] {
    return this.topic.all.map(({ index, startOffset }) => this.state.savedOffset(index) ?? startOffset);
  }

  async save(processed: RecordAddress | readonly RecordAddress[], options: SignalOption = {}): Promise<void> {
    requireKnown(options, SIGNAL_OPTION);
    await this.topic.session.write(() => writeOf(this.plan(processed, false)), options);
  }

  async reset(options: PositionResetOptions = {}): Promise<void> {
    const { session, stored } = this.topic;
    session.requireOpen();
    requireKnown(options, { to: null, partition: null, signal: null });
    const { partition, to = "start" } = options;
    const targets = partition !== undefined || typeof to === "number" ? [this.topic.at(partition)] : this.topic.all;
    const signal = liveSignal(options.signal);
    const refreshed = stored.refreshOffsets(targets);
    if (refreshed instanceof Promise) await untilAborted(refreshed, signal);
    const offsets = new Map(targets.map((target) => [target.index, resetOffset(target, to)]));
    await session.write(() => writeOf([this.state.planReset(offsets)]), options);
  }

  /** Where a read of all records, or those of a key, continues. Undefined stands for the oldest record. */
  async resumeOffset(target: Target, key: SearchKey | null): Promise<number | undefined> {
    const saved = this.state.savedOffset(target.index);
    // This makes the partition note the keys that it deletes, for the next read.
    if (key !== null) await target.hasMissedNothing(target.startOffset, key);
    if (saved === undefined) return undefined;
    let offset = saved;
    // More records may be deleted during the call.
    for (let start = target.startOffset; offset < start; [offset, start] = [start, target.startOffset]) {
      if (!(await target.hasMissedNothing(offset, key))) return saved;
    }
    return offset;
  }

  /** The offset from which the log has lost records before the position. Null if it is not known to have lost any. */
  async divergenceIn(target: Target): Promise<number | null> {
    const saved = this.state.savedOffset(target.index);
    const epoch = this.state.savedEpoch(target.index);
    if (saved === undefined || epoch < 0) return null;
    const end = await target.endOfEpoch(epoch);
    return end !== null && end < saved ? end : null;
  }

  /** Spares most saves their search for markers. */
  noteChunk(partition: number, records: readonly { readonly offset: number }[]): void {
    const from = records[0]!.offset;
    const to = records.at(-1)!.offset + 1;
    if (to - from === records.length) this.#knownRecords.set(partition, { from, to });
  }

  /** Empty if there are no records. */
  plan(processed: RecordAddress | readonly RecordAddress[], isAtomic: boolean): Save[] {
    const firsts = new Map<number, number>();
    const offsets = new Map<number, number>();
    const { all, name } = this.topic;
    const records = listOf(processed);
    for (let at = 0; at < records.length;) {
      // A read yields many consecutive records of one partition, which share the lookups.
      const partition = records[at]?.partition as number;
      const target = all[partition];
      let first = firsts.get(partition) ?? Infinity;
      let next = offsets.get(partition) ?? 0;
      do {
        const record = records[at];
        if (
          record?.topic !== name ||
          !Number.isSafeInteger(record.offset) ||
          record.offset < 0 ||
          target?.mayHave(record.offset) !== true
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
  #nextRecord(target: Target, offset: number): number {
    const known = this.#knownRecords.get(target.index);
    return known !== undefined && offset >= known.from && offset < known.to ? offset : target.nextRecord(offset);
  }
}

function writeOf(saves: readonly Save[]): PlannedWrite {
  return { records: [], deletions: [], conditions: [], saves };
}

/** Null leaves no offset, so that the position stays at the oldest record when records are deleted. */
function resetOffset(target: Target, to: NonNullable<PositionResetOptions["to"]>): number | null {
  const { name, stableOffset: end, startOffset: start } = target;
  if (to === "start" || to === "end") return to === "end" ? end : null;
  if (Number.isSafeInteger(to) && to >= start && to <= end) return to;
  throw new UsageError(`to ${String(to)}: give "start", "end", or an offset of ${name} from ${start} to ${end}`);
}
