/** Authorization for the transaction and idempotent producer APIs. */
import { ErrorCode } from "../../../core/model/error_code.ts";
import { isInternalTopic } from "../../../core/model/topic_name.ts";
import type { initProducerIdRequest, initProducerIdResponse } from "../../../core/wire/api/22_init_producer_id.ts";
import type {
  addPartitionsToTxnRequest,
  addPartitionsToTxnResponse,
} from "../../../core/wire/api/24_add_partitions_to_txn.ts";
import type { addOffsetsToTxnRequest, addOffsetsToTxnResponse } from "../../../core/wire/api/25_add_offsets_to_txn.ts";
import type { endTxnRequest, endTxnResponse } from "../../../core/wire/api/26_end_txn.ts";
import type { writeTxnMarkersRequest, writeTxnMarkersResponse } from "../../../core/wire/api/27_write_txn_markers.ts";
import type { txnOffsetCommitRequest, txnOffsetCommitResponse } from "../../../core/wire/api/28_txn_offset_commit.ts";
import type {
  describeTransactionsRequest,
  describeTransactionsResponse,
} from "../../../core/wire/api/65_describe_transactions.ts";
import type { listTransactionsRequest, listTransactionsResponse } from "../../../core/wire/api/66_list_transactions.ts";
import {
  ACT_IN_CLUSTER,
  ALTER_CLUSTER,
  DESCRIBE_ID,
  DESCRIBE_TOPIC,
  IDEMPOTENT_WRITE,
  READ_GROUP,
  READ_TOPIC,
  TWO_PHASE_ID,
  WRITE_ID,
  WRITE_TOPIC,
} from "../../security/needs.ts";
import { undescribed } from "../transaction_responses.ts";
import { mayUse } from "./groups.ts";
import { CLUSTER_DENIED, GROUP_DENIED, ID_DENIED, TOPIC_DENIED, eachAllowed, guard, filterInTurns } from "./guard.ts";
import { onEach } from "./rows.ts";

const { errorCode: NO_ID } = ID_DENIED;
const { errorCode: NO_GROUP } = GROUP_DENIED;
const { errorCode: NO_TOPIC } = TOPIC_DENIED;
const { errorCode: NO_CLUSTER } = CLUSTER_DENIED;

const initProducerId = guard<typeof initProducerIdRequest, typeof initProducerIdResponse>(
  (request, { go, permissions }) => {
    const { enable2Pc, transactionalId } = request;
    const refuse = (errorCode: ErrorCode) => ({ errorCode, producerId: -1, producerEpoch: -1 });
    if (transactionalId !== null) {
      const isAllowed =
        permissions.allow(WRITE_ID, transactionalId) &&
        (!enable2Pc || permissions.allow(TWO_PHASE_ID, transactionalId));
      return isAllowed ? go(request) : refuse(NO_ID);
    }
    // WRITE on any topic permits idempotent writes (KIP-679).
    const isAllowed =
      permissions.has(IDEMPOTENT_WRITE) || permissions.hasSomewhere(WRITE_TOPIC) || permissions.allow(IDEMPOTENT_WRITE);
    return isAllowed ? go(request) : refuse(NO_CLUSTER);
  },
);

const MANY_SINCE = 4;

const addPartitionsToTxn = guard<typeof addPartitionsToTxnRequest, typeof addPartitionsToTxnResponse>(
  (request, { call, go, permissions }) => {
    // Only brokers send these versions.
    if (call.version >= MANY_SINCE) return permissions.allow(ACT_IN_CLUSTER) ? go(request) : { errorCode: NO_CLUSTER };
    const topics = request.v3AndBelowTopics;
    const responseWith = (codeOf: (name: string, index: number) => ErrorCode) => ({
      resultsByTopicV3AndBelow: topics.map(({ name, partitions }) => ({
        name,
        resultsByPartition: partitions.map((partitionIndex) => ({
          partitionIndex,
          partitionErrorCode: codeOf(name, partitionIndex),
        })),
      })),
    });
    if (!permissions.allow(WRITE_ID, request.v3AndBelowTransactionalId)) return responseWith(() => NO_ID);
    const denied = new Set(
      topics.map(({ name }) => name).filter((name) => isInternalTopic(name) || !permissions.allow(WRITE_TOPIC, name)),
    );
    if (denied.size === 0) return go(request);
    // One denied topic fails the whole request.
    const { image } = call.services.store;
    return responseWith((name, index) => {
      if (denied.has(name)) return NO_TOPIC;
      const exists = image.topic(name)?.partitions[index] !== undefined;
      return exists ? ErrorCode.OPERATION_NOT_ATTEMPTED : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
    });
  },
);

