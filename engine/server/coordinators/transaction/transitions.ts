import type { TimestampMs } from "../../../core/model/offsets.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { NO_PRODUCER_EPOCH, NO_PRODUCER_ID } from "../../../core/model/record_batch.ts";
import {
  EPOCH_BUMP_VERSION,
  EPOCH_LAST,
  NO_PARTITIONS,
  containsAll,
  isEpochUsedUp,
  newTransaction,
  raisedEpoch,
  transition,
  withPartitions,
} from "./transaction.ts";
import type { TopicPartition, Transaction } from "./transaction.ts";
import { TransactionState, isIdle, isPreparing } from "./transaction_state.ts";

const { EMPTY, ONGOING, PREPARE_COMMIT, PREPARE_ABORT, COMPLETE_COMMIT, COMPLETE_ABORT } = TransactionState;

/** What a request comes to. Pure: the same state and request give the same plan. */
export type Plan =
  /** Nothing is stored. NONE: it is so already. */
  | { readonly kind: "answer"; readonly errorCode: ErrorCode }
  /** Ask again with `freshId`, an id that no producer has had. */
  | { readonly kind: "needsProducerId" }
  | {
    readonly kind: "store";
    readonly next: Transaction;
    /**
     * The epoch before, when its producer may ask once more; -1: nobody may; null: as it was. Not stored:
     * after a restart nobody may.
     */
    readonly lastEpoch: number | null;
  };

export interface ProducerIdAndEpoch {
  readonly producerId: number;
  readonly producerEpoch: number;
}

/** What the functions below look at, beside the request. */
export interface Situation {
  readonly nowMs: TimestampMs;
  /** null: none was allocated yet. */
  readonly freshId: number | null;
  /** transaction.version as the cluster has finalized it. */
  readonly serverVersion: number;
}

const answer = (errorCode: ErrorCode): Plan => ({ kind: "answer", errorCode });
const DONE = answer(ErrorCode.NONE);
const FENCED = answer(ErrorCode.PRODUCER_FENCED);
const CONCURRENT = answer(ErrorCode.CONCURRENT_TRANSACTIONS);
const INVALID_STATE = answer(ErrorCode.INVALID_TXN_STATE);
const UNKNOWN_ID = answer(ErrorCode.INVALID_PRODUCER_ID_MAPPING);
const NEEDS_ID: Plan = { kind: "needsProducerId" };

const AS_IT_WAS = null;
const store = (next: Transaction, lastEpoch: number | null): Plan => ({ kind: "store", next, lastEpoch });

export interface InitRequest {
  readonly transactionalId: string;
  readonly timeoutMs: number;
  /** What the producer believes to be (KIP-360); null: a producer that starts. */
  readonly expected: ProducerIdAndEpoch | null;
}

/**
 * InitProducerId. `lastEpoch` as of the plan that led to `known`.
 *
 *   A  the id is new: its first producer
 *   B  an outcome is being carried out: later, also for an id that is not in force yet
 *   C  the request is of a producer that was replaced
 *   D  a transaction is open: it is aborted, its producer fenced; later
 *   E  idle, the epoch used up, by whoever asks: another producer id
 *   F  idle: the next epoch, to a new producer or to the one that has the current
 *   G  idle, the request repeats one that was done: the same answer
 *   H  idle, an epoch that is neither: fenced
 */
export function planInit(
  known: Transaction | null,
  lastEpoch: number,
  request: InitRequest,
  situation: Situation,
): Plan {
  const { expected, timeoutMs, transactionalId } = request;
  const { freshId, nowMs } = situation;
  if (known === null) { // A
    if (freshId === null) return NEEDS_ID;
    return store(newTransaction(transactionalId, freshId, timeoutMs, nowMs), NO_PRODUCER_EPOCH);
  }
  if (isPreparing(known.state)) return CONCURRENT; // B
  if (expected !== null && !mayBe(known, expected)) return FENCED; // C
  if (known.state === ONGOING) return planFence(known, situation); // D
  const { producerEpoch, producerId } = known;
  const fresh = { timeoutMs, partitions: NO_PARTITIONS, startedMs: -1 as TimestampMs, updatedMs: nowMs };
  const isCurrent = expected === null || expected.producerEpoch === producerEpoch;
  if (isCurrent && isEpochUsedUp(producerEpoch)) { // E
    if (freshId === null) return NEEDS_ID;
    const change = { ...fresh, producerId: freshId, producerEpoch: 0 };
    return store(transition(known, EMPTY, change), expected === null ? NO_PRODUCER_EPOCH : producerEpoch);
  }
  if (isCurrent) { // F
    const change = { ...fresh, producerEpoch: producerEpoch + 1 };
    return store(transition(known, EMPTY, change), expected === null ? NO_PRODUCER_EPOCH : producerEpoch);
  }
  if (expected.producerEpoch !== lastEpoch) return FENCED; // H
  return store(transition(known, EMPTY, { ...fresh, producerId, producerEpoch }), lastEpoch); // G
}

