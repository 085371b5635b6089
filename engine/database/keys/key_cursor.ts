import { UNPACKED_BYTES_MAX, packedRecordsOf } from "../../core/model/batch_run.ts";
import type { BatchSpan } from "../../core/model/batch_run.ts";
import { Codec } from "../../core/model/compression.ts";
import type { Codecs } from "../../core/model/compression.ts";
import * as batch from "../../core/model/record_batch.ts";
import { RecordsError } from "../../core/model/records.ts";
import type { StoredRecord } from "../../core/model/records.ts";
import { RecordWalk } from "../../storage/cleaner/clean_record.ts";
import { COMPANION_HEADER } from "../../storage/erasure/companions.ts";
import { recordOf } from "./single_record.ts";

const NO_BYTES = new Uint8Array(0);

/**
 * Visits the keyed records of a batch, and its purged erasures, without allocating anything for them. Throws
 * CompressionError and RecordsError.
 */
export class KeyCursor {
  /** Where the current record's parts are. A purged erasure has no key. */
  readonly record = new RecordWalk();
  /** The batch's records, decompressed. All positions refer to it. */
  readonly region: Uint8Array;
  readonly isCompressed: boolean;
  readonly #baseOffset: number;
  readonly #baseTimestamp: number;
  readonly #hasLogAppendTime: boolean;

  constructor(bytes: Uint8Array, span: BatchSpan, codecs: Codecs) {
    const packed = packedRecordsOf(bytes, span);
    const { start } = span;
    this.isCompressed = packed !== null && packed.codec !== Codec.none;
    this.region = packed === null ? NO_BYTES : codecs.decompressNow(packed.codec, packed.bytes, UNPACKED_BYTES_MAX);
    this.#baseOffset = batch.baseOffsetOf(bytes, start);
    this.#hasLogAppendTime = (batch.attributesOf(bytes, start) & batch.TIMESTAMP_TYPE_BIT) !== 0;
    this.#baseTimestamp = (this.#hasLogAppendTime ? batch.maxTimestampOf : batch.baseTimestampOf)(bytes, start);
    this.record.begin(this.region, packed === null ? 0 : batch.recordsCountOf(bytes, start));
  }

  get offset(): number {
    return this.#baseOffset + this.record.offsetDelta;
  }

  get timestamp(): number {
    return this.#baseTimestamp + (this.#hasLogAppendTime ? 0 : this.record.timestampDelta);
  }

  get isInternal(): boolean {
    return this.record.isErasure || this.record.hasFirstHeader(COMPANION_HEADER);
  }

  next(): boolean {
    const { record } = this;
    while (record.next()) if (record.hasKey || record.isErasure) return true;
    if (record.isDamaged) throw new RecordsError("a record of the batch is malformed");
    return false;
  }

  /** The current record with its fields. */
  whole(): StoredRecord {
    return recordOf(this.region.subarray(this.record.start, this.record.end), this);
  }
}
