import { within } from "../../../io/async/wait.ts";
import { ONGOING_ONLY, VerificationGuard } from "../../../storage/segment/verification.ts";
import { ErrorCode, errorName } from "../../../core/model/error_code.ts";
import {
  BATCH_HEADER_BYTES,
  TRANSACTIONAL_BIT,
  attributesOf,
  baseSequenceOf,
  producerEpochOf,
  producerIdOf,
} from "../../../core/model/record_batch.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import type { ProducerIdAndEpoch } from "../../coordinators/transaction/transitions.ts";
import type { PiecedProduceRequest } from "../../../core/wire/produce_request.ts";
import type { Call } from "../call.ts";

/** `version` is that of Produce. */
type Asker = Pick<Call, "services" | "version">;

/** From this version of Produce on the first batch adds its partition to the transaction by itself. */
export const ADDS_SINCE_VERSION = 12;
/** From this version on clients know TRANSACTION_ABORTABLE. */
const ABORTABLE_SINCE_VERSION = 11;
const TOPIC_IDS_SINCE = 13;

/** Whether a batch may be appended, and what proves it. */
export interface Verdict {
  readonly errorCode: ErrorCode;
  readonly message: string | null;
  readonly guard: VerificationGuard | null;
}

/** No transaction, or nobody wants it verified. */
export const UNVERIFIED: Verdict = { errorCode: ErrorCode.NONE, message: null, guard: null };

/** What is known of each partition of one request. */
export interface Verdicts {
  of(partition: Partition): Verdict;
}

const ALL_UNVERIFIED: Verdicts = { of: () => UNVERIFIED };
const ALL_LATE: Verdicts = {
  of: () => refused(ErrorCode.REQUEST_TIMED_OUT, "the transaction coordinator has not responded in time"),
};

/** A partition whose transactional batch waits for the coordinator. */
interface Asked {
  readonly partition: Partition;
  readonly guard: VerificationGuard;
}

/**
 * Asks the transaction coordinator about the batches of a request with a transactional id (KIP-890).
 *
 *   A  no batch is transactional, or (below version 12) verification is off: nothing to ask
 *   B  batches of more than one producer: INVALID_PRODUCER_ID_MAPPING for all of them
 *   C  the log refuses the epoch: INVALID_PRODUCER_EPOCH
 *   D  the log has the transaction open: append
 *   E  the coordinator has to be asked; with its answer and the guard, append
 *
 * Not a promise unless there is a case E, which is REQUEST_TIMED_OUT at `deadlineMs`. An `early` verdict on the
 * same request saves the question, if it is a refusal or the log still holds its guard.
 */
export function verifyTransaction(
  call: Asker,
  request: PiecedProduceRequest,
  deadlineMs: number,
  early: Verdicts = ALL_UNVERIFIED,
): Verdicts | Promise<Verdicts> {
  const isAdding = call.version >= ADDS_SINCE_VERSION;
  const { config } = call.services.store;
  if (!isAdding && !config.flag("transaction.partition.verification.enable")) return ALL_UNVERIFIED; // A
  const batches = transactionalBatches(call, request);
  const first = batches[0];
  if (first === undefined) return ALL_UNVERIFIED; // A
  const isOne = batches.every(({ producerEpoch, producerId }) =>
    producerId === first.producerId && producerEpoch === first.producerEpoch);
  if (!isOne) { // B
    const mixed = refused(ErrorCode.INVALID_PRODUCER_ID_MAPPING, "one request, more than one producer");
    return { of: () => mixed };
  }
  const verdicts = new VerdictMap();
  const asked: Asked[] = [];
  for (const { partition, ...batch } of batches) {
    const known = early.of(partition);
    if (known.errorCode !== ErrorCode.NONE) {
      verdicts.set(partition, known);
      continue;
    }
    const guard = partition.startVerification(batch, isAdding);
    const isRefused = !(guard instanceof VerificationGuard);
    if (isRefused) verdicts.set(partition, refused(guard.errorCode, guard.message)); // C
    else if (guard === ONGOING_ONLY || guard === known.guard) verdicts.set(partition, granted(guard)); // D
    else asked.push({ partition, guard });
  }
  if (asked.length === 0) return verdicts;
  const { clock } = call.services;
  const answered = ask(call, request.transactionalId!, first, asked, verdicts); // E
  return within(clock, Math.max(0, deadlineMs - clock.monotonicMs()), answered, () => ALL_LATE);
}

