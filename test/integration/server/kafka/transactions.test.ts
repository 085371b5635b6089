/** Transactions over the wire: by the flow of older clients, and by that of transaction.version 2. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { TRANSACTIONAL_BIT } from "../../../../engine/core/model/record_batch.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../../../engine/core/wire/api/10_find_coordinator.ts";
import { initProducerIdRequest, initProducerIdResponse } from "../../../../engine/core/wire/api/22_init_producer_id.ts";
import {
  addPartitionsToTxnRequest,
  addPartitionsToTxnResponse,
} from "../../../../engine/core/wire/api/24_add_partitions_to_txn.ts";
import { endTxnRequest, endTxnResponse } from "../../../../engine/core/wire/api/26_end_txn.ts";
import { writeTxnMarkersRequest, writeTxnMarkersResponse } from "../../../../engine/core/wire/api/27_write_txn_markers.ts";
import {
  describeTransactionsRequest,
  describeTransactionsResponse,
} from "../../../../engine/core/wire/api/65_describe_transactions.ts";
import { listTransactionsRequest, listTransactionsResponse } from "../../../../engine/core/wire/api/66_list_transactions.ts";
import { committedValues } from "../../../support/committed_view.ts";
import { batchOf, startTestBroker, until } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";

const PRODUCE = { request: produceRequest, response: produceResponse };
const FIND = { request: findCoordinatorRequest, response: findCoordinatorResponse };
const INIT = { request: initProducerIdRequest, response: initProducerIdResponse };
const ADD = { request: addPartitionsToTxnRequest, response: addPartitionsToTxnResponse };
const END = { request: endTxnRequest, response: endTxnResponse };
const MARK = { request: writeTxnMarkersRequest, response: writeTxnMarkersResponse };
const DESCRIBE = { request: describeTransactionsRequest, response: describeTransactionsResponse };
const LIST = { request: listTransactionsRequest, response: listTransactionsResponse };

let running: TestBroker;
let client: Client;
let topicCount = 0;

beforeAll(async () => {
  running = await startTestBroker();
  client = await running.connect();
  const found = await client.call(FIND, { keyType: 1, coordinatorKeys: ["t"] }, 4);
  expect(found.coordinators[0]).toMatchObject({ errorCode: 0, port: running.port });
});

afterAll(async () => {
  client.close();
  await running.stop();
});

interface Producer {
  readonly id: string;
  producerId: number;
  producerEpoch: number;
  /** The next one, by partition. */
  sequences: Map<string, number>;
}

async function newTopic(): Promise<string> {
  const name = `topic-${topicCount++}`;
  const topic = { name, numPartitions: 2, replicationFactor: 1, assignments: [], configs: [] };
  await running.store.createTopics([topic], { validateOnly: false });
  return name;
}

function init(transactionalId: string, known: Partial<Producer> = {}, version = 5) {
  const request = { transactionalId, transactionTimeoutMs: 60_000, producerId: -1, producerEpoch: -1 };
  return client.call(INIT, { ...request, ...known }, version);
}

async function begin(id: string): Promise<Producer> {
  for (;;) {
    const { errorCode, producerEpoch, producerId } = await init(id);
    if (errorCode === ErrorCode.CONCURRENT_TRANSACTIONS) continue;
    expect(errorCode).toBe(0);
    return { id, producerId, producerEpoch, sequences: new Map() };
  }
}

interface Sent {
  readonly topic: string;
  readonly index?: number;
  readonly value: string;
  readonly version?: number;
  readonly over?: Client;
}

async function send(producer: Producer, { topic, index = 0, value, version = 12, over = client }: Sent) {
  const { producerEpoch, producerId, sequences } = producer;
  const place = `${topic}-${index}`;
  const baseSequence = sequences.get(place) ?? 0;
  sequences.set(place, baseSequence + 1);
  const records = batchOf([value], { producerId, producerEpoch, baseSequence, attributes: TRANSACTIONAL_BIT });
  const answer = await over.call(PRODUCE, {
    transactionalId: producer.id,
    acks: -1,
    timeoutMs: 120_000,
    topicData: [{ name: topic, topicId: ZERO_UUID, partitionData: [{ index, records }] }],
  }, version);
  const { errorCode } = answer.responses[0]!.partitionResponses[0]!;
  if (errorCode !== 0) sequences.set(place, baseSequence);
  return errorCode;
}

async function add({ id, producerEpoch, producerId }: Producer, topic: string, partitions = [0], version = 3) {
  const answer = await client.call(ADD, {
    v3AndBelowTransactionalId: id,
    v3AndBelowProducerId: producerId,
    v3AndBelowProducerEpoch: producerEpoch,
    v3AndBelowTopics: [{ name: topic, partitions }],
    transactions: [],
  }, version);
  return answer.resultsByTopicV3AndBelow[0]!.resultsByPartition.map((result) => result.partitionErrorCode);
}

