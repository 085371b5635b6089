/** Offsets that are committed with a transaction, over the wire: by older clients, and by transaction.version 2. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type { Client } from "../../../../../engine/cluster/client/client.ts";
import { ErrorCode } from "../../../../../engine/core/model/error_code.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../../../../engine/core/wire/api/10_find_coordinator.ts";
import { initProducerIdRequest, initProducerIdResponse } from "../../../../../engine/core/wire/api/22_init_producer_id.ts";
import { addOffsetsToTxnRequest, addOffsetsToTxnResponse } from "../../../../../engine/core/wire/api/25_add_offsets_to_txn.ts";
import { endTxnRequest, endTxnResponse } from "../../../../../engine/core/wire/api/26_end_txn.ts";
import { txnOffsetCommitRequest, txnOffsetCommitResponse } from "../../../../../engine/core/wire/api/28_txn_offset_commit.ts";
import { startTestBroker, until } from "../../../../support/broker/harness.ts";
import type { TestBroker } from "../../../../support/broker/harness.ts";
import { commit, createTopic, deleteGroup, deleteOffsets, fetch, findGroup } from "../../../../support/group/wire_groups.ts";
import { numberedId } from "../../../../support/images.ts";

const INIT = { request: initProducerIdRequest, response: initProducerIdResponse };
const ADD = { request: addOffsetsToTxnRequest, response: addOffsetsToTxnResponse };
const COMMIT = { request: txnOffsetCommitRequest, response: txnOffsetCommitResponse };
const END = { request: endTxnRequest, response: endTxnResponse };
/** The version that adds the group's partition by itself, and the last that does not. */
const ADDING = 5;
const OLD = 3;
const OK = ErrorCode.NONE;

let running: TestBroker;
let client: Client;

beforeAll(async () => {
  running = await startTestBroker();
  client = await running.connect();
  await createTopic(client, "t");
  await findGroup(client, "g");
  const find = { request: findCoordinatorRequest, response: findCoordinatorResponse };
  await client.call(find, { keyType: 1, coordinatorKeys: ["x"] }, 4);
});

afterAll(async () => {
  client.close();
  await running.stop();
});

interface Producer {
  readonly transactionalId: string;
  readonly producerId: number;
  readonly producerEpoch: number;
}

async function producer(transactionalId: string, through = client): Promise<Producer> {
  for (;;) {
    const answer = await through.call(INIT, { transactionalId, transactionTimeoutMs: 60_000 }, 2);
    if (answer.errorCode === ErrorCode.CONCURRENT_TRANSACTIONS) continue;
    expect(answer.errorCode).toBe(OK);
    return { transactionalId, producerId: answer.producerId, producerEpoch: answer.producerEpoch };
  }
}

async function add(of: Producer, groupId: string): Promise<number> {
  for (;;) {
    const { errorCode } = await client.call(ADD, { ...of, groupId }, OLD);
    if (errorCode !== ErrorCode.CONCURRENT_TRANSACTIONS) return errorCode;
  }
}

interface Claim {
  readonly generationIdOrMemberEpoch?: number;
  readonly memberId?: string;
}

/** The code of the first partition. */
async function within(
  of: Producer,
  groupId: string,
  offsets: Readonly<Record<number, number>>,
  version: number,
  claim: Claim = {},
): Promise<number> {
  const partitions = Object.entries(offsets).map(([partition, committedOffset]) => ({
    partitionIndex: Number(partition),
    committedOffset,
    committedMetadata: "",
  }));
  for (;;) {
    const value = { ...of, groupId, ...claim, topics: [{ name: "t", partitions }] };
    const { errorCode } = (await client.call(COMMIT, value, version)).topics[0]!.partitions[0]!;
    if (errorCode !== ErrorCode.CONCURRENT_TRANSACTIONS) return errorCode;
  }
}

/** The producer as it goes on. */
async function end(of: Producer, committed: boolean, version = OLD, through = client): Promise<Producer> {
  const answer = await through.call(END, { ...of, committed }, version);
  expect(answer.errorCode).toBe(OK);
  if (version < 5) return of;
  return { ...of, producerId: answer.producerId, producerEpoch: answer.producerEpoch };
}

const isTold = (groupId: string, offset: number) => async (): Promise<boolean> =>
  (await fetch(client, groupId, "t", [0]))[0] === offset;

