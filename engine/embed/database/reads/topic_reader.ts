import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { FollowStop } from "../../../database/reader/follow_stop.ts";
import { RecordIterator } from "../../../database/reader/record_iterator.ts";
import type { RecordSource } from "../../../database/reader/record_iterator.ts";
import { Stopped } from "../../../io/async/wait.ts";
import type { TopicRecord } from "../api.ts";
import type { Range } from "../backend.ts";
import { StoredPosition } from "../position.ts";
import { decodeRecord } from "../record_format.ts";
import type { AnyCodec } from "../record_format.ts";
import type { TopicPartitions } from "../topic_partitions.ts";
import { followRanges } from "./follow_ranges.ts";
import { planRanges, requireReadOptions } from "./plan_ranges.ts";
import type { AnyReadOptions } from "./plan_ranges.ts";
import { readRanges } from "./read_ranges.ts";

type AnyRecord = TopicRecord<unknown>;

/** Decodes the records of one chunk as they are asked for. */
interface DecodingSource extends RecordSource<AnyRecord> {
  /** A follower has read all that is available. */
  readonly isCaughtUp: boolean;
}

const BATCH_SIZE = 500;

/** One call of `read`, `follow`, `readMany` or `followMany`. */
export class TopicReader {
  readonly #topic: TopicPartitions;
  readonly #codec: AnyCodec;
  readonly #options: AnyReadOptions;
  readonly #isFollowing: boolean;
  readonly #wasOpen: boolean;
  readonly #stop = new FollowStop();
  #left = Infinity;

  constructor(topic: TopicPartitions, codec: AnyCodec, options: AnyReadOptions, isFollowing: boolean) {
    this.#topic = topic;
    this.#codec = codec;
    this.#options = options;
    this.#isFollowing = isFollowing;
    this.#wasOpen = !topic.session.isClosed;
  }

  records(): AsyncGenerator<AnyRecord, void, undefined> {
    return this.#stoppable(new RecordIterator(this.#sources(false)));
  }

  arrays(): AsyncGenerator<AnyRecord[], void, undefined> {
    return this.#stoppable(this.#arrays());
  }

  /** Ends the waits for an open transaction or a server. */
  get aborted(): boolean {
    return this.#stop.isRequested || this.#isStopped;
  }

  #stoppable<Item>(iterator: AsyncGenerator<Item, void, undefined>): AsyncGenerator<Item, void, undefined> {
    return this.#isFollowing ? this.#stop.attach(iterator) : iterator;
  }

  async *#arrays(): AsyncGenerator<AnyRecord[], void, undefined> {
    const records: AnyRecord[] = [];
    try {
      for await (const source of this.#sources(true)) {
        for (let record = source.next(); record !== null; record = source.next()) {
          if (records.push(record) === (this.#options.batchSize ?? BATCH_SIZE)) yield records.splice(0);
        }
        if (source.isCaughtUp && records.length > 0) yield records.splice(0);
      }
    } catch (error) {
      // The records before a bad one are delivered first, as they are one by one.
      if (records.length > 0 && !this.#isStopped) yield records.splice(0);
      throw error;
    }
    if (records.length > 0 && !(this.#isFollowing && this.#isStopped)) yield records;
  }

  get #isStopped(): boolean {
    return this.#topic.session.isClosed || this.#options.signal?.aborted === true;
  }

  /** Returns true if a follower must end. A read throws instead, because it would look complete. */
  #mustEnd(): boolean {
    if (!this.#isStopped) return false;
    if (this.#isFollowing) return true;
    this.#topic.session.requireOpen();
    throw this.#options.signal!.reason;
  }

  async *#sources(isMany: boolean): AsyncGenerator<DecodingSource, void, undefined> {
    const topic = this.#topic;
    const options = this.#options;
    if (!this.#wasOpen) topic.session.requireOpen();
    requireReadOptions(options, this.#isFollowing, isMany);
    const { from, key, limit = Infinity, partition, reverse = false, signal } = options;
    if (this.#mustEnd()) return;
    const planned = await planRanges(topic, options, this, this.#isFollowing).catch((error: unknown) => {
      if (this.#mustEnd() || error instanceof Stopped) return [];
      throw error;
    });
    const ranges = planned.map((range) => ({ ...range, wantsText: this.#codec.parse !== undefined }));
    this.#left = limit;
    if (this.#mustEnd() || limit === 0 || ranges.length === 0) return;
    const isOfAll = partition === undefined && typeof from !== "number";
    const chunks = this.#isFollowing
      ? followRanges(topic, ranges, isOfAll, signal, this.#stop)
      : readRanges(ranges, reverse);
    const starts = ranges.map((range) => [range.target.index, range.from] as const);
    const removeReader = from instanceof StoredPosition ? from.state.addReader(new Map(starts)) : null;
    const deliveredEnds: number[] = [];
    try {
      for await (const { erased, partition: index, records } of chunks) {
        let at = 0;
        if (from instanceof StoredPosition && records.length > 0) from.noteChunk(index, records);
        const next = (): AnyRecord | null => {
          if (erased?.isEmpty === false) {
            while (at < records.length && erased.hides(key ?? records[at]!.key, records[at]!.offset)) at++;
          }
          if (at === records.length || this.#left === 0 || this.#mustEnd()) return null;
          this.#left--;
          deliveredEnds[index] = records[at]!.offset + 1;
          return decodeRecord(topic.name, index, records[at++]!, this.#codec, key);
        };
        yield { next, isCaughtUp: records.length === 0 };
        if (this.#left === 0 || (this.#isFollowing && this.#isStopped)) return;
      }
    } catch (error) {
      if (error instanceof Stopped && (this.#mustEnd() || this.#isFollowing)) return;
      topic.session.rethrow(error);
    } finally {
      removeReader?.(deliveredEnds);
    }
    if (!this.#isFollowing) await Promise.all(ranges.map(requireNotOvertaken)).catch(topic.session.rethrow);
  }
}

/** Otherwise a key could be missing from the read although it existed all the time. */
async function requireNotOvertaken({ end, from, target, to }: Range): Promise<void> {
  if (from >= to || !(await target.isCompactedBeyond(end))) return;
  const text = `compaction of ${target.name} may have replaced records of this read with newer ones`;
  throw new KafkaError(ErrorCode.OFFSET_OUT_OF_RANGE, `${text}: read again, or use follow`);
}
