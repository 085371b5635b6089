/**
 * AddPartitionsToTxn (24), versions 0-5: makes partitions part of a transaction, which begins with the
 * first.
 *
 * - Versions 0-3 come from clients, with one transaction. From version 4 on (KIP-890) brokers ask among
 *   themselves, for many at once, and `verifyOnly` only looks: TRANSACTION_ABORTABLE for a partition that
 *   was not added.
 * - A partition that does not exist is UNKNOWN_TOPIC_OR_PARTITION, and then the others of its transaction
 *   are OPERATION_NOT_ATTEMPTED.
 * - PRODUCER_FENCED is INVALID_PRODUCER_EPOCH below version 2.
 * - While the last transaction of the id is being completed: CONCURRENT_TRANSACTIONS, after a short wait.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import type { TopicPartition } from "../../coordinators/transaction/transaction.ts";
import {
  addPartitionsToTxnRequest,
  addPartitionsToTxnResponse,
} from "../../../core/wire/api/24_add_partitions_to_txn.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { forGroups, once } from "../turns.ts";
import { fencedFor, partitionsOf } from "./transaction_codes.ts";

type Request = ValueOf<typeof addPartitionsToTxnRequest>;
type Asked = Request["transactions"][number];

const MANY_SINCE_VERSION = 4;
const EPOCH_BUMP_SINCE_VERSION = 5;
const FENCED_SINCE_VERSION = 2;

export const addPartitionsToTxn = servedApi(
  findApi(addPartitionsToTxnRequest.apiKey),
  addPartitionsToTxnRequest,
  addPartitionsToTxnResponse,
  handle,
);

async function handle(request: Request, call: Call): Promise<AnswerOf<typeof addPartitionsToTxnResponse>> {
  if (call.version >= MANY_SINCE_VERSION) {
    const transactions = once(request.transactions, ({ transactionalId, verifyOnly }) =>
      `${verifyOnly}:${transactionalId}`);
    const results = await forGroups(call.services.clock, transactions, async (asked) => ({
      transactionalId: asked.transactionalId,
      topicResults: await resultsOf(asked, call),
    }));
    return { errorCode: ErrorCode.NONE, resultsByTransaction: results };
  }
  const asked = {
    transactionalId: request.v3AndBelowTransactionalId,
    producerId: request.v3AndBelowProducerId,
    producerEpoch: request.v3AndBelowProducerEpoch,
    verifyOnly: false,
    topics: request.v3AndBelowTopics,
  };
  return { resultsByTopicV3AndBelow: await resultsOf(asked, call) };
}

async function resultsOf(asked: Asked, call: Call) {
  const partitions = partitionsOf(asked.topics);
  const errorCodes = await judge(asked, partitions, call);
  let at = 0;
  return asked.topics.map(({ name, partitions: indexes }) => ({
    name,
    resultsByPartition: indexes.map((partitionIndex) => ({
      partitionIndex,
      partitionErrorCode: errorCodes[at++]!,
    })),
  }));
}

async function judge(
  asked: Asked,
  partitions: readonly TopicPartition[],
  call: Call,
): Promise<readonly ErrorCode[]> {
  const { store: { image }, transactions } = call.services;
  const exists = ({ topic, index }: TopicPartition) => image.topic(topic)?.partitions[index] !== undefined;
  if (!partitions.every(exists)) {
    return partitions.map((partition) =>
      exists(partition) ? ErrorCode.OPERATION_NOT_ATTEMPTED : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
  }
  const { transactionalId, producerEpoch, producerId, verifyOnly } = asked;
  const about = { transactionalId, producerId, producerEpoch, partitions };
  if (verifyOnly) return transactions.verifyPartitions(about);
  const clientVersion = call.version >= EPOCH_BUMP_SINCE_VERSION ? 2 : 0;
  const errorCode = fencedFor(
    await transactions.addPartitions({ ...about, clientVersion }),
    call.version,
    FENCED_SINCE_VERSION,
  );
  return partitions.map(() => errorCode);
}