/** The current producer, or the one before whose epochs were used up: its answer may have been lost. */
function mayBe(known: Transaction, expected: ProducerIdAndEpoch): boolean {
  return expected.producerId === known.producerId ||
    expected.producerId === known.previousProducerId && isEpochUsedUp(expected.producerEpoch);
}

/**
 * AddPartitionsToTxn, AddOffsetsToTxn, and what Produce and TxnOffsetCommit add by themselves.
 *
 *   A  the last transaction is being ended: later, whatever else is so by then
 *   B  nobody has this id, or another producer id has it
 *   C  another epoch
 *   D  open, and all there: done
 *   E  open or idle: (begun,) with these partitions
 */
export function planAddPartitions(
  known: Transaction | null,
  producer: ProducerIdAndEpoch,
  partitions: readonly TopicPartition[],
  clientVersion: number,
  { nowMs }: Situation,
): Plan {
  if (known !== null && isPreparing(known.state)) return CONCURRENT; // A
  const refused = refuseProducer(known, producer); // B, C
  if (refused !== null) return refused;
  const current = known!;
  const isOpen = current.state === ONGOING;
  if (isOpen && containsAll(current.partitions, partitions)) return DONE; // D
  return store(transition(current, ONGOING, { // E
    partitions: withPartitions(isOpen ? current.partitions : NO_PARTITIONS, partitions),
    startedMs: isOpen ? current.startedMs : nowMs,
    updatedMs: nowMs,
    clientVersion,
  }), AS_IT_WAS);
}

/** Whether the transaction is the producer's, and open or not begun: null, yes. */
export function refuseProducer(known: Transaction | null, producer: ProducerIdAndEpoch): Plan | null {
  if (known === null || known.producerId !== producer.producerId) return UNKNOWN_ID;
  if (known.producerEpoch !== producer.producerEpoch) return FENCED;
  return isPreparing(known.state) ? CONCURRENT : null;
}

export interface EndRequest extends ProducerIdAndEpoch {
  readonly committed: boolean;
  /** 2: from EndTxn 5 on. */
  readonly clientVersion: number;
}

/** EndTxn: what it does depends on whether its producer changes its epoch with each transaction. */
export function planEnd(known: Transaction | null, request: EndRequest, situation: Situation): Plan {
  if (known === null) return UNKNOWN_ID;
  return request.clientVersion >= EPOCH_BUMP_VERSION
    ? planEndWithBump(known, request, situation)
    : planEndWithoutBump(known, request, situation);
}

/**
 *   A  another producer id; B another epoch
 *   C  being ended: later
 *   D  open: Prepare*
 *   E  ended this way: done
 *   F  anything else: INVALID_TXN_STATE
 */
function planEndWithoutBump(
  known: Transaction,
  request: EndRequest,
  { nowMs }: Situation,
): Plan {
  if (known.producerId !== request.producerId) return UNKNOWN_ID; // A
  if (known.producerEpoch !== request.producerEpoch) return FENCED; // B
  if (isPreparing(known.state)) return CONCURRENT; // C
  const { committed } = request;
  switch (known.state) {
    case ONGOING: // D
      return store(transition(known, committed ? PREPARE_COMMIT : PREPARE_ABORT, {
        updatedMs: nowMs,
        nextProducerId: NO_PRODUCER_ID,
        clientVersion: 0,
      }), AS_IT_WAS);
    case COMPLETE_COMMIT: // E, F
      return committed ? DONE : INVALID_STATE;
    case COMPLETE_ABORT:
      return committed ? INVALID_STATE : DONE;
    default: // F
      return INVALID_STATE;
  }
}

