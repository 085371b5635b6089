/** Requests that name a thing many times: told once, or a small request would have an answer of any size. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { CONFIGS_TOLD_MAX } from "../../../../engine/server/net/broker_limits.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { addPartitionsToTxnRequest, addPartitionsToTxnResponse } from "../../../../engine/core/wire/api/24_add_partitions_to_txn.ts";
import { writeTxnMarkersRequest, writeTxnMarkersResponse } from "../../../../engine/core/wire/api/27_write_txn_markers.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import { offsetFetchRequest, offsetFetchResponse } from "../../../../engine/core/wire/api/09_offset_fetch.ts";
import { describeGroupsRequest, describeGroupsResponse } from "../../../../engine/core/wire/api/15_describe_groups.ts";
import { describeConfigsRequest, describeConfigsResponse } from "../../../../engine/core/wire/api/32_describe_configs.ts";
import { describeProducersRequest, describeProducersResponse } from "../../../../engine/core/wire/api/61_describe_producers.ts";
import {
  describeTransactionsRequest,
  describeTransactionsResponse,
} from "../../../../engine/core/wire/api/65_describe_transactions.ts";
import {
  consumerGroupDescribeRequest,
  consumerGroupDescribeResponse,
} from "../../../../engine/core/wire/api/69_consumer_group_describe.ts";
import { shareGroupDescribeRequest, shareGroupDescribeResponse } from "../../../../engine/core/wire/api/77_share_group_describe.ts";
import {
  describeShareGroupOffsetsRequest,
  describeShareGroupOffsetsResponse,
} from "../../../../engine/core/wire/api/90_describe_share_group_offsets.ts";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import { commit, createTopic, findGroup } from "../../../support/group/wire_groups.ts";
import { startTestBroker } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";

const TIMES = 50;
const often = <Item>(item: Item): Item[] => Array.from({ length: TIMES }, () => item);

let broker: TestBroker;
let client: Client;

beforeAll(async () => {
  broker = await startTestBroker();
  client = await broker.connect();
  await createTopic(client, "t", 3);
  await findGroup(client, "g");
  await commit(client, "g", "t", { 0: 1, 1: 2 });
});

afterAll(() => broker.stop());

test("Metadata, by name and by id", async () => {
  const calls = { request: metadataRequest, response: metadataResponse };
  const byName = await client.call(calls, { topics: often({ name: "t", topicId: ZERO_UUID }) });
  expect(byName.topics).toHaveLength(1);
  const { topicId } = byName.topics[0]!;
  const byId = await client.call(calls, { topics: often({ name: null, topicId }) });
  expect(byId.topics.map(({ name }) => name)).toEqual(["t"]);
});

test("OffsetFetch, of groups and partitions", async () => {
  const calls = { request: offsetFetchRequest, response: offsetFetchResponse };
  const all = { groupId: "g", memberId: null, memberEpoch: -1, topics: null };
  const everything = await client.call(calls, { groups: often(all), requireStable: false }, 9);
  expect(everything.groups).toHaveLength(1);
  expect(everything.groups[0]!.topics[0]!.partitions).toHaveLength(2);
  const topics = often({ name: "t", topicId: ZERO_UUID, partitionIndexes: often(1) });
  const some = await client.call(calls, { groups: [{ ...all, topics }], requireStable: false }, 9);
  const told = some.groups.flatMap((group) => group.topics.flatMap(({ partitions }) => partitions));
  expect(told.map(({ committedOffset, partitionIndex }) => [partitionIndex, committedOffset])).toEqual([[1, 2]]);
});

test("descriptions of groups, transactions, producers and configs", async () => {
  const classic = { request: describeGroupsRequest, response: describeGroupsResponse };
  expect((await client.call(classic, { groups: often("g") })).groups).toHaveLength(1);
  const consumer = { request: consumerGroupDescribeRequest, response: consumerGroupDescribeResponse };
  expect((await client.call(consumer, { groupIds: often("g"), includeAuthorizedOperations: false })).groups).toHaveLength(1);
  const transactions = { request: describeTransactionsRequest, response: describeTransactionsResponse };
  const described = await client.call(transactions, { transactionalIds: often("x") });
  expect(described.transactionStates).toHaveLength(1);
  const producers = { request: describeProducersRequest, response: describeProducersResponse };
  const { topics } = await client.call(producers, { topics: often({ name: "t", partitionIndexes: often(1) }) });
  expect(topics.map(({ partitions }) => partitions.length)).toEqual([1]);
  const configs = { request: describeConfigsRequest, response: describeConfigsResponse };
  const resources = often({ resourceType: 2, resourceName: "t", configurationKeys: null });
  expect((await client.call(configs, { resources })).results).toHaveLength(1);
});

test("share groups, and everything of how far they are", async () => {
  const describe = { request: shareGroupDescribeRequest, response: shareGroupDescribeResponse };
  const named = await client.call(describe, { groupIds: often("s"), includeAuthorizedOperations: false });
  expect(named.groups).toHaveLength(1);
  const offsets = { request: describeShareGroupOffsetsRequest, response: describeShareGroupOffsetsResponse };
  const everything = await client.call(offsets, { groups: often({ groupId: "s", topics: null }) });
  expect(everything.groups).toHaveLength(1);
});

test("partitions that a transaction is to have, and markers, which are written once", async () => {
  const add = { request: addPartitionsToTxnRequest, response: addPartitionsToTxnResponse };
  const partitions = often(1);
  const transaction = { transactionalId: "x", producerId: 1, producerEpoch: 0, topics: [{ name: "t", partitions }] };
  expect((await client.call(add, { transactions: often(transaction) }, 4)).resultsByTransaction).toHaveLength(1);
  const write = { request: writeTxnMarkersRequest, response: writeTxnMarkersResponse };
  const topics = often({ name: "t", partitionIndexes: often(2) });
  const marker = { producerId: 1, producerEpoch: 0, transactionResult: true, coordinatorEpoch: 0, topics };
  const [written] = (await client.call(write, { markers: [marker] }, 1)).markers;
  expect(written!.topics).toEqual([{ name: "t", partitions: [{ partitionIndex: 2, errorCode: 0 }] }]);
  expect(Number(broker.store.partitions.find("t", 2)!.log.logEndOffset)).toBe(1);
});

test("configs of more groups than one answer has room for", async () => {
  const configs = { request: describeConfigsRequest, response: describeConfigsResponse };
  const ofGroup = (resourceName: string) => ({ resourceType: 32, resourceName, configurationKeys: null });
  const [one] = (await client.call(configs, { resources: [ofGroup("g")] })).results;
  const fitting = Math.ceil(CONFIGS_TOLD_MAX / one!.configs.length);
  const resources = Array.from({ length: fitting + 5 }, (_, index) => ofGroup(`g${index}`));
  const { results } = await client.call(configs, { resources });
  expect(results).toHaveLength(resources.length);
  expect(results.at(0)!.configs).toHaveLength(one!.configs.length);
  expect(results.at(-1)).toMatchObject({ errorCode: ErrorCode.POLICY_VIOLATION, configs: [] });
});
