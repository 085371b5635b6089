// jest runs two copies of this file in one process. Each leaves its log and its brokers open, as applications do.
const { readFileSync, writeFileSync } = require("node:fs");
const { expect, test } = require("@jest/globals");
const { KafkaError, openLog, startBroker } = require("millrace");
const { testBroker } = require("millrace/testing");

test("opens what an earlier file left open", async () => {
  const log = await openLog({ dir: "left-open", topic: "t" });
  const port = log.highWatermark === 0 ? 0 : Number(readFileSync("left-open.port", "utf8"));
  writeFileSync("left-open.port", String((await startBroker({ dir: "left-open", port })).port));
  const offset = await log.append({ value: "x" });
  const position = await log.position("reader");
  expect(position.offset).toBe(offset);
  await position.save(offset + 1);
  await expect(log.read({ from: 99 }).next()).rejects.toBeInstanceOf(KafkaError);
  await testBroker();
});
