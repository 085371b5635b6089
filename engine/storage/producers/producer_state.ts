import { assert } from "../../core/base/assert.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { PRODUCER_EXPIRATION_MS_DEFAULT } from "../../core/model/limits.ts";
import { NO_OFFSET, NO_TIMESTAMP } from "../../core/model/offsets.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import {
  CONTROL_BIT,
  NO_PRODUCER_EPOCH,
  NO_SEQUENCE,
  TRANSACTIONAL_BIT,
} from "../../core/model/record_batch.ts";
import type { EndTransactionMarker } from "../segment/control_record.ts";
import { ProducerEntry, incrementSequence } from "./producer_entry.ts";
import type { ProducerUndo } from "./producer_entry.ts";
import type { ProducerSnapshotEntry } from "./producer_snapshot.ts";
import type { AbortedTransaction } from "../segment/txn_index.ts";
import { ONGOING_ONLY, VerificationGuard, WHATEVER_IS_HELD } from "../segment/verification.ts";

/** What producer state must know of a batch. `BatchScan` has this shape, so that nothing is copied. */
export interface ProducerBatch {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  readonly lastOffsetDelta: number;
  readonly attributes: number;
}

/** From this transaction.version on a producer's epoch rises with the end of each transaction. */
const EPOCH_BUMP_VERSION = 2;
const PRODUCER_EPOCH_MAX = 2 ** 15 - 1;

/** The memory of one producer in one log, with five remembered batches. */
export const PRODUCER_BYTES = 500;

const EXPIRED_AT_ONCE = 1024;

/** Most logs never see a transaction, so their maps are this one until `own` replaces it. */
const NONE = new Map<never, never>();

function own<Key, Value>(map: Map<Key, Value>): Map<Key, Value> {
  return map === NONE ? new Map() : map;
}

/** The batch was appended before; these were its offsets. */
export interface DuplicateBatch {
  readonly kind: "duplicate";
  readonly baseOffset: Offset;
  readonly lastOffset: Offset;
  readonly timestamp: TimestampMs;
}

export interface ProducerRefusal {
  readonly kind: "refused";
  readonly errorCode: ErrorCode;
  readonly message: string;
}

/** One line of DescribeProducers. */
export interface ActiveProducer {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly lastSequence: number;
  readonly lastTimestamp: TimestampMs;
  readonly coordinatorEpoch: number;
  /** First offset of the open transaction; -1 when none is open. */
  readonly currentTxnStartOffset: Offset;
}

/** A transaction that has ended, but whose end the high watermark has not passed. */
interface UndeliveredEnd {
  readonly firstOffset: Offset;
  readonly markerOffset: Offset;
}

/**
 * ProducerState: what one log remembers of its idempotent and transactional producers.
 *
 *   producerId -> epoch | last 5 batches | open transaction
 *   transactions   ended, known to readers | ended, marker beyond the high watermark | open
 *                                          ^ firstUnstableOffset
 *
 * Invariants:
 *  P1  the state is that of all batches below `endOffset`, in order
 *  P2  `#open` lists exactly the entries with an open transaction, by first offset
 *  P3  `rollback` restores the state before the batches that were applied with its undo records
 *
 * Owner: one Log. Concurrency: none; `check` changes nothing, `apply` follows it in the same call of the
 * log. Errors: refusals are values.
 */
export class ProducerState {
  readonly #expirationMs: () => number;
  #entries: Map<number, ProducerEntry> = NONE;
  /** First offset of each open transaction -> its producer, ascending (P2). */
  #open: Map<Offset, number> = NONE;
  #undelivered: UndeliveredEnd[] = [];
  /** Transactions about to begin here, by producer: their coordinator is being asked. */
  #guards: Map<number, VerificationGuard> = NONE;
  #endOffset: Offset = 0 as Offset;
  /** Entries of an earlier generation are frozen. */
  #generation = 0;

  /** A time that may change while running is asked for at each use. */
  constructor(expirationMs: number | (() => number) = PRODUCER_EXPIRATION_MS_DEFAULT) {
    this.#expirationMs = typeof expirationMs === "number" ? () => expirationMs : expirationMs;
  }

  get endOffset(): Offset {
    return this.#endOffset;
  }

  get size(): number {
    return this.#entries.size;
  }

  has(producerId: number): boolean {
    return this.#entries.has(producerId);
  }

