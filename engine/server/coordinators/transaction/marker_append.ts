import type { Clock } from "../../../io/clock.ts";
import type { TransactionEnd } from "../../../storage/segment/control_record.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { LeaderEpoch } from "../../../core/model/offsets.ts";
import type { Partition } from "../../../storage/partition/partition.ts";

export interface MarkerOutcome {
  readonly errorCode: ErrorCode;
  readonly message: string;
}

/** A marker that is in the log, but whose commit has not been acknowledged to its sender. */
interface Unconfirmed {
  readonly end: TransactionEnd;
  readonly leaderEpoch: LeaderEpoch;
  readonly outcome: Promise<MarkerOutcome>;
  readonly expiresAtMs: number;
}

/** A sender retries long before this. */
const REMEMBERED_MS = 60_000;
const COMMITTED: MarkerOutcome = { errorCode: ErrorCode.NONE, message: "" };
const TIMED_OUT: MarkerOutcome = {
  errorCode: ErrorCode.REQUEST_TIMED_OUT,
  message: "the ISR has not replicated the marker yet",
};
/** By producer id. */
const UNCONFIRMED = new WeakMap<Partition, Map<number, Unconfirmed>>();

/**
 * Appends a marker and waits for its commit. At `deadline` the outcome is REQUEST_TIMED_OUT. The retry then waits for
 * the same marker, so the transaction completes even on a slow partition.
 */
export async function commitMarker(
  clock: Clock,
  partition: Partition,
  end: TransactionEnd,
  deadline: Promise<void>,
): Promise<MarkerOutcome> {
  const { leaderEpoch } = partition;
  const outcome = takeUnconfirmed(clock, partition, end) ?? append(partition, end);
  const first = await Promise.race([outcome, deadline.then(() => TIMED_OUT)]);
  if (first === TIMED_OUT) remember(clock, partition, { end, leaderEpoch, outcome });
  return first;
}

async function append(partition: Partition, end: TransactionEnd): Promise<MarkerOutcome> {
  const result = partition.appendMarker(end);
  if (!result.ok) return result;
  try {
    await partition.committed(result);
    return COMMITTED;
  } catch (error) {
    if (error instanceof KafkaError) return { errorCode: error.errorCode, message: error.message };
    throw error;
  }
}

function remember(clock: Clock, partition: Partition, marker: Omit<Unconfirmed, "expiresAtMs">): void {
  const markers = UNCONFIRMED.get(partition) ?? new Map<number, Unconfirmed>();
  const nowMs = clock.monotonicMs();
  // The map is in order of insertion, so the expired markers come first.
  for (const [producerId, { expiresAtMs }] of markers) {
    if (expiresAtMs > nowMs) break;
    markers.delete(producerId);
  }
  markers.delete(marker.end.producerId);
  UNCONFIRMED.set(partition, markers.set(marker.end.producerId, { ...marker, expiresAtMs: nowMs + REMEMBERED_MS }));
}

function takeUnconfirmed(clock: Clock, partition: Partition, end: TransactionEnd): Promise<MarkerOutcome> | null {
  const markers = UNCONFIRMED.get(partition);
  const known = markers?.get(end.producerId);
  if (known === undefined) return null;
  markers!.delete(end.producerId);
  const isRetry =
    known.expiresAtMs > clock.monotonicMs() &&
    known.leaderEpoch === partition.leaderEpoch &&
    known.end.committed === end.committed &&
    known.end.producerEpoch === end.producerEpoch &&
    known.end.coordinatorEpoch === end.coordinatorEpoch &&
    !partition.log.producers.hasOpenTransaction(end.producerId, end.producerEpoch);
  return isRetry ? known.outcome : null;
}
