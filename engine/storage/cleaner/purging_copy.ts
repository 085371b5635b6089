import { writeInt32, writeInt64 } from "../../core/base/int64.ts";
import { Codec } from "../../core/model/compression.ts";
import * as batch from "../../core/model/record_batch.ts";
import { RecordsError } from "../../core/model/records.ts";
import { scans } from "../../io/scans.ts";
import type { Erasures } from "../erasure/erasures.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import { emptiedBatch, finish } from "./clean_batch.ts";
import type { CleanedOutput } from "./clean_output.ts";
import type { CleaningPace } from "./clean_pace.ts";
import { BatchTooLarge, CleanReader } from "./clean_reader.ts";
import type { StoredBatches } from "./clean_reader.ts";
import { RecordSieve, siftedBatch } from "./purge_records.ts";
import type { SiftedRecords } from "./purge_records.ts";
import { RecordMoves } from "./record_moves.ts";
import { REWRITE_BUFFER_BYTES } from "./rewrite_segment.ts";

const PACK_NOW_BYTES_MAX = 32 << 10;
const NO_RECORDS: SiftedRecords = { region: new Uint8Array(0), count: 0, maxTimestampDelta: 0, shifts: [] };

export type BatchOutput = Pick<CleanedOutput, "add" | "flushAt" | "sizeBytes">;

export interface CopyTask<Segment> {
  readonly environment: LogEnvironment;
  readonly pace: CleaningPace;
  readonly erasures: Erasures;
  /** Successive empty batches become one. Replicas must agree on where batches end, so only a single node may. */
  readonly joinsEmptyBatches: boolean;
  /** The batches below this offset lose all their records. */
  readonly deletedBelow: number;
  /** Throws if the copy must end. */
  readonly guard: (segment: Segment) => void;
}

/** Copies batches without their erased records. Each keeps its range of offsets. */
export class PurgingCopy<Segment extends StoredBatches> {
  readonly moves = new RecordMoves();
  sizeBytes = 0;
  isChanged = false;
  readonly #task: CopyTask<Segment>;
  readonly #reader: CleanReader<Segment>;
  readonly #sieve: RecordSieve;
  /** It is not in the output yet, because the next batch may extend it. */
  #empty: Uint8Array | null = null;

  constructor(task: CopyTask<Segment>) {
    const { environment, erasures, guard, pace } = task;
    this.#task = task;
    this.#reader = new CleanReader({ ...environment, native: scans(), pace, chunkBytes: REWRITE_BUFFER_BYTES, guard });
    this.#sieve = new RecordSieve(erasures);
  }

  async add(segment: Segment, output: BatchOutput): Promise<void> {
    const reader = this.#reader;
    const { pace } = this.#task;
    for (reader.begin(segment, 0); await reader.fill(); await output.flushAt(pace)) {
      while (reader.next()) {
        try {
          const unpacked = reader.isControl ? null : reader.unpacked();
          const copying = this.#copy(unpacked instanceof Promise ? await unpacked : unpacked, output);
          if (copying !== undefined) await copying;
        } catch (error) {
          if (error instanceof RecordsError) throw reader.damaged(error.message);
          if (!(error instanceof BatchTooLarge)) throw error;
          await reader.split();
        }
        if (pace.isOver) await pace.rest();
      }
    }
  }

  end(offset: number, output: BatchOutput): void {
    this.#addEmpty(output);
    this.moves.set(offset, 0);
    this.sizeBytes = output.sizeBytes;
  }

  #copy(unpacked: Uint8Array | null, output: BatchOutput): Promise<void> | undefined {
    const reader = this.#reader;
    const { environment, pace } = this.#task;
    const { crc32c } = scans();
    const { bytes, sizeBytes, start } = reader;
    const isDeleted = unpacked !== null && unpacked.length > 0 && reader.lastOffset < this.#task.deletedBelow;
    const sifted = isDeleted ? NO_RECORDS : unpacked && this.#sieve.sift(bytes, start, unpacked);
    this.isChanged ||= sifted !== null;
    if (sifted?.count === 0) return void this.#takeEmpty(emptiedBatch(bytes, start, crc32c), output);
    if (sifted === null && batch.recordsCountOf(bytes, start) === 0) {
      return void this.#takeEmpty(Uint8Array.from(bytes.subarray(start, start + sizeBytes)), output);
    }
    this.#addEmpty(output);
    const shift = output.sizeBytes - reader.position;
    this.moves.set(reader.baseOffset, shift);
    if (sifted === null) return void addBatch(output, bytes.subarray(start, start + sizeBytes));
    for (const [offset, more] of sifted.shifts) this.moves.set(offset, shift + more);
    const codec = (reader.attributes & batch.CODEC_MASK) as Codec;
    const add = (packed: Uint8Array): void => addBatch(output, siftedBatch(bytes, start, sifted, packed, crc32c));
    if (codec !== Codec.none && sifted.region.length > PACK_NOW_BYTES_MAX) {
      return pace.during(environment.codecs.compress(codec, sifted.region)).then(add);
    }
    return void add(environment.codecs.compressNow(codec, sifted.region));
  }

  #takeEmpty(next: Uint8Array, output: BatchOutput): void {
    const last = this.#empty;
    if (last === null || !this.#task.joinsEmptyBatches || !canJoin(last, next)) {
      this.#addEmpty(output);
      this.#empty = next;
      return;
    }
    writeInt32(last, batch.LAST_OFFSET_DELTA_AT, batch.lastOffsetOf(next, 0) - batch.baseOffsetOf(last, 0));
    writeInt64(last, batch.MAX_TIMESTAMP_AT, Math.max(batch.maxTimestampOf(last, 0), batch.maxTimestampOf(next, 0)));
  }

  #addEmpty(output: BatchOutput): void {
    if (this.#empty !== null) addBatch(output, finish(this.#empty, scans().crc32c));
    this.#empty = null;
  }
}

/** A batch with a producer holds its sequence numbers. */
function canJoin(last: Uint8Array, next: Uint8Array): boolean {
  return (
    [last, next].every((each) => batch.producerIdOf(each, 0) === batch.NO_PRODUCER_ID) &&
    batch.attributesOf(last, 0) === batch.attributesOf(next, 0) &&
    batch.leaderEpochOf(last, 0) === batch.leaderEpochOf(next, 0) &&
    batch.nextOffsetOf(last, 0) === batch.baseOffsetOf(next, 0)
  );
}

function addBatch(output: BatchOutput, bytes: Uint8Array): void {
  output.add(bytes, 0, bytes.length, batch.lastOffsetOf(bytes, 0), batch.maxTimestampOf(bytes, 0));
}
