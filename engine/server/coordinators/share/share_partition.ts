import type { Cancel, Clock } from "../../../io/clock.ts";
import type { FileRange } from "../../../storage/segment/read_plan.ts";
import { AbortedProducers } from "../../../core/model/aborted_producers.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { MonotonicMs, Offset, TimestampMs } from "../../../core/model/offsets.ts";
import * as batch from "../../../core/model/record_batch.ts";
import type { FetchPlan, Partition } from "../../../storage/partition/partition.ts";
import { joinRanges, walkBatches } from "../../../storage/read/batch_walk.ts";
import type { WalkedBatch } from "../../../storage/read/batch_walk.ts";
import { LogCursor } from "../../../storage/read/log_cursor.ts";
import type { Isolation } from "../../../storage/read/log_source.ts";
import type { PendingRead } from "../../../storage/segment/pending_read.ts";
import type { DeadRange } from "./dead_letter.ts";
import type { DeadLetterWriter } from "./dead_letter_writer.ts";
import { Acknowledgement, InFlight, RecordState } from "./in_flight.ts";
import type {
  AcknowledgedRange,
  AcquiredRange,
  ChangedSpan,
  InFlightLimits,
  OffsetRange,
} from "./in_flight.ts";
import { isRefusal } from "./share_coordinator.ts";
import type { ShareKey, ShareState } from "./share_state.ts";
import { UNINITIALIZED } from "./share_state.ts";
import type { Refusal, ShareWrite } from "./share_state_shard.ts";

/** What the operator decided for the group. */
export interface ShareRules extends InFlightLimits {
  readonly lockMs: number;
  readonly isolation: Isolation;
  /** Whether members may hold records for longer than a lock lasts. */
  readonly mayRenew: boolean;
  /** "earliest", "latest", or how long before now. */
  readonly offsetReset: "earliest" | "latest" | { readonly beforeMs: number };
}

/** Of what is stored, what it takes to go on. */
export type ReadState = Pick<ShareState, "spans" | "startOffset" | "stateEpoch">;

/** What is stored of share partitions. */
export interface Persister {
  read(key: ShareKey, leaderEpoch: number): Promise<ReadState | Refusal>;
  /**
   * `planned` is asked for each try: what was written later must not be taken back by one of before. Null: it
   * is given up.
   */
  write(key: ShareKey, planned: () => ShareWrite | null): Promise<Refusal | null>;
}

export interface SharePartitionParts {
  readonly key: ShareKey;
  readonly partition: Partition;
  readonly clock: Clock;
  readonly persister: Persister;
  rules(): ShareRules;
  newDeadLetterWriter(onDone: (ranges: readonly DeadRange[]) => void): DeadLetterWriter;
  /** What it holds in memory is not what is stored any more: the next one reads again. */
  onGone(): void;
}

/** What a member asks for. */
export interface Taking {
  readonly memberId: string;
  readonly recordsMax: number;
  /** Batches are told as ranges of at least so many records, where there are. */
  readonly batchSize: number;
  /** Never more than `recordsMax`: else the batch comes whole in which that is reached. */
  readonly isStrict: boolean;
  readonly maxBytes: number;
}

/** What a member got: batches as they lie in files, and which of their records are its own. */
export interface Taken {
  readonly acquired: readonly AcquiredRange[];
  readonly count: number;
  readonly ranges: readonly FileRange[];
  readonly byteCount: number;
}

export type TakeOutcome =
  | { readonly kind: "taken"; readonly taken: Taken }
  | { readonly kind: "nothing" }
  /** The records are on the disk: load them, then ask again. */
  | { readonly kind: "cold"; readonly pending: PendingRead }
  | { readonly kind: "failed"; readonly errorCode: ErrorCode };

const NOTHING: TakeOutcome = { kind: "nothing" };
const GONE: TakeOutcome = { kind: "failed", errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER };
/** Reads of one `take` that find only what nobody is to have. */
const READS_MAX = 16;

