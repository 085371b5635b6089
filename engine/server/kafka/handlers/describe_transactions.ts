/**
 * DescribeTransactions (65), version 0: the state of transactional ids. One that is not known is
 * TRANSACTIONAL_ID_NOT_FOUND, an empty one INVALID_REQUEST.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { stateName } from "../../coordinators/transaction/transaction_state.ts";
import {
  describeTransactionsRequest,
  describeTransactionsResponse,
} from "../../../core/wire/api/65_describe_transactions.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { undescribed } from "../transaction_responses.ts";
import { once, requestTurn } from "../turns.ts";

export const describeTransactions = servedApi(
  findApi(describeTransactionsRequest.apiKey),
  describeTransactionsRequest,
  describeTransactionsResponse,
  handle,
);

async function handle(
  { transactionalIds }: ValueOf<typeof describeTransactionsRequest>,
  call: Call,
): Promise<AnswerOf<typeof describeTransactionsResponse>> {
  const { clock } = call.services;
  return { transactionStates: await requestTurn(clock).map(once(transactionalIds), (id) => describe(id, call)) };
}

async function describe(transactionalId: string, call: Call) {
  const { errorCode, transaction } = await call.services.transactions.describe(transactionalId);
  if (transaction === null || errorCode !== ErrorCode.NONE) return undescribed(transactionalId, errorCode);
  return {
    errorCode,
    transactionalId,
    transactionState: stateName(transaction.state),
    transactionTimeoutMs: transaction.timeoutMs,
    transactionStartTimeMs: transaction.startedMs,
    producerId: transaction.producerId,
    producerEpoch: transaction.producerEpoch,
    topics: Array.from(transaction.partitions, ([topic, indexes]) => ({ topic, partitions: [...indexes] })),
  };
}
