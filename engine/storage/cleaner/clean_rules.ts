import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { NO_OFFSET } from "../../core/model/offsets.ts";
import { NO_PRODUCER_ID } from "../../core/model/record_batch.ts";

/** The last that the log knows of a producer; from its producer state. */
export interface LastOfProducer {
  readonly producerEpoch: number;
  /** Last offset of its last batch of data in this epoch; -1: only a marker. */
  readonly lastOffset: Offset;
}

/** What of a batch decides about its fate, besides its records. */
export interface JudgedBatch {
  readonly lastOffset: Offset;
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly isControl: boolean;
  /** Of its delete markers, or of its end of a transaction; null: no cleaning has set one. */
  readonly horizonMs: TimestampMs | null;
  /** What CleanedTransactions said of it. */
  readonly mayGo: boolean;
}

export interface CleaningRules {
  readonly nowMs: TimestampMs;
  /** Where the committed records end: the batch before it stays, so that no offset is forgotten. */
  readonly endOffset: Offset;
  readonly lastOfProducer: (producerId: number) => LastOfProducer | undefined;
}

/**
 * A batch's fate. `records`: "none" of them stay, "all", or each is judged by its key. `isKeptEmpty`: the
 * batch's header stays even when no record does. `getsHorizon`: it ends a transaction of which nothing is
 * left, and is told when it may go.
 */
export interface BatchFate {
  readonly records: "none" | "all" | "judged";
  readonly isKeptEmpty: boolean;
  readonly getsHorizon: boolean;
}

/**
 * Kafka's rules for a batch. Pure.
 *
 *  A  data of an aborted transaction: no record stays
 *  B  a marker without data before it: stays until its horizon, then its record goes
 *  C  any other marker, or control record that the log does not know: stays
 *  D  other data: each record is judged by its key
 *
 *  The header stays, without records if need be, when
 *  E  it holds the last sequence of a producer that is still known
 *  F  it is a marker of the latest epoch of a producer that has written nothing in it
 *  G  it is the last committed batch of the log
 */
export function judgeBatch(batch: JudgedBatch, rules: CleaningRules): BatchFate {
  const isPast = batch.horizonMs !== null && batch.horizonMs <= rules.nowMs;
  const isGone = batch.mayGo && (!batch.isControl || isPast); // A, B
  return {
    records: isGone ? "none" : batch.isControl ? "all" : "judged", // C, D
    isKeptEmpty: isLastOfProducer(batch, rules) || batch.lastOffset + 1 === rules.endOffset, // E, F, G
    getsHorizon: batch.isControl && batch.mayGo && batch.horizonMs === null,
  };
}

function isLastOfProducer(batch: JudgedBatch, rules: CleaningRules): boolean {
  if (batch.producerId === NO_PRODUCER_ID) return false;
  const last = rules.lastOfProducer(batch.producerId);
  if (last === undefined) return false;
  if (last.lastOffset !== NO_OFFSET) return batch.lastOffset === last.lastOffset;
  return batch.isControl && batch.producerEpoch === last.producerEpoch;
}

/** What is asked of a record. */
export interface JudgedRecord {
  readonly offset: Offset;
  readonly hasKey: boolean;
  readonly hasValue: boolean;
  /** The last offset of its key in the dirty part; -1: its key is not there. */
  readonly lastOffsetOfKey: Offset;
}

/**
 * Kafka's rules for a record of data, in order. Pure.
 *
 *  H  beyond what the map knows: stays
 *  I  without a key: goes
 *  J  a newer one has its key: goes
 *  K  has a value: stays
 *  L  a delete marker: stays until its batch's horizon
 */
export function keepsRecord(
  record: JudgedRecord,
  mapEnd: Offset,
  horizonMs: TimestampMs | null,
  nowMs: TimestampMs,
): boolean {
  if (record.offset > mapEnd) return true; // H
  if (!record.hasKey) return false; // I
  if (record.offset < record.lastOffsetOfKey) return false; // J
  return record.hasValue || horizonMs === null || nowMs < horizonMs; // K, L
}
