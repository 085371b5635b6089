import type { ErrorCode } from "../../core/model/error_code.ts";

/** What Kafka's answer to DescribeTransactions holds beside an error. */
export function undescribed(transactionalId: string, errorCode: ErrorCode) {
  return {
    errorCode,
    transactionalId,
    transactionState: "",
    transactionTimeoutMs: 0,
    transactionStartTimeMs: 0,
    producerId: 0,
    producerEpoch: 0,
    topics: [],
  };
}
