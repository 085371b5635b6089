import { NO_EPOCH } from "../../core/model/offsets.ts";

/** The leader epoch of one batch. */
export interface EpochClaims {
  /** As its header has it. */
  readonly own: number;
  /** As `leader-epoch-checkpoint` has it for that offset; NO_EPOCH: in no line. */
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
 * The epoch that a batch was written with. Neither its header nor the file has a checksum for it, and the
 * file may lag: so a batch is overruled only when it stands alone, never as one of a run.
 *
 *  A  it is in order, and the file agrees
 *  B  the file and its neighbours agree against it
 *  C  its neighbours tell nothing, being out of order themselves; or it fits between them
 *  D  else what fits, and is one flipped bit away if there is such a thing
 */
export function trueEpoch({ after, before, mayBeginEpoch, own, stored }: EpochWitnesses): number {
  if (own === stored && own >= before.own) return own; // A
  if (stored !== NO_EPOCH && before.own === before.stored) { // B
    const isOutvoted = own < stored
      ? after === null || after.own >= stored
      : after === null ? !mayBeginEpoch : after.own === after.stored;
    if (isOutvoted) return stored;
  }
  const highest = after?.own ?? (mayBeginEpoch || stored === NO_EPOCH ? Infinity : before.own);
  const fits = (epoch: number) => before.own <= epoch && epoch <= highest;
  if (before.own < 0 || before.own > highest || fits(own)) return own; // C
  const near = Array.from({ length: EPOCH_BITS }, (_, bit) => own ^ 1 << bit).filter(fits);
  return [before.own, highest].find((epoch) => near.includes(epoch)) ?? near[0] ?? before.own; // D
}
