import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { NO_TIMESTAMP } from "../../../core/model/offsets.ts";
import type { LeaderEpoch, Offset, TimestampMs } from "../../../core/model/offsets.ts";
import { CONTROL_BIT, MAGIC_AT, stampBatch } from "../../../core/model/record_batch.ts";
import type { ScannedBatch } from "../../../io/batch_scanner.ts";
import { scans } from "../../../io/scans.ts";
import { planAppend, refuseByHeader, refusal } from "../append_plan.ts";
import type { AppendPlan, AppendRefusal, AppendRules } from "../append_plan.ts";
import { Appended } from "../append_result.ts";
import type { AppendRefused, AppendResult, AppendSource } from "../append_result.ts";
import { preparationOf, prepareBatch, prepareNow } from "../batch_preparation.ts";
import type { Prepared } from "../batch_preparation.ts";
import { encodeMarker, endTransactionMarker } from "../../segment/control_record.ts";
import type { EndTransactionMarker, TransactionEnd } from "../../segment/control_record.ts";
import { planCopy } from "../copy_plan.ts";
import { findOriginal } from "../late_retry.ts";
import type { LogEnvironment } from "../../segment/log_environment.ts";
import type { LogParts } from "../log_parts.ts";
import { joined, totalBytes } from "../../segment/pieces.ts";
import { PRODUCER_BYTES } from "../../producers/producer_state.ts";
import type { DuplicateBatch, ProducerBatch, ProducerRefusal } from "../../producers/producer_state.ts";
import { blameEveryRecord } from "../record_blame.ts";
import { rewriteHeader } from "../rewrite_header.ts";
import type { VerificationGuard } from "../../segment/verification.ts";
import type { JointCommit } from "./joint_commit.ts";
import type { LogRoller } from "./log_roller.ts";

/** For batches that are no markers, and markers of which only the bytes are known: the mildest rules. */
const ANY_VERSION = 0;

/** Of all logs of a directory. Requests that have timed out no longer hold their producers back. */
const UNWRITTEN_BYTES_MAX = 512 << 20;

/** More records than the batches of one journal block can hold. */
const JOINT_OFFSETS_MAX = 2 ** 28;

/** Decides whether a log takes a batch, and at which offsets, in the order of the calls. Refusals are values. */
export class LogAppender {
  /** The last batch of the leader was refused for lack of disk space. */
  hasRefusedCopy = false;
  readonly #parts: LogParts;
  readonly #log: LogParts["log"];
  readonly #environment: LogEnvironment;
  readonly #queue: LogParts["queue"];
  readonly #writer: LogParts["writer"];
  readonly #roller: LogRoller;

  constructor(parts: LogParts, { queue, writer }: Pick<LogParts, "queue" | "writer">, roller: LogRoller) {
    this.#parts = parts;
    this.#log = parts.log;
    this.#environment = parts.environment;
    this.#queue = queue;
    this.#writer = writer;
    this.#roller = roller;
  }

