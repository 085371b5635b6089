/** Where a transactional id stands; the numbers are those of the stored records. */
export const TransactionState = {
  EMPTY: 0,
  ONGOING: 1,
  PREPARE_COMMIT: 2,
  PREPARE_ABORT: 3,
  COMPLETE_COMMIT: 4,
  COMPLETE_ABORT: 5,
  DEAD: 6,
  PREPARE_EPOCH_FENCE: 7,
} as const;
export type TransactionState = (typeof TransactionState)[keyof typeof TransactionState];

const { EMPTY, ONGOING, PREPARE_COMMIT, PREPARE_ABORT, COMPLETE_COMMIT, COMPLETE_ABORT } = TransactionState;
const { DEAD, PREPARE_EPOCH_FENCE } = TransactionState;

/** What ListTransactions and DescribeTransactions call them. */
const NAMES: Readonly<Record<TransactionState, string>> = {
  [EMPTY]: "Empty",
  [ONGOING]: "Ongoing",
  [PREPARE_COMMIT]: "PrepareCommit",
  [PREPARE_ABORT]: "PrepareAbort",
  [COMPLETE_COMMIT]: "CompleteCommit",
  [COMPLETE_ABORT]: "CompleteAbort",
  [DEAD]: "Dead",
  [PREPARE_EPOCH_FENCE]: "PrepareEpochFence",
};

/**
 * From which states each one is reached.
 *
 *   Empty -> Ongoing -> PrepareCommit -> CompleteCommit -> Ongoing, Empty
 *              |   `--> PrepareAbort  -> CompleteAbort  -> Ongoing, Empty
 *              `-> PrepareEpochFence -> PrepareAbort
 *   Empty, Complete* -> PrepareAbort      an abort of nothing raises the epoch (transaction.version 2)
 *   Empty, Complete* -> Empty             another producer takes the id over
 *   Empty, Complete* -> Dead              expired: the id is forgotten
 *
 * PrepareEpochFence and Dead are passed through and never stored: raising the epoch of a producer whose
 * transaction is open, and beginning to abort it, are one record; a dead id is a tombstone.
 */
export const PREVIOUS_STATES: Readonly<Record<TransactionState, readonly TransactionState[]>> = {
  [EMPTY]: [EMPTY, COMPLETE_COMMIT, COMPLETE_ABORT],
  [ONGOING]: [ONGOING, EMPTY, COMPLETE_COMMIT, COMPLETE_ABORT],
  [PREPARE_COMMIT]: [ONGOING],
  [PREPARE_ABORT]: [ONGOING, PREPARE_EPOCH_FENCE, EMPTY, COMPLETE_COMMIT, COMPLETE_ABORT],
  [COMPLETE_COMMIT]: [PREPARE_COMMIT],
  [COMPLETE_ABORT]: [PREPARE_ABORT],
  [DEAD]: [EMPTY, COMPLETE_COMMIT, COMPLETE_ABORT],
  [PREPARE_EPOCH_FENCE]: [ONGOING],
};

export function stateName(state: TransactionState): string {
  return NAMES[state];
}

/** Names are exact, as in Kafka. */
export function stateOfName(name: string): TransactionState | null {
  const states = Object.values(TransactionState);
  return states.find((state) => NAMES[state] === name) ?? null;
}

export function stateOfNumber(number: number): TransactionState | null {
  return NAMES[number as TransactionState] === undefined ? null : (number as TransactionState);
}

/** The outcome is decided and stored; its markers are on their way. */
export function isPreparing(state: TransactionState): boolean {
  return state === PREPARE_COMMIT || state === PREPARE_ABORT;
}

/** No transaction is open, none is being ended. */
export function isIdle(state: TransactionState): boolean {
  return state === EMPTY || state === COMPLETE_COMMIT || state === COMPLETE_ABORT;
}
