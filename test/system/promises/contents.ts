/** Fills a data directory with every kind of state that it can hold. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { ZERO_UUID } from "../../../engine/core/base/uuid.ts";
import type { Client } from "../../../engine/cluster/client/client.ts";
import { Codec } from "../../../engine/core/model/compression.ts";
import { TRANSACTIONAL_BIT } from "../../../engine/core/model/record_batch.ts";
import { batchOf, until } from "../../support/broker/harness.ts";
import type { BatchOptions } from "../../support/broker/harness.ts";
import { ask, must } from "./asking.ts";

/** With these settings no stored data expires, even after years, and group members outlast a test. */
export const TIMELESS = {
  "offsets.retention.minutes": "2147483647",
  "transaction.max.timeout.ms": "2147483647",
  "transaction.abort.timed.out.transaction.cleanup.interval.ms": "2147483647",
  "transaction.remove.expired.transaction.cleanup.interval.ms": "2147483647",
  "group.consumer.max.session.timeout.ms": "600000",
  "group.consumer.session.timeout.ms": "600000",
  "group.share.max.session.timeout.ms": "600000",
  "group.share.session.timeout.ms": "600000",
  "log.retention.ms": "-1",
  "log.cleaner.enable": "false",
};

/** These settings keep the directory small, and produce snapshots and compacted segments within seconds. */
export const WHILE_FILLING = {
  ...TIMELESS,
  "offsets.topic.num.partitions": "3",
  "transaction.state.log.num.partitions": "3",
  "share.coordinator.state.topic.num.partitions": "3",
  "group.initial.rebalance.delay.ms": "0",
  "log.cleaner.enable": "true",
  "log.cleaner.backoff.ms": "50",
  "metadata.log.max.record.bytes.between.snapshots": "3000",
};

export const CODECS = ["none", "gzip", "snappy", "lz4", "zstd"] as const;
const TIMESTAMP = 1_750_000_000_000;
const MANY = { name: "many", partitions: 24 };
const utf8 = new TextEncoder();

interface Producer {
  readonly transactionalId: string;
  readonly producerId: number;
  readonly producerEpoch: number;
}

export async function createTopic(
  client: Client,
  name: string,
  partitions: number,
  configs: Record<string, string> = {},
) {
  const topic = {
    name,
    numPartitions: partitions,
    replicationFactor: 1,
    assignments: [],
    configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
  };
  const created = await must<{ topics: { topicId: string }[] }>(client, "CreateTopics", { topics: [topic] });
  return created.topics[0]!.topicId;
}

type Records = Parameters<typeof batchOf>[0];

/** Uses Produce v11, which addresses topics by name and expects partitions to be added to a transaction explicitly. */
export async function produce(
  client: Client,
  topic: string,
  index: number,
  records: Records,
  options: BatchOptions & { readonly transactionalId?: string } = {},
): Promise<void> {
  const { transactionalId = null, ...batchOptions } = options;
  const bytes = batchOf(records, { timestamp: TIMESTAMP, ...batchOptions });
  const topicData = [{ name: topic, partitionData: [{ index, records: bytes }] }];
  const request = { transactionalId, acks: -1, timeoutMs: 60_000, topicData };
  type Produced = { responses: { partitionResponses: { errorCode: number }[] }[] };
  const { responses } = await ask<Produced>(client, "Produce", request, 11);
  const { errorCode } = responses[0]!.partitionResponses[0]!;
  if (errorCode !== 0) throw new Error(`produce to ${topic}-${index}: error ${errorCode}`);
}

async function fillCodecs(client: Client): Promise<void> {
  for (const name of CODECS) {
    await createTopic(client, `codec-${name}`, 2);
    for (const [round, partition] of [
      [0, 0],
      [1, 1],
      [2, 0],
    ] as const) {
      const records = Array.from({ length: 6 }, (_, index) => ({
        key: index === 0 ? null : utf8.encode(`key ${index}`),
        value: index === 1 ? null : utf8.encode(`${name} ${round} ${index} ${"and so on ".repeat(12)}`),
        headers:
          index < 4
            ? []
            : [
                { key: "round", value: utf8.encode(`${round}`) },
                { key: "none", value: null },
              ],
        timestamp: TIMESTAMP + 1000 * round + index,
      }));
      await produce(client, `codec-${name}`, partition, records, { codec: Codec[name] });
    }
  }
}

