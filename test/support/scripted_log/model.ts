/** What a log must hold and may acknowledge, judged only by what its callers did and were told. */
import { expect } from "bun:test";
import type { Log } from "../../../engine/storage/log/log.ts";
import { leaderEpochOf } from "../../../engine/core/model/record_batch.ts";
import { readBatches } from "../log_harness.ts";

export const PRODUCER_ID = 7;

export interface Batch {
  readonly offset: number;
  readonly epoch: number;
  /** The log stamps them in place. */
  readonly bytes: Uint8Array;
  /** The log has been in mode "commit" from the append to its outcome. */
  needsFsync: boolean;
  outcome: "pending" | "acked" | "failed";
  isTruncated?: boolean;
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

/** Each batch has one record, so offsets, sequences and indexes are the same numbers. */
export class LogModel {
  batches: Batch[] = [];
  /** A write has failed since the last check. */
  mayUndo = false;
  /** A write or an fsync has failed, or the log was discarded. */
  mayFail = false;
  #stableOffset = 0;

  get endOffset(): number {
    return this.batches.length;
  }

  /** The offset below which a process kill, or a power cut, may lose nothing. */
  promisedBelow(crash: "kill" | "power cut"): number {
    const isPromised = (batch: Batch) => batch.outcome === "acked" && (crash === "kill" || batch.needsFsync);
    return this.batches.findLastIndex(isPromised) + 1;
  }

  /** The log was opened again, and may be shorter. */
  reopened(endOffset: number): void {
    this.batches = this.batches.slice(0, endOffset);
    this.#stableOffset = 0;
  }

  check(log: Log): void {
    this.#followUndo(log);
    const { logEndOffset, recoveryPoint, stableOffset, syncedOffset, writtenOffset } = log;
    const offsets = [recoveryPoint, syncedOffset, stableOffset, writtenOffset, logEndOffset];
    expect(offsets).toEqual(offsets.toSorted((one, other) => one - other));
    expect(stableOffset).toBeGreaterThanOrEqual(Math.max(this.#stableOffset, this.promisedBelow("kill")));
    expect(syncedOffset).toBeGreaterThanOrEqual(this.promisedBelow("power cut"));
    this.#stableOffset = stableOffset;
    if (!this.mayFail) expect(this.batches.filter(({ outcome }) => outcome === "failed")).toEqual([]);
    if (!log.isOpen) return;
    this.checkContent(log, writtenOffset);
    const producer = log.producers.activeProducers().find(({ producerId }) => producerId === PRODUCER_ID);
    expect([log.producers.endOffset, producer?.lastSequence ?? -1]).toEqual([logEndOffset, logEndOffset - 1]);
    const starts = this.batches.filter(({ epoch }, at) => epoch !== this.batches[at - 1]?.epoch);
    const epochs = starts.map(({ epoch, offset }) => ({ epoch, startOffset: offset }));
    expect<unknown>(log.epochs.entries.filter(({ startOffset }) => startOffset < logEndOffset)).toEqual(epochs);
  }

  checkContent(log: Log, upTo: number): void {
    const found = readBatches(log, upTo).map(({ bytes }) => [leaderEpochOf(bytes, 0), hex(bytes)]);
    expect<unknown>(found).toEqual(this.batches.slice(0, upTo).map(({ bytes, epoch }) => [epoch, hex(bytes)]));
  }

  /** Offsets are given out again, so nobody may still be waiting for them. */
  #followUndo(log: Log): void {
    const undone = this.batches.splice(log.logEndOffset).map(({ outcome }) => outcome);
    if (!this.mayUndo) expect(undone).toEqual([]);
    expect(undone.filter((outcome) => outcome !== "failed")).toEqual([]);
    expect<number>(log.logEndOffset).toBe(this.endOffset);
  }
}
