/**
 * Groups of every kind on a broker, and what the broker tells of them: committed offsets, transactions that
 * committed, aborted or are open, members of the classic and of the consumer protocol.
 */
import { Client } from "../../../engine/cluster/client/client.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { offsetCommitRequest, offsetCommitResponse } from "../../../engine/core/wire/api/08_offset_commit.ts";
import { offsetFetchRequest, offsetFetchResponse } from "../../../engine/core/wire/api/09_offset_fetch.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../../engine/core/wire/api/10_find_coordinator.ts";
import { joinGroupRequest, joinGroupResponse } from "../../../engine/core/wire/api/11_join_group.ts";
import { syncGroupRequest, syncGroupResponse } from "../../../engine/core/wire/api/14_sync_group.ts";
import { describeGroupsRequest, describeGroupsResponse } from "../../../engine/core/wire/api/15_describe_groups.ts";
import { listGroupsRequest, listGroupsResponse } from "../../../engine/core/wire/api/16_list_groups.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../engine/core/wire/api/19_create_topics.ts";
import { initProducerIdRequest, initProducerIdResponse } from "../../../engine/core/wire/api/22_init_producer_id.ts";
import { addOffsetsToTxnRequest, addOffsetsToTxnResponse } from "../../../engine/core/wire/api/25_add_offsets_to_txn.ts";
import { endTxnRequest, endTxnResponse } from "../../../engine/core/wire/api/26_end_txn.ts";
import { txnOffsetCommitRequest, txnOffsetCommitResponse } from "../../../engine/core/wire/api/28_txn_offset_commit.ts";
import { deleteGroupsRequest, deleteGroupsResponse } from "../../../engine/core/wire/api/42_delete_groups.ts";
import { offsetDeleteRequest, offsetDeleteResponse } from "../../../engine/core/wire/api/47_offset_delete.ts";
import {
  consumerGroupHeartbeatRequest,
  consumerGroupHeartbeatResponse,
} from "../../../engine/core/wire/api/68_consumer_group_heartbeat.ts";

const PATIENCE_MS = 180_000;
const SESSION_MS = 120_000;
const GROUP = 0;
const TRANSACTION = 1;
/** The flow of clients that add offsets to their transaction themselves, and keep their epoch. */
const ADD_VERSION = 3;
const TXN_COMMIT_VERSION = 3;
const END_VERSION = 3;
/** Up to this version offsets are told by topic name. */
const NAMED = 9;
const AGAIN: ReadonlySet<number> = new Set([
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.CONCURRENT_TRANSACTIONS,
  ErrorCode.REBALANCE_IN_PROGRESS,
]);

/** A transaction that nobody has ended. */
export interface OpenTransaction {
  readonly transactionalId: string;
  readonly producerId: number;
  readonly producerEpoch: number;
}

/** By group: its state and type, its offsets, its members' assignments. */
export type GroupsTold = Readonly<Record<string, {
  readonly state: string;
  readonly offsets: Readonly<Record<string, string>>;
  readonly members: readonly string[];
}>>;

/** Asks until the answer is none of those that mean "later". */
async function patiently<Answer>(ask: () => Promise<Answer>, codeOf: (answer: Answer) => number): Promise<Answer> {
  const deadline = performance.now() + PATIENCE_MS;
  for (;;) {
    const answer = await ask();
    const code = codeOf(answer);
    if (code === ErrorCode.NONE) return answer;
    if (!AGAIN.has(code) || performance.now() > deadline) throw new Error(`refused with ${code}: ${JSON.stringify(answer)}`);
    await Bun.sleep(50);
  }
}

async function connected<Result>(port: number, work: (client: Client) => Promise<Result>): Promise<Result> {
  const client = await Client.connect({ host: "127.0.0.1", port, clientId: "groups" });
  try {
    return await work(client);
  } finally {
    client.close();
  }
}

function find(client: Client, keyType: number, key: string): Promise<unknown> {
  const calls = { request: findCoordinatorRequest, response: findCoordinatorResponse };
  const ask = () => client.call(calls, { keyType, coordinatorKeys: [key] }, 4);
  return patiently(ask, ({ coordinators }) => coordinators[0]!.errorCode);
}

const utf8 = new TextEncoder();

interface Claim {
  readonly memberId: string;
  readonly epoch: number;
}

function commit(client: Client, groupId: string, topic: string, offsets: Record<number, number>, claim?: Claim) {
  const value = {
    groupId,
    generationIdOrMemberEpoch: claim?.epoch ?? -1,
    memberId: claim?.memberId ?? "",
    topics: [{
      name: topic,
      partitions: Object.entries(offsets).map(([partition, committedOffset]) => ({
        partitionIndex: Number(partition),
        committedOffset,
        committedLeaderEpoch: 0,
        committedMetadata: `of ${groupId}`,
      })),
    }],
  };
  const ask = () => client.call({ request: offsetCommitRequest, response: offsetCommitResponse }, value, NAMED);
  return patiently(ask, ({ topics }) => topics[0]!.partitions.find(({ errorCode }) => errorCode !== 0)?.errorCode ?? 0);
}

