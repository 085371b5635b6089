// Under jest the engine runs in another realm than the runtime's own modules, and timers may be fake.
const { mkdtempSync } = require("node:fs");
const { TextEncoder } = require("node:util");
const { expect, jest: { useFakeTimers }, test } = require("@jest/globals");
const { KafkaError, openDatabase, openLog } = require("millrace");
const { testBroker } = require("millrace/testing");

test("every codec, and errors", async () => {
  const log = await openLog({ dir: mkdtempSync("realm-"), topic: "t" });
  for (const compression of ["gzip", "snappy", "lz4", "zstd"]) await log.append([{ value: Buffer.alloc(90_000, compression) }], { compression });
  await log.append({ value: new TextEncoder().encode("text") });
  const lengths = [];
  for await (const { value } of log.read()) lengths.push(value.length);
  expect(lengths).toStrictEqual([90_000, 90_000, 90_000, 90_000, 4]);
  await expect(log.read({ from: 99 }).next()).rejects.toBeInstanceOf(KafkaError);
  await log.close();
  await expect(openDatabase(mkdtempSync("realm-"), { flush: "never" })).rejects.toMatchObject({ code: "USAGE" });
  const db = await openDatabase(mkdtempSync("realm-"));
  const topic = await db.topic("t", { values: "bytes" });
  await topic.append({ key: "k", value: new Uint8Array([1, 2]), headers: { a: "b" } });
  expect([...(await topic.get("k")).value]).toEqual([1, 2]);
  await db.close();
});

test("fake timers do not stop a cluster", async () => {
  useFakeTimers();
  const broker = await testBroker({ brokers: 2, topics: { t: ["one"] } });
  await broker.moveLeader("t");
  expect(await broker.records("t")).toMatchObject([{ value: "one" }]);
  await broker.close();
});