/**
 * SharePartition: one partition as one share group works on it.
 *
 *   log of the partition -> take -> in flight -> acknowledge, release, lock runs out -> stored -> answered
 *
 * Invariants:
 *  P1  an acknowledgement is answered when it is stored: a restart does not deliver the record again
 *  P2  whoever waits hears of each record that is free again
 *  P3  after a write that failed it is gone: locks are forgotten, the next one begins with what is stored
 *  P4  a dead letter is written after ARCHIVING is stored, and before ARCHIVED is
 *  P5  no record is delivered before the start offset is stored: "latest" is decided once
 *
 * Owner: a SharePartitions. Concurrency: taking and acknowledging decide synchronously, so that no two
 * members get a record; only what is stored takes time. Errors: codes, those of ShareFetch and
 * ShareAcknowledge.
 */
export class SharePartition {
  readonly key: ShareKey;
  readonly #parts: SharePartitionParts;
  readonly #waiters = new Set<() => void>();
  #inFlight: InFlight | null = null;
  #stateEpoch = UNINITIALIZED;
  /** With which the state was read: whoever has read it since fences this one. */
  #leaderEpoch = UNINITIALIZED;
  #loading: Promise<ErrorCode> | null = null;
  #cancelTimer: Cancel = () => {};
  #timerAt = Infinity;
  #isGone = false;
  #deadLetters: DeadLetterWriter | null = null;
  #writeCount = 0;
  #retiresWhenIdle = false;

  constructor(parts: SharePartitionParts) {
    this.#parts = parts;
    this.key = parts.key;
  }

  get isGone(): boolean {
    return this.#isGone;
  }

  get isLoaded(): boolean {
    return this.#inFlight !== null;
  }

  get startOffset(): Offset | null {
    return this.#inFlight?.startOffset ?? null;
  }

  /** Null until it is loaded. Only for looking. */
  get inFlight(): InFlight | null {
    return this.#inFlight;
  }

  get partition(): Partition {
    return this.#parts.partition;
  }

  get isolation(): Isolation {
    return this.#parts.rules().isolation;
  }