async function end(producer: Producer, committed: boolean, version = 5) {
  const { id, producerEpoch, producerId } = producer;
  const answer = await client.call(END, { transactionalId: id, producerId, producerEpoch, committed }, version);
  if (version >= 5 && answer.errorCode === 0) {
    Object.assign(producer, { producerId: answer.producerId, producerEpoch: answer.producerEpoch });
    producer.sequences = new Map();
  }
  return answer.errorCode;
}

const partitionOf = (topic: string, index = 0) => running.store.partitions.find(topic, index)!;

async function stateOf(id: string) {
  const answer = await client.call(DESCRIBE, { transactionalIds: [id] }, 0);
  return answer.transactionStates[0]!;
}

async function ended(id: string): Promise<void> {
  await until(async () => (await stateOf(id)).transactionState.startsWith("Complete"), `${id} is completed`);
}

describe("older clients", () => {
  test("partitions are added, written, committed; an abort hides what was written", async () => {
    const topic = await newTopic();
    const producer = await begin("v1");
    expect(await add(producer, topic, [0, 1])).toEqual([0, 0]);
    expect(await send(producer, { topic, value: "a", version: 11 })).toBe(0);
    expect(await send(producer, { topic, index: 1, value: "b", version: 11 })).toBe(0);
    expect(committedValues(partitionOf(topic))).toEqual([]);
    expect(await stateOf("v1")).toMatchObject({ transactionState: "Ongoing", topics: [{ topic, partitions: [0, 1] }] });
    expect(await end(producer, true, 3)).toBe(0);
    await ended("v1");
    expect(committedValues(partitionOf(topic))).toEqual(["a"]);
    expect(await end(producer, true, 3)).toBe(0);
    expect(await end(producer, false, 3)).toBe(ErrorCode.INVALID_TXN_STATE);
    expect(await add(producer, topic)).toEqual([0]);
    expect(await send(producer, { topic, value: "hidden", version: 11 })).toBe(0);
    expect(await end(producer, false, 3)).toBe(0);
    await ended("v1");
    expect(committedValues(partitionOf(topic))).toEqual(["a"]);
  });

  test("what was not added is refused, in the words of each version", async () => {
    const topic = await newTopic();
    const producer = await begin("v1-unverified");
    expect(await send(producer, { topic, value: "a", version: 10 })).toBe(ErrorCode.INVALID_TXN_STATE);
    expect(await send(producer, { topic, value: "a", version: 11 })).toBe(ErrorCode.TRANSACTION_ABORTABLE);
    const stranger = { ...producer, id: "nobody-knows-it" };
    for (const producerId of [7001, 7002, 7003]) {
      const sent = { topic, index: 1, value: "a" };
      expect(await send({ ...stranger, producerId }, sent)).toBe(ErrorCode.INVALID_PRODUCER_ID_MAPPING);
    }
    expect(partitionOf(topic, 1).log.producers.verificationCount).toBe(0);
    const late = { ...producer, producerEpoch: producer.producerEpoch + 1 };
    expect(await send(late, { topic, value: "a", version: 11 })).toBe(ErrorCode.INVALID_PRODUCER_EPOCH);
    expect(partitionOf(topic).log.logEndOffset as number).toBe(0);
  });

  test("a partition that is not there fails its whole request", async () => {
    const topic = await newTopic();
    const producer = await begin("v1-missing");
    expect(await add(producer, topic, [0, 7]))
      .toEqual([ErrorCode.OPERATION_NOT_ATTEMPTED, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]);
    expect((await stateOf("v1-missing")).transactionState).toBe("Empty");
  });

  test("a second producer of the id aborts what is open and fences the first", async () => {
    const topic = await newTopic();
    const first = await begin("v1-fenced");
    await add(first, topic);
    await send(first, { topic, value: "lost", version: 11 });
    expect((await init("v1-fenced")).errorCode).toBe(ErrorCode.CONCURRENT_TRANSACTIONS);
    const second = await begin("v1-fenced");
    expect(second.producerId).toBe(first.producerId);
    expect(second.producerEpoch).toBeGreaterThan(first.producerEpoch);
    expect(await send(first, { topic, value: "zombie", version: 11 })).toBe(ErrorCode.INVALID_PRODUCER_EPOCH);
    expect(await add(first, topic, [0], 1)).toEqual([ErrorCode.INVALID_PRODUCER_EPOCH]);
    expect(await add(first, topic)).toEqual([ErrorCode.PRODUCER_FENCED]);
    expect(await end(first, true, 1)).toBe(ErrorCode.INVALID_PRODUCER_EPOCH);
    expect(await end(first, true, 3)).toBe(ErrorCode.PRODUCER_FENCED);
    expect(committedValues(partitionOf(topic))).toEqual([]);
    expect(partitionOf(topic).lastStableOffset).toBe(partitionOf(topic).highWatermark);
  });
});

