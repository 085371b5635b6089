import { assert } from "../../core/base/assert.ts";
import { NO_OFFSET } from "../../core/model/offsets.ts";
import type { Offset, TimestampMs } from "../../core/model/offsets.ts";
import { NO_SEQUENCE } from "../../core/model/record_batch.ts";
import type { ProducerSnapshotEntry, StoredBatch } from "./producer_snapshot.ts";

/**
 * Batches remembered per producer: what a client may have in flight (max.in.flight.requests is at most
 * 5 for an idempotent producer), on one connection. The log searches its segments for older ones.
 */
export const WINDOW_BATCHES = 5;

/** Numbers per remembered batch: last sequence, last offset, offset delta, timestamp. */
const COLUMNS = 4;
const WINDOW_NUMBERS = WINDOW_BATCHES * COLUMNS;
const SEQUENCE_RANGE = 2 ** 31;

/** Sequences run from 0 to 2^31 - 1 and then start over. */
export function incrementSequence(sequence: number, by: number): number {
  const sum = sequence + by;
  return sum < SEQUENCE_RANGE ? sum : sum % SEQUENCE_RANGE; // this modulus is a call into the C library
}

export function decrementSequence(sequence: number, by: number): number {
  return sequence >= by ? sequence - by : SEQUENCE_RANGE - (by - sequence);
}

/** Negative if `to` comes first. Sequences wrap around, so the shorter way counts. */
export function sequenceDistance(from: number, to: number): number {
  const ahead = decrementSequence(to, from);
  return ahead < SEQUENCE_RANGE / 2 ? ahead : ahead - SEQUENCE_RANGE;
}

/**
 * ProducerEntry: one producer of one log.
 *
 *   #window   | oldest batch | ... | latest batch |      at most five, all of `producerEpoch`
 *
 * Owner: ProducerState. One flat array of numbers per producer: no object per batch.
 */
export class ProducerEntry {
  readonly producerId: number;
  producerEpoch: number;
  coordinatorEpoch: number;
  lastTimestamp: TimestampMs;
  currentTxnFirstOffset: Offset;
  /** The undo record of the last write that changed it. */
  changedIn: ProducerUndo | null = null;
  /** See ProducerState.freeze. */
  generation = 0;
  #window: number[] = [];

  constructor(
    producerId: number,
    producerEpoch: number,
    coordinatorEpoch: number,
    lastTimestamp: TimestampMs,
    currentTxnFirstOffset: Offset,
  ) {
    this.producerId = producerId;
    this.producerEpoch = producerEpoch;
    this.coordinatorEpoch = coordinatorEpoch;
    this.lastTimestamp = lastTimestamp;
    this.currentTxnFirstOffset = currentTxnFirstOffset;
  }

