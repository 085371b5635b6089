/** Takes erased records out of a batch. The others keep their bytes, so the checksums in a key index stay valid. */
import { VarintCursor, sizeOfVarint, writeVarint } from "../../core/base/varint.ts";
import { writeInt32, writeInt64 } from "../../core/base/int64.ts";
import type { TimestampMs } from "../../core/model/offsets.ts";
import * as batch from "../../core/model/record_batch.ts";
import { RecordCursor, RecordsError, encodeRecords } from "../../core/model/records.ts";
import type { Crc32c } from "../../core/model/records.ts";
import { latin1Of } from "../../io/text_bytes.ts";
import { noteOf, purgedRecord } from "../erasure/erasure_record.ts";
import type { Erasures } from "../erasure/erasures.ts";
import { finish } from "./clean_batch.ts";
import { RecordWalk } from "./clean_record.ts";

/** The attributes and both deltas of a batch's first record. */
const FIRST_PREFIX_BYTES = 3;
const ONE_RECORD = new Uint8Array(batch.BATCH_HEADER_BYTES);
writeInt32(ONE_RECORD, batch.RECORDS_COUNT_AT, 1);

/** What is left of a batch's records. */
export interface SiftedRecords {
  /** Before compression. */
  readonly region: Uint8Array;
  readonly count: number;
  readonly maxTimestampDelta: number;
  /** From each of these offsets on, the records have moved by so many bytes. */
  readonly shifts: readonly (readonly [offset: number, bytes: number])[];
}

export class RecordSieve {
  readonly #erasures: Erasures;
  readonly #noteOffsets: ReadonlySet<number>;
  readonly #walk = new RecordWalk();

  constructor(erasures: Erasures) {
    this.#erasures = erasures;
    this.#noteOffsets = new Set(erasures.notes.map(({ offset }) => offset));
  }

  /** Null if the batch at `start`, which has data, stays as it is. Throws RecordsError. */
  sift(bytes: Uint8Array, start: number, unpacked: Uint8Array): SiftedRecords | null {
    const walk = this.#walk;
    const baseOffset = batch.baseOffsetOf(bytes, start);
    const pieces: Uint8Array[] = [];
    const shifts: [number, number][] = [];
    let count = 0;
    let keptFrom = 0;
    let shift = 0;
    let maxTimestampDelta = -Infinity;
    for (walk.begin(unpacked, batch.recordsCountOf(bytes, start)); walk.next();) {
      const offset = baseOffset + walk.offsetDelta;
      const replacement = this.#replacementAt(offset);
      if (replacement?.length !== 0) {
        count++;
        maxTimestampDelta = Math.max(maxTimestampDelta, walk.timestampDelta);
      }
      if (replacement === null) continue;
      pieces.push(unpacked.subarray(keptFrom, walk.start), replacement);
      keptFrom = walk.end;
      shifts.push([offset + 1, (shift += replacement.length - (walk.end - walk.start))]);
    }
    if (walk.isDamaged) throw new RecordsError("a record is malformed");
    if (pieces.length === 0) return null;
    return { region: Buffer.concat([...pieces, unpacked.subarray(keptFrom)]), count, maxTimestampDelta, shifts };
  }

  /** Null if the record stays, and empty if it goes. */
  #replacementAt(offset: number): Uint8Array | null {
    const { bytes, end, hasKey, isErasure, keyEnd, keyStart, start } = this.#walk;
    if (!hasKey) return null;
    const note = isErasure ? noteOf(new RecordCursor(ONE_RECORD, 0, bytes.subarray(start, end)).next()!, offset) : null;
    if (note === null || !("key" in note)) {
      return this.#erasures.hides(latin1Of(bytes, keyStart, keyEnd), offset) ? new Uint8Array(0) : null;
    }
    // An erasure that was aborted, or is another topic's, has the key too.
    if (!this.#noteOffsets.has(offset) && !this.#erasures.hides(note.key, offset)) return null;
    const prefix = bytes.subarray(afterVarint(bytes, start), afterVarint(bytes, this.#walk.tailStart));
    const encoded = encodeRecords([purgedRecord(note)], 0 as TimestampMs).bytes;
    const fields = encoded.subarray(afterVarint(encoded, 0) + FIRST_PREFIX_BYTES);
    const length = new Uint8Array(sizeOfVarint(prefix.length + fields.length));
    writeVarint(length, 0, prefix.length + fields.length);
    return Buffer.concat([length, prefix, fields]);
  }
}

/** The batch at `start` with `packed` for its records. Its offsets and sequence numbers stay, so it leaves no gap. */
export function siftedBatch(
  bytes: Uint8Array,
  start: number,
  { count, maxTimestampDelta }: SiftedRecords,
  packed: Uint8Array,
  crc32c: Crc32c,
): Uint8Array {
  const sifted = Buffer.concat([bytes.subarray(start, start + batch.BATCH_HEADER_BYTES), packed]);
  if ((batch.attributesOf(bytes, start) & batch.TIMESTAMP_TYPE_BIT) === 0) {
    const maxTimestamp = batch.baseTimestampOf(bytes, start) + maxTimestampDelta;
    if (Number.isSafeInteger(maxTimestamp)) writeInt64(sifted, batch.MAX_TIMESTAMP_AT, maxTimestamp);
  }
  writeInt32(sifted, batch.RECORDS_COUNT_AT, count);
  return finish(sifted, crc32c);
}

function afterVarint(bytes: Uint8Array, at: number): number {
  const cursor = new VarintCursor(bytes, at, bytes.length);
  cursor.readVarint();
  return cursor.at;
}