describe("an older client", () => {
  test("adds its group first, and its offsets show when the transaction commits", async () => {
    const one = await producer("old");
    expect(await add(one, "old")).toBe(OK);
    expect(await within(one, "old", { 0: 5, 1: 6 }, OLD)).toBe(OK);
    expect(await fetch(client, "old", "t", [0, 1, 2])).toEqual([-1, -1, -1]);
    expect(await fetch(client, "old", "t", [0, 2], { requireStable: true })).toEqual(["error 88", -1]);
    await end(one, true);
    await until(isTold("old", 5), "the offset shows");
    expect(await fetch(client, "old", "t", [0, 1], { requireStable: true })).toEqual([5, 6]);
    expect(await add(one, "old")).toBe(OK);
    expect(await within(one, "old", { 0: 50 }, OLD)).toBe(OK);
    await end(one, false);
    await until(async () => (await fetch(client, "old", "t", [0], { requireStable: true }))[0] === 5, "the abort");
  });

  test("that forgets to add its group is told in codes that it knows", async () => {
    const one = await producer("forgetful");
    expect(await within(one, "forgetful", { 0: 5 }, OLD)).toBe(ErrorCode.INVALID_TXN_STATE);
    expect(await within(one, "forgetful", { 0: 5 }, 4)).toBe(ErrorCode.TRANSACTION_ABORTABLE);
    expect(await fetch(client, "forgetful", "t", [0])).toEqual([-1]);
  });

  test("that was fenced writes nothing", async () => {
    const one = await producer("fenced");
    expect(await add(one, "fenced")).toBe(OK);
    await producer("fenced");
    expect(await within(one, "fenced", { 0: 5 }, OLD)).toBe(ErrorCode.INVALID_PRODUCER_EPOCH);
    expect(await within({ ...one, transactionalId: "nobody", producerId: 99_999 }, "fenced", { 0: 5 }, OLD))
      .toBe(ErrorCode.INVALID_PRODUCER_ID_MAPPING);
  });
});

test("a client of version 2 adds its group by committing, transaction after transaction", async () => {
  let one = await producer("new");
  for (let round = 1; round <= 5; round++) {
    expect(await within(one, "new", { 0: round }, ADDING)).toBe(OK);
    const isCommitted = round % 2 === 1;
    const next = await end(one, isCommitted, 5);
    expect(next.producerEpoch).toBe(one.producerEpoch + 1);
    one = next;
    await until(isTold("new", isCommitted ? round : round - 1), `round ${round}`);
  }
});

describe("a group", () => {
  test("is asked whether the consumer may commit", async () => {
    const one = await producer("claims");
    const claim = { generationIdOrMemberEpoch: 3, memberId: "m" };
    expect(await within(one, "claimed", { 0: 1 }, ADDING, claim)).toBe(ErrorCode.ILLEGAL_GENERATION);
    expect(await within(one, "", { 0: 1 }, ADDING)).toBe(ErrorCode.INVALID_GROUP_ID);
  });

  test("whose offset is committed meanwhile keeps the later one", async () => {
    const one = await producer("mixed");
    expect(await within(one, "mixed", { 0: 1 }, ADDING)).toBe(OK);
    expect(await commit(client, "mixed", "t", { 0: 9 })).toEqual([OK]);
    await end(one, true, 5);
    await until(async () => (await fetch(client, "mixed", "t", [0], { requireStable: true }))[0] === 9, "the end");
  });

  test("that is deleted, or an offset that is, loses what was to come", async () => {
    const one = await producer("deleted");
    expect(await within(one, "deleted", { 0: 1, 1: 2 }, ADDING)).toBe(OK);
    expect(await deleteOffsets(client, "deleted", "t", [1])).toEqual([OK]);
    expect(await fetch(client, "deleted", "t", [0, 1], { requireStable: true })).toEqual(["error 88", -1]);
    expect(await deleteGroup(client, "deleted")).toBe(OK);
    await end(one, true, 5);
    expect(await commit(client, "deleted", "t", { 2: 3 })).toEqual([OK]);
    expect(await fetch(client, "deleted", "t", [0, 1, 2])).toEqual([-1, -1, 3]);
  });
});

test("what is pending stays so over a restart, and commits after it", async () => {
  const first = await startTestBroker();
  const before = client;
  client = await first.connect();
  try {
    await createTopic(client, "t");
    await findGroup(client, "g");
    const find = { request: findCoordinatorRequest, response: findCoordinatorResponse };
    await client.call(find, { keyType: 1, coordinatorKeys: ["x"] }, 4);
    const one = await producer("x");
    expect(await within(one, "g", { 0: 7 }, ADDING)).toBe(OK);
    client.close();
    await first.stop(true);
    const second = await startTestBroker({ dir: first.dir });
    client = await second.connect();
    expect(await fetch(client, "g", "t", [0], { requireStable: true })).toEqual(["error 88"]);
    await end(one, true, 5);
    await until(isTold("g", 7), "the offset shows");
    client.close();
    await second.stop();
  } finally {
    client = before;
  }
});

test("version 6 names topics by ID, and tells unknown IDs apart", async () => {
  const topicId = await createTopic(client, "by-id");
  const one = await producer("by-id");
  const partitions = [{ partitionIndex: 0, committedOffset: 7, committedMetadata: "" }];
  const ids = [numberedId(1), numberedId(2), topicId];
  const request = { ...one, groupId: "by-id", topics: ids.map((id) => ({ topicId: id, partitions })) };
  const { topics } = await client.call(COMMIT, request, 6);
  expect(topics.map((topic) => [topic.topicId, topic.partitions[0]!.errorCode])).toEqual([
    [ids[0]!, ErrorCode.UNKNOWN_TOPIC_ID],
    [ids[1]!, ErrorCode.UNKNOWN_TOPIC_ID],
    [topicId, OK],
  ]);
  await end(one, true, 5);
  await until(async () => (await fetch(client, "by-id", "by-id", [0]))[0] === 7, "the offset shows");
});
