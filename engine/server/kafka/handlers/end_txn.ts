/**
 * EndTxn (26), versions 0-5: commits or aborts a transaction.
 *
 * - Answered when the outcome is durable. Markers follow, and until every partition has one the next
 *   transaction of the id waits (CONCURRENT_TRANSACTIONS).
 * - From version 5 on (KIP-890) each transaction ends with another epoch, at times another producer id:
 *   the answer tells them. A repeated request is told from the next one by its epoch. An abort of nothing
 *   is granted.
 * - Below version 5 a request that may be late closes its connection (transaction/late_requests.ts).
 * - PRODUCER_FENCED is INVALID_PRODUCER_EPOCH below version 2.
 */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { endTxnRequest, endTxnResponse } from "../../../core/wire/api/26_end_txn.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { fencedFor } from "./transaction_codes.ts";

const EPOCH_BUMP_SINCE_VERSION = 5;
const FENCED_SINCE_VERSION = 2;

export const endTxn = servedApi(findApi(endTxnRequest.apiKey), endTxnRequest, endTxnResponse, handle);

async function handle(
  request: ValueOf<typeof endTxnRequest>,
  call: Call,
): Promise<AnswerOf<typeof endTxnResponse>> {
  const { committed, producerEpoch, producerId, transactionalId } = request;
  const isBumped = call.version >= EPOCH_BUMP_SINCE_VERSION;
  const { caller, services: { transactions } } = call;
  const isLate = !isBumped && transactions.lateRequests
    .isLateEnd(transactionalId, producerId, transactions.partitionOf(transactionalId), caller.openedAt!);
  if (isLate) {
    caller.abort("an EndTxn came on a connection that its sender may have abandoned");
    return { errorCode: ErrorCode.NOT_COORDINATOR };
  }
  const clientVersion = isBumped ? 2 : 0;
  const about = { producerId, producerEpoch, committed, clientVersion };
  const { errorCode, ...producer } = await transactions.endTransaction(transactionalId, about);
  const told = fencedFor(errorCode, call.version, FENCED_SINCE_VERSION);
  return isBumped ? { errorCode: told, ...producer } : { errorCode: told };
}
