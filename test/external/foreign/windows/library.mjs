// Uses the library as its first argument says, in the directory that the second names.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { connect } from "node:net";
import process from "node:process";
import { setTimeout as pause } from "node:timers/promises";
import { Kafka, logLevel } from "kafkajs";
import { openLog, startBroker } from "millrace";
import { testBroker } from "millrace/testing";

const [action, dir] = process.argv.slice(2);
const WAIT_MS_MAX = 60_000;
const CODECS = ["none", "gzip", "snappy", "lz4", "zstd"];
// KafkaJS's own sockets set a keep-alive time, which wine refuses.
const socketFactory = ({ host, port, onConnect }) => connect({ host, port }, onConnect);
const clientOf = (brokers) =>
  new Kafka({ brokers, socketFactory, logLevel: logLevel.NOTHING, requestTimeout: WAIT_MS_MAX });
const problems = [];
const note = (message, fields) => problems.push([message, fields]);
const logger = { debug() {}, info() {}, warn() {}, error: note };

async function until(what, isMet) {
  for (const deadline = Date.now() + WAIT_MS_MAX; !isMet(); await pause(20)) assert(Date.now() < deadline, what);
}

async function valuesOf(log) {
  const values = [];
  for await (const { value } of log.read()) values.push(Buffer.from(value).toString());
  return values;
}

const actions = {
  async append() {
    const log = await openLog({ dir, topic: "t", logger });
    const position = await log.position("reader");
    console.log(`found ${(await valuesOf(log)).join()} at ${position.offset}`);
    for (const compression of CODECS) await log.append([{ value: compression }], { compression });
    await position.save(3);
    await log.close();
  },

  // Appends until it is killed.
  async write() {
    const log = await openLog({ dir, topic: "t", config: { "segment.ms": 50 } });
    for (;;) console.log(`acknowledged ${await log.append({ value: String(log.highWatermark) })}.`);
  },

  async count() {
    try {
      const log = await openLog({ dir, topic: "t", logger });
      const values = await valuesOf(log);
      assert.deepEqual(values, Object.keys(values));
      console.log(`records ${values.length}`);
      await log.close();
    } catch (error) {
      if (error.code !== "LOCKED") throw error;
      console.log("locked");
    }
  },

  async retain() {
    const properties = { "log.retention.check.interval.ms": 50, "log.initial.task.delay.ms": 0 };
    const config = { "segment.bytes": 1 << 20, "retention.bytes": 1, "file.delete.delay.ms": 0 };
    const log = await openLog({ dir, topic: "t", config, properties, logger });
    for (let count = 0; count < 4; count++) await log.append({ value: "x".repeat(700_000) });
    const isOld = (name) => Number.parseInt(name, 10) < 3;
    await until("old segments are deleted", () => !readdirSync(`${dir}/t-0`).some(isOld));
    assert.equal((await valuesOf(log)).length, 1);
    await log.close();
  },

  async compact() {
    const properties = { "log.cleaner.backoff.ms": 50, "log.initial.task.delay.ms": 0 };
    const config = { "cleanup.policy": "compact", "segment.bytes": 1 << 20, "min.cleanable.dirty.ratio": 0 };
    const log = await openLog({ dir, topic: "t", config, properties, logger });
    for (let count = 0; count < 4; count++) await log.append({ key: "k", value: "x".repeat(700_000) });
    const deadline = Date.now() + WAIT_MS_MAX;
    for (; (await valuesOf(log)).length > 2; await pause(20)) assert(Date.now() < deadline, "it is compacted");
    await log.close();
  },

  async deleteTopic() {
    const broker = await startBroker({ dir, port: 0, properties: { "log.segment.delete.delay.ms": 0 }, logger });
    const kafka = clientOf([`127.0.0.1:${broker.port}`]);
    const admin = kafka.admin();
    const producer = kafka.producer();
    await Promise.all([admin.connect(), producer.connect()]);
    for (const value of ["first", "second"]) {
      await admin.createTopics({ topics: [{ topic: "doomed" }] });
      const [{ baseOffset }] = await producer.send({ topic: "doomed", messages: [{ value }] });
      assert.equal(baseOffset, "0");
      await admin.deleteTopics({ topics: ["doomed"] });
      const isGone = () => !readdirSync(dir).some((name) => name.startsWith("doomed-"));
      await until("the folder is removed", () => isGone() || problems.length > 0);
    }
    await Promise.all([admin.disconnect(), producer.disconnect()]);
    await broker.close();
  },

  // The second argument is a broker's address.
  async produce() {
    const producer = clientOf([dir]).producer();
    await producer.connect();
    await producer.send({ topic: "t", messages: [{ value: "0" }, { value: "1" }] });
    await producer.disconnect();
  },

  async testKit() {
    const broker = await testBroker({ brokers: 2, topics: { orders: { config: { "retention.ms": 3_600_000 } } } });
    const kafka = clientOf(broker.brokers);
    const producer = kafka.producer();
    const consumer = kafka.consumer({ groupId: "g", maxWaitTimeInMs: 100 });
    await producer.connect();
    await producer.send({ topic: "orders", messages: [{ value: "tea" }] });
    await consumer.subscribe({ topic: "orders", fromBeginning: true });
    const received = Promise.withResolvers();
    await consumer.run({ eachMessage: async ({ message }) => received.resolve(String(message.value)) });
    assert.equal(await received.promise, "tea");
    await Promise.all([producer.disconnect(), consumer.disconnect()]);
    await broker.clock.advance(3_700_000);
    assert.deepEqual(await broker.records("orders"), []);
    await broker.close();
  },
};

await actions[action]();
assert.deepEqual(problems, []);
console.log("done");
