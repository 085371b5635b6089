import type { TimestampMs } from "../../core/model/offsets.ts";

/**
 * VerificationGuard: the proof that the coordinator was asked about a transaction before its first batch
 * is appended to a log (KIP-890).
 *
 *   startVerification -> guard -> the coordinator says yes -> append with the guard
 *        the end marker of the transaction, in between, takes the guard out of the log
 *
 * A log holds at most one guard per producer, until the transaction's first batch or its end. An append
 * is accepted with the very guard that is held: one from before a marker proves nothing any more, so no
 * batch can open a transaction that its coordinator does not know of.
 *
 * Owner: ProducerState. Never stored: after a restart verification begins again.
 */
export class VerificationGuard {
  /** The log that gave it out was replaced: its producer did nothing wrong, and has to ask again. */
  isOrphaned = false;
  readonly startedMs: TimestampMs;
  /** The producer raises its epoch with each transaction (transaction.version 2). */
  readonly bumpsEpoch: boolean;
  #producerEpoch: number;
  #lowestSequence: number;

  constructor(producerEpoch: number, sequence: number, bumpsEpoch: boolean, startedMs: TimestampMs) {
    this.#producerEpoch = producerEpoch;
    this.#lowestSequence = sequence;
    this.bumpsEpoch = bumpsEpoch;
    this.startedMs = startedMs;
  }

  get producerEpoch(): number {
    return this.#producerEpoch;
  }

  /** The lowest sequence that has asked: a higher one waits for it, or they would never come in order. */
  get lowestSequence(): number {
    return this.#lowestSequence;
  }

  askedAgain(producerEpoch: number, sequence: number): void {
    const isNewer = producerEpoch > this.#producerEpoch;
    if (isNewer) this.#producerEpoch = producerEpoch;
    else if (producerEpoch < this.#producerEpoch) return;
    if (isNewer || sequence < this.#lowestSequence) this.#lowestSequence = sequence;
  }
}

/**
 * For a coordinator's own batch, which has no sequence to tell it by: the guard that is held at the time,
 * whichever it is. `startVerification` came before.
 */
export const WHATEVER_IS_HELD = new VerificationGuard(-1, 0, false, -1 as TimestampMs);

/** For a batch of a transaction that the log already has open: it needs no proof, and has none. */
export const ONGOING_ONLY = new VerificationGuard(-1, 0, false, -1 as TimestampMs);