  /**
   * Whether the batch must go through `prepareNow` or `prepare` before it is appended, because its records
   * are compressed, or its topic wants another codec. `isOwn`: its header can be trusted.
   */
  needsPreparation(records: readonly Uint8Array[], isOwn = false): boolean {
    return preparationOf(this.#log.config, records[0]!, isOwn) !== "none";
  }

  /** Evaluates a small batch. What it returns is for `appendAsLeader`; null: `prepare` has to do it. */
  prepareNow(records: readonly Uint8Array[], isOwn = false, scanned?: ScannedBatch): Prepared | null {
    const preparation = preparationOf(this.#log.config, records[0]!, isOwn);
    if (preparation === "none") return { ok: true, records, scanned };
    const { codecs } = this.#environment;
    return prepareNow(records, preparation, this.#clientRules(), scans(), codecs, scanned);
  }

  /** Any batch, off the loop unless it is small; packs anew, too. */
  async prepare(records: readonly Uint8Array[], isOwn = false, scanned?: ScannedBatch): Promise<Prepared> {
    const prepared = this.prepareNow(records, isOwn, scanned);
    if (prepared !== null) return prepared;
    const preparation = preparationOf(this.#log.config, records[0]!, isOwn) as "inspect" | "recompress";
    return prepareBatch(records, preparation, this.#clientRules(), scans(), this.#environment, scanned);
  }

  #clientRules(): AppendRules {
    const { clock, expiry } = this.#environment;
    return { config: this.#log.config, source: "client", nowMs: clock.wallMs(), expiry };
  }

  /**
   * Checks and appends exactly one batch, given as the pieces it arrived in (the first holds at least
   * the 61-byte header, when there are so many). Offsets are decided when this returns. The bytes are
   * stamped in place; the arrays belong to the log until `settled`. `guard`: for a transactional batch,
   * that its coordinator was asked; null, the caller does not verify. `scanned`: from a BatchScanner.
   */
  appendAsLeader(
    records: readonly Uint8Array[],
    leaderEpoch: LeaderEpoch,
    source: AppendSource,
    guard: VerificationGuard | null = null,
    scanned?: ScannedBatch,
  ): AppendResult {
    return this.#appendChecked(records, leaderEpoch, source, guard, ANY_VERSION, scanned);
  }

  /** The end of a transaction: refused when its coordinator or its producer's epoch was replaced. */
  appendMarker(end: TransactionEnd, leaderEpoch: LeaderEpoch): AppendResult {
    const { clock } = this.#environment;
    const native = scans();
    const { crc32c } = native;
    const batch = encodeMarker(end, end.timestamp ?? clock.wallMs(), crc32c);
    return this.#appendChecked([batch], leaderEpoch, "coordinator", null, end.transactionVersion);
  }

  /**
   * Before a transactional batch is appended: what `appendAsLeader` wants to see, once the coordinator of
   * the transaction has agreed. ONGOING_ONLY: it need not be asked.
   */
  startVerification(
    batch: Pick<ProducerBatch, "producerId" | "producerEpoch" | "baseSequence">,
    bumpsEpoch: boolean,
  ): VerificationGuard | ProducerRefusal {
    return this.#log.producers.startVerification(batch, bumpsEpoch, this.#environment.clock.wallMs());
  }

  #appendChecked(
    records: readonly Uint8Array[],
    leaderEpoch: LeaderEpoch,
    source: AppendSource,
    guard: VerificationGuard | null,
    transactionVersion: number,
    scanned?: ScannedBatch,
  ): AppendResult {
    const unavailable = this.#refuseNow(source);
    if (unavailable !== null) return this.#refuse(unavailable);
    const { clock, scan } = this.#environment;
    const firstChunk = records[0]!;
    const batchBytes = totalBytes(records);
    const nowMs = clock.wallMs();
    const rules = { config: this.#log.config, source, nowMs, expiry: this.#environment.expiry };
    const early = refuseByHeader(firstChunk, batchBytes, rules);
    if (early !== null) return this.#refuse(early);
    const reason = scanned?.readInto(scan) ?? scans().scanBatch(records, scan);
    const plan = planAppend(reason, scan, firstChunk[MAGIC_AT] ?? -1, batchBytes, rules);
    if (!plan.ok) return this.#refuse(blameEveryRecord(plan, records, rules));
    let marker: EndTransactionMarker | null = null;
    if (scan.producerId >= 0) {
      if ((scan.attributes & CONTROL_BIT) !== 0) {
        marker = endTransactionMarker(joined(records, batchBytes), 0, batchBytes);
      }
      const verdict = this.#checkProducer(records, source, marker, guard, transactionVersion);
      if (verdict?.kind === "duplicate") return this.#resultOfDuplicate(verdict);
      if (verdict?.kind === "refused") {
        return this.#refuse(refusal(verdict.errorCode, verdict.message));
      }
    }
    const baseOffset = this.#queue.endOffset;
    const fault = this.#roller.makeRoom(
      batchBytes,
      baseOffset,
      plan.maxTimestamp,
      leaderEpoch,
      scan.lastOffsetDelta,
      nowMs,
    );
    if (fault !== null) return this.#refuse(refusedByDisk(fault));
    stampBatch(firstChunk, 0, baseOffset, leaderEpoch);
    if (plan.rewritesHeader) rewriteHeader(records, plan);
    return this.#store(records, batchBytes, baseOffset, plan, marker, source === "client");
  }

  /**
   * Appends one batch with the offsets and epoch that it carries. Its offsets may leave a gap, as
   * compaction does, but not go back. Only the first batch of an empty log may begin below the log's end:
   * DeleteRecords can put the leader's start offset inside a batch.
   */
  appendAsFollower(records: readonly Uint8Array[], scanned?: ScannedBatch): AppendResult {
    const unavailable = this.#refuseNow("raft") ?? this.#refuseCopy();
    if (unavailable !== null) return this.#refuse(unavailable);
    const { scan } = this.#environment;
    const batchBytes = totalBytes(records);
    const plan = planCopy(scans(), records, scan, this.#queue.endOffset, scanned);
    if (!plan.ok) return this.#refuse(plan);
    const lastOffset = scan.baseOffset + scan.lastOffsetDelta;
    if (
      scan.baseOffset < this.#queue.endOffset &&
      (lastOffset < this.#queue.endOffset || this.#parts.segments.sizeBytes > 0)
    ) {
      const text = `batch at ${scan.baseOffset}, the log ends at ${this.#queue.endOffset}`;
      return this.#refuse(refusal(ErrorCode.OFFSET_OUT_OF_RANGE, text));
    }
    const isControl = (scan.attributes & CONTROL_BIT) !== 0;
    const marker = isControl ? endTransactionMarker(joined(records, batchBytes), 0, batchBytes) : null;
    const baseOffset = scan.baseOffset as Offset;
    const epoch = scan.leaderEpoch as LeaderEpoch;
    const nowMs = this.#environment.clock.wallMs();
    const fault = this.#roller.makeRoom(batchBytes, baseOffset, plan.maxTimestamp, epoch, scan.lastOffsetDelta, nowMs);
    if (fault !== null) return this.#refuse(refusedByDisk(fault));
    return this.#store(records, batchBytes, baseOffset, plan, marker, false);
  }

  #refuseNow(source: AppendSource): AppendRefusal | null {
    if (!this.#log.isOpen) {
      return refusal(ErrorCode.NOT_LEADER_OR_FOLLOWER, `the log ${this.#log.dir} is closed`);
    }
    const fault = this.#environment.disk.fault ?? this.#parts.commit.failure;
    if (fault !== null) return refusal(ErrorCode.KAFKA_STORAGE_ERROR, fault.message);
    if (source !== "client") return null;
    const {
      backlog,
      gate: { isExhausted, reason },
    } = this.#environment;
    const isExempt = this.#parts.policy.acceptsOnLowDisk === true && !isExhausted;
    if (reason !== null && !isExempt) return refusal(ErrorCode.KAFKA_STORAGE_ERROR, reason);
    if (backlog.unwrittenBytes < UNWRITTEN_BYTES_MAX || !this.#writer.isBusy) return null;
    return refusal(ErrorCode.KAFKA_STORAGE_ERROR, "the disk is too slow: too much waits to be written");
  }

  #refuseCopy(): AppendRefusal | null {
    const { isExhausted, reason } = this.#environment.gate;
    this.hasRefusedCopy = isExhausted && !this.#parts.policy.copiesOnFullDisk;
    return this.hasRefusedCopy ? refusal(ErrorCode.KAFKA_STORAGE_ERROR, reason!) : null;
  }

  #refuse(refused: AppendRefusal): AppendRefused {
    return { ...refused, logStartOffset: this.#log.logStartOffset };
  }

  #checkProducer(
    records: readonly Uint8Array[],
    source: AppendSource,
    marker: EndTransactionMarker | null,
    guard: VerificationGuard | null,
    transactionVersion: number,
  ): DuplicateBatch | ProducerRefusal | null {
    const { scan } = this.#environment;
    const producers = this.#log.producers;
    if (marker !== null) return producers.checkMarker(scan, marker, transactionVersion);
    if (source !== "client") return producers.checkEpoch(scan) ?? producers.checkGuard(scan, guard);
    const verdict = producers.checkClient(scan, guard);
    if (verdict === null && scan.producerId >= 0 && !producers.has(scan.producerId)) {
      const full = this.#environment.stateMemory.admit("producers", PRODUCER_BYTES);
      return full && { kind: "refused", errorCode: full.errorCode, message: full.message };
    }
    if (verdict?.kind !== "refused" || verdict.errorCode !== ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER) return verdict;
    const offsetMax = producers.offsetMaxOf(scan);
    if (offsetMax === null) return verdict;
    return findOriginal(this.#environment, this.#parts.segments.all, { batch: scan, records, offsetMax }) ?? verdict;
  }

  /** The result of the first append, and not before that one is durable. */
  #resultOfDuplicate(duplicate: DuplicateBatch): AppendResult {
    const isStamped = this.#log.config.messageTimestampType === "LogAppendTime";
    return new Appended(
      {
        baseOffset: duplicate.baseOffset,
        lastOffset: duplicate.lastOffset,
        logAppendTimeMs: isStamped ? duplicate.timestamp : NO_TIMESTAMP,
        logStartOffset: this.#log.logStartOffset,
        duplicate: true,
      },
      this.#writer.acks,
      this.#queue.writeUpTo((duplicate.lastOffset + 1) as Offset),
    );
  }

  /** The batch in the scan result is accepted: it goes to the writer. */
  #store(
    records: readonly Uint8Array[],
    batchBytes: number,
    baseOffset: Offset,
    plan: AppendPlan,
    marker: EndTransactionMarker | null,
    isOfClient: boolean,
  ): AppendResult {
    const producer = this.#environment.scan;
    const { logAppendTimeMs, maxTimestamp } = plan;
    this.#parts.changes++;
    const write = this.#writer.append({ records, batchBytes, baseOffset, maxTimestamp, producer, marker, isOfClient });
    if (write.stage === "undone") return this.#refuse(refusedByDisk(write.error!));
    const lastOffset = (write.endOffset - 1) as Offset;
    const batch = {
      baseOffset,
      lastOffset,
      logAppendTimeMs,
      logStartOffset: this.#log.logStartOffset,
      duplicate: false,
    };
    return new Appended(batch, this.#writer.acks, write);
  }

  /**
   * Makes room in one segment for the next `bytes`, before `join`. A roll seals the commit that the log is in.
   * Throws KafkaError.
   */
  prepareJoint(bytes: number, maxTimestamp: TimestampMs, leaderEpoch: LeaderEpoch, source: AppendSource): void {
    const refused = this.#refuseNow(source);
    if (refused !== null) throw new KafkaError(refused.errorCode, refused.message);
    this.#writer.writeStaged();
    const nowMs = this.#environment.clock.wallMs();
    const fault = this.#roller.makeRoom(
      bytes,
      this.#queue.endOffset,
      maxTimestamp,
      leaderEpoch,
      JOINT_OFFSETS_MAX,
      nowMs,
    );
    if (fault !== null) throw fault;
  }

  /** All appends until `joint` is sealed become part of it. */
  join(joint: JointCommit): void {
    this.#writer.join(joint);
  }
}

function refusedByDisk(fault: Error): AppendRefusal {
  return refusal(ErrorCode.KAFKA_STORAGE_ERROR, fault.message);
}