  /** The first offset that read_committed readers must not see yet, or null. */
  get firstUnstableOffset(): Offset | null {
    const open = this.#open.keys().next();
    let first: Offset | null = open.done === true ? null : open.value;
    for (const end of this.#undelivered) {
      if (first === null || end.firstOffset < first) first = end.firstOffset;
    }
    return first;
  }

  /** The producer of each open transaction, by its first offset and in that order. */
  get openTransactions(): ReadonlyMap<Offset, number> {
    return this.#open;
  }

  activeProducers(): ActiveProducer[] {
    return Array.from(this.#entries.values(), (entry) => ({
      producerId: entry.producerId,
      producerEpoch: entry.producerEpoch,
      lastSequence: entry.lastSequence,
      lastTimestamp: entry.lastTimestamp,
      coordinatorEpoch: entry.coordinatorEpoch,
      currentTxnStartOffset: entry.currentTxnFirstOffset,
    }));
  }

  /** Whether the producer has a transaction open here, with this very epoch. */
  hasOpenTransaction(producerId: number, producerEpoch: number): boolean {
    const entry = this.#entries.get(producerId);
    return entry !== undefined && entry.producerEpoch === producerEpoch &&
      entry.currentTxnFirstOffset !== NO_OFFSET;
  }

  /**
   * Before a transactional batch: what proves that it may be appended, once the coordinator has agreed.
   * ONGOING_ONLY: its transaction is open already, nobody need be asked.
   */
  startVerification(
    batch: Pick<ProducerBatch, "producerId" | "producerEpoch" | "baseSequence">,
    bumpsEpoch: boolean,
    nowMs: TimestampMs,
  ): VerificationGuard | ProducerRefusal {
    const { producerId, producerEpoch, baseSequence } = batch;
    const stale = this.checkEpoch(batch);
    if (stale !== null) return stale;
    if (this.hasOpenTransaction(producerId, producerEpoch)) return ONGOING_ONLY;
    const held = this.#guards.get(producerId);
    if (held !== undefined) {
      held.askedAgain(producerEpoch, baseSequence);
      return held;
    }
    const guard = new VerificationGuard(producerEpoch, baseSequence, bumpsEpoch, nowMs);
    this.#guards = own(this.#guards).set(producerId, guard);
    return guard;
  }

  /** What is known of one producer: its epoch, and the last offset of its last batch of data in it. */
  lastOf(producerId: number): ProducerSnapshotEntry | undefined {
    return this.#entries.get(producerId)?.toSnapshot(false);
  }

  /** The coordinator knows of no such producer: strangers must not be remembered for a day. */
  dropVerification(producerId: number, guard: VerificationGuard): void {
    if (this.#guards.get(producerId) === guard) this.#guards.delete(producerId);
  }

  /** Another log takes the place of this one, and knows none of its guards. */
  orphanGuards(): void {
    for (const guard of this.#guards.values()) guard.isOrphaned = true;
  }

  /** Transactions that wait for their first batch. */
  get verificationCount(): number {
    return this.#guards.size;
  }

  /**
   * Whether a batch of a client may be appended: null, yes. The rules in Kafka's order: a duplicate
   * among the last five, a stale epoch, a transaction that nobody vouches for, the sequence, a plain
   * write inside a transaction. `guard`: from startVerification; null where verification is not asked.
   */
  checkClient(
    batch: ProducerBatch,
    guard: VerificationGuard | null,
  ): DuplicateBatch | ProducerRefusal | null {
    if (batch.producerId < 0) return null;
    const entry = this.#entries.get(batch.producerId);
    if (entry !== undefined && entry.producerEpoch === batch.producerEpoch) {
      const lastSequence = incrementSequence(batch.baseSequence, batch.lastOffsetDelta);
      const duplicate = entry.findDuplicate(batch.baseSequence, lastSequence);
      if (duplicate !== null) return { kind: "duplicate", ...duplicate };
    }
    return this.checkEpoch(batch) ?? this.checkGuard(batch, guard) ??
      this.#checkLowestSequence(entry, batch) ??
      (entry === undefined ? null : this.#checkSequence(entry, batch));
  }

  /** The highest base offset of a batch that is older than the remembered ones of its epoch. Null for any other. */
  offsetMaxOf(batch: ProducerBatch): Offset | null {
    const entry = this.#entries.get(batch.producerId);
    return entry?.producerEpoch === batch.producerEpoch ? entry.offsetMaxOf(batch.baseSequence) : null;
  }

  /** For every leader's append: a producer that was fenced may not write. */
  checkEpoch(batch: Pick<ProducerBatch, "producerId" | "producerEpoch">): ProducerRefusal | null {
    const entry = this.#entries.get(batch.producerId);
    if (entry === undefined || batch.producerEpoch >= entry.producerEpoch) return null;
    return staleEpoch(batch, entry.producerEpoch);
  }

  /** A transactional batch belongs to an open transaction, or shows the guard that is held for it. */
  checkGuard(batch: ProducerBatch, guard: VerificationGuard | null): ProducerRefusal | null {
    if (guard === null || (batch.attributes & TRANSACTIONAL_BIT) === 0) return null;
    if (this.hasOpenTransaction(batch.producerId, batch.producerEpoch)) return null;
    const held = this.#guards.get(batch.producerId);
    if (held !== undefined && (held === guard || guard === WHATEVER_IS_HELD)) return null;
    return {
      kind: "refused",
      errorCode: ErrorCode.INVALID_TXN_STATE,
      message: `producer ${batch.producerId} wrote for a transaction that is not open`,
    };
  }

  /**
   * Whether the end of a transaction may be written. A, B: `transactionVersion` 0 and 1 write it with the
   * epoch of the data or a later one; from 2 on the epoch is always later. C: the same epoch again, with
   * nothing open, repeats a marker that is here already; the highest epoch there is gets out of a producer
   * that can go no further.
   */
  checkMarker(
    batch: ProducerBatch,
    marker: EndTransactionMarker,
    transactionVersion: number,
  ): ProducerRefusal | null {
    const entry = this.#entries.get(batch.producerId);
    if (entry === undefined) return null;
    const { producerEpoch } = batch;
    const isRepeated = producerEpoch === entry.producerEpoch && // C
      (entry.currentTxnFirstOffset === NO_OFFSET || producerEpoch === PRODUCER_EPOCH_MAX);
    const isStale = transactionVersion >= EPOCH_BUMP_VERSION
      ? producerEpoch <= entry.producerEpoch && !isRepeated // B
      : producerEpoch < entry.producerEpoch; // A
    if (isStale) return staleEpoch(batch, entry.producerEpoch);
    if (marker.coordinatorEpoch >= entry.coordinatorEpoch) return null;
    return {
      kind: "refused",
      errorCode: ErrorCode.TRANSACTION_COORDINATOR_FENCED,
      message: `coordinator epoch ${marker.coordinatorEpoch} is older than ` +
        `${entry.coordinatorEpoch}, from which producer ${batch.producerId} has a marker`,
    };
  }

  /** While a transaction waits for its first batch, later batches must not come before it. */
  #checkLowestSequence(entry: ProducerEntry | undefined, batch: ProducerBatch): ProducerRefusal | null {
    if (this.#guards.size === 0) return null;
    const guard = this.#guards.get(batch.producerId);
    if (guard === undefined) return null;
    const { baseSequence, producerId } = batch;
    const isFirst = entry === undefined || entry.isEmpty;
    if (guard.bumpsEpoch && baseSequence !== 0 && isFirst) {
      return outOfOrder(`producer ${producerId} begins with sequence ${baseSequence} instead of 0`);
    }
    if (baseSequence <= guard.lowestSequence) return null;
    return outOfOrder(
      `producer ${producerId} sent sequence ${baseSequence} before ${guard.lowestSequence}`,
    );
  }

  #checkSequence(entry: ProducerEntry, batch: ProducerBatch): ProducerRefusal | null {
    const { baseSequence, producerEpoch, producerId } = batch;
    if (producerEpoch !== entry.producerEpoch) {
      // A new epoch starts over, unless nothing was known of the old one.
      if (baseSequence !== 0 && entry.producerEpoch !== NO_PRODUCER_EPOCH) {
        return outOfOrder(`producer ${producerId} opens epoch ${producerEpoch} with sequence ` +
          `${baseSequence} instead of 0`);
      }
    } else {
      const expected = entry.nextSequence;
      if (baseSequence !== expected) {
        return outOfOrder(`producer ${producerId} sent sequence ${baseSequence}, expected ${expected}`);
      }
    }
    const isTransactional = (batch.attributes & TRANSACTIONAL_BIT) !== 0;
    if (!isTransactional && entry.currentTxnFirstOffset !== NO_OFFSET) {
      return {
        kind: "refused",
        errorCode: ErrorCode.INVALID_TXN_STATE,
        message: `producer ${producerId} wrote outside its open transaction`,
      };
    }
    return null;
  }

  /**
   * Takes a batch at [baseOffset, baseOffset + lastOffsetDelta] into the state, unchecked. `marker`: what
   * its control record says, null for data. `undo`: of its write, unless that is done. Returns the
   * transaction when this batch aborts one.
   */
  apply(
    batch: ProducerBatch,
    baseOffset: Offset,
    maxTimestamp: TimestampMs,
    marker: EndTransactionMarker | null,
    undo: ProducerUndo | null = null,
  ): AbortedTransaction | null {
    const lastOffset = (baseOffset + batch.lastOffsetDelta) as Offset;
    this.#endOffset = (lastOffset + 1) as Offset;
    if (batch.producerId < 0) return null;
    const entry = this.#entryForChange(batch.producerId, undo);
    if (this.#guards.size > 0) this.#dropGuard(batch);
    if ((batch.attributes & CONTROL_BIT) !== 0) {
      if (marker === null) return null;
      return this.#endTransaction(entry, batch, lastOffset, maxTimestamp, marker);
    }
    const lastSequence = batch.baseSequence === NO_SEQUENCE
      ? NO_SEQUENCE
      : incrementSequence(batch.baseSequence, batch.lastOffsetDelta);
    entry.addBatch(batch.producerEpoch, lastSequence, lastOffset, batch.lastOffsetDelta, maxTimestamp);
    const isTransactional = (batch.attributes & TRANSACTIONAL_BIT) !== 0;
    if (isTransactional && entry.currentTxnFirstOffset === NO_OFFSET) {
      entry.currentTxnFirstOffset = baseOffset;
      this.#open = own(this.#open).set(baseOffset, entry.producerId);
    }
    return null;
  }

  /**
   * The first batch has its transaction open, and a marker ends what was asked about. Except when the
   * next transaction already asks with the epoch that the marker of the last one raised it to.
   */
  #dropGuard(batch: ProducerBatch): void {
    if ((batch.attributes & TRANSACTIONAL_BIT) === 0) return;
    const guard = this.#guards.get(batch.producerId);
    if (guard === undefined) return;
    const isOfNext = guard.bumpsEpoch && (batch.attributes & CONTROL_BIT) !== 0 &&
      guard.producerEpoch === batch.producerEpoch;
    if (!isOfNext) this.#guards.delete(batch.producerId);
  }

  #endTransaction(
    entry: ProducerEntry,
    batch: ProducerBatch,
    markerOffset: Offset,
    timestamp: TimestampMs,
    marker: EndTransactionMarker,
  ): AbortedTransaction | null {
    const firstOffset = entry.currentTxnFirstOffset;
    entry.endTransaction(batch.producerEpoch, marker.coordinatorEpoch, timestamp);
    if (firstOffset === NO_OFFSET) return null; // a marker without data moves nothing
    this.#open.delete(firstOffset);
    this.#undelivered.push({ firstOffset, markerOffset });
    if (!marker.isAbort) return null;
    const nextOpen = this.#open.keys().next();
    const lastStableOffset = nextOpen.done === true ? (markerOffset + 1) as Offset : nextOpen.value;
    return {
      producerId: entry.producerId,
      firstOffset,
      lastOffset: markerOffset,
      lastStableOffset,
    };
  }

  /** Batches without a producer move only the end. */
  advanceTo(endOffset: Offset): void {
    assert(endOffset >= this.#endOffset, "producer state goes back", endOffset, this.#endOffset);
    this.#endOffset = endOffset;
  }

  /** Ended transactions whose marker lies below it are stable now. */
  onHighWatermark(highWatermark: Offset): void {
    if (this.#undelivered.length === 0) return;
    this.#undelivered = this.#undelivered.filter((end) => end.markerOffset >= highWatermark);
  }

  /** Forgets the batches from `endOffset` on. `undos`: of their writes, newest first (P3). */
  rollback(undos: readonly ProducerUndo[], endOffset: Offset): void {
    for (const undo of undos) {
      for (let before = undo.producers; before !== null; before = before.next) {
        if (before.entry === null) this.#entries.delete(before.producerId);
        else this.#entries = own(this.#entries).set(before.producerId, before.entry);
      }
    }
    this.#endOffset = endOffset;
    this.#undelivered = this.#undelivered.filter((end) => end.markerOffset < this.#endOffset);
    this.#rebuildOpen();
  }

  /**
   * Forgets producers idle for longer than the limit, unless they have a transaction open. Each step looks at some of
   * them, and yields how many it forgot. The state may change between two steps.
   */
  *expire(nowMs: TimestampMs): Generator<number, void, undefined> {
    let [seen, expired] = [0, 0];
    for (const entry of this.#entries.values()) {
      const isBeingWritten = entry.changedIn?.producers != null;
      if (!isBeingWritten && this.#isExpired(entry.currentTxnFirstOffset, entry.lastTimestamp, nowMs)) {
        this.#entries.delete(entry.producerId);
        expired++;
      }
      if (++seen % EXPIRED_AT_ONCE !== 0) continue;
      yield expired;
      expired = 0;
    }
    for (const [producerId, guard] of this.#guards) {
      if (nowMs - guard.startedMs >= this.#expirationMs()) this.#guards.delete(producerId);
    }
    yield expired;
  }

  /** The state as a snapshot at `endOffset` holds it: of each producer the last batch only, or all. */
  snapshot(isWhole = false): ProducerSnapshotEntry[] {
    return Array.from(this.#entries.values(), (entry) => entry.toSnapshot(isWhole));
  }

  /** The entries at `endOffset`. They never change again, because a later batch changes a copy. */
  freeze(): readonly ProducerEntry[] {
    this.#generation++;
    return Array.from(this.#entries.values());
  }

  /** Starts over from a snapshot that is valid up to `endOffset`. */
  load(entries: readonly ProducerSnapshotEntry[], endOffset: Offset, nowMs: TimestampMs): void {
    this.#entries = NONE;
    this.#undelivered = [];
    for (const stored of entries) {
      if (this.#isExpired(stored.currentTxnFirstOffset, stored.timestamp, nowMs)) continue;
      this.#entries = own(this.#entries).set(stored.producerId, ProducerEntry.fromSnapshot(stored));
    }
    this.#endOffset = endOffset;
    this.#rebuildOpen();
  }

  /** Takes the producers that only an earlier state knows. A transaction that is open there may never get a marker. */
  adopt(earlier: ProducerState): void {
    for (const stored of earlier.snapshot(true)) {
      if (this.has(stored.producerId) || stored.currentTxnFirstOffset !== NO_OFFSET) continue;
      this.#entries = own(this.#entries).set(stored.producerId, ProducerEntry.fromSnapshot(stored));
    }
  }

  #isExpired(currentTxnFirstOffset: Offset, timestamp: TimestampMs, nowMs: TimestampMs): boolean {
    return currentTxnFirstOffset === NO_OFFSET && nowMs - timestamp >= this.#expirationMs();
  }

  #entryForChange(producerId: number, undo: ProducerUndo | null): ProducerEntry {
    const known = this.#entries.get(producerId);
    const isFrozen = known !== undefined && known.generation !== this.#generation;
    if (!isFrozen && known?.changedIn === undo) return known;
    if (undo !== null) undo.producers = { producerId, entry: known?.copy() ?? null, next: undo.producers };
    const thawed = isFrozen ? known.copy() : known;
    const entry = thawed ?? new ProducerEntry(producerId, NO_PRODUCER_EPOCH, -1, NO_TIMESTAMP, NO_OFFSET);
    if (entry !== known) this.#entries = own(this.#entries).set(producerId, entry);
    entry.generation = this.#generation;
    entry.changedIn = undo;
    return entry;
  }

  #rebuildOpen(): void {
    const open: ProducerEntry[] = [];
    for (const entry of this.#entries.values()) {
      if (entry.currentTxnFirstOffset !== NO_OFFSET) open.push(entry);
    }
    open.sort((one, other) => one.currentTxnFirstOffset - other.currentTxnFirstOffset);
    this.#open = NONE;
    for (const entry of open) this.#open = own(this.#open).set(entry.currentTxnFirstOffset, entry.producerId);
  }
}

function staleEpoch(
  batch: Pick<ProducerBatch, "producerId" | "producerEpoch">,
  latest: number,
): ProducerRefusal {
  return {
    kind: "refused",
    errorCode: ErrorCode.INVALID_PRODUCER_EPOCH,
    message: `producer ${batch.producerId} wrote with epoch ${batch.producerEpoch}, the latest is ${latest}`,
  };
}

function outOfOrder(message: string): ProducerRefusal {
  return { kind: "refused", errorCode: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, message };
}