  static fromSnapshot(stored: ProducerSnapshotEntry): ProducerEntry {
    const entry = new ProducerEntry(
      stored.producerId,
      stored.producerEpoch,
      stored.coordinatorEpoch,
      stored.timestamp,
      stored.currentTxnFirstOffset,
    );
    for (const { lastSequence, lastOffset, offsetDelta, timestamp } of stored.earlier ?? []) {
      entry.#window.push(lastSequence, lastOffset, offsetDelta, timestamp);
    }
    if (stored.lastOffset !== NO_OFFSET) {
      entry.#window.push(
        stored.lastSequence,
        stored.lastOffset,
        stored.offsetDelta,
        stored.timestamp,
      );
    }
    return entry;
  }

  /** No batch of its epoch is remembered. */
  get isEmpty(): boolean {
    return this.#window.length === 0;
  }

  /** -1 when the window is empty, as after a marker that raised the epoch. */
  get lastSequence(): number {
    return this.#window.length === 0 ? NO_SEQUENCE : this.#window[this.#window.length - COLUMNS]!;
  }

  /** What the next batch of the same epoch must start with: 0 when the window is empty. */
  get nextSequence(): number {
    return this.#window.length === 0 ? 0 : incrementSequence(this.lastSequence, 1);
  }

  /** How many batches are remembered before the last one. */
  get earlierCount(): number {
    return Math.max(0, this.#window.length / COLUMNS - 1);
  }

  findDuplicate(
    firstSequence: number,
    lastSequence: number,
  ): { baseOffset: Offset; lastOffset: Offset; timestamp: TimestampMs } | null {
    const window = this.#window;
    for (let at = 0; at < window.length; at += COLUMNS) {
      if (window[at] !== lastSequence) continue;
      const delta = window[at + 2]!;
      if (decrementSequence(lastSequence, delta) !== firstSequence) continue;
      const lastOffset = window[at + 1] as Offset;
      return {
        baseOffset: (lastOffset - delta) as Offset,
        lastOffset,
        timestamp: window[at + 3] as TimestampMs,
      };
    }
    return null;
  }

  /** The highest offset that a sequence from before the window can have. Null for any other sequence. */
  offsetMaxOf(sequence: number): Offset | null {
    if (this.isEmpty) return null;
    const [lastSequence, lastOffset, offsetDelta] = this.#window;
    const behind = sequenceDistance(sequence, lastSequence!);
    return behind > offsetDelta! ? ((lastOffset! - behind) as Offset) : null;
  }

  addBatch(
    producerEpoch: number,
    lastSequence: number,
    lastOffset: Offset,
    offsetDelta: number,
    timestamp: TimestampMs,
  ): void {
    this.#openEpoch(producerEpoch);
    const window = this.#window;
    let at = window.length;
    if (at === WINDOW_NUMBERS) {
      at -= COLUMNS;
      for (let to = 0; to < at; to++) window[to] = window[to + COLUMNS]!;
    }
    assert(at < WINDOW_NUMBERS, "producer window too long", at);
    window[at] = lastSequence;
    window[at + 1] = lastOffset;
    window[at + 2] = offsetDelta;
    window[at + 3] = timestamp;
    this.lastTimestamp = timestamp;
  }

  /** A marker: it belongs to no sequence, and may carry a newer epoch. */
  endTransaction(producerEpoch: number, coordinatorEpoch: number, timestamp: TimestampMs): void {
    this.#openEpoch(producerEpoch);
    this.coordinatorEpoch = coordinatorEpoch;
    this.lastTimestamp = timestamp;
    this.currentTxnFirstOffset = NO_OFFSET;
  }

  copy(): ProducerEntry {
    const copy = new ProducerEntry(
      this.producerId,
      this.producerEpoch,
      this.coordinatorEpoch,
      this.lastTimestamp,
      this.currentTxnFirstOffset,
    );
    copy.#window = this.#window.slice();
    return copy;
  }

  /** `isWhole`: with all that is remembered, not only what Kafka stores. */
  toSnapshot(isWhole: boolean): ProducerSnapshotEntry {
    const window = this.#window;
    const isEmpty = window.length === 0;
    const entry: ProducerSnapshotEntry = {
      producerId: this.producerId,
      producerEpoch: this.producerEpoch,
      lastSequence: this.lastSequence,
      lastOffset: (isEmpty ? NO_OFFSET : window.at(-3)!) as Offset,
      offsetDelta: isEmpty ? 0 : window.at(-2)!,
      timestamp: this.lastTimestamp,
      coordinatorEpoch: this.coordinatorEpoch,
      currentTxnFirstOffset: this.currentTxnFirstOffset,
    };
    if (isWhole) entry.earlier = this.#earlier();
    return entry;
  }

  #earlier(): StoredBatch[] {
    const window = this.#window;
    const earlier: StoredBatch[] = [];
    for (let at = 0; at < window.length - COLUMNS; at += COLUMNS) {
      earlier.push({
        lastSequence: window[at]!,
        lastOffset: window[at + 1] as Offset,
        offsetDelta: window[at + 2]!,
        timestamp: window[at + 3] as TimestampMs,
      });
    }
    return earlier;
  }

  #openEpoch(producerEpoch: number): void {
    if (this.producerEpoch === producerEpoch) return;
    this.producerEpoch = producerEpoch;
    this.#window.length = 0;
  }
}

/** What takes the producers back to before one write. The log sets `producers` to null when the write is done. */
export interface ProducerUndo {
  producers: ProducerBefore | null;
}

/** A producer as it was before a write (null: unknown), and the others that the same write changes. */
interface ProducerBefore {
  readonly producerId: number;
  readonly entry: ProducerEntry | null;
  readonly next: ProducerBefore | null;
}
