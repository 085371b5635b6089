import { afterAll, expect, test } from "bun:test";
import type { ReadOnlyPartition } from "../../../../engine/cluster/store/read_only_partition.ts";
import { ReadOnlyEngine } from "../../../../engine/embed/database/local/read_only_engine.ts";
import { openDatabase } from "../../../../engine/embed/index.ts";
import { systemMachine } from "../../../../engine/embed/machine.ts";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import { systemDisk } from "../../../../engine/io/system/disk_system.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { until } from "../../../support/programs/until.ts";
import { COMPACTED, codeOf, copyOf, newFolder, open, range, removeFolders, valuesOf, partitionOf } from "./helpers.ts";
import { transactionsIn } from "../../../support/kafka_transactions.ts";

afterAll(removeFolders);

const readOnly = (dir: string) => openDatabase(dir, { readOnly: true });

test("a reader forgets the aborted transactions that compaction has removed", async () => {
  const dir = newFolder();
  await using db = await open(dir);
  const topic = await db.topic("t", { config: COMPACTED });
  await topic.append({ key: "first", value: 0 });
  await using reader = await readOnly(dir);
  const read = await reader.topic("t");
  await using client = await transactionsIn(dir);
  const partition = partitionOf(read) as ReadOnlyPartition;
  const abortedFrom = (from: number, bytes = 1 << 20): number[] =>
    partition.planRead(from as Offset, bytes, "committed", true).abortedTransactions!.map((each) => each.firstOffset);
  for (const _ of range(0, 3)) await (await client.begin(["aborted"])).abort();
  await until("the markers", () => read.endOffset() === 7);
  expect(abortedFrom(0)).toEqual([1, 3, 5]);
  expect(abortedFrom(4)).toEqual([3, 5]);
  expect(abortedFrom(3, 1)).toEqual([3]);
  for (const value of range(0, 2)) {
    await topic.append({ key: "last", value });
    await topic.cleanUp();
    expect(await valuesOf(read.read())).toEqual([0, value]);
  }
  // Compaction keeps the last batch of a producer, without its records.
  expect(abortedFrom(0)).toEqual([5]);
});

test.each(["plain", "committed"])("a reader waits for a %s write behind an open transaction", async (kind) => {
  const dir = newFolder();
  await using db = await open(dir);
  const topic = await db.topic("t");
  await using reader = await readOnly(dir);
  const read = await reader.topic("t");
  await using client = await transactionsIn(dir);
  const transaction = await client.begin(["open"]);
  const end = () => partitionOf(topic).highWatermark;
  await (await client.begin(["aborted"], "second")).abort();
  await until("the abort marker", () => end() === 3);
  expect([await read.get("a"), await valuesOf(read.read())]).toEqual([null, []]);
  if (kind === "plain") await topic.append({ key: "a", value: "late" });
  else await (await client.begin(["late"], "second")).commit();
  await until("the write", () => end() === (kind === "plain" ? 4 : 5));
  const results = [read.get("a").then((found) => [found?.value]), valuesOf(read.read()), valuesOf(read.entries())];
  await transaction.abort();
  expect(await Promise.all(results)).toEqual([["late"], ["late"], ["late"]]);
});

test("a reader of a closed database says what an open transaction hides, and a follower outwaits it", async () => {
  const dir = newFolder();
  {
    await using db = await open(dir);
    const topic = await db.topic("t");
    await topic.append({ key: "unaffected", value: "early" });
    await using client = await transactionsIn(dir);
    await client.begin(["open"]);
    await topic.append({ key: "a", value: "late" });
  }
  await using reader = await readOnly(dir);
  const read = await reader.topic("t");
  const message = expect.stringMatching(/open transaction at offset 1 of t-0 .* the database is closed/);
  await expect(read.get("a")).rejects.toMatchObject({ code: "REQUEST_TIMED_OUT", message });
  expect(await codeOf(valuesOf(read.read()))).toBe("REQUEST_TIMED_OUT");
  expect([(await read.get("unaffected"))?.value, await read.get("unknown")]).toEqual(["early", null]);
  const follower = read.follow({ limit: 2 });
  expect((await follower.next()).value?.value).toBe("early");
  await using _db = await open(dir);
  await using client = await transactionsIn(dir);
  await (await client.begin([])).abort();
  expect(await valuesOf(follower)).toEqual(["late"]);
});

test("the wait for a killed owner's transaction ends with a close or a timeout, and is not repeated", async () => {
  const dir = newFolder();
  await using db = await openDatabase(dir);
  const topic = await db.topic("t");
  await using client = await transactionsIn(dir);
  await client.begin(["open"]);
  await topic.append({ key: "a", value: "late" });
  const killed = copyOf(dir);

  const reader = await readOnly(killed);
  const interrupted = codeOf((await reader.topic("t")).get("a"));
  await reader.close();
  expect(await interrupted).toBe("USAGE");

  const clock = new ManualClock();
  const engine = new ReadOnlyEngine(systemDisk({ readOnly: true }), killed, { ...systemMachine(undefined), clock });
  const target = engine.openPartition(engine.image.topic("t")!, 0);
  target.refresh();
  let outcome: unknown = null;
  void codeOf(target.untilStable(target.acknowledgedEnd)).then((code) => (outcome = code));
  await until("the timeout", () => (clock.advance(1_000), outcome !== null));
  expect([outcome, await codeOf(target.untilStable(2))]).toEqual(["REQUEST_TIMED_OUT", "REQUEST_TIMED_OUT"]);
  await engine.release(Promise.resolve());
});
