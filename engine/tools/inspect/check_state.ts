import type { BatchScan } from "../../../native/scan.ts";
import * as batch from "../../core/model/record_batch.ts";
import { NO_OFFSET } from "../../core/model/offsets.ts";
import type { LeaderEpoch, Offset } from "../../core/model/offsets.ts";
import type { EpochLine } from "../../storage/log/epoch_checkpoint.ts";
import type { ProducerSnapshotEntry } from "../../storage/producers/producer_snapshot.ts";

/** Sequence numbers are 31-bit and wrap to 0. */
const SEQUENCES = 2 ** 31;

/** No sequence: the log no longer has the batch that would tell it. */
const UNTOLD = -2;

/** What the log itself shows of a producer. */
interface SeenProducer {
  epoch: number;
  /** -1: nothing in this epoch; UNTOLD: what there was is deleted. */
  lastSequence: number;
  lastOffset: number;
  txnFirstOffset: Offset | null;
}

/** An aborted transaction as the batches show it. Null: that lies before the log start, and any is taken. */
export interface SeenAbort {
  readonly producerId: number;
  readonly firstOffset: Offset | null;
  readonly lastOffset: Offset;
  readonly lastStableOffset: Offset | null;
  /** All its records lie there, or it had none. */
  readonly mayLackEntry: boolean;
  /** An offset below this is of a transaction that began in a deleted segment. */
  readonly firstBase: Offset;
  /** In a compacted log, where records may be gone: the transaction began no earlier than this. Otherwise null. */
  readonly earliestOffset: Offset | null;
}

/**
 * What must continue from batch to batch across the segments of one log: offsets, leader epochs,
 * sequences, open transactions. Reports reasons; whoever asks knows the file.
 */
export class LogContinuity {
  #expected: Offset | null = null;
  /** Where the log begins by now; -1: nothing was read yet. */
  #firstBase = NO_OFFSET;
  #segmentBase = NO_OFFSET;
  /** Where the segment's first batch starts, if that is behind its base and nothing confirms it yet. */
  #lateStart: number | null = null;
  #epochs: readonly EpochLine[] | null;
  readonly #mayHaveGaps: boolean;
  readonly #mayBePurged: boolean;
  #logStart: Offset;
  readonly #producers = new Map<number, SeenProducer>();
  /** By producer id: the offset after its last marker. */
  readonly #afterMarker = new Map<number, Offset>();
  #lastEpoch = -1;
  /** If only the offset of the batch before was damaged, the next one starts here. */
  #otherExpected: number | null = null;
  /** Epoch lines that no batch has begun yet, by index. */
  #nextLine = 0;

  constructor(options: {
    readonly epochs: readonly EpochLine[] | null;
    readonly mayHaveGaps: boolean;
    readonly mayBePurged?: boolean;
    readonly logStart: Offset;
  }) {
    this.#epochs = options.epochs;
    this.#mayHaveGaps = options.mayHaveGaps;
    this.#mayBePurged = options.mayBePurged === true;
    this.#logStart = options.logStart;
  }

  /** The next offset, when there are no gaps; null when that is not known. */
  get expected(): Offset | null {
    return this.#expected;
  }

  /** Some batch so far was of a producer with an id. */
  get hasProducers(): boolean {
    return this.#producers.size > 0;
  }

