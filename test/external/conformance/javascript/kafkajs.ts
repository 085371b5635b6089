/** KafkaJS, run by Bun. */
import { gunzipSync, gzipSync, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import {
  type Admin,
  CompressionCodecs,
  CompressionTypes,
  ConfigResourceTypes,
  type Consumer,
  Kafka,
  logLevel,
  PartitionAssigners,
  type Producer,
} from "kafkajs";
import { compressFrameSync, decompressFrameSync } from "lz4-napi";
import { compressSync, uncompressSync } from "snappy";
import {
  check,
  type ClientAdapter,
  type Codec,
  CODECS,
  deferred,
  equal,
  fails,
  type JoinOptions,
  type Member,
  runScenario,
  type TransactionalProducer,
} from "./scenario.ts";

/** KafkaJS brings gzip alone, the others are plugged in. */
const PLUGS: Record<Exclude<Codec, "none">, [(bytes: Buffer) => Buffer, (bytes: Buffer) => Buffer]> = {
  gzip: [gzipSync, gunzipSync],
  snappy: [(bytes) => compressSync(bytes), (bytes) => uncompressSync(bytes) as Buffer],
  lz4: [(bytes) => compressFrameSync(bytes), (bytes) => decompressFrameSync(bytes)],
  zstd: [zstdCompressSync, zstdDecompressSync],
};
const TYPES: Record<Codec, CompressionTypes> = {
  none: CompressionTypes.None,
  gzip: CompressionTypes.GZIP,
  snappy: CompressionTypes.Snappy,
  lz4: CompressionTypes.LZ4,
  zstd: CompressionTypes.ZSTD,
};
for (const [codec, [compress, decompress]] of Object.entries(PLUGS)) {
  (CompressionCodecs as Record<number, unknown>)[TYPES[codec as Codec]] = () => ({
    compress: async (encoder: { buffer: Buffer }) => compress(encoder.buffer),
    decompress: async (bytes: Buffer) => decompress(bytes),
  });
}

let kafka: Kafka;
let admin: Admin;
let producer: Producer;

const asMessages = (partition: number, values: readonly string[]) => values.map((value) => ({ partition, value }));

function newConsumer(groupId: string, readCommitted: boolean): Consumer {
  return kafka.consumer({
    groupId,
    sessionTimeout: 10_000,
    rebalanceTimeout: 10_000,
    heartbeatInterval: 200,
    maxWaitTimeInMs: 100,
    readUncommitted: !readCommitted,
    partitionAssigners: [PartitionAssigners.roundRobin],
  });
}

async function openClients(): Promise<void> {
  admin = kafka.admin();
  producer = kafka.producer({ allowAutoTopicCreation: false });
  await Promise.all([admin.connect(), producer.connect()]);
}

async function join(groupId: string, topic: string, { readCommitted, take }: JoinOptions): Promise<Member> {
  const consumer = newConsumer(groupId, readCommitted);
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    autoCommit: false,
    eachBatchAutoResolve: false,
    eachBatch: async ({ batch, resolveOffset, heartbeat }) => {
      if (batch.messages.length === 0) return;
      for (const { offset, value } of batch.messages) {
        take({ partition: batch.partition, offset: Number(offset), value: value!.toString() });
        resolveOffset(offset);
      }
      const next = String(Number(batch.lastOffset()) + 1);
      await consumer.commitOffsets([{ topic, partition: batch.partition, offset: next }]);
      await heartbeat();
    },
  });
  return { leave: () => consumer.disconnect() };
}

async function transactional(id: string): Promise<TransactionalProducer> {
  const own = kafka.producer({
    transactionalId: id,
    maxInFlightRequests: 1,
    idempotent: true,
    retry: { retries: 8, initialRetryTime: 100 },
  });
  await own.connect();
  return {
    begin: async () => {
      const transaction = await own.transaction();
      return {
        send: async (topic, partition, values) =>
          void (await transaction.send({ topic, messages: asMessages(partition, values) })),
        commit: () => transaction.commit(),
        abort: () => transaction.abort(),
      };
    },
    close: () => own.disconnect(),
  };
}

async function transform(id: string, topic: string, output: string, count: number): Promise<void> {
  const groupId = `${id}-group`;
  const consumer = newConsumer(groupId, true);
  const own = kafka.producer({ transactionalId: id, maxInFlightRequests: 1, idempotent: true });
  await Promise.all([consumer.connect(), own.connect()]);
  await consumer.subscribe({ topic, fromBeginning: true });
  const done = deferred();
  let seen = 0;
  await consumer.run({
    autoCommit: false,
    eachMessage: async ({ partition, message }) => {
      const transaction = await own.transaction();
      await transaction.send({ topic: output, messages: asMessages(0, [`out ${message.value!.toString()}`]) });
      const offset = String(Number(message.offset) + 1);
      await transaction.sendOffsets({ consumerGroupId: groupId, topics: [{ topic, partitions: [{ partition, offset }] }] });
      await transaction.commit();
      if (++seen === count) done.resolve();
    },
  });
  await done.promise;
  await consumer.disconnect();
  await own.disconnect();
}