  /**
   * NONE once what is stored is known, or why it cannot be: whoever opens the partition next tries again. The
   * same promise for all who ask meanwhile.
   */
  load(): Promise<ErrorCode> {
    this.#loading ??= this.#load().catch((error: unknown) => {
      // A group that begins at a time looks into the log, where anything may have been written.
      if (!(error instanceof KafkaError)) throw error;
      this.retire();
      return error.errorCode;
    });
    return this.#loading;
  }

  async #load(): Promise<ErrorCode> {
    const { key, partition, persister } = this.#parts;
    this.#leaderEpoch = partition.leaderEpoch;
    const state = await persister.read(key, this.#leaderEpoch);
    if (isRefusal(state)) return this.#failLoad(state);
    const isFirst = state.startOffset === UNINITIALIZED;
    const startOffset = isFirst ? await this.#firstOffset() : state.startOffset;
    this.#stateEpoch = state.stateEpoch;
    const inFlight = new InFlight(startOffset, state.spans, () => this.#parts.rules());
    const refusal = isFirst ? await this.#write(inFlight, []) : null; // P5
    if (this.#isGone) return ErrorCode.NOT_LEADER_OR_FOLLOWER;
    if (refusal !== null) return this.#failLoad(refusal);
    this.#inFlight = inFlight;
    // The cause is not stored, so a rejection of the last delivery is taken for the limit, as in Kafka.
    const { deliveriesMax } = this.#parts.rules();
    const unfinished = inFlight.stored().filter(isArchiving);
    const ranges = unfinished.map((span) => ({ ...span, isRejected: span.deliveryCount < deliveriesMax }));
    this.#sendDeadLetters(inFlight, ranges);
    return ErrorCode.NONE;
  }

  #failLoad({ errorCode }: Refusal): ErrorCode {
    this.retire();
    // Consumers of Kafka's end with an error when a fetch names a coordinator.
    const code = clientCode(errorCode);
    return code === ErrorCode.COORDINATOR_NOT_AVAILABLE ? ErrorCode.OFFSET_NOT_AVAILABLE : code;
  }

  /** Where a group begins that has never read. */
  async #firstOffset(): Promise<Offset> {
    const { clock, partition } = this.#parts;
    const { offsetReset } = this.#parts.rules();
    if (offsetReset === "earliest") return partition.log.logStartOffset;
    if (partition.leadership?.hasReachedEpoch === false) {
      throw new KafkaError(ErrorCode.OFFSET_NOT_AVAILABLE, "the new leader's high watermark is not current");
    }
    if (offsetReset === "latest") return partition.highWatermark;
    const timestamp = (clock.wallMs() - offsetReset.beforeMs) as TimestampMs;
    const hit = await partition.offsetForTimestamp(timestamp, "uncommitted");
    return hit?.offset ?? partition.highWatermark;
  }

  /** Bytes that `take` could read; Infinity where it has to tell of an error, or has to ask the disk. */
  availableBytes(maxBytes: number): number {
    const { partition } = this.#parts;
    const inFlight = this.#inFlight;
    if (this.#isGone || partition.isGone) return Infinity;
    if (inFlight === null || !inFlight.hasRoom) return 0;
    // Records may have been deleted that somebody was still to have.
    inFlight.advanceTo(partition.log.logStartOffset);
    const plan = new LogCursor(partition, inFlight.nextFetchOffset, this.isolation, "leader").locate(maxBytes, true);
    return plan.errorCode !== ErrorCode.NONE || plan.pending?.source === "disk" ? Infinity : plan.byteCount;
  }

  take(taking: Taking): TakeOutcome {
    const { clock, partition } = this.#parts;
    const rules = this.#parts.rules();
    const nowMs = clock.monotonicMs();
    const lockedUntil = (nowMs + rules.lockMs) as MonotonicMs;
    for (let reads = 0; reads < READS_MAX; reads++) {
      const inFlight = this.#inFlight;
      if (this.#isGone || partition.isGone) return GONE;
      if (inFlight === null || !inFlight.hasRoom) return NOTHING;
      const from = inFlight.nextFetchOffset;
      const plan = new LogCursor(partition, from, rules.isolation, "leader").plan(taking.maxBytes, true, nowMs);
      if (plan.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) {
        if (!inFlight.advanceTo(partition.log.logStartOffset)) return NOTHING;
        continue;
      }
      if (plan.errorCode !== ErrorCode.NONE) return { kind: "failed", errorCode: plan.errorCode };
      const { byteCount, pending } = plan;
      if (byteCount === 0) return pending?.source === "disk" ? { kind: "cold", pending } : NOTHING;
      const taken = this.#takeFrom(inFlight, plan, from, taking, lockedUntil);
      if (taken !== null) return { kind: "taken", taken };
      // The walk ends at a header that has left the page cache, which the next plan then waits for.
      const { file, position } = plan.ranges[0]!;
      if (inFlight.nextFetchOffset === from && file.verified.runAt(position) !== null) return NOTHING;
    }
    return NOTHING;
  }

  /** Null: nothing there for anybody. */
  #takeFrom(
    inFlight: InFlight,
    plan: FetchPlan,
    from: Offset,
    taking: Taking,
    lockedUntil: MonotonicMs,
  ): Taken | null {
    const walked: WalkedBatch[] = [];
    const { isQueue = false } = this.#parts.rules();
    const deliverable = deliverableBatches(inFlight, plan, from, walked, isQueue);
    const { batchSize, isStrict, memberId, recordsMax } = taking;
    const acquired = inFlight.acquire(memberId, deliverable, recordsMax, isStrict, lockedUntil);
    if (acquired.length === 0) return null;
    this.#setTimer(lockedUntil);
    // A job may kill the process of this broker, and its next delivery must not look like the first.
    if (isQueue) void this.#store(inFlight, joinAcquired(acquired, Infinity).map(asDelivered));
    const first = acquired[0]!.first;
    const last = acquired.at(-1)!.last;
    const sent = walked.filter((one) => one.last >= first && one.first <= last);
    const ranges = joinRanges(sent.map(({ range }) => range));
    return {
      acquired: joinAcquired(acquired, batchSize),
      count: acquired.reduce((sum, range) => sum + range.last - range.first + 1, 0),
      ranges,
      byteCount: ranges.reduce((sum, { length }) => sum + length, 0),
    };
  }

  /** All or nothing. NONE, INVALID_RECORD_STATE, INVALID_REQUEST, or why it could not be stored. */
  acknowledge(memberId: string, ranges: readonly AcknowledgedRange[]): Promise<ErrorCode> {
    const inFlight = this.#inFlight;
    if (inFlight === null || this.#isGone) return Promise.resolve(ErrorCode.INVALID_RECORD_STATE);
    const { lockMs, mayRenew } = this.#parts.rules();
    const isRenewal = ranges.some(({ types }) => types.includes(Acknowledgement.RENEW));
    if (isRenewal && !mayRenew) return Promise.resolve(ErrorCode.INVALID_RECORD_STATE);
    const renewedUntil = (this.#parts.clock.monotonicMs() + lockMs) as MonotonicMs;
    const outcome = inFlight.acknowledge(memberId, ranges, renewedUntil);
    if (!outcome.ok) {
      const isBeyond = ranges.some(({ last }) => last >= inFlight.endOffset) &&
        inFlight.startOffset < inFlight.endOffset;
      const isMalformed = outcome.reason === "malformed" || isBeyond;
      return Promise.resolve(isMalformed ? ErrorCode.INVALID_REQUEST : ErrorCode.INVALID_RECORD_STATE);
    }
    return this.#store(inFlight, outcome.changed);
  }

  /** What the member holds is free: its session ended. */
  release(memberId: string): Promise<ErrorCode> {
    const inFlight = this.#inFlight;
    if (inFlight === null || this.#isGone) return Promise.resolve(ErrorCode.NONE);
    return this.#store(inFlight, inFlight.release(memberId));
  }

  /** Calls `listener` each time that something may have become available, and when this is gone. */
  wait(listener: () => void): Cancel {
    this.#waiters.add(listener);
    return () => this.#waiters.delete(listener);
  }

  /** With `true`, it retires once no write or dead letter is pending: nobody would come to finish those. */
  retireWhenIdle(retires: boolean): void {
    this.#retiresWhenIdle = retires;
    if (retires && this.#writeCount === 0 && this.#deadLetters?.isIdle !== false) this.retire();
  }

  /** The end; harmless when it has come before. */
  retire(): void {
    if (this.#isGone) return;
    this.#isGone = true;
    this.#cancelTimer();
    this.#deadLetters?.stop();
    this.#parts.onGone();
    this.#wake();
    this.#waiters.clear();
  }

  async #store(inFlight: InFlight, changed: readonly ChangedSpan[]): Promise<ErrorCode> {
    if (changed.length === 0) return ErrorCode.NONE;
    const written = this.#write(inFlight, changed);
    // Most acknowledgements at the end of the log leave nothing to take.
    if (inFlight.nextFetchOffset < this.partition.highWatermark) this.#wake();
    this.#writeCount++;
    const refusal = await written;
    this.#writeCount--;
    if (refusal !== null) {
      this.retire(); // P3
      return clientCode(refusal.errorCode);
    }
    const ranges = changed.filter(isArchiving).map((span) => ({ ...span, isRejected: span.isRejected === true }));
    this.#sendDeadLetters(inFlight, ranges); // P4
    this.retireWhenIdle(this.#retiresWhenIdle);
    return ErrorCode.NONE;
  }

  #write(inFlight: InFlight, changed: readonly ChangedSpan[]): Promise<Refusal | null> {
    const { key, persister } = this.#parts;
    // The next one may have read the state already: a late write would take it back.
    return persister.write(key, () => this.#isGone ? null : ({
      stateEpoch: this.#stateEpoch,
      leaderEpoch: this.#leaderEpoch,
      startOffset: inFlight.startOffset,
      deliveryCompleteCount: inFlight.doneCount,
      spans: changed,
    }));
  }

  #sendDeadLetters(inFlight: InFlight, ranges: readonly DeadRange[]): void {
    if (ranges.length === 0 || this.#isGone) return;
    this.#deadLetters ??= this.#parts.newDeadLetterWriter((done) => {
      void this.#store(inFlight, inFlight.finishArchiving(done));
      this.retireWhenIdle(this.#retiresWhenIdle);
    });
    this.#deadLetters.add(ranges);
  }

  #setTimer(at: MonotonicMs): void {
    if (at >= this.#timerAt || this.#isGone) return;
    this.#cancelTimer();
    this.#timerAt = at;
    const delayMs = Math.max(0, at - this.#parts.clock.monotonicMs());
    this.#cancelTimer = this.#parts.clock.after(delayMs, () => this.#onTimer());
  }

  #onTimer(): void {
    this.#timerAt = Infinity;
    const inFlight = this.#inFlight;
    if (inFlight === null || this.#isGone) return;
    void this.#store(inFlight, inFlight.expire(this.#parts.clock.monotonicMs()));
    const next = inFlight.nextExpiry;
    // Timers may fire a fraction of a millisecond early.
    if (next !== null) this.#setTimer(Math.max(next, this.#parts.clock.monotonicMs() + 1) as MonotonicMs);
  }

  #wake(): void {
    for (const waiter of [...this.#waiters]) waiter();
  }
}

/**
 * Batches that members may have, one after the other as they are asked for. What is not there any more is
 * archived on the way, as is what belongs to aborted transactions. So are a job queue's markers, which would count as
 * running jobs.
 */
function* deliverableBatches(
  inFlight: InFlight,
  plan: FetchPlan,
  from: Offset,
  walked: WalkedBatch[],
  isQueue: boolean,
): Generator<OffsetRange, void, undefined> {
  const aborted = plan.abortedTransactions === null ? null : new AbortedProducers(plan.abortedTransactions);
  let expected = from;
  for (const one of walkBatches(plan.ranges, from)) {
    // A damaged header: the next read starts there, and reports it.
    if (one.last < one.first || one.last >= plan.highWatermark) return;
    if (one.first > expected) {
      const gap: OffsetRange = { first: expected, last: (one.first - 1) as Offset };
      inFlight.archive(gap);
    }
    expected = (one.last + 1) as Offset;
    walked.push(one);
    const isSkipped = (aborted !== null && isAborted(aborted, one)) || (isQueue && isMarker(one));
    if (isSkipped) inFlight.archive({ first: one.first, last: one.last });
    else yield one;
  }
}

function asDelivered(range: AcquiredRange): ChangedSpan {
  return { ...range, state: RecordState.AVAILABLE };
}

function isMarker({ at, bytes }: WalkedBatch): boolean {
  return (batch.attributesOf(bytes, at) & batch.CONTROL_BIT) !== 0;
}

function isArchiving({ state }: ChangedSpan): boolean {
  return state === RecordState.ARCHIVING;
}

/** Markers are told to members, who skip them, and acknowledge them as gaps. */
function isAborted(aborted: AbortedProducers, one: WalkedBatch): boolean {
  return aborted.covers(one.bytes, { start: one.at, end: one.at }) && !isMarker(one);
}

/** Neighbours delivered equally often, as long as the range has fewer than `batchSize` records. */
function joinAcquired(acquired: readonly AcquiredRange[], batchSize: number): AcquiredRange[] {
  const joined: AcquiredRange[] = [];
  for (const range of acquired) {
    const previous = joined.at(-1);
    const isNext = previous !== undefined && previous.last + 1 === range.first &&
      previous.deliveryCount === range.deliveryCount && previous.last - previous.first + 1 < batchSize;
    if (isNext) joined[joined.length - 1] = { ...previous, last: range.last };
    else joined.push(range);
  }
  return joined;
}

/** What a consumer is told when the state could not be read or written. */
function clientCode(errorCode: ErrorCode): ErrorCode {
  switch (errorCode) {
    case ErrorCode.NOT_COORDINATOR:
    case ErrorCode.COORDINATOR_NOT_AVAILABLE:
    case ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
      return ErrorCode.COORDINATOR_NOT_AVAILABLE;
    case ErrorCode.GROUP_ID_NOT_FOUND:
    case ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
      return errorCode;
    case ErrorCode.FENCED_LEADER_EPOCH:
    case ErrorCode.FENCED_STATE_EPOCH:
      return ErrorCode.NOT_LEADER_OR_FOLLOWER;
    default:
      return ErrorCode.UNKNOWN_SERVER_ERROR;
  }
}