  /** A segment begins: so must its first batch, unless batches may be missing. */
  begin(base: Offset): void {
    if (this.#firstBase < 0) this.#firstBase = base;
    this.#segmentBase = base;
    this.#lateStart = null;
    this.#expected = base;
    this.#otherExpected = null;
  }

  /**
   * A segment's first batch may start late, up to the log start: a repair cannot copy what lies below. Its
   * offset is damaged, though, unless the batch or segment that starts at `following` continues it.
   */
  firstOffsetReason(following: number | null): string | null {
    const start = this.#lateStart;
    this.#lateStart = null;
    if (start === null || this.#expected === null || following === this.#expected) return null;
    return `batch starts at offset ${start}, ${this.#segmentBase} was expected`;
  }

  /** What is wrong with the offsets of a batch, given those before; null when they continue. */
  offsetReason(scan: BatchScan): string | null {
    const { baseOffset, lastOffsetDelta, recordsCount } = scan;
    const expected = this.#expected;
    const next = (baseOffset + lastOffsetDelta + 1) as Offset;
    // A database replaces the deleted front of its first segment with one empty batch.
    if (recordsCount === 0 && baseOffset === this.#firstBase) this.#firstBase = next;
    // `millrace recover --accept-loss` fills lost offsets with empty batches.
    const isDense = recordsCount === lastOffsetDelta + 1 || recordsCount === 0;
    if (expected === null || baseOffset === expected || baseOffset === this.#otherExpected) {
      this.#otherExpected = null;
      this.#expected = next;
      if (isDense || this.#mayHaveGaps || this.#mayBePurged) return null;
      return `${recordsCount} records for ${lastOffsetDelta + 1} offsets in a log that was never compacted`;
    }
    if (baseOffset > expected && this.#mayHaveGaps) {
      this.#expected = next;
      return null;
    }
    this.#otherExpected = expected + lastOffsetDelta + 1;
    if (baseOffset > expected && Number.isSafeInteger(next)) this.#expected = next;
    else this.#expected = this.#otherExpected as Offset;
    if (expected === this.#segmentBase && baseOffset > expected && baseOffset <= this.#logStart) {
      this.#lateStart = baseOffset;
      return null;
    }
    return `batch starts at offset ${baseOffset}, ${expected} was expected`;
  }

  /** After a stretch of damage any offset from here on may follow, and it may have ended any transaction. */
  skipDamage(): void {
    if (this.#mayHaveGaps) this.#producers.clear();
    this.#expected = null;
    this.#otherExpected = null;
  }

  /** The epoch checkpoint as it is by now: the log is in use, and went on. */
  renewEpochs(epochs: readonly EpochLine[]): void {
    this.#epochs = epochs;
    const start = epochs[0]?.startOffset;
    if (start !== undefined && start > this.#logStart) this.#logStart = start;
  }

  epochReason(scan: BatchScan): string | null {
    const { leaderEpoch, baseOffset } = scan;
    const before = this.#lastEpoch;
    if (leaderEpoch > before) this.#lastEpoch = leaderEpoch;
    if (baseOffset + scan.lastOffsetDelta < this.#logStart) return null; // its line is gone already
    const known = this.#epochs === null ? null : this.#epochAt(Math.max(baseOffset, this.#logStart));
    if (leaderEpoch < 0 && known === NO_LINE) return null; // from before there were epochs
    if (known !== null && known !== leaderEpoch) {
      return known === NO_LINE
        ? `leader epoch ${leaderEpoch} of offset ${baseOffset} is in no line of the epoch checkpoint`
        : `leader epoch is ${leaderEpoch}, the epoch checkpoint says ${known} for offset ${baseOffset}`;
    }
    return leaderEpoch < before ? `leader epoch goes back from ${before} to ${leaderEpoch}` : null;
  }

  /** Whether the batch is of a later epoch than every line of the checkpoint. */
  isNewEpoch({ leaderEpoch }: BatchScan): boolean {
    return this.#epochs !== null && leaderEpoch > (this.#epochs.at(-1)?.epoch ?? -1);
  }

  /** Lines of the epoch checkpoint that start inside a batch or, passed over, at no batch at all. */
  *misplacedLines(scan: BatchScan): Generator<EpochLine, void, undefined> {
    const lines = this.#epochs ?? [];
    const last = scan.baseOffset + scan.lastOffsetDelta;
    for (; this.#nextLine < lines.length; this.#nextLine++) {
      const line = lines[this.#nextLine]!;
      if (line.startOffset > last) return;
      const begins = line.startOffset === scan.baseOffset || line.startOffset <= this.#logStart;
      if (!begins && !this.#mayHaveGaps) yield line;
    }
  }

  /** Takes a data batch down; what is odd about its sequence, or null. */
  sequenceReason(scan: BatchScan): string | null {
    if (scan.producerId < 0) return null;
    const first = scan.baseSequence;
    const isTxn = (scan.attributes & batch.TRANSACTIONAL_BIT) !== 0;
    // A coordinator's own batches, such as offsets of a transaction, have no sequence.
    const hasSequence = first >= 0;
    if (scan.producerEpoch < 0 || !hasSequence && !isTxn) return "a producer id without epoch or sequence";
    const seen = this.#producers.get(scan.producerId);
    const lastSequence = hasSequence ? (first + scan.lastOffsetDelta) % SEQUENCES : batch.NO_SEQUENCE;
    const txnFirst = seen?.txnFirstOffset ?? null;
    const opensTxn = isTxn && txnFirst === null && (scan.recordsCount > 0 || !this.#mayHaveGaps);
    this.#producers.set(scan.producerId, {
      epoch: scan.producerEpoch,
      lastSequence,
      lastOffset: scan.baseOffset + scan.lastOffsetDelta,
      txnFirstOffset: opensTxn ? (scan.baseOffset as Offset) : txnFirst,
    });
    if (seen === undefined || this.#mayHaveGaps) return null;
    if (scan.producerEpoch < seen.epoch) return `producer epoch goes back to ${scan.producerEpoch}`;
    if (!hasSequence) return null;
    if (seen.lastSequence === UNTOLD && scan.producerEpoch === seen.epoch) return null;
    if (scan.producerEpoch > seen.epoch || seen.lastSequence < 0) {
      return first === 0 ? null : `sequence starts at ${first} in a new producer epoch`;
    }
    const expected = (seen.lastSequence + 1) % SEQUENCES;
    return first === expected ? null : `sequence ${first} after ${seen.lastSequence}`;
  }

  /** Takes a transaction's end down. Not null: it was aborted, and may have had something to abort. */
  endTransaction(scan: BatchScan, isAbort: boolean): SeenAbort | null {
    const seen = this.#producers.get(scan.producerId);
    const first = seen?.txnFirstOffset ?? null;
    const hadData = first !== null || seen === undefined;
    const isNewEpoch = seen === undefined || scan.producerEpoch !== seen.epoch;
    const isUntold = seen === undefined && this.#firstBase > 0;
    this.#producers.set(scan.producerId, {
      epoch: scan.producerEpoch,
      lastSequence: isUntold ? UNTOLD : isNewEpoch ? -1 : seen.lastSequence,
      lastOffset: isNewEpoch ? -1 : seen.lastOffset,
      txnFirstOffset: null,
    });
    const earliestOffset = this.#mayHaveGaps ? (this.#afterMarker.get(scan.producerId) ?? (0 as Offset)) : null;
    if (this.#mayHaveGaps) this.#afterMarker.set(scan.producerId, (scan.baseOffset + 1) as Offset);
    if (!isAbort || (!hadData && !this.#mayHaveGaps)) return null;
    let stable = scan.baseOffset + 1;
    for (const { txnFirstOffset } of this.#producers.values()) {
      if (txnFirstOffset !== null && txnFirstOffset < stable) stable = txnFirstOffset;
    }
    return {
      producerId: scan.producerId,
      firstOffset: first !== null && this.#mayBeForgotten(first) ? null : first,
      lastOffset: scan.baseOffset as Offset,
      lastStableOffset: this.#mayBeForgotten(stable) ? null : stable as Offset,
      mayLackEntry: first === null || this.#mayBeForgotten(seen!.lastOffset),
      firstBase: this.#firstBase,
      earliestOffset,
    };
  }

  /** What a snapshot entry says against what the log shows so far; null: nothing. */
  snapshotReason(entry: ProducerSnapshotEntry): string | null {
    const seen = this.#producers.get(entry.producerId);
    if (seen === undefined || this.#mayHaveGaps) return null;
    const who = `producer ${entry.producerId}`;
    if (entry.producerEpoch !== seen.epoch) {
      return `${who} has epoch ${entry.producerEpoch}, the log says ${seen.epoch}`;
    }
    const isForgotten = entry.lastSequence < 0 && this.#mayBeForgotten(seen.lastOffset);
    const isTold = seen.lastSequence !== UNTOLD && !isForgotten;
    if (isTold && entry.lastSequence !== seen.lastSequence) {
      return `${who} has last sequence ${entry.lastSequence}, the log says ${seen.lastSequence}`;
    }
    if (isTold && entry.lastSequence >= 0 && entry.lastOffset !== seen.lastOffset) {
      return `${who} has last offset ${entry.lastOffset}, the log says ${seen.lastOffset}`;
    }
    const open = entry.currentTxnFirstOffset;
    const txnFirst = seen.txnFirstOffset;
    // Its first batches may have been deleted with the front of the log.
    if (txnFirst !== null && open >= 0 && open < this.#firstBase) return null;
    if (txnFirst !== null && this.#mayBeForgotten(txnFirst) && open > txnFirst) return null;
    if (open < 0 ? txnFirst !== null : txnFirst !== null && open !== txnFirst) {
      return `${who} has its open transaction at ${open}, the log at ${txnFirst}`;
    }
    return null;
  }

  /** Producers that are read anew, for want of a snapshot, are read from the log start. */
  #mayBeForgotten(offset: number): boolean {
    return offset >= 0 && offset < this.#logStart;
  }

  #epochAt(offset: number): LeaderEpoch | typeof NO_LINE {
    let found: LeaderEpoch | typeof NO_LINE = NO_LINE;
    for (const line of this.#epochs ?? []) {
      if (line.startOffset > offset) break;
      found = line.epoch;
    }
    return found;
  }
}

/** No line of the epoch checkpoint covers an offset. No epoch has this number. */
const NO_LINE = -2;