/**
 * With an epoch for each transaction, the epoch of a request tells a repeated end from the next one:
 *
 *                    abort               commit
 *                    again   current     again   current
 *   Empty            fenced  raise       fenced  invalid
 *   CompleteAbort    done    raise       invalid invalid
 *   CompleteCommit   invalid raise       done    invalid
 *   Ongoing          only with the current epoch: Prepare*
 *   Prepare*         later, whoever asks
 *
 * "raise": the producer does not know whether anything had been added. Its epoch rises, by way of
 * PrepareAbort and without markers, so that nothing late can still come in.
 */
function planEndWithBump(known: Transaction, request: EndRequest, situation: Situation): Plan {
  const { committed, producerEpoch, producerId } = request;
  const { state } = known;
  // The producer may use the epoch, or the producer id, with which it goes on, before the last marker of
  // what it ended is written.
  if (isPreparing(state)) return CONCURRENT;
  const isCurrent = producerEpoch === known.producerEpoch;
  const isAgainWithNewId = producerId === known.previousProducerId && producerEpoch === EPOCH_LAST &&
    known.producerEpoch === 0;
  const isAgain = known.producerEpoch === producerEpoch + 1 || isAgainWithNewId;
  if (producerId !== known.producerId && !isAgainWithNewId) return UNKNOWN_ID;
  switch (state) {
    case ONGOING:
      return isCurrent ? planPrepare(known, committed, situation) : FENCED;
    case COMPLETE_COMMIT:
    case COMPLETE_ABORT:
      if (!isAgain && !isCurrent) return FENCED;
      if (isAgain) return committed === (state === COMPLETE_COMMIT) ? DONE : INVALID_STATE;
      return committed ? INVALID_STATE : planPrepare(known, false, situation);
    case EMPTY:
      if (!isCurrent) return FENCED;
      return committed ? INVALID_STATE : planPrepare(known, false, situation);
    default:
      return isCurrent ? INVALID_STATE : FENCED;
  }
}

/** Prepare* with the next epoch: markers carry it, and the producer goes on with it. */
function planPrepare(known: Transaction, committed: boolean, { freshId, nowMs }: Situation): Plan {
  const isUsedUp = isEpochUsedUp(known.producerEpoch);
  if (isUsedUp && freshId === null) return NEEDS_ID;
  const isOpen = known.state === ONGOING;
  return store(transition(known, committed ? PREPARE_COMMIT : PREPARE_ABORT, {
    producerEpoch: raisedEpoch(known.producerEpoch),
    nextProducerId: isUsedUp ? freshId! : NO_PRODUCER_ID,
    partitions: isOpen ? known.partitions : NO_PARTITIONS,
    startedMs: isOpen ? known.startedMs : nowMs,
    updatedMs: nowMs,
    clientVersion: EPOCH_BUMP_VERSION,
  }), known.producerEpoch);
}

/**
 * Aborts an open transaction against its producer: it took too long, or another one has come. The epoch
 * rises (PrepareEpochFence) with the same record.
 */
export function planFence(known: Transaction, situation: Situation): Plan {
  if (situation.serverVersion >= EPOCH_BUMP_VERSION) return planPrepare(known, false, situation);
  return store(transition(known, PREPARE_ABORT, {
    producerEpoch: raisedEpoch(known.producerEpoch),
    nextProducerId: NO_PRODUCER_ID,
    updatedMs: situation.nowMs,
    clientVersion: 0,
  }), NO_PRODUCER_EPOCH);
}

/** Every partition has its marker. */
export function complete(known: Transaction, nowMs: TimestampMs): Transaction {
  const { producerEpoch, producerId } = producerAfter(known);
  return transition(known, known.state === PREPARE_COMMIT ? COMPLETE_COMMIT : COMPLETE_ABORT, {
    producerId,
    producerEpoch,
    nextProducerId: NO_PRODUCER_ID,
    partitions: NO_PARTITIONS,
    updatedMs: nowMs,
  });
}

/** With which id and epoch the producer goes on, once what is decided has been carried out. */
export function producerAfter(known: Transaction): ProducerIdAndEpoch {
  const isReplaced = known.nextProducerId !== NO_PRODUCER_ID && known.clientVersion >= EPOCH_BUMP_VERSION;
  if (isReplaced) return { producerId: known.nextProducerId, producerEpoch: 0 };
  return { producerId: known.producerId, producerEpoch: known.producerEpoch };
}

/** Whether the id has been idle for so long that it is forgotten. */
export function isExpired(known: Transaction, nowMs: TimestampMs, expirationMs: number): boolean {
  return isIdle(known.state) && known.updatedMs <= nowMs - expirationMs;
}