describe("transaction.version 2", () => {
  test("produce adds partitions, each end raises the epoch", async () => {
    const topic = await newTopic();
    const producer = await begin("v2");
    const { producerEpoch } = producer;
    expect(await send(producer, { topic, value: "a" })).toBe(0);
    expect(await send(producer, { topic, value: "b" })).toBe(0);
    expect(await end(producer, true)).toBe(0);
    expect(producer.producerEpoch).toBe(producerEpoch + 1);
    // While the last one is completed, the first batch of the next waits in the broker.
    expect(await send(producer, { topic, value: "c" })).toBe(0);
    expect(await end(producer, false)).toBe(0);
    expect(await send(producer, { topic, value: "d" })).toBe(0);
    expect(await end(producer, true)).toBe(0);
    await ended("v2");
    expect(committedValues(partitionOf(topic))).toEqual(["a", "b", "d"]);
  });

  test("a repeated end is told by its epoch; an abort of nothing raises the epoch", async () => {
    const topic = await newTopic();
    const producer = await begin("v2-again");
    await send(producer, { topic, value: "a" });
    const before = { ...producer };
    expect(await end(producer, true)).toBe(0);
    await ended("v2-again");
    const again = { ...before };
    expect(await end(again, true)).toBe(0);
    expect(again.producerEpoch).toBe(producer.producerEpoch);
    expect(await end({ ...before }, false)).toBe(ErrorCode.INVALID_TXN_STATE);
    expect(await end({ ...producer }, true)).toBe(ErrorCode.INVALID_TXN_STATE);
    const { producerEpoch } = producer;
    expect(await end(producer, false)).toBe(0);
    expect(producer.producerEpoch).toBe(producerEpoch + 1);
  });

  test("requests behind one that waits for the coordinator keep their place", async () => {
    const topic = await newTopic();
    const producer = await begin("v2-order");
    const sent = ["a", "b", "c", "d", "e"].map((value) => send(producer, { topic, value }));
    expect(await Promise.all(sent)).toEqual([0, 0, 0, 0, 0]);
    await end(producer, true);
    await ended("v2-order");
    expect(committedValues(partitionOf(topic))).toEqual(["a", "b", "c", "d", "e"]);
  });
});

describe("what waits for the coordinator", () => {
  test("is not overtaken by what its connection sends behind it", async () => {
    const topic = await newTopic();
    const producer = await begin("not-overtaken");
    const first = send(producer, { topic, value: "first" });
    const second = client.call(PRODUCE, {
      acks: -1,
      timeoutMs: 120_000,
      topicData: [{ name: topic, topicId: ZERO_UUID, partitionData: [{ index: 0, records: batchOf(["second"]) }] }],
    }, 12);
    expect(await first).toBe(0);
    expect((await second).responses[0]!.partitionResponses[0]).toMatchObject({ errorCode: 0, baseOffset: 1 });
    await end(producer, false);
  });

  test("is refused when its transaction has ended meanwhile, though the coordinator had agreed", async () => {
    const topic = await newTopic();
    const producer = await begin("too-late");
    const { transactions } = running.broker;
    const { verifyPartitions } = transactions;
    expect(await add(producer, topic)).toEqual([0]);
    transactions.verifyPartitions = async (request) => {
      const agreed = await verifyPartitions.call(transactions, request);
      const { producerEpoch, producerId } = request;
      const about = { producerId, producerEpoch, coordinatorEpoch: 0, transactionVersion: 0 };
      const marked = partitionOf(topic).appendMarker({ ...about, committed: false });
      if (marked.ok) await marked.settled;
      return agreed;
    };
    try {
      expect(await send(producer, { topic, value: "late", version: 11 })).toBe(ErrorCode.INVALID_TXN_STATE);
    } finally {
      transactions.verifyPartitions = verifyPartitions;
    }
    expect(partitionOf(topic).log.logEndOffset as number).toBe(1); // the marker alone
    await end(producer, false);
  });
});

