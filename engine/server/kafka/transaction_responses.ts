import type { ErrorCode } from "../../core/model/error_code.ts";

/** A DescribeTransactions error entry, with Kafka's default values. */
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
