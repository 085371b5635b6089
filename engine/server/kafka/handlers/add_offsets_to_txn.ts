/**
 * AddOffsetsToTxn (25), versions 0-4: makes the partition of `__consumer_offsets` that holds a group part
 * of a transaction, for the TxnOffsetCommit that follows. Producers of transaction.version 2 leave it out.
 * PRODUCER_FENCED is INVALID_PRODUCER_EPOCH below version 2.
 */
import { OFFSETS_TOPIC } from "../../coordinators/runtime/internal_topic.ts";
import {
  addOffsetsToTxnRequest, addOffsetsToTxnResponse,
} from "../../../core/wire/api/25_add_offsets_to_txn.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { fencedFor } from "./transaction_codes.ts";

const FENCED_SINCE_VERSION = 2;

export const addOffsetsToTxn = servedApi(
  findApi(addOffsetsToTxnRequest.apiKey),
  addOffsetsToTxnRequest,
  addOffsetsToTxnResponse,
  handle,
);

async function handle(
  request: ValueOf<typeof addOffsetsToTxnRequest>,
  call: Call,
): Promise<AnswerOf<typeof addOffsetsToTxnResponse>> {
  const { groups, transactions } = call.services;
  const { groupId, producerEpoch, producerId, transactionalId } = request;
  const partitions = [{ topic: OFFSETS_TOPIC.name, index: groups.partitionOf(groupId) }];
  const about = { transactionalId, producerId, producerEpoch, partitions, clientVersion: 0 };
  const errorCode = await transactions.addPartitions(about);
  return { errorCode: fencedFor(errorCode, call.version, FENCED_SINCE_VERSION) };
}
