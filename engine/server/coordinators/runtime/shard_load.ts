import type { Clock } from "../../../io/clock.ts";
import { Turn } from "../../../io/async/turn.ts";
import { endTransactionMarker } from "../../../storage/segment/control_record.ts";
import { LogCursor, damagedBatch, nameOf } from "../../../storage/read/log_cursor.ts";
import type { Role } from "../../../storage/read/log_cursor.ts";
import type { Isolation } from "../../../storage/read/log_source.ts";
import { UNPACKED_BYTES_MAX, packedRecordsOf } from "../../../core/model/batch_run.ts";
import type { BatchSpan } from "../../../core/model/batch_run.ts";
import { Codec, CompressionError } from "../../../core/model/compression.ts";
import type { Codecs } from "../../../core/model/compression.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import * as batch from "../../../core/model/record_batch.ts";
import { RecordsError, readRecords } from "../../../core/model/records.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import type { StateMachine } from "./state_machine.ts";

export interface LoadParts {
  readonly partition: Partition;
  readonly clock: Clock;
  /** For loads that run at the same time. Absent: the load has its own. */
  readonly turn?: Turn;
  readonly codecs: Codecs;
  /** Asked after every pause: nobody wants the result any more. */
  isCancelled(): boolean;
  /** The load has read all that is committed, and waits for the ISR to commit the rest. */
  onWait?(): void;
}

export interface LoadReport {
  readonly recordCount: number;
  readonly byteCount: number;
}

const READ_BYTES = 1024 * 1024;
/** Records between two looks at the clock: some tens of microseconds. */
const RECORDS_PER_LOOK = 32;
/** Larger ones are unpacked off the loop: see embed/log_reader. */
const UNPACK_NOW_BYTES_MAX = 32 * 1024;

/**
 * Replays a whole partition into a state, in slices, with the loop free in between; `finish` is called in
 * the very turn in which there is nothing left to replay, so that no append slips between.
 *
 * Rejects with a KafkaError (NOT_COORDINATOR when cancelled or the partition went, CORRUPT_MESSAGE for a
 * damaged batch) or a DiskFault; then `finish` was not called.
 */
export function loadState(
  parts: LoadParts,
  state: StateMachine,
  finish: (report: LoadReport) => void,
): Promise<void> {
  return new StateLoad(parts, state).run(finish);
}

export type ReplayTarget = Pick<StateMachine, "replay" | "endTransaction">;

/** Replays what a leader or follower can read now, and resolves to the next offset. Rejects as `loadState` does. */
export function replayReplica(
  parts: LoadParts,
  target: ReplayTarget,
  from: Offset,
  isolation: "uncommitted" | "written",
): Promise<Offset> {
  return new StateLoad(parts, target).replayFrom(from, isolation);
}

class StateLoad {
  readonly #parts: LoadParts;
  readonly #state: ReplayTarget;
  #next: Offset;
  readonly #turn: Turn;
  #recordCount = 0;
  #byteCount = 0;

  constructor(parts: LoadParts, state: ReplayTarget) {
    this.#parts = parts;
    this.#state = state;
    this.#next = parts.partition.log.logStartOffset;
    this.#turn = parts.turn ?? new Turn(parts.clock);
  }

