/** Apache Kafka serves a directory that `openDatabase` wrote, and the database then sees what Kafka added. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Kafka as Client, Partitioners, logLevel } from "kafkajs";
import { openDatabase } from "../../../../engine/embed/index.ts";
import { filesWith } from "../../../support/connection/holders.ts";
import { Kafka, TOOLS, kafkaTool, whyNoKafka } from "../../../support/kafka/kafka.ts";
import { Program } from "../../../support/programs/process.ts";
import { until } from "../../../support/programs/until.ts";

const TIMEOUT_MS = 300_000;
const root = mkdtempSync(join(tmpdir(), "millrace-database-"));
afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

async function readCommitted(client: Client, topic: string, key: string, count: number): Promise<string[]> {
  const values: string[] = [];
  const consumer = client.consumer({ groupId: "reader", readUncommitted: false, maxWaitTimeInMs: 100 });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    eachMessage: ({ message }) => {
      if (String(message.key) === key) values.push(String(message.value));
      return Promise.resolve();
    },
  });
  await until("the committed records", () => values.length >= count);
  await consumer.disconnect();
  return values;
}

test.skipIf(whyNoKafka() !== null)(
  "Kafka serves a database's atomic writes and positions, and the key index catches up with Kafka's records",
  async () => {
    const dataDir = join(root, "data");
    {
      await using db = await openDatabase(dataDir);
      const orders = await db.topic("orders");
      const totals = await db.topic("totals");
      // The database does not save the index of a small partition.
      await totals.append(Array.from({ length: 20_000 }, (_, at) => ({ key: `other-${at}`, value: 0 })));
      const position = await orders.position("projection");
      for (const value of [1, 2]) {
        const order = await orders.append({ key: "a", value });
        await db.atomic().append(totals, { key: "sum", value }).save(position, order).commit();
      }
      expect((await totals.get("sum"))?.value).toBe(2);
    }
    expect(readdirSync(join(dataDir, "totals-0"))).toContain("millrace.keys");

    const kafka = await Kafka.start({ dataDir });
    const client = new Client({ brokers: [kafka.address], logLevel: logLevel.NOTHING });
    expect(await readCommitted(client, "totals", "sum", 2)).toEqual(["1", "2"]);
    const admin = client.admin();
    await admin.connect();
    expect(await admin.fetchOffsets({ groupId: "projection", topics: ["orders"] })).toMatchObject([
      { partitions: [{ offset: "2" }] },
    ]);
    await admin.disconnect();
    const producer = client.producer({ createPartitioner: Partitioners.DefaultPartitioner });
    await producer.connect();
    await producer.send({ topic: "totals", messages: [{ key: "sum", value: "3" }] });
    await producer.disconnect();
    await kafka.stop();
    expect(kafka.complaints([])).toEqual([]);

    await using db = await openDatabase(dataDir);
    const totals = await db.topic("totals");
    const latest = (await totals.get("sum"))!;
    expect(latest.value).toBe(3);
    await db.atomic().append(totals, { key: "sum", value: 4 }, { ifLastOffset: latest.offset }).commit();
    expect(await Array.fromAsync(totals.read({ key: "sum" }), ({ value }) => value)).toEqual([1, 2, 3, 4]);
  },
  TIMEOUT_MS,
);

test.skipIf(whyNoKafka() !== null)(
  "Kafka opens a purged directory, and its consumer reads the records that are left",
  async () => {
    const dataDir = join(root, "purged");
    {
      await using db = await openDatabase(dataDir);
      const topic = await db.topic("streams", { config: { "compression.type": "gzip" } });
      for (const keys of [["secret"], ["secret", "a", "secret"], ["secret"], ["secret"], ["a", "secret"], ["secret"]]) {
        await topic.append(keys.map((key) => ({ key, value: 1 })));
      }
      await topic.erase("secret");
      expect((await topic.purge()).left).toEqual([]);
      await topic.append({ key: "a", value: 2 });
    }
    expect(filesWith(dataDir, "secret")).toEqual([]);
    // Without it, Kafka recovers every segment.
    rmSync(join(dataDir, ".kafka_cleanshutdown"), { force: true });
    rmSync(join(dataDir, "recovery-point-offset-checkpoint"), { force: true });

    const kafka = await Kafka.start({ dataDir });
    const flags = [
      "--bootstrap-server",
      kafka.address,
      "--topic",
      "streams",
      "--from-beginning",
      "--max-messages",
      "4",
    ];
    const { stdout } = await kafkaTool(TOOLS.consoleConsumer, flags);
    expect(stdout.trim().split("\n")).toEqual(["1", "1", "null", "2"]);
    await kafka.stop();
    expect(kafka.complaints([])).toEqual([]);
  },
  TIMEOUT_MS,
);