describe("administration", () => {
  test("lists by state, producer, time and pattern", async () => {
    const topic = await newTopic();
    const producer = await begin("list-1");
    await begin("list-2");
    await send(producer, { topic, value: "a" });
    const list = async (change: object, version = 2) => {
      const filters = { stateFilters: [], producerIdFilters: [], durationFilter: -1, transactionalIdPattern: null };
      const { errorCode, transactionStates, unknownStateFilters } =
        await client.call(LIST, { ...filters, ...change }, version);
      return [errorCode, transactionStates.map(({ transactionalId }) => transactionalId).sort(), unknownStateFilters];
    };
    expect(await list({ transactionalIdPattern: "list-\\d" })).toEqual([0, ["list-1", "list-2"], []]);
    expect(await list({ transactionalIdPattern: "list" })).toEqual([0, [], []]);
    const pattern = { transactionalIdPattern: "list-.*" };
    expect(await list({ ...pattern, stateFilters: ["Ongoing", "Nonsense"] })).toEqual([0, ["list-1"], ["Nonsense"]]);
    expect(await list({ stateFilters: ["Nonsense"] })).toEqual([0, [], ["Nonsense"]]);
    expect(await list({ producerIdFilters: [producer.producerId] }, 0)).toEqual([0, ["list-1"], []]);
    expect(await list({ stateFilters: ["Ongoing"], durationFilter: 1_000_000 })).toEqual([0, [], []]);
    expect(await list({ transactionalIdPattern: "(a" })).toEqual([ErrorCode.INVALID_REGULAR_EXPRESSION, [], []]);
    await end(producer, false);
  });

  test("an administrator ends a transaction in a partition", async () => {
    const topic = await newTopic();
    await begin("hanging");
    const producer = await begin("hanging"); // with an epoch that has one before it
    await send(producer, { topic, value: "a" });
    const { producerEpoch, producerId } = producer;
    const mark = async (change: object, version = 1) => {
      const marker = {
        producerId, producerEpoch, transactionResult: false, coordinatorEpoch: 0, transactionVersion: 0,
        topics: [{ name: topic, partitionIndexes: [0] }],
      };
      const answer = await client.call(MARK, { markers: [{ ...marker, ...change }] }, version);
      return answer.markers[0]!.topics[0]!.partitions[0]!.errorCode;
    };
    expect(await mark({ topics: [{ name: "no-such", partitionIndexes: [0] }] }))
      .toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    expect(await mark({ producerEpoch: producerEpoch - 1 })).toBe(ErrorCode.INVALID_PRODUCER_EPOCH);
    expect(await mark({ transactionVersion: 2 }, 2)).toBe(ErrorCode.INVALID_PRODUCER_EPOCH);
    expect(await mark({ producerId: -1 })).toBe(ErrorCode.UNKNOWN_SERVER_ERROR);
    expect(partitionOf(topic).lastStableOffset as number).toBe(0);
    expect(await mark({ coordinatorEpoch: 3 })).toBe(0);
    expect(await mark({ coordinatorEpoch: 2 })).toBe(ErrorCode.TRANSACTION_COORDINATOR_FENCED);
    expect(partitionOf(topic).lastStableOffset as number).toBe(2);
    expect(committedValues(partitionOf(topic))).toEqual([]);
  });

  test("describes what is not there", async () => {
    expect(await stateOf("never-seen")).toMatchObject({ errorCode: ErrorCode.TRANSACTIONAL_ID_NOT_FOUND });
    expect(await stateOf("")).toMatchObject({ errorCode: ErrorCode.INVALID_REQUEST });
  });
});

describe("starting a producer", () => {
  test("refuses what cannot be", async () => {
    expect((await init("")).errorCode).toBe(ErrorCode.INVALID_REQUEST);
    expect((await init("init", { producerId: 5 })).errorCode).toBe(ErrorCode.INVALID_REQUEST);
    const timeout = (transactionTimeoutMs: number) => init("init", { transactionTimeoutMs } as object);
    expect((await timeout(0)).errorCode).toBe(ErrorCode.INVALID_TRANSACTION_TIMEOUT);
    expect((await timeout(900_001)).errorCode).toBe(ErrorCode.INVALID_TRANSACTION_TIMEOUT);
  });

  test("goes on with the epoch that it has, and repeats an answer that was lost (KIP-360)", async () => {
    const { producerEpoch, producerId } = await begin("resumed");
    const next = await init("resumed", { producerId, producerEpoch });
    expect(next).toMatchObject({ errorCode: 0, producerId, producerEpoch: producerEpoch + 1 });
    expect(await init("resumed", { producerId, producerEpoch })).toEqual(next);
    const other = { producerId: producerId + 1000, producerEpoch };
    expect((await init("resumed", other)).errorCode).toBe(ErrorCode.PRODUCER_FENCED);
    expect((await init("resumed", other, 3)).errorCode).toBe(ErrorCode.INVALID_PRODUCER_EPOCH);
  });
});
