import { ignore } from "../io/async/wait.ts";
import { andThen } from "../io/file_steps.ts";
import { isBytes } from "../core/base/is_bytes.ts";
import { writeInt64 } from "../core/base/int64.ts";
import type { AppendRefused, AppendResult } from "../storage/log/append_result.ts";
import type { Log } from "../storage/log/log.ts";
import { Codec } from "../core/model/compression.ts";
import type { CodecName } from "../core/model/compression.ts";
import { ErrorCode } from "../core/model/error_code.ts";
import { KafkaError, UsageError } from "../core/model/errors.ts";
import type { Offset, TimestampMs } from "../core/model/offsets.ts";
import {
  BASE_OFFSET_AT,
  BATCH_HEADER_BYTES,
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  NO_SEQUENCE,
} from "../core/model/record_batch.ts";
import { encodeRecords, plainBatch, sealBatch } from "../core/model/records.ts";
import { newBytes } from "../io/small_arrays.ts";
import type { Crc32c, RecordInput, StoredRecord, TakeField } from "../core/model/records.ts";
import type { Partition } from "../storage/partition/partition.ts";
import type { Store } from "../cluster/store/store.ts";
import { AppendAborted } from "./append_aborted.ts";
import { deleteRecords } from "./delete_records.ts";
import { EarlyWriter } from "../database/writes/early_writer.ts";
import type { Machine } from "../database/machine.ts";
import { LogReader } from "../database/reader/log_reader.ts";
import type { ReadOptions, StoredBatch } from "../database/reader/log_reader.ts";
import { requireKnown, requireSignal } from "../database/options.ts";
import type { OptionTable } from "../database/options.ts";
import { Positions } from "./positions.ts";
import type { Position } from "./positions.ts";
import { toRecordInput } from "./record.ts";
import type { EmbeddedRecord } from "./record.ts";
import type { ReadableLog } from "../database/reader/readable_log.ts";
import { requireReadable, requireReadableBatch } from "../database/writes/readable_size.ts";
import { keepingAlive } from "../io/keep_alive.ts";

export interface AppendOptions {
  /** Default "none". Compression runs off the event loop. */
  readonly compression?: CodecName;
  readonly signal?: AbortSignal;
}

const APPEND_OPTIONS: OptionTable<AppendOptions> = { compression: null, signal: null };

export interface EmbeddedLogParts extends Machine {
  readonly source: ReadableLog;
  /** The same again, when it may be changed. */
  readonly partition: Partition | null;
  /** What has the partition open; null with it. */
  readonly store: Store | null;
  readonly crc32c: Crc32c;
  /** See LogReaderParts. */
  readonly requireCommitted?: () => void;
  readonly copy: TakeField;
  /** Lets the data directory go. */
  readonly release: () => Promise<void>;
}

interface Decided {
  readonly log: Log;
  readonly baseOffset: Offset;
  readonly settled: Promise<void>;
}

/**
 * One partition, opened by `openLog`. Any number of appends and readers can run concurrently. In flush mode "commit",
 * readers see only fsynced records.
 *
 * The keys, values and batches that a reader yields stay valid. Batches, fields above 1,000 bytes and fields of
 * compressed batches share the buffer of their read (`maxBytes`), so keeping one keeps the whole buffer. `append`
 * copies its input. `appendBatch` modifies its input, and owns it until the promise settles.
 *
 * Errors: KafkaError with a protocol code (`error.code === "OFFSET_OUT_OF_RANGE"`), its subclass DiskFault,
 * AppendAborted ("ABORTED"), and UsageError ("USAGE") for invalid arguments.
 */
export class EmbeddedLog implements AsyncDisposable {
  readonly topic: string;
  readonly partition: number;
  readonly #parts: EmbeddedLogParts;
  readonly #reader: LogReader;
  readonly #writer: EarlyWriter | null;
  readonly #closed = new AbortController();
  /** The last append that waits for its turn: later ones queue behind it. */
  #queue: Promise<unknown> | null = null;
  #lastSettled: Promise<unknown> = Promise.resolve();
  #positions: Positions | null = null;
  #closing: Promise<void> | null = null;

