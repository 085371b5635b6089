/** What is asked of the transaction APIs in each of their versions. */
import { expect } from "bun:test";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";

type Value = Record<string, unknown>;

export interface TransactionCase {
  readonly request: (version: number) => Value;
  readonly check: (answer: Value, version: number) => void;
}

/** An id that no producer has asked for: the coordinator answers, and knows nothing of it. */
const NOBODY = "nobody";
const PRODUCER = { producerId: 12345, producerEpoch: 0 };

/** `__transaction_state` exists. */
export function transactionCases(topic: string): Record<string, TransactionCase> {
  const unknown = ErrorCode.INVALID_PRODUCER_ID_MAPPING;
  return {
    AddPartitionsToTxn: {
      request: (version) => version < 4
        ? {
          v3AndBelowTransactionalId: NOBODY,
          v3AndBelowProducerId: 12345,
          v3AndBelowProducerEpoch: 0,
          v3AndBelowTopics: [{ name: topic, partitions: [0, 1] }],
        }
        : {
          transactions: [true, false].map((verifyOnly) => ({
            transactionalId: NOBODY,
            ...PRODUCER,
            verifyOnly,
            topics: [{ name: topic, partitions: [0, 1] }],
          })),
        },
      check(answer, version) {
        const partition = (partitionIndex: number) => ({ partitionIndex, partitionErrorCode: unknown });
        const results = [{ name: topic, resultsByPartition: [partition(0), partition(1)] }];
        const one = { transactionalId: NOBODY, topicResults: results };
        if (version < 4) expect(answer["resultsByTopicV3AndBelow"]).toEqual(results);
        else expect(answer).toMatchObject({ errorCode: 0, resultsByTransaction: [one, one] });
      },
    },
    AddOffsetsToTxn: {
      request: () => ({ transactionalId: NOBODY, ...PRODUCER, groupId: "group" }),
      check: (answer) => expect(answer["errorCode"]).toBe(unknown),
    },
    EndTxn: {
      request: () => ({ transactionalId: NOBODY, ...PRODUCER, committed: true }),
      check(answer, version) {
        const producer = version < 5 ? {} : { producerId: -1, producerEpoch: -1 };
        expect(answer).toMatchObject({ errorCode: unknown, ...producer });
      },
    },
    WriteTxnMarkers: {
      request: (version) => ({
        markers: [{
          ...PRODUCER,
          transactionResult: true,
          coordinatorEpoch: 0,
          ...(version < 2 ? {} : { transactionVersion: 2 }),
          topics: [{ name: topic, partitionIndexes: [1, 7] }],
        }],
      }),
      check(answer) {
        expect(answer["markers"]).toEqual([{
          producerId: 12345,
          topics: [{
            name: topic,
            partitions: [
              { partitionIndex: 1, errorCode: 0 },
              { partitionIndex: 7, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION },
            ],
          }],
        }]);
      },
    },
    DescribeTransactions: {
      request: () => ({ transactionalIds: [NOBODY, ""] }),
      check(answer) {
        expect(answer["transactionStates"]).toMatchObject([
          { transactionalId: NOBODY, errorCode: ErrorCode.TRANSACTIONAL_ID_NOT_FOUND },
          { transactionalId: "", errorCode: ErrorCode.INVALID_REQUEST },
        ]);
      },
    },
    ListTransactions: {
      request: (version) => ({
        stateFilters: ["Ongoing", "Nowhere"],
        producerIdFilters: [1],
        ...(version < 1 ? {} : { durationFilter: 10 }),
        ...(version < 2 ? {} : { transactionalIdPattern: ".*" }),
      }),
      check(answer) {
        expect(answer).toMatchObject({ errorCode: 0, unknownStateFilters: ["Nowhere"], transactionStates: [] });
      },
    },
  };
}