/** Overwrites the same keys, once with a tombstone, and waits until compaction has removed the oldest value. */
async function fillCompacted(client: Client): Promise<void> {
  await createTopic(client, "compacted", 1, {
    "cleanup.policy": "compact",
    "segment.ms": "1",
    "min.cleanable.dirty.ratio": "0.01",
    "delete.retention.ms": "9223372036854775807",
  });
  for (let round = 0; round < 4; round++) {
    const records = ["a", "b", "c"].map((key) => ({
      key: utf8.encode(key),
      value: round === 2 && key === "b" ? null : utf8.encode(`${key} ${round}`),
    }));
    await produce(client, "compacted", 0, records, { timestamp: TIMESTAMP + 10 * round });
  }
  const compacted = async (): Promise<boolean> => {
    const topics = [{ topic: "compacted", partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 }] }];
    const response = await ask<{ responses: { partitions: { records: Uint8Array }[] }[] }>(
      client,
      "Fetch",
      { maxWaitMs: 0, minBytes: 0, topics },
      12,
    );
    return !new TextDecoder().decode(response.responses[0]!.partitions[0]!.records).includes("a 0");
  };
  await until(compacted, "the topic is compacted");
}

async function fillTopics(client: Client): Promise<void> {
  await createTopic(client, "empty", 2);
  await createTopic(client, "in-os", 1, { "flush.mode": "os" });
  await produce(client, "in-os", 0, ["one", "two"]);
  await createTopic(client, "stamped", 1, { "message.timestamp.type": "LogAppendTime" });
  await produce(client, "stamped", 0, ["one", "two"]);
  // "indexed" is long enough to have index entries, and "rolled" has one segment per batch.
  await createTopic(client, "indexed", 1);
  await createTopic(client, "rolled", 1, { "segment.ms": "1" });
  for (let round = 0; round < 6; round++) {
    await produce(client, "indexed", 0, [`${round} ${"and so on ".repeat(600)}`], { timestamp: TIMESTAMP + round });
    await produce(client, "rolled", 0, [`${round}`, `${round}`], { timestamp: TIMESTAMP + 10 * round });
  }
  await createTopic(client, "trimmed", 1);
  for (const name of ["1", "2", "3", "4"]) await produce(client, "trimmed", 0, [name, name]);
  const partitions = [{ partitionIndex: 0, offset: 3 }];
  await must(client, "DeleteRecords", { topics: [{ name: "trimmed", partitions }], timeoutMs: 60_000 });
  for (const name of ["deleted", "made-anew"]) {
    await createTopic(client, name, 1);
    await produce(client, name, 0, ["gone"]);
    await must(client, "DeleteTopics", { topics: [{ name, topicId: ZERO_UUID }], timeoutMs: 60_000 });
  }
  await createTopic(client, "made-anew", 1);
  await produce(client, "made-anew", 0, ["new"]);
  await createTopic(client, "changed", 1, { "retention.bytes": "1000000", "max.message.bytes": "2000" });
  const topics = [{ name: "changed", count: 3, assignments: null }];
  await must(client, "CreatePartitions", { topics, timeoutMs: 60_000, validateOnly: false });
  await produce(client, "changed", 2, ["in a partition that was added"]);
}

/** Resource types: 2 is topic, 4 is broker, 16 is client metrics, 32 is group. Operations: 0 sets, 1 deletes. */
async function fillConfigs(client: Client): Promise<void> {
  const set = (name: string, value: string) => ({ name, configOperation: 0, value });
  const unset = (name: string) => ({ name, configOperation: 1, value: null });
  const resources = [
    { resourceType: 2, resourceName: "changed", configs: [set("segment.bytes", "2000000"), unset("retention.bytes")] },
    { resourceType: 4, resourceName: "", configs: [set("message.max.bytes", "3000000")] },
    { resourceType: 4, resourceName: "1", configs: [set("max.connections.per.ip", "5000")] },
    {
      resourceType: 16,
      resourceName: "subscription",
      configs: [set("interval.ms", "60000"), set("match", "client_id=a.*")],
    },
    { resourceType: 32, resourceName: "shared", configs: [set("share.auto.offset.reset", "earliest")] },
  ];
  await must(client, "IncrementalAlterConfigs", { resources, validateOnly: false });
  const quota = (entity: Record<string, string | null>, key: string, value: number) => ({
    entity: Object.entries(entity).map(([entityType, entityName]) => ({ entityType, entityName })),
    ops: [{ key, value, remove: false }],
  });
  const entries = [
    quota({ user: "alice" }, "producer_byte_rate", 100_000),
    quota({ user: null, "client-id": "app" }, "consumer_byte_rate", 200_000),
    quota({ ip: "10.0.0.1" }, "connection_creation_rate", 7),
  ];
  await must(client, "AlterClientQuotas", { entries, validateOnly: false });
  const salted = { salt: utf8.encode("salt"), saltedPassword: utf8.encode("salted") };
  const upsertions = [{ name: "alice", mechanism: 1, iterations: 5000, ...salted }];
  await must(client, "AlterUserScramCredentials", { deletions: [], upsertions });
}

