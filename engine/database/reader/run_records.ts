import { UNPACKED_BYTES_MAX, packedRecordsOf } from "../../core/model/batch_run.ts";
import type { BatchSpan, PackedRecords } from "../../core/model/batch_run.ts";
import { Codec, CompressionError } from "../../core/model/compression.ts";
import type { Codecs } from "../../core/model/compression.ts";
import type { Offset } from "../../core/model/offsets.ts";
import * as batch from "../../core/model/record_batch.ts";
import { RecordCursor, RecordsError } from "../../core/model/records.ts";
import type { RecordOf, TakeField } from "../../core/model/records.ts";
import type { RecordSource } from "./record_iterator.ts";

/** Whole batches of one read from disk, those of aborted transactions left out. */
export interface Run {
  readonly bytes: Uint8Array;
  readonly spans: readonly BatchSpan[];
}

export interface RunReading<Field> {
  /** A batch may begin before the offset that was asked for. */
  readonly from: Offset;
  readonly codecs: Codecs;
  /** Extracts fields of uncompressed batches. Decompressed batches own their memory, so their fields are views. */
  readonly takeField: TakeField<Field>;
  /** Whether the reader has stopped. */
  readonly isOver: () => boolean;
  /** Creates the error for the corrupt batch at `offset`. */
  readonly damaged: (offset: Offset, reason: string, cause: unknown) => Error;
}

/**
 * Larger batches are decompressed off the event loop. Smaller ones block it for at most 0.2 ms, and a round trip to a
 * thread costs about half of that (bench/micro/embed.bench.ts).
 */
const SYNC_DECOMPRESS_BYTES_MAX = 32 * 1024;

/**
 * Iterates over the records of a run.
 *
 *   next() ... next() null | unpackOffLoop() | next() ... next() null, isAtEnd
 */
export class RunRecords<Field> implements RecordSource<RecordOf<Field>> {
  readonly #run: Run;
  readonly #reading: RunReading<Field>;
  /** The batch whose records come after those of #records. */
  #at = 0;
  #records: RecordCursor<Field> | null = null;

  constructor(run: Run, reading: RunReading<Field>) {
    this.#run = run;
    this.#reading = reading;
  }

  get isAtEnd(): boolean {
    return this.#records === null && this.#at === this.#run.spans.length;
  }

  /** Unlike `isAtEnd`, it is false as soon as the last record has been returned. */
  get hasMore(): boolean {
    return this.#records?.hasMore === true || this.#at < this.#run.spans.length;
  }

  /** Returns null at the end of the run, or at a batch that must be decompressed off the event loop. */
  next(): RecordOf<Field> | null {
    const { from, isOver } = this.#reading;
    try {
      while (!isOver()) {
        if (this.#records === null && !this.#openNext()) return null;
        const record = this.#records!.next();
        if (record === null) this.#records = null;
        else if (record.offset >= from) return record;
      }
      return null;
    } catch (error) {
      throw this.#withBatchOffset(error);
    }
  }

  /** To be called when `next` gave null and the run is not at its end. */
  async unpackOffLoop(): Promise<void> {
    const { bytes, spans } = this.#run;
    const span = spans[this.#at++]!;
    const { codec, bytes: packed } = packedRecordsOf(bytes, span)!;
    try {
      this.#open(span, await this.#reading.codecs.decompress(codec, packed, UNPACKED_BYTES_MAX));
    } catch (error) {
      throw this.#withBatchOffset(error);
    }
  }

  #openNext(): boolean {
    const { bytes, spans } = this.#run;
    while (this.#at < spans.length) {
      const span = spans[this.#at++]!;
      const packed = packedRecordsOf(bytes, span);
      if (packed === null) continue;
      if (isLarge(packed)) {
        this.#at--;
        return false;
      }
      const { codecs, takeField } = this.#reading;
      const decompressed = codecs.decompressNow(packed.codec, packed.bytes, UNPACKED_BYTES_MAX);
      this.#open(span, decompressed, packed.codec === Codec.none ? takeField : undefined);
      return true;
    }
    return false;
  }

  #open({ start }: BatchSpan, decompressed: Uint8Array, takeField?: TakeField<Field>): void {
    this.#records = new RecordCursor(this.#run.bytes, start, decompressed, takeField);
    if (batch.baseOffsetOf(this.#run.bytes, start) < this.#reading.from) this.#records.skipTo(this.#reading.from);
  }

  /** Adds the batch's offset to a decoding error. The failing batch is the one before #at. */
  #withBatchOffset(error: unknown): unknown {
    if (!(error instanceof RecordsError || error instanceof CompressionError)) return error;
    const { start } = this.#run.spans[this.#at - 1]!;
    return this.#reading.damaged(batch.baseOffsetOf(this.#run.bytes, start), error.message, error);
  }
}

function isLarge({ codec, bytes }: PackedRecords): boolean {
  return codec !== Codec.none && bytes.length > SYNC_DECOMPRESS_BYTES_MAX;
}
