import { AbortedProducers } from "../../core/model/aborted_producers.ts";
import { UNPACKED_BYTES_MAX, batchesIn } from "../../core/model/batch_run.ts";
import type { BatchSpan } from "../../core/model/batch_run.ts";
import { CompressionError } from "../../core/model/compression.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import * as batch from "../../core/model/record_batch.ts";
import { RecordsError } from "../../core/model/records.ts";
import { startsLegacy, upgradedRun } from "../../io/codecs/legacy_upgrade.ts";
import type { UpgradeTools } from "../../io/codecs/legacy_upgrade.ts";
import { FILE_CLOSED } from "../../io/disk.ts";
import { scans } from "../../io/scans.ts";
import { BatchVerifier } from "../log/verify_batches.ts";
import { LOOKS_MAX, PendingRead } from "../segment/pending_read.ts";
import type { FileRange } from "../segment/read_plan.ts";
import { copyRanges } from "./copy_ranges.ts";
import { NO_RANGES } from "./log_source.ts";
import type { Isolation, LogSource, RecordsPlan } from "./log_source.ts";
import { unverifiedFrom, verifyAgain, verifyAhead, verifyCached, verifyUpTo } from "./verify_range.ts";

/** Whether the reader is refused on a follower. */
export type Role = "leader" | "replica";

export interface CopyOptions {
  /** The first batch may exceed it. */
  readonly maxBytes: number;
  /**
   * Default "fail". "end" is as if there were no more records. "skip" goes on at the log start if that has passed the
   * cursor, and "restart" in any case.
   */
  readonly onOutOfRange?: "fail" | "end" | "skip" | "restart";
  /** Memory for so many bytes. Default: a new array. */
  readonly allocate?: ((byteCount: number) => Uint8Array) | undefined;
  /** Wraps each wait for storage. */
  readonly during?: (wait: Promise<void>) => Promise<void>;
}

export interface RunOptions extends CopyOptions, Partial<Omit<UpgradeTools, "crc32c">> {
  readonly codecs: Codecs;
  /** No batch that starts at or beyond it. */
  readonly end?: Offset | null;
}

/** Verified batches of format 2. */
export interface BatchRun {
  readonly bytes: Uint8Array;
  /** In isolation "committed", without markers and aborted batches. There may be none. */
  readonly spans: readonly BatchSpan[];
  /** The offset after the run. */
  readonly next: Offset;
  /** Where `bytes` came from, in order. Empty if they were converted from an older format. */
  readonly ranges: readonly FileRange[];
}

/** What one wait of a reader verifies. It may send that much before the rest of a long range is ready. */
const LOAD_BYTES_MAX = 2 * 1024 * 1024;

/**
 * LogCursor: reads a log from an offset on. It never waits for the disk on the event loop, and `plan` and `read` give
 * out no batch that came from the disk unverified.
 *
 *   source.planRead -> ranges -+-> plan: verified in the page cache, for sendfile
 *                              `-> read: copied, verified and converted to format 2
 *
 * Whatever is not at hand (a cold page, a closed segment, a download) is a PendingRead. `plan` returns it, so that a
 * request keeps its own timeout. `read` waits for it, and plans again if the files were replaced meanwhile.
 *
 * Errors: DiskFault. Others are codes in a plan, and KafkaError from `read`.
 */
export class LogCursor<Plan extends RecordsPlan = RecordsPlan> {
  /** `read` moves it. */
  offset: Offset;
  readonly #source: LogSource<Plan>;
  readonly #isolation: Isolation;
  readonly #role: Role;

  constructor(source: LogSource<Plan>, offset: Offset, isolation: Isolation, role: Role) {
    this.#source = source;
    this.offset = offset;
    this.#isolation = isolation;
    this.#role = role;
  }

  /** The ranges to send now. With `pending`, they are fewer than there will be. */
  plan(maxBytes: number, minOneBatch: boolean, nowMs: number): Plan {
    return this.verified(this.locate(maxBytes, minOneBatch), nowMs);
  }

