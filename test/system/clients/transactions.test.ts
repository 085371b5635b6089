/** Transactions of other people's clients: commit, abort, offsets as part of them, a producer that takes over. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { Consumer, Producer as PlatformaticProducer, stringDeserializers, stringSerializers } from "@platformatic/kafka";
import { type Admin, Kafka, type Producer, logLevel } from "kafkajs";
import { Program } from "../../support/programs/process.ts";
import { type BrokerUnderTest, eventually, startBrokerUnderTest } from "../../support/clients/suite_broker.ts";
import { createKnownTopic } from "../../support/clients/kafkajs_topics.ts";

/** Ends the reading: written last, outside any transaction. */
const END = "the end";

describe("transactions", () => {
  let broker: BrokerUnderTest;
  let kafka: Kafka;
  let admin: Admin;

  beforeAll(async () => {
    broker = await startBrokerUnderTest();
    const retry = { initialRetryTime: 20, retries: 20 };
    kafka = new Kafka({ clientId: "suite", brokers: [broker.address], logLevel: logLevel.NOTHING, retry });
    admin = kafka.admin();
    await admin.connect();
  }, 300_000);

  afterAll(async () => {
    await admin?.disconnect();
    await broker?.finish().finally(Program.killAll);
  }, 180_000);

  const createTopic = (topic: string) =>
    createKnownTopic(broker, admin, { topic, numPartitions: 1, replicationFactor: 1 });

  async function writeEnd(topic: string): Promise<void> {
    const plain = kafka.producer();
    await plain.connect();
    await plain.send({ topic, messages: [{ value: END }] });
    await plain.disconnect();
  }

  /** By KafkaJS's consumer, which reads committed records only unless told otherwise. */
  async function committed(topic: string): Promise<string[]> {
    await writeEnd(topic);
    const consumer = kafka.consumer({ groupId: `reads-${topic}` });
    await consumer.connect();
    await consumer.subscribe({ topics: [topic], fromBeginning: true });
    const values: string[] = [];
    const done = Promise.withResolvers<void>();
    await consumer.run({
      eachMessage: async ({ message }) => {
        const value = message.value!.toString();
        if (value === END) done.resolve();
        else values.push(value);
      },
    });
    await done.promise;
    await consumer.disconnect();
    return values;
  }

  async function newProducer(transactionalId: string): Promise<Producer> {
    const producer = kafka.producer({ transactionalId, idempotent: true, maxInFlightRequests: 1 });
    await producer.connect();
    return producer;
  }

  test("KafkaJS commits, aborts, and commits offsets", async () => {
    await createTopic("tx-kafkajs");
    await createTopic("tx-input");
    // Kafka makes the offsets' coordinator when it is first asked for; KafkaJS does not wait for that.
    const asked = () => admin.fetchOffsets({ groupId: "tx-group", topics: ["tx-input"] });
    await eventually(() => asked().then(() => true, () => false), (isThere) => isThere);
    const producer = await newProducer("tx-kafkajs");
    for (const [round, isCommitted] of [true, false, true, false, true].entries()) {
      const transaction = await producer.transaction();
      await transaction.send({ topic: "tx-kafkajs", messages: [{ value: `a${round}` }] });
      await transaction.send({ topic: "tx-kafkajs", messages: [{ value: `b${round}` }] });
      await transaction.sendOffsets({
        consumerGroupId: "tx-group",
        topics: [{ topic: "tx-input", partitions: [{ partition: 0, offset: String(round + 1) }] }],
      });
      await (isCommitted ? transaction.commit() : transaction.abort());
    }
    await producer.disconnect();
    expect(await committed("tx-kafkajs")).toEqual(["a0", "b0", "a2", "b2", "a4", "b4"]);
    const offset = async () =>
      (await admin.fetchOffsets({ groupId: "tx-group", topics: ["tx-input"] }))[0]!.partitions[0]!.offset;
    expect(await eventually(offset, (value) => value === "5")).toBe("5");
  }, 180_000);

  test("KafkaJS: a second producer of an id takes over", async () => {
    await createTopic("tx-fenced");
    const first = await newProducer("tx-fenced");
    const lost = await first.transaction();
    await lost.send({ topic: "tx-fenced", messages: [{ value: "lost" }] });
    const second = await newProducer("tx-fenced");
    const kept = await second.transaction();
    await kept.send({ topic: "tx-fenced", messages: [{ value: "kept" }] });
    await kept.commit();
    await expect(lost.commit()).rejects.toThrow();
    await first.disconnect();
    await second.disconnect();
    expect(await committed("tx-fenced")).toEqual(["kept"]);
  }, 180_000);

  test("@platformatic/kafka commits and aborts", async () => {
    await createTopic("tx-platformatic");
    const options = { clientId: "suite", bootstrapBrokers: [broker.address], retries: 20, retryDelay: 20 };
    const producer = new PlatformaticProducer({
      ...options, transactionalId: "tx-platformatic", idempotent: true, serializers: stringSerializers,
    });
    for (const [round, isCommitted] of [true, false, true].entries()) {
      const transaction = await producer.beginTransaction();
      await transaction.send({ messages: [{ topic: "tx-platformatic", key: "k", value: `a${round}` }] });
      await (isCommitted ? transaction.commit() : transaction.abort());
    }
    await producer.close();
    await writeEnd("tx-platformatic");
    const consumer = new Consumer({ ...options, groupId: "tx-platformatic", deserializers: stringDeserializers });
    const stream = await consumer.consume({ topics: ["tx-platformatic"], mode: "earliest", isolationLevel: 1 });
    const values: string[] = [];
    for await (const message of stream) {
      if (message.value === END) break;
      values.push(message.value);
    }
    await consumer.close(true);
    expect(values).toEqual(["a0", "a2"]);
  }, 180_000);
});