async function coordinate(client: Client, keyType: number, key: string): Promise<void> {
  const found = async (): Promise<boolean> => {
    const response = await ask<{ coordinators: { errorCode: number }[] }>(client, "FindCoordinator", {
      keyType,
      coordinatorKeys: [key],
    });
    return response.coordinators[0]!.errorCode === 0;
  };
  await until(found, `somebody coordinates ${key}`);
}

async function begin(client: Client, transactionalId: string): Promise<Producer> {
  await coordinate(client, 1, transactionalId);
  const request = { transactionalId, transactionTimeoutMs: 2_147_483_647 };
  const { producerEpoch, producerId } = await must<Producer>(client, "InitProducerId", request);
  const producer = { transactionalId, producerId, producerEpoch };
  const adding = {
    v3AndBelowTransactionalId: transactionalId,
    v3AndBelowProducerId: producerId,
    v3AndBelowProducerEpoch: producerEpoch,
    v3AndBelowTopics: [{ name: "transacted", partitions: [0, 1] }],
  };
  await ask(client, "AddPartitionsToTxn", adding, 3);
  for (const partition of [0, 1]) {
    const options = { transactionalId, producerId, producerEpoch, baseSequence: 0, attributes: TRANSACTIONAL_BIT };
    await produce(client, "transacted", partition, [`${transactionalId} 1`, `${transactionalId} 2`], options);
  }
  return producer;
}

async function end(client: Client, producer: Producer, committed: boolean): Promise<void> {
  const { producerEpoch, producerId, transactionalId } = producer;
  const groupId = `of-${transactionalId}`;
  await coordinate(client, 0, groupId);
  await ask(client, "AddOffsetsToTxn", { ...producer, groupId }, 3);
  const partitions = [{ partitionIndex: 0, committedOffset: 2, committedMetadata: "in a transaction" }];
  await ask(client, "TxnOffsetCommit", { ...producer, groupId, topics: [{ name: "codec-none", partitions }] }, 3);
  await ask(client, "EndTxn", { transactionalId, producerId, producerEpoch, committed }, 4);
  const isOver = async (): Promise<boolean> => {
    const response = await ask<{ transactionStates: { transactionState: string }[] }>(client, "DescribeTransactions", {
      transactionalIds: [transactionalId],
    });
    return /^Complete/.test(response.transactionStates[0]!.transactionState);
  };
  await until(isOver, `${transactionalId} is over`);
}

async function fillTransactions(client: Client): Promise<void> {
  await createTopic(client, "transacted", 2);
  await end(client, await begin(client, "committed"), true);
  await end(client, await begin(client, "aborted"), false);
  await produce(client, "transacted", 0, ["between transactions"]);
  await begin(client, "open");
  await produce(client, "transacted", 0, ["behind an open transaction"]);
}

