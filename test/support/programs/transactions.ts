/**
 * Transactions on a broker in every state that lasts, by both flows of clients; and all that a broker tells
 * of them: the read_committed view of each partition, with the list of what was aborted, and the ids.
 */
import { ZERO_UUID } from "../../../engine/core/base/uuid.ts";
import { Client } from "../../../engine/cluster/client/client.ts";
import { AbortedProducers } from "../../../engine/core/model/aborted_producers.ts";
import { batchesIn } from "../../../engine/core/model/batch_run.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import type { TimestampMs } from "../../../engine/core/model/offsets.ts";
import * as batch from "../../../engine/core/model/record_batch.ts";
import { encodeRecords, readRecords, sealBatch } from "../../../engine/core/model/records.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../engine/core/wire/api/01_fetch.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../../engine/core/wire/api/10_find_coordinator.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../engine/core/wire/api/19_create_topics.ts";
import { initProducerIdRequest, initProducerIdResponse } from "../../../engine/core/wire/api/22_init_producer_id.ts";
import {
  addPartitionsToTxnRequest,
  addPartitionsToTxnResponse,
} from "../../../engine/core/wire/api/24_add_partitions_to_txn.ts";
import { endTxnRequest, endTxnResponse } from "../../../engine/core/wire/api/26_end_txn.ts";
import {
  describeTransactionsRequest,
  describeTransactionsResponse,
} from "../../../engine/core/wire/api/65_describe_transactions.ts";
import {
  listTransactionsRequest,
  listTransactionsResponse,
} from "../../../engine/core/wire/api/66_list_transactions.ts";
import { loadNative } from "../../../native/native.ts";

export const PARTITIONS = 3;
const PATIENCE_MS = 180_000;
const TIMEOUT_MS = 600_000;
const TRANSACTION = 1;
const FETCH_VERSION = 11;
const native = loadNative();
const utf8 = new TextEncoder();
const fromUtf8 = new TextDecoder();

/** What passes by itself: a broker that starts, a transaction that is being completed. */
const AGAIN: ReadonlySet<number> = new Set([
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.CONCURRENT_TRANSACTIONS,
]);

async function patiently<Answer>(ask: () => Promise<Answer>, codeOf: (answer: Answer) => number): Promise<Answer> {
  const deadline = performance.now() + PATIENCE_MS;
  for (;;) {
    const answer = await ask();
    const code = codeOf(answer);
    if (code === ErrorCode.NONE) return answer;
    if (!AGAIN.has(code) || performance.now() > deadline) throw new Error(`refused with ${code}`);
    await Bun.sleep(20);
  }
}

export async function connected<Result>(port: number, work: (client: Client) => Promise<Result>): Promise<Result> {
  const client = await Client.connect({ host: "127.0.0.1", port, clientId: "transactions" });
  try {
    return await work(client);
  } finally {
    client.close();
  }
}

/** A producer that lives on while brokers come and go. `version` 2: with an epoch for each transaction. */
export class TransactionalProducer {
  readonly id: string;
  readonly version: 0 | 2;
  #producerId = -1;
  #producerEpoch = -1;
  #sequences = new Map<string, number>();
  #added = new Set<string>();

  constructor(id: string, version: 0 | 2) {
    this.id = id;
    this.version = version;
  }

  async init(client: Client): Promise<void> {
    const calls = { request: findCoordinatorRequest, response: findCoordinatorResponse };
    const find = () => client.call(calls, { keyType: TRANSACTION, coordinatorKeys: [this.id] }, 4);
    await patiently(find, ({ coordinators }) => coordinators[0]!.errorCode);
    const init = () => client.call(
      { request: initProducerIdRequest, response: initProducerIdResponse },
      { transactionalId: this.id, transactionTimeoutMs: TIMEOUT_MS },
      4,
    );
    this.#become(await patiently(init, ({ errorCode }) => errorCode));
  }

  async send(client: Client, topic: string, index: number, value: string): Promise<void> {
    const place = `${topic}-${index}`;
    if (this.version < 2 && !this.#added.has(place)) await this.#add(client, topic, index);
    this.#added.add(place);
    const baseSequence = this.#sequences.get(place) ?? 0;
    const region = encodeRecords([{ value: utf8.encode(value) }], Date.now() as TimestampMs);
    const records = sealBatch(region, {
      packed: region.bytes,
      attributes: batch.TRANSACTIONAL_BIT,
      producerId: this.#producerId,
      producerEpoch: this.#producerEpoch,
      baseSequence,
    }, (bytes, start, end) => native.crc32c(bytes, start, end));
    const request = {
      transactionalId: this.id,
      acks: -1,
      timeoutMs: 120_000,
      topicData: [{ name: topic, topicId: ZERO_UUID, partitionData: [{ index, records }] }],
    };
    const calls = { request: produceRequest, response: produceResponse };
    const produce = () => client.call(calls, request, this.version === 2 ? 12 : 11);
    await patiently(produce, ({ responses }) => responses[0]!.partitionResponses[0]!.errorCode);
    this.#sequences.set(place, baseSequence + 1);
  }

  async end(client: Client, committed: boolean): Promise<void> {
    const request = {
      transactionalId: this.id,
      producerId: this.#producerId,
      producerEpoch: this.#producerEpoch,
      committed,
    };
    const calls = { request: endTxnRequest, response: endTxnResponse };
    const answer = await patiently(
      () => client.call(calls, request, this.version === 2 ? 5 : 3),
      ({ errorCode }) => errorCode,
    );
    this.#added = new Set();
    if (this.version === 2) this.#become(answer);
  }

  async #add(client: Client, name: string, index: number): Promise<void> {
    const request = {
      v3AndBelowTransactionalId: this.id,
      v3AndBelowProducerId: this.#producerId,
      v3AndBelowProducerEpoch: this.#producerEpoch,
      v3AndBelowTopics: [{ name, partitions: [index] }],
    };
    const calls = { request: addPartitionsToTxnRequest, response: addPartitionsToTxnResponse };
    await patiently(
      () => client.call(calls, request, 3),
      (answer) => answer.resultsByTopicV3AndBelow[0]!.resultsByPartition[0]!.partitionErrorCode,
    );
  }

