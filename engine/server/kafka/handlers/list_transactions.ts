/**
 * ListTransactions (66), versions 0-2: transactional ids by state, producer id, time since their
 * transaction began (from version 1 on) and a pattern of RE2's syntax that the whole id matches (from
 * version 2 on; KIP-1152). Filters are joined by "and"; an empty one lets everything through. Names of
 * states that do not exist are returned. A bad pattern is INVALID_REGULAR_EXPRESSION.
 */
import { stateName } from "../../coordinators/transaction/transaction_state.ts";
import {
  listTransactionsRequest, listTransactionsResponse,
} from "../../../core/wire/api/66_list_transactions.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";

export const listTransactions = servedApi(
  findApi(listTransactionsRequest.apiKey),
  listTransactionsRequest,
  listTransactionsResponse,
  handle,
);

async function handle(
  request: ValueOf<typeof listTransactionsRequest>,
  call: Call,
): Promise<AnswerOf<typeof listTransactionsResponse>> {
  const { errorCode, transactions, unknownStates } = await call.services.transactions.list({
    states: request.stateFilters,
    producerIds: request.producerIdFilters,
    durationMs: request.durationFilter,
    idPattern: request.transactionalIdPattern,
  });
  return {
    errorCode,
    unknownStateFilters: unknownStates,
    transactionStates: transactions.map(({ producerId, state, transactionalId }) => ({
      transactionalId,
      producerId,
      transactionState: stateName(state),
    })),
  };
}
