import { fileSource } from "../../../cluster/tier/transfer/file_source.ts";
import { partitionError } from "../../../cluster/replication/leader_append.ts";
import { batchesIn, packedRecordsOf } from "../../../core/model/batch_run.ts";
import { CompressionError } from "../../../core/model/compression.ts";
import type { Codecs } from "../../../core/model/compression.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import * as batch from "../../../core/model/record_batch.ts";
import { RecordsError, readRecords } from "../../../core/model/records.ts";
import type { StoredRecord } from "../../../core/model/records.ts";
import type { Clock } from "../../../io/clock.ts";
import { startsLegacy, upgradedRun } from "../../../io/codecs/legacy_upgrade.ts";
import { scans } from "../../../io/scans.ts";
import type { Partition } from "../../../storage/partition/partition.ts";

/** Every share partition may hold one batch at the same time. */
const UNPACKED_BYTES_MAX = 32 * 1024 * 1024;
/** A read from tiered storage downloads an index and some chunks, one for each look. */
const LOOKS_MAX = 16;

/** OriginalRecords: reads the records that go into dead letters. It keeps the batch that it read last. */
export class OriginalRecords {
  readonly #partition: Partition;
  readonly #clock: Clock;
  readonly #codecs: Codecs;
  #first = 0;
  #last = -1;
  #records = new Map<Offset, StoredRecord>();

  constructor(partition: Partition, clock: Clock, codecs: Codecs) {
    this.#partition = partition;
    this.#clock = clock;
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
        if (!(error instanceof CompressionError || error instanceof RecordsError)) throw error;
      }
    }
    return this.#records.get(offset) ?? null;
  }

  async #load(offset: Offset): Promise<void> {
    const codecs = this.#codecs;
    let bytes = await this.#readBatch(offset);
    if (startsLegacy(bytes)) {
      ({ bytes } = await upgradedRun(bytes, { codecs, crc32c: scans().crc32c, unpackedBytesMax: UNPACKED_BYTES_MAX }));
    }
    const [span] = batchesIn(bytes, 0, bytes.length);
    if (span === undefined) return;
    // The letter gets a new CRC, which would vouch for rotted bytes.
    if (scans().crc32c(bytes, span.start + batch.ATTRIBUTES_AT, span.end) !== batch.crcOf(bytes, span.start)) return;
    this.#last = batch.lastOffsetOf(bytes, span.start);
    const packed = packedRecordsOf(bytes, span);
    if (packed === null) return;
    const unpacked = await codecs.decompress(packed.codec, packed.bytes, UNPACKED_BYTES_MAX);
    for (const record of readRecords(bytes, span.start, unpacked)) this.#records.set(record.offset, record);
  }

  async #readBatch(offset: Offset): Promise<Uint8Array> {
    const partition = this.#partition;
    for (let looks = 0; looks < LOOKS_MAX; looks++) {
      const { errorCode, pending, ranges } = partition.planRead(offset, 1, "uncommitted", true);
      if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE || errorCode === ErrorCode.CORRUPT_MESSAGE) return Buffer.of();
      if (errorCode !== ErrorCode.NONE) throw partitionError(partition.topic, partition.index, errorCode);
      if (pending !== undefined) await pending.load();
      else return Buffer.concat(await Promise.all(ranges.map((one) => fileSource(one.file, 0, this.#clock).read(one))));
    }
    throw partitionError(partition.topic, partition.index, ErrorCode.REQUEST_TIMED_OUT);
  }
}
