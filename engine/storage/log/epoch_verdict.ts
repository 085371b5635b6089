import { NO_EPOCH } from "../../core/model/offsets.ts";

/** The leader epoch of one batch. */
export interface EpochClaims {
  /** The epoch in the batch header. */
  readonly own: number;
  /** The epoch that `leader-epoch-checkpoint` gives for the offset; NO_EPOCH if no entry covers it. */
  readonly stored: number;
}

export interface EpochWitnesses extends EpochClaims {
  readonly before: EpochClaims;
  /** Null: the log ends. */
  readonly after: EpochClaims | null;
  /** An epoch that the file does not have yet may begin with this batch. */
  readonly mayBeginEpoch: boolean;
}

const EPOCH_BITS = 32;

/**
 * Infers the epoch that a batch was written with. No checksum covers it in the header or the checkpoint file, and the
 * file may lag, so only an isolated outlier is corrected, never a run of batches.
 *
 *  A  keep it if it is in order and the file agrees
 *  B  use the file's epoch if the file and the neighbouring batches agree against it
 *  C  keep it if the neighbours are out of order themselves, or if it fits between them
 *  D  otherwise use an epoch that fits, preferably one that is a single bit flip away
 */
export function trueEpoch({ after, before, mayBeginEpoch, own, stored }: EpochWitnesses): number {
  if (own === stored && own >= before.own) return own; // A
  if (stored !== NO_EPOCH && before.own === before.stored) {
    // B
    const isOutvoted =
      own < stored
        ? after === null || after.own >= stored
        : after === null
          ? !mayBeginEpoch
          : after.own === after.stored;
    if (isOutvoted) return stored;
  }
  const highest = after?.own ?? (mayBeginEpoch || stored === NO_EPOCH ? Infinity : before.own);
  const fits = (epoch: number) => before.own <= epoch && epoch <= highest;
  if (before.own < 0 || before.own > highest || fits(own)) return own; // C
  const near = Array.from({ length: EPOCH_BITS }, (_, bit) => own ^ (1 << bit)).filter(fits);
  return [before.own, highest].find((epoch) => near.includes(epoch)) ?? near[0] ?? before.own; // D
}
