/** A transactional producer, step by step, with the protocol of librdkafka: one epoch for all its transactions. */
import { TRANSACTIONAL_BIT } from "../../engine/core/model/record_batch.ts";
import type { RecordInput } from "../../engine/core/model/records.ts";
import { produceRequest, produceResponse } from "../../engine/core/wire/api/00_produce.ts";
import { initProducerIdRequest, initProducerIdResponse } from "../../engine/core/wire/api/22_init_producer_id.ts";
import {
  addPartitionsToTxnRequest,
  addPartitionsToTxnResponse,
} from "../../engine/core/wire/api/24_add_partitions_to_txn.ts";
import { endTxnRequest, endTxnResponse } from "../../engine/core/wire/api/26_end_txn.ts";
import { makeBatch } from "../support/log_harness.ts";
import type { ClusterHarness } from "./cluster_harness.ts";

const PRODUCE = { request: produceRequest, response: produceResponse } as const;
const INIT = { request: initProducerIdRequest, response: initProducerIdResponse } as const;
export const ADD_PARTITIONS = { request: addPartitionsToTxnRequest, response: addPartitionsToTxnResponse } as const;
export const END_TXN = { request: endTxnRequest, response: endTxnResponse } as const;
/** The last versions before KIP-890's epoch bumps. */
export const OLD_VERSIONS = { produce: 11, addPartitions: 3, endTxn: 4, txnOffsetCommit: 3 } as const;
export const STATE_TOPIC = "__transaction_state";
const RETRY_MS = 20;
const STEP_MS_MAX = 30_000;

export class TransactionSteps {
  readonly #harness: ClusterHarness;
  readonly #statePartition: number;
  readonly #sequences = new Map<string, number>();
  readonly who: { readonly transactionalId: string; readonly producerId: number; readonly producerEpoch: number };

  /** `__transaction_state` has to exist. */
  constructor(harness: ClusterHarness, transactionalId: string, statePartition = 0, transactionTimeoutMs = 60_000) {
    this.#harness = harness;
    this.#statePartition = statePartition;
    const { producerEpoch, producerId } = this.#retry(() =>
      harness.call(this.#coordinator, INIT, { transactionalId, transactionTimeoutMs }),
    );
    this.who = { transactionalId, producerId, producerEpoch };
  }

  get #coordinator(): number {
    return this.#harness.partition(STATE_TOPIC, this.#statePartition).leader;
  }

  /** Produces to the topic's first partition with acks=1. */
  write(topic: string, value: string | RecordInput): void {
    const harness = this.#harness;
    const { producerEpoch, producerId, transactionalId } = this.who;
    const added = {
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [{ name: topic, partitions: [0] }],
    };
    this.#retry(() => {
      const response = harness.call(this.#coordinator, ADD_PARTITIONS, added, OLD_VERSIONS.addPartitions);
      return { errorCode: response.resultsByTopicV3AndBelow[0]!.resultsByPartition[0]!.partitionErrorCode };
    });
    const baseSequence = this.#sequences.get(topic) ?? 0;
    const records = [makeBatch([value], { producerEpoch, producerId, baseSequence, attributes: TRANSACTIONAL_BIT })];
    const body = {
      transactionalId,
      acks: 1,
      timeoutMs: 5_000,
      topicData: [{ name: topic, partitionData: [{ index: 0, records }] }],
    };
    this.#retry(
      () =>
        harness.call(harness.partition(topic).leader, PRODUCE, body, OLD_VERSIONS.produce).responses[0]!
          .partitionResponses[0]!,
    );
    this.#sequences.set(topic, baseSequence + 1);
  }

  end(committed: boolean): void {
    this.#retry(() => this.#harness.call(this.#coordinator, END_TXN, { ...this.who, committed }, OLD_VERSIONS.endTxn));
  }

  #retry<Response extends { errorCode: number }>(ask: () => Response): Response {
    const { time } = this.#harness.world;
    for (const endMs = time.nowMs + STEP_MS_MAX; ; time.advance(RETRY_MS)) {
      const response = ask();
      if (response.errorCode === 0) return response;
      if (time.nowMs > endMs) throw new Error(`not within ${STEP_MS_MAX} simulated ms: error ${response.errorCode}`);
    }
  }
}