/** Fills the broker with groups `<tag>-...`; the transaction that it returns is open. */
export function fillGroups(port: number, tag: string): Promise<OpenTransaction> {
  return connected(port, async (client) => {
    const topic = `${tag}-topic`;
    const made = { name: topic, numPartitions: 3, replicationFactor: 1, assignments: [], configs: [] };
    await client.call({ request: createTopicsRequest, response: createTopicsResponse }, { topics: [made] });
    await find(client, GROUP, tag);
    await fillOffsets(client, tag, topic);
    await joinClassic(client, `${tag}-classic`, topic);
    await joinConsumer(client, `${tag}-consumer`, topic);
    return fillTransactions(client, tag, topic);
  });
}

async function fillOffsets(client: Client, tag: string, topic: string): Promise<void> {
  await commit(client, `${tag}-simple`, topic, { 0: 1, 1: 2, 2: 3 });
  await commit(client, `${tag}-simple`, topic, { 1: 4_000_000_000 });
  const remove = { groupId: `${tag}-simple`, topics: [{ name: topic, partitions: [{ partitionIndex: 2 }] }] };
  const deletion = { request: offsetDeleteRequest, response: offsetDeleteResponse };
  await patiently(() => client.call(deletion, remove), ({ errorCode }) => errorCode);
  await commit(client, `${tag}-doomed`, topic, { 0: 1 });
  const groups = { request: deleteGroupsRequest, response: deleteGroupsResponse };
  const doom = () => client.call(groups, { groupsNames: [`${tag}-doomed`] });
  await patiently(doom, ({ results }) => results[0]!.errorCode);
}

async function joinClassic(client: Client, groupId: string, topic: string): Promise<void> {
  const calls = { request: joinGroupRequest, response: joinGroupResponse };
  const join = (memberId: string) => client.call(calls, {
    groupId,
    memberId,
    sessionTimeoutMs: SESSION_MS,
    rebalanceTimeoutMs: SESSION_MS,
    protocolType: "consumer",
    protocols: [{ name: "range", metadata: subscriptionTo(topic) }],
  }, 5);
  const { memberId } = await join("");
  const { generationId } = await patiently(() => join(memberId), ({ errorCode }) => errorCode);
  const sync = { request: syncGroupRequest, response: syncGroupResponse };
  const assignments = [{ memberId, assignment: utf8.encode("what the leader says") }];
  await patiently(() => client.call(sync, { groupId, memberId, generationId, assignments }, 3), ({ errorCode }) => errorCode);
  await commit(client, groupId, topic, { 0: 10 }, { memberId, epoch: generationId });
}

/** ConsumerProtocolSubscription, version 0. */
function subscriptionTo(topic: string): Uint8Array {
  const name = utf8.encode(topic);
  const head = Uint8Array.of(0, 0, 0, 0, 0, 1, 0, name.length);
  return Uint8Array.of(...head, ...name, 255, 255, 255, 255);
}

/** Joins, and goes on until it has said that it has all three partitions. */
async function joinConsumer(client: Client, groupId: string, topic: string): Promise<void> {
  const calls = { request: consumerGroupHeartbeatRequest, response: consumerGroupHeartbeatResponse };
  const memberId = "AAAAAAAAAAAAAAAAAAAAaw";
  const common = { groupId, memberId, instanceId: null, rackId: null, serverAssignor: "uniform" };
  const deadline = performance.now() + PATIENCE_MS;
  let epoch = 0;
  let owned: { topicId: string; partitions: number[] }[] = [];
  for (let isTold = false; !isTold; ) {
    if (performance.now() > deadline) throw new Error(`${groupId} does not get its partitions`);
    const said = owned.reduce((sum, { partitions }) => sum + partitions.length, 0);
    const answer = await client.call(calls, {
      ...common,
      memberEpoch: epoch,
      rebalanceTimeoutMs: SESSION_MS,
      subscribedTopicNames: [topic],
      topicPartitions: owned,
    } as never, 1);
    if (answer.errorCode !== 0 && !AGAIN.has(answer.errorCode)) throw new Error(JSON.stringify(answer));
    if (answer.errorCode === 0) epoch = answer.memberEpoch;
    // Told again with each whole request, changed or not.
    if (answer.assignment !== null) owned = answer.assignment.topicPartitions;
    isTold = answer.errorCode === 0 && said === 3;
    if (!isTold) await Bun.sleep(50);
  }
  await commit(client, groupId, topic, { 1: 20 }, { memberId, epoch });
}