async function ask(
  call: Asker,
  transactionalId: string,
  { producerEpoch, producerId }: ProducerIdAndEpoch,
  asked: readonly Asked[],
  verdicts: VerdictMap,
): Promise<Verdicts> {
  const { transactions } = call.services;
  const partitions = asked.map(({ partition }) => ({ topic: partition.topic, index: partition.index }));
  const about = { transactionalId, producerId, producerEpoch, partitions };
  const isAdding = call.version >= ADDS_SINCE_VERSION;
  const errorCodes = await transactions.confirmPartitions(about, isAdding);
  asked.forEach(({ guard, partition }, index) => {
    const errorCode = errorCodes[index]!;
    if (errorCode === ErrorCode.INVALID_PRODUCER_ID_MAPPING) partition.dropVerification(producerId, guard);
    verdicts.set(partition, errorCode === ErrorCode.NONE ? granted(guard) : told(errorCode, call.version));
  });
  return verdicts;
}

class VerdictMap implements Verdicts {
  readonly #verdicts = new Map<Partition, Verdict>();

  set(partition: Partition, verdict: Verdict): void {
    this.#verdicts.set(partition, verdict);
  }

  /** A partition that was not asked about got a plain batch, for which a guard means nothing. */
  of(partition: Partition): Verdict {
    return this.#verdicts.get(partition) ?? NOT_ASKED;
  }
}

const NOT_ASKED = granted(ONGOING_ONLY);

interface TransactionalBatch extends ProducerIdAndEpoch {
  readonly partition: Partition;
  readonly baseSequence: number;
}

/** Those of partitions that exist; what else is wrong with them, the append says. */
function transactionalBatches(call: Asker, request: PiecedProduceRequest): TransactionalBatch[] {
  const { partitions } = call.services.store;
  const batches: TransactionalBatch[] = [];
  for (const { name, topicId, partitionData } of request.topicData) {
    for (const { index, records } of partitionData) {
      const head = records?.[0];
      if (head === undefined || head.length < BATCH_HEADER_BYTES) continue;
      if ((attributesOf(head, 0) & TRANSACTIONAL_BIT) === 0) continue;
      const partition = call.version >= TOPIC_IDS_SINCE
        ? partitions.findById(topicId, index)
        : partitions.find(name, index);
      if (partition === undefined) continue;
      batches.push({
        partition,
        producerId: producerIdOf(head, 0),
        producerEpoch: producerEpochOf(head, 0),
        baseSequence: baseSequenceOf(head, 0),
      });
    }
  }
  return batches;
}

function granted(guard: VerificationGuard): Verdict {
  return { errorCode: ErrorCode.NONE, message: null, guard };
}

function refused(errorCode: ErrorCode, message: string): Verdict {
  return { errorCode, message, guard: null };
}

/** What the coordinator says, in codes that a producer of this version takes the right way. */
function told(errorCode: ErrorCode, version: number): Verdict {
  const message = `the partition could not be verified as part of the transaction: ${errorName(errorCode)}`;
  switch (errorCode) {
    case ErrorCode.PRODUCER_FENCED:
      return refused(ErrorCode.INVALID_PRODUCER_EPOCH, message);
    case ErrorCode.TRANSACTION_ABORTABLE:
      return refused(version >= ABORTABLE_SINCE_VERSION ? errorCode : ErrorCode.INVALID_TXN_STATE, message);
    case ErrorCode.CONCURRENT_TRANSACTIONS:
      return refused(version >= ADDS_SINCE_VERSION ? errorCode : ErrorCode.NOT_ENOUGH_REPLICAS, message);
    case ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
    case ErrorCode.COORDINATOR_NOT_AVAILABLE:
    case ErrorCode.NOT_COORDINATOR:
      // Not every producer comes again after these; after this one all do, without new metadata.
      return refused(ErrorCode.NOT_ENOUGH_REPLICAS, message);
    default:
      return refused(errorCode, message);
  }
}