const addOffsetsToTxn = guard<typeof addOffsetsToTxnRequest, typeof addOffsetsToTxnResponse>(
  (request, { go, permissions }) => {
    if (!permissions.allow(WRITE_ID, request.transactionalId)) return { errorCode: NO_ID };
    return permissions.allow(READ_GROUP, request.groupId) ? go(request) : { errorCode: NO_GROUP };
  },
);

const endTxn = guard<typeof endTxnRequest, typeof endTxnResponse>((request, { go, permissions }) =>
  permissions.allow(WRITE_ID, request.transactionalId) ? go(request) : { errorCode: NO_ID },
);

const writeTxnMarkers = guard<typeof writeTxnMarkersRequest, typeof writeTxnMarkersResponse>(
  (request, { go, permissions }) => {
    if (permissions.has(ALTER_CLUSTER) || permissions.allow(ACT_IN_CLUSTER)) return go(request);
    const markers = request.markers.map(({ producerId, topics }) => ({
      producerId,
      topics: topics.map(({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, errorCode: NO_CLUSTER })),
      })),
    }));
    return { markers };
  },
);

const txnOffsetCommit = guard<typeof txnOffsetCommitRequest, typeof txnOffsetCommitResponse>(
  async (request, { call, go, permissions }) => {
    const refuse =
      (errorCode: ErrorCode) =>
      ({ name, partitions, topicId }: (typeof request.topics)[number]) => ({
        name,
        topicId,
        partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
      });
    if (!permissions.allow(WRITE_ID, request.transactionalId)) return { topics: request.topics.map(refuse(NO_ID)) };
    if (!permissions.allow(READ_GROUP, request.groupId)) return { topics: request.topics.map(refuse(NO_GROUP)) };
    const { services } = call;
    const topics = await eachAllowed(services, request.topics, mayUse(permissions, READ_TOPIC, services.store.image), {
      go: async (allowed) => (await go({ ...request, topics: allowed })).topics,
      refuse: refuse(NO_TOPIC),
    });
    return { topics };
  },
);

const describeTransactions = onEach<typeof describeTransactionsRequest, typeof describeTransactionsResponse>()(
  "transactionalIds",
  "transactionStates",
  {
    isAllowed: (id, permissions) => permissions.allow(DESCRIBE_ID, id),
    refuse: (transactionalId) => undescribed(transactionalId, NO_ID),
    narrow: (state, permissions) => ({
      ...state,
      topics: state.topics.filter(({ topic }) => permissions.has(DESCRIBE_TOPIC, topic)),
    }),
  },
);

const listTransactions = guard<typeof listTransactionsRequest, typeof listTransactionsResponse>(
  async (request, { call, go, permissions }) => {
    const responseWith = await go(request);
    const isVisible = ({ transactionalId }: { readonly transactionalId: string }) =>
      permissions.has(DESCRIBE_ID, transactionalId);
    return {
      ...responseWith,
      transactionStates: await filterInTurns(call.services, responseWith.transactionStates, isVisible),
    };
  },
);

export const TRANSACTION_ACCESS = {
  InitProducerId: initProducerId,
  AddPartitionsToTxn: addPartitionsToTxn,
  AddOffsetsToTxn: addOffsetsToTxn,
  EndTxn: endTxn,
  WriteTxnMarkers: writeTxnMarkers,
  TxnOffsetCommit: txnOffsetCommit,
  DescribeTransactions: describeTransactions,
  ListTransactions: listTransactions,
} as const;
