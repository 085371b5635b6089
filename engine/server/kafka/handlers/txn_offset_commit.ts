/**
 * TxnOffsetCommit (28), versions 0-6: places of a group that become committed with the producer's
 * transaction. Answered when they are durable; they show once the transaction commits.
 *
 * - From version 3 on the consumer's generation or epoch is checked as in OffsetCommit, a stale one being
 *   ILLEGAL_GENERATION.
 * - Version 6 names topics by ID, and adds UNKNOWN_TOPIC_ID, GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH (KIP-1319).
 * - The partition of the offsets topic must take part in the transaction (KIP-890): up to version 4 by
 *   AddOffsetsToTxn, or it is INVALID_TXN_STATE, from version 4 on TRANSACTION_ABORTABLE; version 5 adds it.
 *   A fenced producer is INVALID_PRODUCER_EPOCH.
 * - Below version 5 a request that may be late closes its connection (transaction/late_requests.ts).
 * - Versions 0 and 1 take COORDINATOR_NOT_AVAILABLE for COORDINATOR_LOAD_IN_PROGRESS: early clients crash.
 */
import type { TopicToCommit } from "../../coordinators/group/offset_commit.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import {
  txnOffsetCommitRequest, txnOffsetCommitResponse,
} from "../../../core/wire/api/28_txn_offset_commit.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { TopicAnswers } from "../topic_answers.ts";

type Request = ValueOf<typeof txnOffsetCommitRequest>;

const LOADING_SINCE_VERSION = 2;
const EPOCH_BUMP_SINCE_VERSION = 5;
const TOPIC_IDS_SINCE_VERSION = 6;
const NO_RETENTION = -1;

export const txnOffsetCommit = servedApi(
  findApi(txnOffsetCommitRequest.apiKey),
  txnOffsetCommitRequest,
  txnOffsetCommitResponse,
  handle,
);

async function handle(request: Request, call: Call): Promise<AnswerOf<typeof txnOffsetCommitResponse>> {
  const answers = new TopicAnswers(call.version >= TOPIC_IDS_SINCE_VERSION ? "id" : "name");
  const topics = commitable(request, call, answers);
  if (isLate(request, call)) {
    call.caller.abort("a TxnOffsetCommit came on a connection that its sender may have abandoned");
    answers.addAll(topics, ErrorCode.NOT_COORDINATOR);
  } else if (topics.length > 0) {
    const { groups, transactions } = call.services;
    const { producerEpoch, producerId, transactionalId } = request;
    const producer = { producerId, producerEpoch };
    const codes = await groups.commitInTransaction({
      groupId: request.groupId,
      memberId: request.memberId,
      groupInstanceId: request.groupInstanceId,
      epoch: request.generationIdOrMemberEpoch,
      retentionMs: NO_RETENTION,
      isTransactional: true,
      apiVersion: call.version,
      topics,
    }, { ...producer, transactionalId }, (_, topic, index, apiVersion) =>
      transactions.ensureInTransaction(transactionalId, producer, { topic, index }, apiVersion));
    answers.addAll(topics, typeof codes === "number" ? told(codes, call.version) : codes);
  }
  return { topics: answers.topics };
}

function isLate({ groupId, producerId, transactionalId }: Request, call: Call): boolean {
  const { caller, services: { groups, transactions }, version } = call;
  return version < EPOCH_BUMP_SINCE_VERSION && transactions.lateRequests
    .isLateOffsetCommit(transactionalId, producerId, groups.partitionOf(groupId), caller.openedAt!);
}

/** Of partitions that exist; the rest is answered. */
function commitable(request: Request, call: Call, answers: TopicAnswers): TopicToCommit[] {
  const { image } = call.services.store;
  const byId = call.version >= TOPIC_IDS_SINCE_VERSION;
  const unknown = byId ? ErrorCode.UNKNOWN_TOPIC_ID : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
  const topics: TopicToCommit[] = [];
  for (const { name, partitions: asked, topicId } of request.topics) {
    const topic = byId ? image.topicById(topicId) : image.topic(name);
    if (topic === undefined) {
      for (const { partitionIndex } of asked) {
        answers.add({ name, id: topicId }, partitionIndex, unknown);
      }
      continue;
    }
    const partitions = answers.existing(topic, asked.map((one) => ({
      partition: one.partitionIndex,
      offset: one.committedOffset,
      leaderEpoch: one.committedLeaderEpoch,
      metadata: one.committedMetadata,
    })));
    if (partitions.length > 0) topics.push({ name: topic.name, id: topic.id, partitions });
  }
  return topics;
}

function told(errorCode: ErrorCode, version: number): ErrorCode {
  const isCrash = errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS && version < LOADING_SINCE_VERSION;
  return isCrash ? ErrorCode.COORDINATOR_NOT_AVAILABLE : errorCode;
}
