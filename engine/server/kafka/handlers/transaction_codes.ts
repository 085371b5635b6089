/** How clients of each version are told what the transaction coordinator answers. */
import { ErrorCode } from "../../../core/model/error_code.ts";
import type { TopicPartition } from "../../coordinators/transaction/transaction.ts";

/** Clients that do not know PRODUCER_FENCED take INVALID_PRODUCER_EPOCH for the same. */
export function fencedFor(errorCode: ErrorCode, version: number, knownSince: number): ErrorCode {
  const isFenced = errorCode === ErrorCode.PRODUCER_FENCED;
  return isFenced && version < knownSince ? ErrorCode.INVALID_PRODUCER_EPOCH : errorCode;
}

/** Topics as the protocol lists them, each partition by itself. */
export function partitionsOf(
  topics: readonly { readonly name: string; readonly partitions: readonly number[] }[],
): TopicPartition[] {
  return topics.flatMap(({ name, partitions }) => partitions.map((index) => ({ topic: name, index })));
}
