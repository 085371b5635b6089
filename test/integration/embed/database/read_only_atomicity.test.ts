/** A reader opens a copy of a database, whose files then get a write in the steps that the owner takes. */
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { DiskFault } from "../../../../engine/core/model/errors.ts";
import { ReadOnlyEngine } from "../../../../engine/embed/database/local/read_only_engine.ts";
import { sourceOf } from "../../../../engine/embed/database/local/local_topic.ts";
import { TopicHandle } from "../../../../engine/embed/database/topic.ts";
import { openDatabase, openLog } from "../../../../engine/embed/index.ts";
import { systemMachine } from "../../../../engine/embed/machine.ts";
import { SYNC_STAGE } from "../../../../engine/io/disk_fault.ts";
import { systemDisk } from "../../../../engine/io/system/disk_system.ts";
import { values } from "../folders.ts";
import { copyOf, newFolder, open, removeFolders, valuesOf } from "./helpers.ts";

afterAll(removeFolders);

const SEGMENT = "00000000000000000000.log";

function withoutLastBatches(bytes: Buffer, count: number): Buffer {
  const starts = [];
  for (let at = 0; at < bytes.length && bytes.readInt32BE(at + 8) > 0; at += 12 + bytes.readInt32BE(at + 8)) {
    starts.push(at);
  }
  return bytes.fill(0, starts.at(-count));
}

/** `copy` has the first of two atomic writes, to a, b and both partitions of c. */
async function twoWrites(flush: "commit" | "os") {
  const dir = newFolder();
  const db = await open(dir, { flush });
  const a = await db.topic("a");
  const b = await db.topic("b");
  const c = await db.topic("c", { partitions: 2 });
  const write = (value: number): Promise<unknown> => {
    const record = { key: "k", value };
    const both = db.atomic().append(a, record).append(b, record);
    return both.append(c, record, { partition: 0 }).append(c, record, { partition: 1 }).commit();
  };
  await write(1);
  const copy = copyOf(dir);
  await write(2);
  if (flush === "os") await db.close(); // the coordinator writes its last record after the acknowledgement
  /** Brings the copy's files up to date, except for their last batches. */
  const store = (pattern: RegExp, lacking = 0): void => {
    for (const name of readdirSync(dir, { recursive: true, encoding: "utf8" }).filter((each) => pattern.test(each))) {
      const bytes = readFileSync(join(dir, name));
      mkdirSync(dirname(join(copy, name)), { recursive: true });
      writeFileSync(join(copy, name), lacking === 0 ? bytes : withoutLastBatches(bytes, lacking));
    }
  };
  return { copy, store, [Symbol.asyncDispose]: (): Promise<void> => db.close() };
}

test.each(["commit", "os"] as const)(
  "a reader sees all of a write that stopped between two logs: %s",
  async (flush) => {
    await using writes = await twoWrites(flush);
    const { copy, store } = writes;
    await using reader = await openDatabase(copy, { readOnly: true });
    await using log = await openLog({ dir: copy, topic: "b", readOnly: true });
    const a = await reader.topic("a");
    const b = await reader.topic("b");
    const seen = async (): Promise<unknown[]> => [(await a.get("k"))?.value, (await b.get("k"))?.value];
    if (flush === "os") {
      store(/^__transaction_state.*\.log$/, 2);
      store(/^[ab]-0.*\.log$/, 1);
    }
    expect(await seen()).toEqual([1, 1]);
    if (flush === "os") store(/^__transaction_state.*\.log$/, 1);
    else store(/^millrace\.journal./);
    store(/^a-0.*\.log$/);
    expect(await seen()).toEqual([2, 2]);
    expect([await valuesOf(b.read()), await values(log.read())]).toEqual([
      [1, 2],
      ["1", "2"],
    ]);
    store(/^(b-0|__transaction_state).*\.log$/);
    expect(await valuesOf(b.read())).toEqual([1, 2]);
  },
);

test("a write that a topic opened later finds in the journal also shows in one opened earlier", async () => {
  await using writes = await twoWrites("commit");
  await using reader = await openDatabase(writes.copy, { readOnly: true });
  const b = await reader.topic("b");
  writes.store(/^millrace\.journal.\d$/); // the owner was killed before the receipt
  expect([(await (await reader.topic("a")).get("k"))?.value, (await b.get("k"))?.value]).toEqual([2, 2]);
});

test.each(["commit", "os"] as const)(
  "a read has all of a write that arrives between its partitions: %s",
  async (flush) => {
    await using writes = await twoWrites(flush);
    await using reader = await openDatabase(writes.copy, { readOnly: true });
    const c = await reader.topic("c");
    const second = sourceOf(TopicHandle.partitionsOf(c as never).at(1));
    const refresh = second.refresh.bind(second);
    second.refresh = (): void => {
      second.refresh = refresh;
      writes.store(/^millrace\.journal.|^(c-|__transaction_state).*\.log$/);
      refresh();
    };
    expect((await valuesOf(c.read())).sort()).toEqual([1, 1, 2, 2]);
  },
);

test("a reader fsyncs records before it shows them, once, and shows none after a failed fsync", async () => {
  const dir = newFolder();
  await using db = await open(dir);
  const topic = await db.topic("t");
  await topic.append({ value: 1 });
  const synced: string[] = [];
  let isFailing = false;
  const engine = new ReadOnlyEngine(systemDisk({ readOnly: true }), dir, systemMachine(undefined), (path) => {
    if (isFailing) throw new DiskFault(SYNC_STAGE, path, "EIO");
    synced.push(relative(dir, path));
  });
  const target = engine.openPartition(engine.image.topic("t")!, 0);
  expect(synced.splice(0)).toEqual([join("t-0", SEGMENT), "t-0", ""]);
  await topic.append({ value: 2 });
  for (const _ of [1, 2]) target.refresh();
  expect([synced, target.acknowledgedEnd]).toEqual([[join("t-0", SEGMENT)], 2]);
  await topic.append({ value: 3 });
  for (isFailing of [true, false]) expect(() => target.refresh()).toThrow("EIO");
  await engine.release(Promise.resolve());
});
