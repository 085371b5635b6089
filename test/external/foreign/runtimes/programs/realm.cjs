// Under jest the engine runs in another realm than the runtime's own modules, and timers may be fake.
const { mkdtempSync } = require("node:fs");
const { TextEncoder } = require("node:util");
const { expect, jest: { useFakeTimers }, test } = require("@jest/globals");
const { KafkaError, openLog } = require("millrace");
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
});

test("fake timers do not stop a cluster", async () => {
  useFakeTimers();
  const broker = await testBroker({ brokers: 2, topics: { t: ["one"] } });
  await broker.moveLeader("t");
  expect(await broker.records("t")).toMatchObject([{ value: "one" }]);
  await broker.close();
});
