import { UNPACKED_BYTES_MAX, packedRecordsOf } from "../core/model/batch_run.ts";
import type { BatchSpan, PackedRecords } from "../core/model/batch_run.ts";
import { Codec, CompressionError } from "../core/model/compression.ts";
import type { Codecs } from "../core/model/compression.ts";
import type { Offset } from "../core/model/offsets.ts";
import * as batch from "../core/model/record_batch.ts";
import { RecordCursor, RecordsError } from "../core/model/records.ts";
import type { StoredRecord, TakeField } from "../core/model/records.ts";
import type { RecordSource } from "./record_iterator.ts";

/** Whole batches of one read from disk, those of aborted transactions left out. */
export interface Run {
  readonly bytes: Uint8Array;
  readonly spans: readonly BatchSpan[];
}

export interface RunReading {
  /** A batch may begin before the offset that was asked for. */
  readonly from: Offset;
  readonly codecs: Codecs;
  /** For fields that lie in the run itself; what was unpacked has memory of its own, and gives views. */
  readonly takeField: TakeField;
  /** Whether nobody wants any more records. */
  readonly isOver: () => boolean;
  /** The error for a batch, told with its offset. */
  readonly damaged: (offset: Offset, reason: string, cause: unknown) => Error;
}

/**
 * Batches whose stored records are larger are unpacked off the loop, which the smaller ones hold for a
 * fifth of a millisecond at most; the way to a thread and back costs about half of that
 * (bench/micro/embed.bench.ts).
 */
const UNPACK_NOW_BYTES_MAX = 32 * 1024;

/**
 * RunRecords: the records of a run, one after the other.
 *
 *   next() ... next() null | unpackOffLoop() | next() ... next() null, isAtEnd
 */
export class RunRecords implements RecordSource {
  readonly #run: Run;
  readonly #reading: RunReading;
  /** The batch whose records come after those of #records. */
  #at = 0;
  #records: RecordCursor | null = null;

  constructor(run: Run, reading: RunReading) {
    this.#run = run;
    this.#reading = reading;
  }

  get isAtEnd(): boolean {
    return this.#records === null && this.#at === this.#run.spans.length;
  }

  /** Null: the run is at its end, or at a batch that is to be unpacked off the loop. */
  next(): StoredRecord | null {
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
      throw this.#blamed(error);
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
      throw this.#blamed(error);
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
      const unpacked = codecs.decompressNow(packed.codec, packed.bytes, UNPACKED_BYTES_MAX);
      this.#open(span, unpacked, packed.codec === Codec.none ? takeField : undefined);
      return true;
    }
    return false;
  }

  #open({ start }: BatchSpan, unpacked: Uint8Array, takeField?: TakeField): void {
    this.#records = new RecordCursor(this.#run.bytes, start, unpacked, takeField);
  }

  /** What is wrong inside a batch is told with its offset; the batch is the one before #at. */
  #blamed(error: unknown): unknown {
    if (!(error instanceof RecordsError || error instanceof CompressionError)) return error;
    const { start } = this.#run.spans[this.#at - 1]!;
    return this.#reading.damaged(batch.baseOffsetOf(this.#run.bytes, start), error.message, error);
  }
}

function isLarge({ codec, bytes }: PackedRecords): boolean {
  return codec !== Codec.none && bytes.length > UNPACK_NOW_BYTES_MAX;
}
