import { UNPACKED_BYTES_MAX, packedRecordsOf } from "../../core/model/batch_run.ts";
import type { BatchSpan } from "../../core/model/batch_run.ts";
import { Codec } from "../../core/model/compression.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { RecordCursor } from "../../core/model/records.ts";
import type { StoredRecord } from "../../core/model/records.ts";
import { isErasureRecord } from "../../storage/erasure/erasure_record.ts";
import { recordOf } from "./single_record.ts";

const NO_BYTES = new Uint8Array(0);

/** Visits the keyed records of a batch without allocating their fields. Throws CompressionError and RecordsError. */
export class KeyCursor {
  /** The batch's records, decompressed. All positions refer to it. */
  readonly region: Uint8Array;
  readonly isCompressed: boolean;
  keyStart = 0;
  keyEnd = 0;
  recordStart = 0;
  readonly #records: RecordCursor | null;

  constructor(bytes: Uint8Array, span: BatchSpan, codecs: Codecs) {
    const packed = packedRecordsOf(bytes, span);
    this.isCompressed = packed !== null && packed.codec !== Codec.none;
    this.region = packed === null ? NO_BYTES : codecs.decompressNow(packed.codec, packed.bytes, UNPACKED_BYTES_MAX);
    this.#records = packed === null ? null : new RecordCursor(bytes, span.start, this.region, this.#noteField);
  }

  get recordEnd(): number {
    return this.#records!.position;
  }

  /** The record's fields tell only whether they are null. A purged erasure is the only one without a key. */
  next(): StoredRecord | null {
    const records = this.#records;
    if (records === null) return null;
    for (;;) {
      this.keyStart = -1;
      this.recordStart = records.position;
      const record = records.next();
      if (record?.key !== null) return record;
      this.keyStart = this.keyEnd = 0;
      if (isErasureRecord(record)) return record;
    }
  }

  /** The current record with its fields. */
  whole(record: StoredRecord): StoredRecord {
    return recordOf(this.region.subarray(this.recordStart, this.recordEnd), record);
  }

  /** The key is a record's first field. */
  readonly #noteField = (_: Uint8Array, start: number, end: number): Uint8Array => {
    if (this.keyStart < 0) {
      this.keyStart = start;
      this.keyEnd = end;
    }
    return NO_BYTES;
  };
}