  /** The first half of `plan`, for a caller that only counts, or that paces the disk reads itself. */
  locate(maxBytes: number, minOneBatch: boolean): Plan {
    const source = this.#source;
    if (this.#role === "replica" || !source.isFollowing) {
      return source.planRead(this.offset, maxBytes, this.#isolation, minOneBatch);
    }
    return { ...source.planRead(this.offset, 0, this.#isolation, false), errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER };
  }

  /** The second half: shortens a plan of this turn before its first batch that is not verified. */
  verified(plan: Plan, nowMs: number): Plan {
    const { ranges } = plan;
    for (let index = 0; index < ranges.length; index++) {
      const range = ranges[index]!;
      const end = range.position + range.length;
      range.file.verified.advanceTo(nowMs);
      if (range.position < range.file.verified.unwatchedBelow) verifyAgain(range);
      let verifiedEnd = unverifiedFrom(range).position;
      if (verifiedEnd < end) verifiedEnd = verifyCached(range);
      verifyAhead(range, verifiedEnd);
      if (verifiedEnd < end) return this.#shorten(plan, index, verifiedEnd);
      range.loaded?.share();
    }
    return plan;
  }

  #shorten(plan: Plan, index: number, position: number): Plan {
    const range = plan.ranges[index]!;
    const ranges = plan.ranges.slice(0, index);
    if (position > range.position) ranges.push({ ...range, length: position - range.position, loaded: null });
    const shortened = { ...plan, ranges, byteCount: ranges.reduce((sum, { length }) => sum + length, 0) };
    if (range.file.verified.damagedAt !== position) {
      const end = Math.min(range.position + range.length, position + LOAD_BYTES_MAX);
      return { ...shortened, pending: PendingRead.onDisk(async () => void (await verifyUpTo(range, end))) };
    }
    const errorCode = this.#source.reportDamage(unverifiedFrom(range).nextOffset, this.#isolation);
    return shortened.byteCount > 0 ? shortened : { ...shortened, errorCode };
  }

  /** The next batches, or null if there are none yet. A bad batch ends a run, and fails the read that starts there. */
  async read(options: RunOptions): Promise<BatchRun | null> {
    const stored = await this.copy(options);
    if (stored === null) return null;
    if (!startsLegacy(stored.bytes)) return this.#take(stored.bytes, stored.plan, options.end ?? Infinity);
    const bytes = await this.#upgraded(stored.bytes, options);
    return this.#take(bytes, { ...stored.plan, ranges: NO_RANGES }, options.end ?? Infinity);
  }

  /** The next bytes as they are stored, for a caller that verifies them. The last batch may be cut. */
  async copy(options: CopyOptions): Promise<{ readonly bytes: Uint8Array; readonly plan: Plan } | null> {
    for (let looks = 0; looks < LOOKS_MAX; looks++) {
      const plan = this.locate(options.maxBytes, true);
      const { byteCount, errorCode, pending, ranges } = plan;
      if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE && options.onOutOfRange === "end") return null;
      if (errorCode !== ErrorCode.NONE) this.#skipOrFail(errorCode, options.onOutOfRange);
      else if (pending === undefined && byteCount === 0) return null;
      try {
        if (pending !== undefined) await (options.during?.(pending.loadOrFail()) ?? pending.loadOrFail());
        if (byteCount === 0) continue;
        const bytes = copyRanges(ranges, options.allocate?.(byteCount) ?? new Uint8Array(byteCount));
        return { bytes: bytes instanceof Promise ? await bytes : bytes, plan };
      } catch (error) {
        if (!(error instanceof DiskFault && this.#wasReplaced(error))) throw error;
      }
    }
    throw this.#refused(ErrorCode.REQUEST_TIMED_OUT, "its pages leave the page cache as fast as they are read");
  }

  /** By retention, compaction, truncation or the deletion of the topic. The next plan says which. */
  #wasReplaced({ systemCode }: DiskFault): boolean {
    return systemCode === FILE_CLOSED || this.#source.isGone || this.#source.log.logStartOffset > this.offset;
  }

  #skipOrFail(errorCode: ErrorCode, onOutOfRange: CopyOptions["onOutOfRange"]): void {
    const { isFollowing, isGone, log } = this.#source;
    if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) {
      const skips = onOutOfRange === "restart" || (onOutOfRange === "skip" && log.logStartOffset > this.offset);
      if (!skips) throw this.#refused(errorCode, `it holds ${log.logStartOffset} to ${log.logEndOffset}`);
      this.offset = log.logStartOffset;
    } else if (isGone) throw this.#refused(errorCode, "the topic was deleted, or its log closed");
    else if (isFollowing && this.#role === "leader") throw this.#refused(errorCode, "another broker leads it");
    else throw this.#refused(errorCode, "the disk failed, or the data there is damaged");
  }

  async #upgraded(stored: Uint8Array, options: RunOptions): Promise<Uint8Array> {
    const tools = { unpackedBytesMax: UNPACKED_BYTES_MAX, ...options, crc32c: scans().crc32c };
    try {
      return (await upgradedRun(stored, tools)).bytes;
    } catch (error) {
      if (!(error instanceof RecordsError || error instanceof CompressionError)) throw error;
      throw damagedBatch(this.#source, this.offset, error.message, error);
    }
  }

  #take(bytes: Uint8Array, { abortedTransactions, ranges }: RecordsPlan, end: number): BatchRun {
    // The plan has confirmed the offset of the first batch.
    const first = bytes.length < batch.BATCH_HEADER_BYTES ? this.offset : batch.baseOffsetOf(bytes, 0);
    const logEnd = { position: Infinity, nextOffset: this.#source.log.logEndOffset };
    const verifier = new BatchVerifier({ position: 0, nextOffset: first }, logEnd);
    verifier.take(bytes, bytes.length);
    const aborted = abortedTransactions === null ? null : new AbortedProducers(abortedTransactions);
    const spans: BatchSpan[] = [];
    let next = this.offset;
    for (const span of batchesIn(bytes, 0, verifier.verified.position)) {
      if (batch.baseOffsetOf(bytes, span.start) >= end) {
        next = end as Offset; // a compaction has taken what was left before it
        break;
      }
      const after = batch.nextOffsetOf(bytes, span.start);
      if (after <= next) continue;
      next = after;
      if (aborted?.covers(bytes, span) !== true) spans.push(span);
    }
    if (next === this.offset) {
      this.#source.reportDamage(next, this.#isolation);
      throw damagedBatch(this.#source, next, verifier.flaw ?? "there is no complete batch there");
    }
    this.offset = next;
    return { bytes, spans, next, ranges };
  }

  #refused(errorCode: ErrorCode, reason: string): KafkaError {
    return new KafkaError(errorCode, `cannot read ${nameOf(this.#source)} at offset ${this.offset}: ${reason}`);
  }
}

export function damagedBatch(source: LogSource, offset: Offset, reason: string, cause?: unknown): KafkaError {
  const text = `the batch at offset ${offset} of ${nameOf(source)} is damaged: ${reason}`;
  return new KafkaError(ErrorCode.CORRUPT_MESSAGE, text, cause);
}

export function nameOf({ index, topic }: LogSource): string {
  return `${topic}-${index}`;
}