  #become({ producerEpoch, producerId }: { producerId: number; producerEpoch: number }): void {
    this.#producerId = producerId;
    this.#producerEpoch = producerEpoch;
    this.#sequences = new Map();
    this.#added = new Set();
  }
}

/**
 * Topic `<tag>-tx`, several segments long: transactions of both flows that lie across each other, some
 * committed, some aborted. Returned are the producers whose last transaction is open.
 */
export async function fillTransactions(port: number, tag: string): Promise<TransactionalProducer[]> {
  const topic = `${tag}-tx`;
  return connected(port, async (client) => {
    const configs = [{ name: "segment.bytes", value: "1048576" }];
    const created = { name: topic, numPartitions: PARTITIONS, replicationFactor: 1, assignments: [], configs };
    const calls = { request: createTopicsRequest, response: createTopicsResponse };
    const answer = await client.call(calls, { topics: [created], timeoutMs: 120_000, validateOnly: false }, 5);
    if (answer.topics[0]!.errorCode !== 0) throw new Error(`${topic}: ${answer.topics[0]!.errorCode}`);
    const producers = [0, 1, 2, 3].map((each) =>
      new TransactionalProducer(`${tag}-producer-${each}`, each % 2 === 0 ? 2 : 0));
    for (const producer of producers) await producer.init(client);
    const filler = "x".repeat(100_000);
    for (let round = 0; round < 6; round++) {
      for (const [each, producer] of producers.entries()) {
        for (let index = 0; index < PARTITIONS; index++) {
          if ((round + each + index) % 2 === 0) {
            await producer.send(client, topic, index, `${producer.id} ${round} ${index} ${filler}`);
          }
        }
      }
      for (const [each, producer] of producers.entries()) {
        if ((round + each) % 3 !== 2) await producer.end(client, (round + each) % 3 === 0);
      }
    }
    for (const producer of producers) await producer.end(client, true).catch(() => producer.init(client));
    for (const [each, producer] of producers.entries()) await producer.send(client, topic, each % PARTITIONS, "open");
    return producers.slice(0, 2);
  });
}

/** By partition "topic-0", and by transactional id. */
export type TransactionsTold = Readonly<Record<string, unknown>>;

export async function readTransactions(port: number, topics: readonly string[]): Promise<TransactionsTold> {
  return connected(port, async (client) => {
    const told: Record<string, unknown> = {};
    for (const topic of topics) {
      for (let index = 0; index < PARTITIONS; index++) {
        told[`${topic}-${index}`] = await readPartition(client, topic, index);
      }
    }
    const listed = await patiently(
      () => client.call(
        { request: listTransactionsRequest, response: listTransactionsResponse },
        { stateFilters: [], producerIdFilters: [] },
        0,
      ),
      ({ errorCode }) => errorCode,
    );
    const transactionalIds = listed.transactionStates.map(({ transactionalId }) => transactionalId).sort();
    const { transactionStates } = await client.call(
      { request: describeTransactionsRequest, response: describeTransactionsResponse },
      { transactionalIds },
      0,
    );
    for (const state of transactionStates) {
      const topicsOf = state.topics.flatMap(({ topic, partitions }) => partitions.map((index) => `${topic}-${index}`));
      told[state.transactionalId] = { ...state, topics: topicsOf.sort() };
    }
    return told;
  });
}

async function readPartition(client: Client, topic: string, partition: number) {
  const values: string[] = [];
  const aborted = new Set<string>();
  let next = 0;
  for (;;) {
    const answer = await patiently(() => client.call({ request: fetchRequest, response: fetchResponse }, {
      maxWaitMs: 0,
      minBytes: 1,
      isolationLevel: 1,
      topics: [{
        topic,
        partitions: [{ partition, fetchOffset: next, partitionMaxBytes: 500_000 }],
      }],
    }, FETCH_VERSION), ({ responses }) => responses[0]!.partitions[0]!.errorCode);
    const told = answer.responses[0]!.partitions[0]!;
    const bytes = told.records ?? new Uint8Array(0);
    const producers = (told.abortedTransactions ?? [])
      .map(({ firstOffset, producerId }) => ({ firstOffset, producerId }))
      .sort((one, other) => one.firstOffset - other.firstOffset);
    const follows = new AbortedProducers(producers);
    const before = next;
    for (const span of batchesIn(bytes, 0, bytes.length)) {
      next = batch.nextOffsetOf(bytes, span.start);
      if (follows.covers(bytes, span)) continue;
      const packed = bytes.subarray(span.start + batch.RECORDS_AT, span.end);
      for (const { offset, value } of readRecords(bytes, span.start, packed)) {
        values.push(`${offset} ${fromUtf8.decode(value!).slice(0, 40)}`);
      }
    }
    // What lies behind the records that came may be told or not.
    for (const { firstOffset, producerId } of producers) {
      if (firstOffset < next) aborted.add(`${producerId} from ${firstOffset}`);
    }
    if (next > before) continue;
    return { values, aborted: [...aborted], lastStableOffset: told.lastStableOffset, highWatermark: told.highWatermark };
  }
}
