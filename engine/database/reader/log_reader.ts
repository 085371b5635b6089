import { assert } from "../../core/base/assert.ts";
import type { Clock } from "../../io/clock.ts";
import { keepProcessAlive, keepingAlive } from "../../io/keep_alive.ts";
import { Turn, endOfTick } from "../../io/async/turn.ts";
import { UNPACKED_BYTES_MAX } from "../../core/model/batch_run.ts";
import { CompressionError } from "../../core/model/compression.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import * as batch from "../../core/model/record_batch.ts";
import type { RecordOf, StoredRecord, TakeField } from "../../core/model/records.ts";
import { LogCursor, damagedBatch, nameOf } from "../../storage/read/log_cursor.ts";
import type { BatchRun, Role, RunOptions } from "../../storage/read/log_cursor.ts";
import type { Isolation } from "../../storage/read/log_source.ts";
import { ReadMemory } from "./read_memory.ts";
import { requireKnown, requireOneOf, requireSignal } from "../options.ts";
import type { OptionTable } from "../options.ts";
import type { ReadableLog } from "./readable_log.ts";
import { RecordIterator } from "./record_iterator.ts";
import type { RecordSource } from "./record_iterator.ts";
import { RunRecords } from "./run_records.ts";
import type { RunReading } from "./run_records.ts";
import { FollowStop } from "./follow_stop.ts";
import { ignore } from "../../io/async/wait.ts";

export interface ReadOptions {
  /** The first offset (default: the oldest record). */
  readonly from?: number;
  /** The size of one disk read (default 1 MiB). A larger batch is still read whole. */
  readonly maxBytes?: number;
  /** What to do when `from` is not, or no longer, in the log: an error, or start at the oldest. */
  readonly onOutOfRange?: "error" | "earliest";
  /** "committed" (default) leaves out what aborted transactions wrote, and ends before an open one. */
  readonly isolation?: "uncommitted" | "committed";
  /** Ends the iteration, without an error. */
  readonly signal?: AbortSignal;
}

const OPTIONS: OptionTable<ReadOptions> = {
  from: null,
  maxBytes: null,
  onOutOfRange: null,
  isolation: null,
  signal: null,
};

/** One stored batch; `bytes` includes the header. Formats older than Kafka 0.11 are converted to v2. */
export interface StoredBatch {
  readonly bytes: Uint8Array;
  readonly baseOffset: Offset;
  readonly lastOffset: Offset;
}

export interface LogReaderParts {
  readonly source: ReadableLog;
  /** Default "leader". */
  readonly role?: Role;
  readonly clock: Clock;
  readonly codecs: Codecs;
  /** A copy of a small field. */
  readonly copy: TakeField;
  /** Fires when the log is closed. */
  readonly closed: AbortSignal;
  /** Throws when the log was told to close: an iteration that began then would seem to find no records. */
  readonly requireOpen: () => void;
  /** Throws KafkaError if the source cannot tell which of the records that it has found are committed. */
  readonly requireCommitted?: () => void;
}

interface ReadRequest {
  readonly from: Offset;
  /** Where to end; null: never. */
  readonly end: Offset | null;
  readonly maxBytes: number;
  readonly isolation: Isolation;
  readonly resetsToEarliest: boolean;
  readonly signal: AbortSignal | undefined;
  /** Null unless it follows. */
  readonly stop: FollowStop | null;
}

const READ_BYTES_DEFAULT = 1024 * 1024;
/** What is done once for all of them costs nothing then, and they fit into the processor's cache. */
const RECORDS_TOGETHER_MAX = 500;

/**
 * LogReader: the ways to read a log from a given offset.
 *
 *   from ...|== run: whole batches, one read ==|== run ==| ... high watermark
 *
 * Every batch is checked by its CRC. Each iteration has its own place and memory; any number may be
 * under way. Errors: KafkaError (OFFSET_OUT_OF_RANGE, CORRUPT_MESSAGE, NOT_LEADER_OR_FOLLOWER when the
 * topic was deleted, or the log closed before a read was complete), DiskFault.
 */
export class LogReader {
  readonly #parts: LogReaderParts;
  /** As `parts.closed` tells, which costs more to ask before each record. */
  #isClosed: boolean;
  /** Wake the followers that wait. A listener for each wait costs more. */
  readonly #waits = new Set<() => void>();

