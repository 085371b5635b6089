/**
 * Rewrites segments without their erased records. Every batch keeps its range of offsets, if need be without records,
 * so recovery finds no gap and still takes one for damage.
 */
import { writeInt32, writeInt64 } from "../../core/base/int64.ts";
import { Codec } from "../../core/model/compression.ts";
import * as batch from "../../core/model/record_batch.ts";
import { RecordsError } from "../../core/model/records.ts";
import { runSoon } from "../../io/file_steps.ts";
import { scans } from "../../io/scans.ts";
import type { Erasures } from "../erasure/erasures.ts";
import type { Log } from "../log/log.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";
import type { SealedSegment } from "../segment/sealed_segment.ts";
import { emptiedBatch, finish } from "./clean_batch.ts";
import { groupSegments } from "./clean_groups.ts";
import type { CleanedOutput } from "./clean_output.ts";
import { CleaningAborted } from "./clean_pace.ts";
import type { CleaningPace } from "./clean_pace.ts";
import { BatchTooLarge, CleanReader } from "./clean_reader.ts";
import { RecordSieve, siftedBatch } from "./purge_records.ts";
import { RecordMoves } from "./record_moves.ts";
import { REWRITE_BUFFER_BYTES, copyAborted, rewriteSegments } from "./rewrite_segment.ts";

/** A purge rolls the log, so frequent ones would leave many small segments. */
const SMALL_BYTES = 1 << 20;
const MERGED_BYTES_MAX = 64 << 20;
const PACK_NOW_BYTES_MAX = 32 << 10;

export interface PurgeTask {
  readonly log: Log;
  readonly environment: LogEnvironment;
  readonly pace: CleaningPace;
  readonly erasures: Erasures;
  /** Successive empty batches become one. Replicas must agree on where batches end, so only a single node may. */
  readonly joinsEmptyBatches: boolean;
}

export interface PurgedSegments {
  readonly moves: RecordMoves;
  readonly sizeBytes: number;
}

/** `segment` with the small ones before it, as far as `from`. Like a binary counter, that rewrites a byte seldom. */
export async function withSmallerBefore(
  log: Log,
  environment: LogEnvironment,
  segment: SealedSegment,
  from: number,
): Promise<SealedSegment[]> {
  const { config, sealedSegments } = log;
  const bounds = { ...config, segmentBytes: Math.min(config.segmentBytes, MERGED_BYTES_MAX) };
  let group = [segment];
  if (config.remoteStorageEnable) return group;
  for (const earlier of sealedSegments.slice(0, sealedSegments.indexOf(segment)).reverse()) {
    const bytes = group.reduce((sum, { readableBytes }) => sum + readableBytes, 0);
    if (earlier.baseOffset < from || earlier.readableBytes > Math.max(SMALL_BYTES, bytes)) break;
    for (const each of [earlier, segment]) await runSoon(each.open(environment.disk));
    const sized = [earlier, ...group].map((each) => {
      const { baseOffset, nextOffset, offsetIndexBytes, readableBytes: sizeBytes, timeIndexBytes } = each;
      return { baseOffset, nextOffset, offsetIndexBytes, sizeBytes, timeIndexBytes };
    });
    // Retention waits for a segment's newest record.
    const isRecent = environment.clock.wallMs() - earlier.firstTimestamp() < config.segmentMs;
    if (!isRecent || groupSegments(sized, bounds).length > 1) break;
    group = [earlier, ...group];
  }
  return group;
}

/** Replaces adjacent segments with one. Null if nothing is erased. Rejects with CleaningAborted or KafkaError. */
export async function purgeSegments(task: PurgeTask, group: readonly SealedSegment[]): Promise<PurgedSegments | null> {
  const { log } = task;
  await log.compaction.resumeSwap();
  const copy = new PurgingCopy(task);
  const neededBytes = group.reduce((sum, { readableBytes }) => sum + readableBytes, 0);
  // The erasure must outlive a crash that its records do not. The swap also forgets the files of the last roll.
  await rewriteSegments({ ...task, beforeSwap: () => log.flush() }, group, neededBytes, async (output) => {
    for (const segment of group) await copy.add(segment, output);
    copy.end(group.at(-1)!.nextOffset, output);
    return copy.isChanged;
  });
  return copy.isChanged ? copy : null;
}

class PurgingCopy implements PurgedSegments {
  readonly moves = new RecordMoves();
  sizeBytes = 0;
  isChanged = false;
  readonly #task: PurgeTask;
  readonly #reader: CleanReader;
  readonly #sieve: RecordSieve;
  /** It is not in the output yet, because the next batch may extend it. */
  #empty: Uint8Array | null = null;

  constructor(task: PurgeTask) {
    const { environment, erasures, log, pace } = task;
    const guard = (segment: SealedSegment): void => {
      if (!log.isOpen || !log.sealedSegments.includes(segment)) throw new CleaningAborted("the log has changed");
    };
    this.#task = task;
    this.#reader = new CleanReader({ ...environment, native: scans(), pace, chunkBytes: REWRITE_BUFFER_BYTES, guard });
    this.#sieve = new RecordSieve(erasures);
  }

  async add(segment: SealedSegment, output: CleanedOutput): Promise<void> {
    const [reader, { environment, pace }] = [this.#reader, this.#task];
    await runSoon(segment.open(environment.disk));
    copyAborted(segment, output);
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

  end(offset: number, output: CleanedOutput): void {
    this.#addEmpty(output);
    this.moves.set(offset, 0);
    this.sizeBytes = output.sizeBytes;
  }

  #copy(unpacked: Uint8Array | null, output: CleanedOutput): Promise<void> | undefined {
    const [reader, { environment, pace }, { crc32c }] = [this.#reader, this.#task, scans()];
    const { bytes, sizeBytes, start } = reader;
    const sifted = unpacked && this.#sieve.sift(bytes, start, unpacked);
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

  #takeEmpty(next: Uint8Array, output: CleanedOutput): void {
    const last = this.#empty;
    if (last === null || !this.#task.joinsEmptyBatches || !canJoin(last, next)) {
      this.#addEmpty(output);
      this.#empty = next;
      return;
    }
    writeInt32(last, batch.LAST_OFFSET_DELTA_AT, batch.lastOffsetOf(next, 0) - batch.baseOffsetOf(last, 0));
    writeInt64(last, batch.MAX_TIMESTAMP_AT, Math.max(batch.maxTimestampOf(last, 0), batch.maxTimestampOf(next, 0)));
  }

  #addEmpty(output: CleanedOutput): void {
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

function addBatch(output: CleanedOutput, bytes: Uint8Array): void {
  output.add(bytes, 0, bytes.length, batch.lastOffsetOf(bytes, 0), batch.maxTimestampOf(bytes, 0));
}