const client: ClientAdapter = {
  name: "kafkajs",
  codecs: CODECS,
  protocols: ["classic"],
  tellsAbortsApart: true,
  async connect(address) {
    kafka = new Kafka({
      clientId: "conformance",
      brokers: [address],
      logLevel: logLevel.NOTHING,
      retry: { initialRetryTime: 100, retries: 10 },
    });
    await openClients();
  },
  async close() {
    await Promise.all([admin.disconnect(), producer.disconnect()]);
  },
  async createTopic(topic, numPartitions) {
    const isNew = await admin.createTopics({ topics: [{ topic, numPartitions, replicationFactor: 1 }], waitForLeaders: true });
    check(isNew, `${topic} is there already`);
  },
  async deleteTopic(topic) {
    await admin.deleteTopics({ topics: [topic] });
    // A client goes on asking for every topic that it ever met, and gives up when one of them is gone.
    await client.close();
    await openClients();
  },
  listTopics: () => admin.listTopics(),
  async send(topic, partition, values, codec) {
    await producer.send({ topic, messages: asMessages(partition, values), compression: TYPES[codec], acks: -1 });
  },
  async endOffset(topic, partition) {
    const offsets = await admin.fetchTopicOffsets(topic);
    return Number(offsets.find((each) => each.partition === partition)!.high);
  },
  join,
  transactional,
  transform,
  async describeGroup(groupId) {
    const { groups } = await admin.describeGroups([groupId]);
    return { state: groups[0]!.state, members: groups[0]!.members.length };
  },
  listGroups: async () => (await admin.listGroups()).groups.map(({ groupId }) => groupId),
  deleteGroup: async (groupId) => void (await admin.deleteGroups([groupId])),
  async committed(groupId, topic, partitions) {
    const [found] = await admin.fetchOffsets({ groupId, topics: [topic] });
    const offsets = new Array<number>(partitions).fill(-1);
    for (const { partition, offset } of found!.partitions) offsets[partition] = Number(offset);
    return offsets;
  },
  admin: {
    async configs(topic) {
      await client.createTopic(topic, 1);
      const resource = { type: ConfigResourceTypes.TOPIC, name: topic };
      const configEntries = [{ name: "retention.ms", value: "123456" }];
      await admin.alterConfigs({ validateOnly: false, resources: [{ ...resource, configEntries }] });
      const { resources } = await admin.describeConfigs({
        includeSynonyms: true,
        resources: [{ ...resource, configNames: ["retention.ms"] }],
      });
      equal(resources[0]!.configEntries[0]!.configValue, "123456", "retention.ms");
    },
    async "partitions-and-records"(topic) {
      await client.createTopic(topic, 1);
      await admin.createPartitions({ topicPartitions: [{ topic, count: 3 }] });
      const { topics } = await admin.fetchTopicMetadata({ topics: [topic] });
      equal(topics[0]!.partitions.length, 3, "partitions");
      await client.send(topic, 0, ["a", "b", "c"], "none");
      await admin.fetchTopicOffsets(topic); // KafkaJS looks the leader up here, deleteTopicRecords does not
      await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: "2" }] });
      const offsets = await admin.fetchTopicOffsets(topic);
      equal(offsets.find((each) => each.partition === 0)!.low, "2", "first offset");
    },
    async "reset-offsets"(topic) {
      await client.createTopic(topic, 2);
      const groupId = `${topic}-group`;
      await client.send(topic, 1, ["a", "b"], "none");
      await admin.fetchTopicOffsets(topic); // KafkaJS looks the leaders up here alone
      await admin.setOffsets({ groupId, topic, partitions: [{ partition: 1, offset: "1" }] });
      equal(await client.committed(groupId, topic, 2), [-1, 1], "set by hand");
      await admin.resetOffsets({ groupId, topic, earliest: false });
      equal(await client.committed(groupId, topic, 2), [-1, -1], "latest, as KafkaJS writes it");
    },
    async cluster() {
      const cluster = await admin.describeCluster();
      equal(cluster.brokers.length, 1, "brokers");
    },
    async "acls-disabled"() {
      await fails("describeAcls", () => admin.describeAcls({
        resourceType: 1,
        resourcePatternType: 1,
        operation: 1,
        permissionType: 1,
      }));
    },
  },
};

await runScenario(client);