  async run(finish: (report: LoadReport) => void): Promise<void> {
    const { partition } = this.#parts;
    for (;;) {
      this.#checkWanted();
      if (this.#next >= partition.log.logEndOffset) break;
      const { highWatermark } = partition;
      if (this.#next >= highWatermark) await this.#progress();
      else await this.#replayRun("uncommitted", "leader", highWatermark);
    }
    finish({ recordCount: this.#recordCount, byteCount: this.#byteCount });
  }

  async replayFrom(from: Offset, isolation: "uncommitted" | "written"): Promise<Offset> {
    const { partition } = this.#parts;
    const upTo = isolation === "written" ? partition.log.writtenOffset : partition.highWatermark;
    for (this.#next = from; this.#next < upTo;) {
      this.#checkWanted();
      await this.#replayRun(isolation, "replica", upTo);
    }
    return this.#next;
  }

  /** One read from disk. `upTo` is where the log was readable to. */
  async #replayRun(isolation: Isolation, role: Role, upTo: Offset): Promise<void> {
    const { codecs, partition } = this.#parts;
    const cursor = new LogCursor(partition, this.#next, isolation, role);
    const options = { codecs, maxBytes: READ_BYTES, onOutOfRange: "skip", giveWay: () => this.#giveWay() } as const;
    const run = await cursor.read(options).finally(() => this.#checkWanted());
    if (run === null) {
      this.#next = Math.max(upTo, cursor.offset) as Offset; // compaction or deletion left nothing before it
      return;
    }
    for (const span of run.spans) {
      await this.#replayBatch(run.bytes, span);
      this.#next = batch.nextOffsetOf(run.bytes, span.start);
    }
    this.#byteCount += run.bytes.length;
  }

  async #replayBatch(bytes: Uint8Array, span: BatchSpan): Promise<void> {
    const attributes = batch.attributesOf(bytes, span.start);
    if ((attributes & batch.CONTROL_BIT) !== 0) return this.#replayMarker(bytes, span);
    const unpacked = await this.#unpack(bytes, span);
    if (unpacked === null) return;
    const isTransactional = (attributes & batch.TRANSACTIONAL_BIT) !== 0;
    const producer = {
      producerId: isTransactional ? batch.producerIdOf(bytes, span.start) : batch.NO_PRODUCER_ID,
      producerEpoch: isTransactional ? batch.producerEpochOf(bytes, span.start) : batch.NO_PRODUCER_EPOCH,
    };
    try {
      for (const { key, offset, timestamp, value } of readRecords(bytes, span.start, unpacked)) {
        this.#recordCount++;
        if (this.#recordCount % RECORDS_PER_LOOK === 0) await this.#giveWay();
        if (key === null || offset < this.#next) continue;
        this.#state.replay({ key, value }, { offset, timestampMs: timestamp, ...producer });
      }
    } catch (error) {
      if (!(error instanceof RecordsError)) throw error;
      throw this.#damaged(error.message, error);
    }
  }

  #replayMarker(bytes: Uint8Array, span: BatchSpan): void {
    const marker = endTransactionMarker(bytes, span.start, span.end);
    if (marker === null) return;
    const producerId = batch.producerIdOf(bytes, span.start);
    const producerEpoch = batch.producerEpochOf(bytes, span.start);
    this.#state.endTransaction(producerId, producerEpoch, !marker.isAbort);
  }

  /** Null: the batch holds no records. */
  async #unpack(bytes: Uint8Array, span: BatchSpan): Promise<Uint8Array | null> {
    const { codecs } = this.#parts;
    try {
      const packed = packedRecordsOf(bytes, span);
      if (packed === null) return null;
      if (packed.codec === Codec.none) return packed.bytes;
      if (packed.bytes.length <= UNPACK_NOW_BYTES_MAX) {
        return codecs.decompressNow(packed.codec, packed.bytes, UNPACKED_BYTES_MAX);
      }
      return await codecs.decompress(packed.codec, packed.bytes, UNPACKED_BYTES_MAX);
    } catch (error) {
      if (!(error instanceof CompressionError)) throw error;
      throw this.#damaged(error.message, error);
    }
  }

  async #giveWay(): Promise<void> {
    if (!this.#turn.isOver) return;
    await this.#turn.next();
    this.#checkWanted();
  }

  /** Something was appended that is not readable yet. */
  #progress(): Promise<void> {
    this.#parts.onWait?.();
    return new Promise((resolve) => {
      const cancel = this.#parts.partition.wait({
        onProgress: () => {
          cancel();
          resolve();
        },
      });
    });
  }

  #checkWanted(): void {
    const { partition } = this.#parts;
    if (!this.#parts.isCancelled() && !partition.isGone) return;
    throw new KafkaError(ErrorCode.NOT_COORDINATOR, `${nameOf(partition)} is no longer loaded`);
  }

  #damaged(reason: string, cause?: unknown): KafkaError {
    return damagedBatch(this.#parts.partition, this.#next, reason, cause);
  }
}
