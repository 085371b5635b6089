/**
 * A program that uses `millrace/testing`, and the parts of `millrace` that embedding.ts leaves out.
 *
 *   bun test/system/promises/test_kit.ts DIR
 */
import { openLog } from "millrace";
import type { Position, StoredRecord } from "millrace";
import { testBroker } from "millrace/testing";
import type {
  ErrorName,
  FaultOptions,
  LostAnswerOptions,
  ReadRecord,
  RecordsOptions,
  TestBroker,
  TestBrokerOptions,
  TestClock,
  TestRecord,
  TestTopic,
  TestTopics,
} from "millrace/testing";

function same(found: unknown, expected: unknown, what: string): void {
  if (!Bun.deepEquals(found, expected)) throw new Error(`not so any more: ${what} is ${JSON.stringify(found)}`);
}

{
  await using log = await openLog({ dir: process.argv[2]!, topic: "t" });
  await log.append([{ value: "a" }, { value: "b" }, { value: "c" }]);
  const many: StoredRecord[] = [];
  for await (const records of log.readMany({ from: 1 })) many.push(...records);
  same(
    many.map(({ offset }) => offset),
    [1, 2],
    "readMany",
  );
  for await (const records of log.followMany({ from: 2 })) {
    same(records[0]!.offset, 2, "followMany");
    break;
  }
  const position: Position = await log.position("reader");
  await position.save(2);
  same([position.name, (await log.position("reader")).offset], ["reader", 2], "a position");
  same(await log.deleteBefore(1), 1, "deleteBefore");
}

const NOW = Date.UTC(2030, 0, 1);
const full: TestRecord = {
  key: "k",
  value: new Uint8Array([104, 105]),
  headers: { h: "1", none: null },
  timestamp: NOW,
  partition: 1,
};
const described: TestTopic = { partitions: 2, config: { "retention.ms": -1 }, records: [full] };
const topics: TestTopics = { counted: 3, listed: ["one"], described };
const ignore = (): void => {};
const options: TestBrokerOptions = {
  topics,
  brokers: 2,
  port: 0,
  now: new Date(NOW),
  properties: { "num.partitions": 1 },
  logger: { debug: ignore, info: ignore, warn: ignore, error: ignore },
};
const broker: TestBroker = await testBroker(options);
same(broker.brokers.join(), broker.bootstrapServers, "bootstrapServers");
const reading: RecordsOptions = { isolation: "uncommitted", encoding: "utf8" };
const read: ReadRecord[] = await broker.records("described", reading);
same(
  read,
  [{ partition: 1, offset: 0, timestamp: NOW, key: "k", value: "hi", headers: { h: "1", none: null } }],
  "a record",
);
await broker.createTopics({ later: 1 });
await broker.produce("later", ["hi"]);
same((await broker.records("later", { encoding: "hex" }))[0]!.value, "6869", "hex");
const clock: TestClock = broker.clock;
await clock.advance(60_000);
same(clock.now() >= NOW + 60_000, true, "the clock's advance");
const error: ErrorName = "NOT_LEADER_OR_FOLLOWER";
const fault: FaultOptions = { topic: "later", partition: 0, times: 1 };
const lost: LostAnswerOptions = { ...fault, api: "Produce" };
broker.failNextProduce(error, fault);
broker.loseNextAnswer(lost);
broker.slowDisk(1);
same(broker.pendingFaults, 2, "pendingFaults");
broker.heal();
same(broker.pendingFaults, 0, "heal");
const other = broker.leaderOf("later", 0) === 1 ? 2 : 1;
same([await broker.moveLeader("later", 0, other), broker.leaderOf("later")], [other, other], "moveLeader");
await broker.close();
await broker[Symbol.asyncDispose]();
console.log("all as it was");