async function fillTransactions(client: Client, tag: string, topic: string): Promise<OpenTransaction> {
  const transactionalId = `${tag}-transactions`;
  await find(client, TRANSACTION, transactionalId);
  const init = { request: initProducerIdRequest, response: initProducerIdResponse };
  const ask = () => client.call(init, { transactionalId, transactionTimeoutMs: 600_000 }, 2);
  const { producerEpoch, producerId } = await patiently(ask, ({ errorCode }) => errorCode);
  const producer = { transactionalId, producerId, producerEpoch };
  await commitWithin(client, producer, `${tag}-transactional`, topic, { 0: 100, 1: 101 });
  await end(client, producer, true);
  await commitWithin(client, producer, `${tag}-transactional`, topic, { 0: 200 });
  await end(client, producer, false);
  await commitWithin(client, producer, `${tag}-transactional`, topic, { 1: 300, 2: 301 });
  return producer;
}

async function commitWithin(
  client: Client,
  producer: OpenTransaction,
  groupId: string,
  topic: string,
  offsets: Record<number, number>,
): Promise<void> {
  const adding = { request: addOffsetsToTxnRequest, response: addOffsetsToTxnResponse };
  const add = () => client.call(adding, { ...producer, groupId }, ADD_VERSION);
  await patiently(add, ({ errorCode }) => errorCode);
  const committing = { request: txnOffsetCommitRequest, response: txnOffsetCommitResponse };
  const partitions = Object.entries(offsets).map(([partition, committedOffset]) => ({
    partitionIndex: Number(partition),
    committedOffset,
    committedMetadata: "in a transaction",
  }));
  const value = { ...producer, groupId, topics: [{ name: topic, partitions }] };
  const ask = () => client.call(committing, value, TXN_COMMIT_VERSION);
  await patiently(ask, ({ topics }) => topics[0]!.partitions.find(({ errorCode }) => errorCode !== 0)?.errorCode ?? 0);
}

async function end(client: Client, producer: OpenTransaction, committed: boolean): Promise<void> {
  const ask = () => client.call({ request: endTxnRequest, response: endTxnResponse }, { ...producer, committed }, END_VERSION);
  await patiently(ask, ({ errorCode }) => errorCode);
}

/** Commits a transaction that another broker has seen begin. */
export function endTransaction(port: number, producer: OpenTransaction): Promise<void> {
  return connected(port, async (client) => {
    await find(client, TRANSACTION, producer.transactionalId);
    await end(client, producer, true);
  });
}

/** All that the broker tells of its groups. An offset that a transaction holds back is "unstable". */
export function readGroups(port: number): Promise<GroupsTold> {
  return connected(port, async (client) => {
    await find(client, GROUP, "any");
    const listing = { request: listGroupsRequest, response: listGroupsResponse };
    const { groups } = await patiently(() => client.call(listing, {}, 5), ({ errorCode }) => errorCode);
    const told: Record<string, GroupsTold[string]> = {};
    for (const { groupId, groupState, groupType, protocolType } of groups) {
      told[groupId] = {
        state: `${groupState} ${groupType} ${protocolType}`,
        offsets: await offsetsOf(client, groupId),
        members: groupType === "classic" ? await membersOf(client, groupId) : [],
      };
    }
    return Object.fromEntries(Object.entries(told).sort());
  });
}

async function offsetsOf(client: Client, groupId: string): Promise<Record<string, string>> {
  const value = { groups: [{ groupId, topics: null }], requireStable: true };
  const calls = { request: offsetFetchRequest, response: offsetFetchResponse };
  const answer = await patiently(() => client.call(calls, value, NAMED), ({ groups }) => groups[0]!.errorCode);
  const offsets: Record<string, string> = {};
  for (const { name, partitions } of answer.groups[0]!.topics) {
    for (const { committedLeaderEpoch, committedOffset, errorCode, metadata, partitionIndex } of partitions) {
      const key = `${name}-${partitionIndex}`;
      if (errorCode === ErrorCode.UNSTABLE_OFFSET_COMMIT) offsets[key] = "unstable";
      else offsets[key] = `${committedOffset} ${committedLeaderEpoch} ${metadata} ${errorCode}`;
    }
  }
  return Object.fromEntries(Object.entries(offsets).sort());
}

async function membersOf(client: Client, groupId: string): Promise<string[]> {
  const calls = { request: describeGroupsRequest, response: describeGroupsResponse };
  const ask = () => client.call(calls, { groups: [groupId], includeAuthorizedOperations: false }, 5);
  const { groups } = await patiently(ask, (answer) => answer.groups[0]!.errorCode);
  return groups[0]!.members.map(({ clientHost, clientId, memberAssignment, memberId, memberMetadata }) =>
    [memberId, clientId, clientHost, memberMetadata.toHex(), new TextDecoder().decode(memberAssignment)].join(" "));
}
