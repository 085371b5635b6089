import { partitionError } from "../../../cluster/replication/leader_append.ts";
import { packedRecordsOf } from "../../../core/model/batch_run.ts";
import { CompressionError } from "../../../core/model/compression.ts";
import type { Codecs } from "../../../core/model/compression.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import * as batch from "../../../core/model/record_batch.ts";
import { RecordsError, readRecords } from "../../../core/model/records.ts";
import type { StoredRecord } from "../../../core/model/records.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import { LogCursor } from "../../../storage/read/log_cursor.ts";

/** Every share partition may hold one batch at the same time. */
const UNPACKED_BYTES_MAX = 32 * 1024 * 1024;

/** OriginalRecords: reads the records that go into dead letters. It keeps the batch that it read last. */
export class OriginalRecords {
  readonly #partition: Partition;
  readonly #codecs: Codecs;
  #first = 0;
  #last = -1;
  #records = new Map<Offset, StoredRecord>();

  constructor(partition: Partition, codecs: Codecs) {
    this.#partition = partition;
    this.#codecs = codecs;
  }

  /** Null: the record is gone or corrupt. Rejects with KafkaError if a later read may succeed. */
  async at(offset: Offset): Promise<StoredRecord | null> {
    if (offset < this.#first || offset > this.#last) {
      const { highWatermark, index, log, topic } = this.#partition;
      // A new leader's high watermark can be below records that its predecessor has delivered.
      const isAhead = offset >= highWatermark && offset < log.logEndOffset;
      if (isAhead) throw partitionError(topic, index, ErrorCode.OFFSET_NOT_AVAILABLE);
      [this.#first, this.#last, this.#records] = [offset, offset, new Map()];
      try {
        await this.#load(offset);
      } catch (error) {
        const isCorrupt = error instanceof KafkaError && error.errorCode === ErrorCode.CORRUPT_MESSAGE;
        if (!(isCorrupt || error instanceof CompressionError || error instanceof RecordsError)) throw error;
      }
    }
    return this.#records.get(offset) ?? null;
  }

  async #load(offset: Offset): Promise<void> {
    const codecs = this.#codecs;
    const cursor = new LogCursor(this.#partition, offset, "uncommitted", "leader");
    const run = await cursor.read({ codecs, maxBytes: 1, unpackedBytesMax: UNPACKED_BYTES_MAX, onOutOfRange: "end" });
    const span = run?.spans[0];
    if (run === null || span === undefined) return;
    const { bytes } = run;
    this.#last = batch.lastOffsetOf(bytes, span.start);
    const packed = packedRecordsOf(bytes, span);
    if (packed === null) return;
    const unpacked = await codecs.decompress(packed.codec, packed.bytes, UNPACKED_BYTES_MAX);
    for (const record of readRecords(bytes, span.start, unpacked)) this.#records.set(record.offset, record);
  }
}
