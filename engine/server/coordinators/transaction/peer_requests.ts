import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { TransactionEnd } from "../../../storage/segment/control_record.ts";
import type { Peers } from "../../../cluster/store/peers.ts";
import {
  addPartitionsToTxnRequest,
  addPartitionsToTxnResponse,
} from "../../../core/wire/api/24_add_partitions_to_txn.ts";
import { writeTxnMarkersRequest, writeTxnMarkersResponse } from "../../../core/wire/api/27_write_txn_markers.ts";
import type { TopicPartition } from "./transaction.ts";
import type { ProducerIdAndEpoch } from "./transitions.ts";

/** Inter-broker transaction requests. Both functions return Kafka errors as codes instead of rejecting. */

const ADD_PARTITIONS = { request: addPartitionsToTxnRequest, response: addPartitionsToTxnResponse } as const;
const WRITE_MARKERS = { request: writeTxnMarkersRequest, response: writeTxnMarkersResponse } as const;

export interface ConfirmRequest extends ProducerIdAndEpoch {
  /** The id's partition of `__transaction_state`. */
  readonly statePartition: number;
  readonly transactionalId: string;
  readonly partitions: readonly TopicPartition[];
}

/** Requests that the coordinator add the partitions to the transaction, or only verify that they are in it. */
export async function confirmAt(
  peers: Peers,
  brokerId: number,
  { partitions, producerEpoch, producerId, statePartition, transactionalId }: ConfirmRequest,
  isAdding: boolean,
): Promise<readonly ErrorCode[]> {
  const topics = byTopic(partitions);
  const transaction = { transactionalId, producerId, producerEpoch, verifyOnly: !isAdding, topics };
  try {
    const channel = `transactions ${statePartition}`;
    const response = await peers.call(brokerId, ADD_PARTITIONS, { transactions: [transaction] }, channel);
    const codes = new CodeMap();
    for (const { name, resultsByPartition } of response.resultsByTransaction[0]?.topicResults ?? []) {
      for (const { partitionErrorCode, partitionIndex } of resultsByPartition) {
        codes.set(name, partitionIndex, partitionErrorCode);
      }
    }
    const forAll = response.errorCode === ErrorCode.NONE ? null : (response.errorCode as ErrorCode);
    return partitions.map((partition) => forAll ?? codes.of(partition));
  } catch (error) {
    return partitions.map(() => codeOf(error));
  }
}

/** Requests that the partitions' leader write the transaction markers. */
export async function writeMarkersAt(
  peers: Peers,
  brokerId: number,
  end: TransactionEnd,
  partitions: readonly TopicPartition[],
): Promise<readonly ErrorCode[]> {
  const topics = byTopic(partitions).map(({ name, partitions: partitionIndexes }) => ({ name, partitionIndexes }));
  const { committed, coordinatorEpoch, producerEpoch, producerId, transactionVersion } = end;
  const marker = {
    producerId,
    producerEpoch,
    coordinatorEpoch,
    transactionVersion,
    transactionResult: committed,
    topics,
  };
  try {
    const response = await peers.call(brokerId, WRITE_MARKERS, { markers: [marker] }, "markers");
    const codes = new CodeMap();
    for (const { name, partitions: written } of response.markers[0]?.topics ?? []) {
      for (const { errorCode, partitionIndex } of written) codes.set(name, partitionIndex, errorCode);
    }
    return partitions.map((partition) => codes.of(partition));
  } catch (error) {
    return partitions.map(() => codeOf(error));
  }
}

/** A partition that the response omits gets a retriable error code. */
class CodeMap {
  readonly #codes = new Map<string, ErrorCode>();

  /** Stores the code as received, without validation. */
  set(topic: string, index: number, errorCode: number): void {
    this.#codes.set(`${index}:${topic}`, errorCode as ErrorCode);
  }

  of({ index, topic }: TopicPartition): ErrorCode {
    return this.#codes.get(`${index}:${topic}`) ?? ErrorCode.COORDINATOR_NOT_AVAILABLE;
  }
}

function byTopic(partitions: readonly TopicPartition[]): { name: string; partitions: number[] }[] {
  const topics = new Map<string, number[]>();
  for (const { index, topic } of partitions) {
    const indexes = topics.get(topic);
    if (indexes === undefined) topics.set(topic, [index]);
    else indexes.push(index);
  }
  return [...topics].map(([name, indexes]) => ({ name, partitions: indexes }));
}

function codeOf(error: unknown): ErrorCode {
  if (error instanceof KafkaError) return error.errorCode;
  throw error;
}
