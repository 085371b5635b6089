/** @confluentinc/kafka-javascript, librdkafka behind KafkaJS's interface: a native addon, run by Node. */
import { createRequire } from "node:module";
import type * as KafkaJsTypes from "kafkajs";
import {
  check,
  type ClientAdapter,
  CODECS,
  deferred,
  equal,
  type JoinOptions,
  type Member,
  runScenario,
  Skipped,
  type TransactionalProducer,
} from "./scenario.ts";

/** Its interface is that of KafkaJS as far as it is used here, but for the options of constructors. */
interface Confluent {
  producer(options: object): KafkaJsTypes.Producer & ConfluentTransaction;
  consumer(options: object): Omit<KafkaJsTypes.Consumer, "assignment"> & { assignment(): unknown[] };
  admin(): KafkaJsTypes.Admin;
}
interface ConfluentTransaction {
  sendOffsets(offsets: { consumer: unknown; topics: object[] }): Promise<void>;
}

const require = createRequire(`${process.env["CONFLUENT_FOLDER"]}/package.json`);
const { features, KafkaJS } = require("@confluentinc/kafka-javascript") as {
  features: readonly string[];
  KafkaJS: { Kafka: new (options: object) => Confluent; logLevel: { NOTHING: number } };
};

let kafka: Confluent;
let admin: KafkaJsTypes.Admin;
const producers = new Map<string, KafkaJsTypes.Producer>();

const asMessages = (partition: number, values: readonly string[]) => values.map((value) => ({ partition, value }));

/** Compression is a property of a producer here. */
async function producerFor(codec: string): Promise<KafkaJsTypes.Producer> {
  const known = producers.get(codec);
  if (known !== undefined) return known;
  if (codec === "zstd" && !features.includes(codec)) throw new Skipped("librdkafka was built without libzstd here");
  const made = kafka.producer({ kafkaJS: { acks: -1 }, "compression.codec": codec, "linger.ms": 5 });
  await made.connect();
  producers.set(codec, made);
  return made;
}

function newConsumer(groupId: string, { protocol, readCommitted }: Pick<JoinOptions, "protocol" | "readCommitted">) {
  const classic = { "session.timeout.ms": 10_000, "heartbeat.interval.ms": 300 };
  return kafka.consumer({
    kafkaJS: { groupId, fromBeginning: true, autoCommit: false, readUncommitted: !readCommitted },
    "group.protocol": protocol,
    ...(protocol === "classic" ? classic : {}),
    "fetch.wait.max.ms": 100,
  });
}

async function join(groupId: string, topic: string, options: JoinOptions): Promise<Member> {
  const consumer = newConsumer(groupId, options);
  await consumer.connect();
  await consumer.subscribe({ topics: [topic] });
  await consumer.run({
    eachMessage: async ({ partition, message }) => {
      options.take({ partition, offset: Number(message.offset), value: message.value!.toString() });
      const offset = String(Number(message.offset) + 1);
      // Refused while the group rebalances: then somebody else is given the record once more.
      await consumer.commitOffsets([{ topic, partition, offset }]).catch(() => {});
    },
  });
  return { leave: () => consumer.disconnect() };
}

async function transactional(id: string): Promise<TransactionalProducer> {
  const own = kafka.producer({ kafkaJS: { transactionalId: id }, "linger.ms": 5 });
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
  const consumer = newConsumer(`${id}-group`, { protocol: "classic", readCommitted: true });
  const own = kafka.producer({ kafkaJS: { transactionalId: id } });
  await Promise.all([consumer.connect(), own.connect()]);
  await consumer.subscribe({ topics: [topic] });
  const done = deferred();
  let seen = 0;
  await consumer.run({
    eachMessage: async ({ partition, message }) => {
      const transaction = (await own.transaction()) as unknown as KafkaJsTypes.Producer & ConfluentTransaction &
        { commit(): Promise<void> };
      await transaction.send({ topic: output, messages: asMessages(0, [`out ${message.value!.toString()}`]) });
      const offset = String(Number(message.offset) + 1);
      await transaction.sendOffsets({ consumer, topics: [{ topic, partitions: [{ partition, offset }] }] });
      await transaction.commit();
      if (++seen === count) done.resolve();
    },
  });
  await done.promise;
  await consumer.disconnect();
  await own.disconnect();
}

const client: ClientAdapter = {
  name: "confluent",
  codecs: CODECS,
  protocols: ["classic", "consumer"],
  tellsAbortsApart: true,
  async connect(address) {
    kafka = new KafkaJS.Kafka({ kafkaJS: { brokers: [address], logLevel: KafkaJS.logLevel.NOTHING } });
    admin = kafka.admin();
    await admin.connect();
  },
  async close() {
    await Promise.all([admin.disconnect(), ...[...producers.values()].map((each) => each.disconnect())]);
  },
  async createTopic(topic, numPartitions) {
    check(await admin.createTopics({ topics: [{ topic, numPartitions, replicationFactor: 1 }] }), `${topic} is there already`);
  },
  deleteTopic: (topic) => admin.deleteTopics({ topics: [topic] }),
  listTopics: () => admin.listTopics(),
  async send(topic, partition, values, codec) {
    await (await producerFor(codec)).send({ topic, messages: asMessages(partition, values) });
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
    const group = groups[0] as unknown as { state: number | string; members: unknown[] };
    // Numbers of librdkafka: 3 and 5 are stable and empty.
    const names: Readonly<Record<string, string>> = { "3": "Stable", "5": "Empty" };
    return { state: names[String(group.state)] ?? String(group.state), members: group.members.length };
  },
  listGroups: async () => (await admin.listGroups()).groups.map(({ groupId }) => groupId),
  deleteGroup: async (groupId) => void (await admin.deleteGroups([groupId])),
  async committed(groupId, topic, partitions) {
    const asked = { topic, partitions: Array.from({ length: partitions }, (_, partition) => partition) };
    const [found] = await admin.fetchOffsets({ groupId, topics: [asked] as unknown as string[] });
    const offsets = new Array<number>(partitions).fill(-1);
    for (const { partition, offset } of found!.partitions) offsets[partition] = offset === null ? -1 : Math.max(-1, Number(offset));
    return offsets;
  },
  admin: {
    async "offsets-by-time"(topic) {
      await client.createTopic(topic, 1);
      await client.send(topic, 0, ["a", "b"], "none");
      const found = await admin.fetchTopicOffsetsByTimestamp(topic, Date.now() - 60_000);
      equal(Number(found[0]!.offset), 0, "offset of a minute ago");
    },
    async "delete-records"(topic) {
      await client.createTopic(topic, 1);
      await client.send(topic, 0, ["a", "b", "c"], "none");
      await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: "2" }] });
      equal((await admin.fetchTopicOffsets(topic))[0]!.low, "2", "first offset");
    },
    async metadata(topic) {
      await client.createTopic(topic, 3);
      const found = (await admin.fetchTopicMetadata({ topics: [topic] })) as unknown as { partitions: unknown[] }[];
      equal(found[0]!.partitions.length, 3, "partitions");
    },
  },
};

await runScenario(client);