  constructor(parts: LogReaderParts) {
    this.#parts = parts;
    this.#isClosed = parts.closed.aborted;
    parts.closed.addEventListener("abort", () => {
      this.#isClosed = true;
      for (const stop of this.#waits) stop();
    }, { once: true });
  }

  /** Up to the high watermark of the moment of the first `next()`, or on and on. */
  records(options: ReadOptions, forever: boolean): AsyncGenerator<StoredRecord, void, undefined> {
    return iterate(forever, (stop) => new RecordIterator(this.#recordsOfRuns(options, stop, asBytes)));
  }

  /** Those that are there already come together. */
  recordsTogether(options: ReadOptions, forever: boolean): AsyncGenerator<StoredRecord[], void, undefined> {
    return iterate(forever, (stop) => this.#recordsTogether(options, stop, asBytes));
  }

  /** Like `recordsTogether`, for a caller that decodes every field as UTF-8. Some fields come as strings. */
  textsTogether(options: ReadOptions): AsyncGenerator<RecordOf<string>[], void, undefined> {
    return this.#recordsTogether(options, null, (memory) => memory.textOrField);
  }

  async *#recordsTogether<Field>(
    options: ReadOptions,
    stop: FollowStop | null,
    takeFrom: (memory: ReadMemory) => TakeField<Field>,
  ): AsyncGenerator<RecordOf<Field>[], void, undefined> {
    for await (const source of this.#recordsOfRuns(options, stop, takeFrom)) {
      for (;;) {
        const { failure, records } = upTo(source, RECORDS_TOGETHER_MAX);
        if (records.length > 0) yield records;
        if (failure !== null) throw failure.error;
        if (records.length < RECORDS_TOGETHER_MAX) break;
      }
    }
  }

  /** Of one run after the other; what takes long to unpack is unpacked in between, off the loop. */
  async *#recordsOfRuns<Field>(
    options: ReadOptions,
    stop: FollowStop | null,
    takeFrom: (memory: ReadMemory) => TakeField<Field>,
  ): AsyncGenerator<RecordSource<RecordOf<Field>>, void, undefined> {
    const request = this.#begin(options, stop);
    const memory = new ReadMemory(this.#parts.copy);
    const reading: RunReading<Field> = {
      from: request.from,
      codecs: this.#parts.codecs,
      takeField: takeFrom(memory),
      isOver: () => this.#isOver(request),
      damaged: (offset, reason, cause) => this.#damaged(offset, reason, cause),
    };
    for await (const run of this.#runs(request, memory)) {
      const records = new RunRecords(run, reading);
      yield records;
      while (!records.isAtEnd) {
        if (reading.isOver() && records.hasMore && this.#isCutShort(request)) throw this.#closedEarly();
        if (reading.isOver()) {
          if (records.hasMore) return;
          break;
        }
        await records.unpackOffLoop();
        yield records;
      }
    }
  }

  /** For the key index, which needs to know where in its files a batch lies. Runs may have no spans. */
  runs(options: ReadOptions): AsyncGenerator<BatchRun, void, undefined> {
    return this.#runs(this.#begin(options, null), null);
  }

  batches(options: ReadOptions, forever: boolean): AsyncGenerator<StoredBatch, void, undefined> {
    return iterate(forever, (stop) => this.#batches(options, stop));
  }

  async *#batches(
    options: ReadOptions,
    stop: FollowStop | null,
  ): AsyncGenerator<StoredBatch, void, undefined> {
    const request = this.#begin(options, stop);
    for await (const { bytes, spans } of this.#runs(request, null)) {
      for (const { start, end } of spans) {
        if (this.#isCutShort(request)) throw this.#closedEarly();
        if (this.#isOver(request)) return;
        yield {
          bytes: bytes.subarray(start, end),
          baseOffset: batch.baseOffsetOf(bytes, start),
          lastOffset: batch.lastOffsetOf(bytes, start),
        };
      }
    }
  }

  #begin(options: ReadOptions, stop: FollowStop | null): ReadRequest {
    this.#parts.requireOpen();
    requireKnown(options, OPTIONS);
    const { isolation = "committed", onOutOfRange = "error", signal } = options;
    requireOneOf("isolation", isolation, ["uncommitted", "committed"]);
    requireOneOf("onOutOfRange", onOutOfRange, ["error", "earliest"]);
    requireSignal(signal);
    if (isolation === "committed") this.#parts.requireCommitted?.();
    const resetsToEarliest = onOutOfRange === "earliest";
    return {
      from: this.#firstOffset(options.from, resetsToEarliest),
      end: stop !== null ? null : this.#readableEnd(isolation),
      maxBytes: wholeNumber("maxBytes", options.maxBytes ?? READ_BYTES_DEFAULT, 1),
      isolation,
      resetsToEarliest,
      signal,
      stop,
    };
  }

  #firstOffset(wanted: number | undefined, resetsToEarliest: boolean): Offset {
    const { source } = this.#parts;
    const { logStartOffset } = source.log;
    if (wanted === undefined) return logStartOffset;
    const from = wholeNumber("from", wanted, Number.MIN_SAFE_INTEGER);
    if (from >= logStartOffset && from <= source.highWatermark) return from as Offset;
    if (resetsToEarliest) return logStartOffset;
    throw new KafkaError(
      ErrorCode.OFFSET_OUT_OF_RANGE,
      `offset ${from} is not in ${nameOf(source)}, which holds ${logStartOffset} to ${source.highWatermark}`,
    );
  }

  /** Without `memory` each run has its own. */
  async *#runs(request: ReadRequest, memory: ReadMemory | null): AsyncGenerator<BatchRun, void, undefined> {
    const { clock, codecs, source } = this.#parts;
    const { end, isolation, maxBytes, resetsToEarliest } = request;
    const cursor = new LogCursor(source, request.from, isolation, this.#parts.role ?? "leader");
    const turn = new Turn(clock);
    const options: RunOptions = {
      codecs,
      end,
      maxBytes,
      onOutOfRange: resetsToEarliest ? "restart" : "fail",
      allocate: memory?.allocate,
      during: keepingAlive,
      giveWay: () => endOfTick(clock),
    };
    while (!this.#isOver(request) && (end === null || cursor.offset < end)) {
      let run: BatchRun | null;
      try {
        run = await cursor.read(options);
      } catch (error) {
        if (this.#isOver(request)) break;
        throw isTooLarge(error) ? this.#damaged(cursor.offset, "", error.cause) : error;
      }
      if (run === null) {
        if (end !== null || request.stop!.isRequested) return;
        await this.#progress(cursor.offset, request);
        continue;
      }
      if (isolation === "committed") this.#parts.requireCommitted?.();
      yield run;
      // What is in the page cache needs no waiting: timers and sockets are to have their turn all the same.
      if (turn.isOver) await turn.next();
    }
    if (end !== null && cursor.offset < end && this.#isCutShort(request)) throw this.#closedEarly();
  }

  /** A read that ends without an error must have been complete, unless its own signal ended it. */
  #isCutShort({ end, signal }: ReadRequest): boolean {
    return this.#isClosed && end !== null && signal?.aborted !== true;
  }

  #closedEarly(): KafkaError {
    const text = `the log ${nameOf(this.#parts.source)} was closed before the read was complete`;
    return new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, text);
  }

  #damaged(offset: Offset, reason: string, cause?: unknown): KafkaError {
    const where = nameOf(this.#parts.source);
    if (cause instanceof CompressionError && cause.code === "TOO_LARGE") {
      const text = `the batch at offset ${offset} of ${where} decompresses to more than ${UNPACKED_BYTES_MAX} bytes`;
      return new KafkaError(ErrorCode.CORRUPT_MESSAGE, `${text}: read it with readBatches or a Kafka client`, cause);
    }
    return damagedBatch(this.#parts.source, offset, reason, cause);
  }

  #readableEnd(isolation: Isolation): Offset {
    const { source } = this.#parts;
    return isolation === "committed" ? source.lastStableOffset : source.highWatermark;
  }

  #isOver(request: ReadRequest): boolean {
    return this.#isClosed || request.signal?.aborted === true;
  }

  /** Resolves when there may be more to read at `next`, or when there is no point in waiting. */
  #progress(next: Offset, request: ReadRequest): Promise<void> {
    const { source } = this.#parts;
    return new Promise((resolve) => {
      // Nothing but its signal ends such a follower, so the process must live to see that.
      const mayEnd = request.signal === undefined ? null : keepProcessAlive();
      const stop = (): void => {
        mayEnd?.();
        cancel();
        request.signal?.removeEventListener("abort", stop);
        this.#waits.delete(stop);
        request.stop!.wake = ignore;
        resolve();
      };
      const cancel = source.wait({ onProgress: stop });
      request.signal?.addEventListener("abort", stop);
      this.#waits.add(stop);
      request.stop!.wake = stop;
      const isThere = this.#readableEnd(request.isolation) > next;
      if (isThere || source.isGone || this.#isOver(request)) stop();
    });
  }
}

function asBytes(memory: ReadMemory): TakeField {
  return memory.field;
}

function iterate<Item>(
  forever: boolean,
  begin: (stop: FollowStop | null) => AsyncGenerator<Item, void, undefined>,
): AsyncGenerator<Item, void, undefined> {
  const stop = forever ? new FollowStop() : null;
  return stop === null ? begin(null) : stop.attach(begin(stop));
}

interface Taken<Item> {
  readonly records: Item[];
  /** What came in place of the next record. */
  readonly failure: { readonly error: unknown } | null;
}

function upTo<Item>(source: RecordSource<Item>, count: number): Taken<Item> {
  const records: Item[] = [];
  try {
    while (records.length < count) {
      const record = source.next();
      if (record === null) break;
      records.push(record);
    }
    return { records, failure: null };
  } catch (error) {
    return { records, failure: { error } };
  }
}

function isTooLarge(error: unknown): error is KafkaError {
  return error instanceof KafkaError && error.cause instanceof CompressionError && error.cause.code === "TOO_LARGE";
}

function wholeNumber(name: string, value: number, min: number): number {
  assert(Number.isSafeInteger(min), "bound of an option", min);
  if (Number.isSafeInteger(value) && value >= min) return value;
  throw new UsageError(`${name}: ${String(value)} is not a whole number${min === 1 ? " above 0" : ""}`);
}