  /** @internal `openLog` makes them. */
  constructor(parts: EmbeddedLogParts) {
    const { clock, partition, source } = parts;
    this.#parts = parts;
    this.topic = source.topic;
    this.partition = source.index;
    const requireOpen = () => this.#requireOpen();
    this.#reader = new LogReader({ ...parts, closed: this.#closed.signal, requireOpen });
    this.#writer = partition === null ? null : new EarlyWriter(partition.log, clock);
  }

  /** The oldest offset that can be read. */
  get logStartOffset(): Offset {
    return this.#parts.source.log.logStartOffset;
  }

  /** One past the last offset that can be read. */
  get highWatermark(): Offset {
    return this.#parts.source.highWatermark;
  }

  /** The next offset to be assigned. It is ahead of the high watermark while appends are pending. */
  get logEndOffset(): Offset {
    return this.#parts.source.log.logEndOffset;
  }

  /**
   * Appends records atomically, as one batch. Resolves to the offset of the first record when the batch is
   * acknowledged. Offsets follow call order. Rejects with MESSAGE_TOO_LARGE above the topic's `max.message.bytes`, and
   * with AppendAborted if the signal is aborted first; a write that had started is not undone.
   */
  append(
    records: EmbeddedRecord | readonly EmbeddedRecord[],
    options?: AppendOptions,
  ): Promise<Offset> {
    try {
      if (options !== undefined) requireKnown(options, APPEND_OPTIONS);
      this.#requireWritable(options?.signal);
      const inputs = Array.isArray(records)
        ? (records as readonly EmbeddedRecord[]).map(toRecordInput)
        : [toRecordInput(records as EmbeddedRecord)];
      if (inputs.length === 0) throw new UsageError("append at least one record");
      const nowMs = this.#parts.clock.wallMs();
      const codec = codecOf(options?.compression);
      const { signal } = options ?? NO_OPTIONS;
      if (codec !== Codec.none) return this.#appendLater(this.#compressed(inputs, nowMs, codec), true, signal);
      const batch = plainBatch(inputs, nowMs, this.#parts.crc32c, 0, newBytes);
      if (this.#parts.partition!.log.config.compressionType !== "producer") requireReadable(batch.length);
      return this.#append([batch], true, signal);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /**
   * Appends one encoded batch (format v2), whole or in pieces; the first piece must contain the header. Overwrites its
   * base offset and leader epoch in place, and resolves to that offset.
   */
  appendBatch(bytes: Uint8Array | readonly Uint8Array[], signal?: AbortSignal): Promise<Offset> {
    try {
      this.#requireWritable(signal);
      const pieces = isBytes(bytes) ? [bytes] : bytes;
      if (!Array.isArray(pieces) || !pieces.every(isBytes)) {
        throw new UsageError("a batch: give a Uint8Array, or an array of its pieces");
      }
      if (pieces.length === 0 || pieces[0]!.length < BATCH_HEADER_BYTES) {
        const header = `its header of ${BATCH_HEADER_BYTES} bytes`;
        throw new UsageError(`the first piece of a batch must hold ${header}`);
      }
      // It may come from another log, or from an append before.
      writeInt64(pieces[0]!, BASE_OFFSET_AT, 0);
      const checking = requireReadableBatch(pieces, this.#parts.partition!.log.config, this.#parts.codecs);
      if (checking === null) return this.#append(pieces, false, signal);
      return this.#appendLater(checking.then(() => pieces), false, signal);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /**
   * Reads the records from `from` on that are committed at the start of the iteration. Throws NOT_LEADER_OR_FOLLOWER if
   * the log is closed before the last record.
   */
  read(options: ReadOptions = {}): AsyncGenerator<StoredRecord, void, undefined> {
    return this.#reader.records(options, false);
  }

  /**
   * Like `read`, but keeps waiting for new records until the signal is aborted or the log is closed. Waiting keeps the
   * process alive only with a `signal`, or if the log is `readOnly`.
   */
  follow(options: ReadOptions = {}): AsyncGenerator<StoredRecord, void, undefined> {
    return this.#reader.records(options, true);
  }

  /** Like `read`, but yields arrays of up to 500 records, at about two thirds of the cost per record. */
  readMany(options: ReadOptions = {}): AsyncGenerator<StoredRecord[], void, undefined> {
    return this.#reader.recordsTogether(options, false);
  }

  /** Like `follow`, but yields arrays of up to 500 available records. */
  followMany(options: ReadOptions = {}): AsyncGenerator<StoredRecord[], void, undefined> {
    return this.#reader.recordsTogether(options, true);
  }

  /** Like `read`, but yields stored batches without decompressing them. The first can start before `from`. */
  readBatches(options: ReadOptions = {}): AsyncGenerator<StoredBatch, void, undefined> {
    return this.#reader.batches(options, false);
  }

  /** Like `follow`, but yields stored batches without decompressing them. */
  followBatches(options: ReadOptions = {}): AsyncGenerator<StoredBatch, void, undefined> {
    return this.#reader.batches(options, true);
  }

  /** The offset of the first record whose timestamp is at or after `timestamp` (ms), or null. */
  async offsetForTimestamp(timestamp: number): Promise<Offset | null> {
    this.#requireOpen();
    // Of a date that does not exist, which would be none of the records' times.
    if (Number.isNaN(Number(timestamp))) throw new UsageError("timestamp: give milliseconds since 1970");
    const { source } = this.#parts;
    if (source.isGone) {
      const reason = `the topic of ${this.topic}-${this.partition} was deleted`;
      throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, reason);
    }
    const hit = await keepingAlive(source.offsetForTimestamp(timestamp as TimestampMs, "uncommitted"));
    return hit === null ? null : hit.offset;
  }

  /** Loads the stored position of a named reader: the committed offset of the consumer group of that name. */
  async position(name: string): Promise<Position> {
    this.#requireWritable(undefined);
    const { partition, store } = this.#parts;
    this.#positions ??= new Positions(store!, this.#parts, partition!);
    return keepingAlive(this.#positions.open(name));
  }

  /**
   * Permanently deletes the records before `offset`, and resolves to the new log start offset. Disk space is freed in
   * whole segments.
   */
  async deleteBefore(offset: number): Promise<Offset> {
    this.#requireWritable(undefined);
    return keepingAlive(deleteRecords(this.#parts.store!, this.#parts.partition!, offset));
  }

  /** Resolves when everything appended so far is fsynced, in either flush mode. */
  async flush(): Promise<void> {
    this.#requireWritable(undefined);
    await this.#queue;
    await keepingAlive(this.#parts.partition!.log.flush());
  }

  /**
   * Waits for pending appends, ends all readers and releases the data directory. Later appends and reads fail with
   * NOT_LEADER_OR_FOLLOWER.
   */
  close(): Promise<void> {
    this.#closing ??= keepingAlive(this.#close());
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    await this.#queue;
    await this.#lastSettled.catch(ignore); // whoever appended hears of it
    this.#closed.abort();
    await this.#positions?.close();
    await this.#parts.release();
  }

  #requireWritable(signal: AbortSignal | undefined): void {
    if (this.#parts.partition === null) {
      const place = `${this.topic}-${this.partition}`;
      throw new UsageError(`with readOnly a log only reads records: open ${place} without it`);
    }
    this.#requireOpen();
    requireSignal(signal);
    if (signal?.aborted === true) throw new AppendAborted(null, signal.reason);
  }

  #requireOpen(): void {
    if (this.#closing === null) return;
    throw new KafkaError(
      ErrorCode.NOT_LEADER_OR_FOLLOWER,
      `the log ${this.topic}-${this.partition} was closed`,
    );
  }

  async #compressed(
    inputs: readonly RecordInput[],
    nowMs: TimestampMs,
    codec: Codec,
  ): Promise<readonly Uint8Array[]> {
    const { codecs, crc32c } = this.#parts;
    const region = encodeRecords(inputs, nowMs);
    requireReadable(region.bytes.length);
    const packed = await codecs.compress(codec, region.bytes);
    const fields = {
      packed,
      attributes: codec,
      producerId: NO_PRODUCER_ID,
      producerEpoch: NO_PRODUCER_EPOCH,
      baseSequence: NO_SEQUENCE,
    };
    return [sealBatch(region, fields, crc32c)];
  }

  /** `isOwn`: encoded here, and not to be looked into again. */
  #append(
    pieces: readonly Uint8Array[],
    isOwn: boolean,
    signal: AbortSignal | undefined,
  ): Promise<Offset> {
    if (this.#queue !== null) return this.#appendLater(Promise.resolve(pieces), isOwn, signal);
    const result = this.#parts.partition!.appendInOrder(pieces, null, isOwn);
    if (result instanceof Promise) {
      const decided = result.then((known) => this.#decided(known));
      this.#enqueue(decided);
      return settledOrAborted(decided, { isDone: true }, signal);
    }
    const known = this.#decided(result);
    if (signal === undefined) return known.settled.then(() => known.baseOffset);
    return settledOrAborted(Promise.resolve(known), { isDone: true }, signal);
  }

  /** Behind the appends that are queued already, when `batch` is ready, and unless the signal has fired. */
  #appendLater(
    batch: Promise<readonly Uint8Array[]>,
    isOwn: boolean,
    signal: AbortSignal | undefined,
  ): Promise<Offset> {
    const handover = { isDone: false };
    const decided = Promise.all([batch, this.#queue]).then(async ([pieces]) => {
      if (signal?.aborted === true) throw new AppendAborted(null, signal.reason);
      handover.isDone = true;
      return this.#decided(await this.#parts.partition!.appendInOrder(pieces, null, isOwn));
    });
    this.#enqueue(decided);
    return settledOrAborted(decided, handover, signal);
  }

  #enqueue(decided: Promise<unknown>): void {
    const queue: Promise<unknown> = decided.then(ignore, ignore).then(() => {
      if (this.#queue === queue) this.#queue = null;
    });
    this.#queue = queue;
  }

  #decided(result: AppendResult): Decided {
    if (!result.ok) throw refusalOf(result);
    const settled = this.#writer!.appended(result.settled);
    this.#lastSettled = settled;
    return { log: this.#parts.partition!.log, baseOffset: result.baseOffset, settled };
  }
}

function refusalOf({ errorCode, message }: AppendRefused): KafkaError {
  const isTooLarge = errorCode === ErrorCode.MESSAGE_TOO_LARGE;
  return new KafkaError(errorCode, isTooLarge ? `${message}: append less at a time, or raise that` : message);
}

/** Whether the partition has been given the batch: from then on it cannot be taken back. */
interface Handover {
  readonly isDone: boolean;
}

async function settle(decided: Promise<Decided>): Promise<Offset> {
  const { baseOffset, settled } = await decided;
  await settled;
  return baseOffset;
}

/** The base offset; or AppendAborted as soon as it is known what the abort left in the log. */
function settledOrAborted(
  decided: Promise<Decided>,
  handover: Handover,
  signal: AbortSignal | undefined,
): Promise<Offset> {
  const done = settle(decided);
  if (signal === undefined) return done;
  return new Promise((resolve, reject) => {
    const abort = (): void => {
      const refuse = (baseOffset: Offset | null) => reject(new AppendAborted(baseOffset, signal.reason));
      if (!handover.isDone) return refuse(null);
      decided.then(({ baseOffset, log }) =>
        // The batch may still wait in the caller's arrays, which are the caller's again after this.
        andThen(log.written(), () => refuse(baseOffset)), reject);
    };
    signal.addEventListener("abort", abort, { once: true });
    done.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort));
  });
}

const NO_OPTIONS: AppendOptions = {};

function codecOf(name: CodecName | undefined): Codec {
  if (name === undefined) return Codec.none;
  const codec = Codec[name] as Codec | undefined;
  if (codec !== undefined) return codec;
  throw new UsageError(`compression ${String(name)}: give none, gzip, snappy, lz4 or zstd`);
}