async function fillGroups(client: Client, shared: string): Promise<void> {
  const offsets = (metadata: string) => [
    {
      name: "codec-none",
      partitions: [0, 1].map((partitionIndex) => ({
        partitionIndex,
        committedOffset: 1 + partitionIndex,
        committedMetadata: metadata,
      })),
    },
  ];
  await coordinate(client, 0, "classic");
  await ask(client, "OffsetCommit", { groupId: "no-members", memberId: "", topics: offsets("by hand") }, 9);

  const joining = {
    groupId: "classic",
    sessionTimeoutMs: 1_800_000,
    rebalanceTimeoutMs: 1_800_000,
    memberId: "",
    groupInstanceId: "static",
    protocolType: "consumer",
    protocols: [{ name: "range", metadata: utf8.encode("subscription") }],
  };
  type Joined = { generationId: number; memberId: string };
  const { generationId, memberId } = await must<Joined>(client, "JoinGroup", joining);
  const member = { groupId: "classic", generationId, memberId, groupInstanceId: "static" };
  const assignments = [{ memberId, assignment: utf8.encode("assignment") }];
  await must(client, "SyncGroup", { ...member, protocolType: "consumer", protocolName: "range", assignments });
  const commitOfMember = { ...member, generationIdOrMemberEpoch: generationId, topics: offsets("classic") };
  await ask(client, "OffsetCommit", commitOfMember, 9);

  const consumer = { groupId: "consumers", memberId: "consumer-1", instanceId: null, rebalanceTimeoutMs: 300_000 };
  const subscribed = { ...consumer, memberEpoch: 0, subscribedTopicNames: ["codec-none"], topicPartitions: [] };
  const { memberEpoch } = await must<{ memberEpoch: number }>(client, "ConsumerGroupHeartbeat", subscribed);
  const commit = { groupId: "consumers", memberId: "consumer-1", generationIdOrMemberEpoch: memberEpoch };
  await ask(client, "OffsetCommit", { ...commit, topics: offsets("consumers") }, 9);

  await share(client, shared);
}

/** Accepts two records, releases one, and leaves the rest in flight. */
async function share(client: Client, topicId: string): Promise<void> {
  const member = { groupId: "shared", memberId: "AAAAAAAAAAAAAAAAAAAAAQ" };
  await must(client, "ShareGroupHeartbeat", { ...member, memberEpoch: 0, subscribedTopicNames: ["for-sharing"] });
  const partitions = (acknowledgementBatches: unknown[]) => [
    { topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] },
  ];
  const limits = { maxWaitMs: 100, minBytes: 1, maxRecords: 100, batchSize: 100, forgottenTopicsData: [] };
  let shareSessionEpoch = 0;
  const acquired = async (): Promise<boolean> => {
    const request = { ...member, ...limits, shareSessionEpoch, topics: partitions([]) };
    type Fetched = { errorCode: number; responses: { partitions: { acquiredRecords: unknown[] }[] }[] };
    const response = await ask<Fetched>(client, "ShareFetch", request);
    if (response.errorCode === 0) shareSessionEpoch++;
    return (response.responses[0]?.partitions[0]?.acquiredRecords.length ?? 0) > 0;
  };
  await until(acquired, "records are shared out");
  const batches = [
    { firstOffset: 0, lastOffset: 0, acknowledgeTypes: [1] },
    { firstOffset: 2, lastOffset: 2, acknowledgeTypes: [1] },
    { firstOffset: 3, lastOffset: 3, acknowledgeTypes: [2] },
  ];
  await must(client, "ShareAcknowledge", { ...member, shareSessionEpoch, topics: partitions(batches) });
}

export async function fill(client: Client, dir: string): Promise<void> {
  await fillCodecs(client);
  await fillCompacted(client);
  await fillTopics(client);
  await fillConfigs(client);
  const shared = await createTopic(client, "for-sharing", 1);
  await produce(client, "for-sharing", 0, ["0", "1", "2", "3", "4"]);
  await fillTransactions(client);
  await fillGroups(client, shared);
  await createTopic(client, MANY.name, MANY.partitions);
  const metadata = join(dir, "__cluster_metadata-0");
  await until(() => readdirSync(metadata).some((name) => name.endsWith(".checkpoint")), "the metadata has a snapshot");
}

/** Writes to many partitions concurrently until the last acknowledged records are in a journal. */
export async function fillJournal(client: Client, dir: string): Promise<void> {
  const all = Array.from({ length: MANY.partitions }, (_, partition) => partition);
  for (let round = 0, journaled = 0; journaled < 3; round++) {
    const write = (partition: number) => produce(client, MANY.name, partition, [`round ${round} of ${partition}`]);
    await Promise.all(all.map(write));
    if (existsSync(join(dir, "millrace.journal"))) journaled++;
  }
}
