import { afterAll, expect, test } from "bun:test";
import { spawnSync } from "node:child_process";
import { cpSync, existsSync, readFileSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { openDatabase, openLog, startBroker } from "../../../../engine/embed/index.ts";
import { until } from "../../../support/programs/until.ts";
import { COMPACTED, codeOf, newFolder, open, range, removeFolders, valuesOf, partitionOf } from "./helpers.ts";
import { producerAt } from "../../../support/testing/clients.ts";

afterAll(removeFolders);

const held = () => spawnSync("ls", ["-l", `/proc/${process.pid}/fd`], { encoding: "utf8" }).stdout.split("\n");
const readOnly = (dir: string) => openDatabase(dir, { readOnly: true });

test("a reader sees neither open nor aborted transactions, live or from the owner's snapshot", async () => {
  const dir = newFolder();
  await using db = await open(dir);
  await (await db.topic("t")).append({ key: "a", value: "first" });
  await using reader = await readOnly(dir);
  const topic = await reader.topic("t");
  const followed = [valuesOf(topic.follow({ limit: 2 })), valuesOf(topic.follow({ key: "a", limit: 2 }))];
  {
    await using broker = await startBroker({ dir, port: 0 });
    const producer = await producerAt([`127.0.0.1:${broker.port}`], {
      transactionalId: "other",
      idempotent: true,
      maxInFlightRequests: 1,
    });
    for (const end of ["abort", "commit"] as const) {
      const transaction = await producer.transaction();
      await transaction.send({ topic: "t", messages: [{ key: "a", value: `"${end}"` }] });
      expect([(await topic.get("a"))?.value, await valuesOf(topic.read())]).toEqual(["first", ["first"]]);
      await transaction[end]();
    }
    await producer.disconnect();
  }
  for (const values of followed) expect(await values).toEqual(["first", "commit"]);
  await db.close();
  await using later = await readOnly(dir);
  expect(await valuesOf((await later.topic("t")).read())).toEqual(["first", "commit"]);
  await using log = await openLog({ dir, topic: "t", readOnly: true });
  expect(await valuesOf(log.read({ isolation: "committed" }))).toHaveLength(2);
});

test("a reader keeps up with new topics, merges, compaction, deletion and a new owner", async () => {
  const dir = newFolder();
  let db = await openDatabase(dir);
  await using reader = await readOnly(dir);
  expect(await codeOf(reader.topic("users"))).toBe("UNKNOWN_TOPIC_OR_PARTITION");
  for (const round of range(0, 6)) {
    const users = await db.topic("users", { config: COMPACTED });
    const queue = await db.topic("queue");
    const readUsers = await reader.topic("users");
    const readQueue = await reader.topic("queue");
    const records = range(0, 17_000).map((n) => ({ key: `k${n % 5_000}`, value: round }));
    const written = await db.atomic().append(users, records).append(queue, records.slice(0, 50)).commit();
    await users.get("k0");
    await queue.deleteBefore(written.at(-1)!.offset);
    if (round % 2 === 1) await Promise.all([users.cleanUp(), queue.cleanUp()]);
    expect(await readUsers.get("k77")).toEqual(await users.get("k77"));
    expect(await Array.fromAsync(readUsers.keys({ prefix: "k499" }))).toHaveLength(11);
    expect([await valuesOf(readQueue.read()), await Array.fromAsync(readQueue.keys())]).toEqual([[round], ["k49"]]);
    if (round === 2) db = await db.close().then(() => openDatabase(dir));
  }
  const deleted = await reader.topic("users");
  await db.deleteTopic("users");
  expect([await codeOf(deleted.get("k0")), reader.listTopics()]).toEqual(["UNKNOWN_TOPIC_OR_PARTITION", ["queue"]]);
  await db.close();
}, 120_000);

test("a reader changes no file, and refuses whatever would", async () => {
  const dir = newFolder();
  {
    await using db = await open(dir);
    await (await db.topic("t")).append(range(0, 20_000).map((value) => ({ key: `k${value}`, value })));
  }
  const files = () =>
    readdirSync(dir, { recursive: true, encoding: "utf8" }).map((name) => [name, statSync(join(dir, name)).mtimeMs]);
  const before = files();
  await using reader = await readOnly(dir);
  const topic = await reader.topic("t");
  expect((await topic.get("k7"))?.value).toBe(7);
  const refused = [
    () => topic.append({ value: 1 }),
    () => topic.position("p"),
    () => topic.deleteBefore(1),
    () => topic.cleanUp(),
    () => topic.dropIndex(),
    () => reader.deleteTopic("t"),
    () => reader.backup(newFolder()),
    () => reader.topic("t", { config: COMPACTED }),
    async () => reader.atomic().append(topic, { value: 1 }).commit(),
    () => openDatabase(dir, { readOnly: true, flush: "os" }),
  ];
  for (const call of refused)
    await expect(call()).rejects.toMatchObject({ code: "USAGE", message: expect.stringContaining("readOnly") });
  expect(await codeOf(readOnly(join(dir, "missing")))).toBe("USAGE");
  await reader.close();
  expect(files()).toEqual(before);
});

test("a reader refuses a directory that a copy has replaced", async () => {
  const dir = newFolder();
  const copy = newFolder();
  for (const value of ["kept", "discarded"]) {
    if (value === "discarded") cpSync(dir, copy, { recursive: true });
    await using db = await open(dir);
    await (await db.topic("t")).append({ key: "k", value });
  }
  await using reader = await readOnly(dir);
  const topic = await reader.topic("t");
  expect((await topic.get("k"))?.value).toBe("discarded");
  rmSync(dir, { recursive: true });
  renameSync(copy, dir);
  await expect(topic.get("k")).rejects.toThrow("open the database again");
  await using again = await readOnly(dir);
  expect((await (await again.topic("t")).get("k"))?.value).toBe("kept");
});

test.each(["short", "a longer history"])("a reader refuses files that were overwritten: %s", async (other) => {
  const dir = newFolder();
  const copy = newFolder();
  const write = async (to: string, value: string): Promise<void> => {
    await using db = await open(to);
    await (await db.topic("t")).append({ key: value, value });
  };
  await write(dir, "kept");
  cpSync(dir, copy, { recursive: true });
  await write(dir, "discarded");
  await write(copy, other);
  await using reader = await readOnly(dir);
  const topic = await reader.topic("t");
  expect((await topic.get("discarded"))?.value).toBe("discarded");
  const segment = "t-0/00000000000000000000.log";
  writeFileSync(`${dir}/${segment}`, readFileSync(`${copy}/${segment}`));
  await expect(topic.get(other)).rejects.toThrow("open the database again");
});

test("a reader notices the deletion of a topic that never had records", async () => {
  const dir = newFolder();
  const removedDir = newFolder();
  await using db = await open(dir);
  await Promise.all([db.topic("deleted"), db.topic("kept")]);
  {
    await using removed = await open(removedDir);
    await removed.topic("t");
  }
  await using reader = await readOnly(dir);
  await using ofRemoved = await readOnly(removedDir);
  const deleted = await reader.topic("deleted");
  const kept = await reader.topic("kept");
  const followers = [deleted.follow(), deleted.follow({ key: "k" }), (await ofRemoved.topic("t")).follow()];
  const ends = Promise.all(followers.map((follower) => codeOf(follower.next())));
  await db.deleteTopic("deleted");
  rmSync(removedDir, { recursive: true });
  for (const name of ["deleted", "kept"]) await (await db.topic(name)).append({ key: "k", value: name });
  expect(await ends).toEqual(followers.map(() => "UNKNOWN_TOPIC_OR_PARTITION"));
  expect(await codeOf(deleted.get("k"))).toBe("UNKNOWN_TOPIC_OR_PARTITION");
  for (const topic of [await reader.topic("deleted"), kept]) expect((await topic.get("k"))?.value).toBe(topic.name);
});

test("an idle reader lets go of the files that the owner has deleted", async () => {
  const dir = newFolder();
  const keyOf = (n: number) => String(n).padEnd(1_000);
  await using db = await open(dir);
  const queue = await db.topic("queue");
  const users = await db.topic("users", { config: COMPACTED });
  for (const topic of [queue, users, await db.topic("dropped")]) {
    await topic.append(range(0, topic === queue ? 4_000 : 10).map((value) => ({ key: keyOf(value % 2), value })));
  }
  await queue.get(keyOf(1));
  await until("the owner's index", () => existsSync(join(dir, "queue-0/millrace.keys")));
  await using reader = await readOnly(dir);
  const topics = await Promise.all(["queue", "users", "dropped"].map((name) => reader.topic(name)));
  for (const topic of topics) await topic.get(keyOf(1));
  const followed = topics[0]!.follow({ key: "late" }).next();
  await queue.deleteBefore(4_000);
  await Promise.all([queue.cleanUp(), users.cleanUp(), db.deleteTopic("dropped"), queue.dropIndex()]);
  await until("closed files", () => !held().some((line) => line.includes(`${dir}/`) && /delete/.test(line)));
  await queue.append({ key: "late", value: 1 });
  expect([(await followed).value?.value, (await topics[1]!.get(keyOf(1)))?.value]).toEqual([1, 9]);
});

test("a read by key goes on after the reader has closed a deleted index", async () => {
  const dir = newFolder();
  const key = "k".repeat(1_000);
  await using db = await open(dir);
  const topic = await db.topic("t");
  await topic.append(range(0, 2_500).map((value) => ({ key, value })));
  await topic.get(key);
  await until("the owner's index", () => existsSync(join(dir, "t-0/millrace.keys")));
  await using reader = await readOnly(dir);
  const records = (await reader.topic("t")).read({ key, limit: 40 });
  await records.next();
  await topic.dropIndex();
  await until("a closed index", () => !held().some((line) => line.includes(`${dir}/t-0/millrace.keys`)));
  expect(await valuesOf(records)).toEqual(range(1, 40));
});

test("a reader sees an append that was acknowledged behind the owner's own transaction", async () => {
  const dir = newFolder();
  await using db = await open(dir);
  const topic = await db.topic("t");
  const other = await db.topic("other");
  await using reader = await readOnly(dir);
  const read = await reader.topic("t");
  for (const value of range(0, 5)) {
    const committed = db.atomic().append(topic, { value }).append(other, { value }).commit();
    await topic.append({ key: "k", value });
    expect((await read.get("k"))?.value).toBe(value);
    await committed;
  }
});

test("a reader follows compaction at once, also past an abort marker that is gone", async () => {
  const dir = newFolder();
  await using db = await open(dir);
  const topic = await db.topic("t", { config: { ...COMPACTED, "delete.retention.ms": 0 } });
  await using reader = await readOnly(dir);
  const read = await reader.topic("t");
  await using broker = await startBroker({ dir, port: 0 });
  const producer = await producerAt([`127.0.0.1:${broker.port}`], {
    transactionalId: "other",
    idempotent: true,
    maxInFlightRequests: 1,
  });
  for (const end of ["abort", "commit"] as const) {
    const transaction = await producer.transaction();
    await transaction.send({ topic: "t", messages: [{ key: "a", value: `"${end}"` }] });
    await transaction[end]();
  }
  await producer.disconnect();
  await until("the commit", async () => (await read.get("a")) !== null);
  for (const value of range(0, 5)) {
    await topic.append({ key: "b", value });
    await topic.cleanUp();
    expect(await valuesOf(read.read())).toEqual(["commit", value]);
  }
});

test("a refresh ends if the owner trims the segment after its size was read", async () => {
  const dir = newFolder();
  {
    await using db = await open(dir);
    await (await db.topic("t")).append({ value: 1 });
  }
  await using reader = await readOnly(dir);
  const topic = await reader.topic("t");
  const { file } = partitionOf(topic).log.readableSegments[0]!;
  const size = file.size();
  const read = file.read.bind(file);
  let reads = 0;
  file.size = () => size + 4_096;
  file.read = (...given) => (expect(++reads).toBeLessThan(9), read(...given));
  // One read checks the last known batch, and one looks for the next.
  expect([topic.endOffset(), reads]).toEqual([1, 2]);
});

test("a reader ignores the segments that an interrupted swap has yet to remove", async () => {
  const dir = newFolder();
  const before = newFolder();
  const segment = (root: string, base: number) => join(root, `t-0/${String(base).padStart(20, "0")}.log`);
  {
    await using db = await open(dir);
    const topic = await db.topic("t", { config: COMPACTED });
    await topic.append({ key: "a", value: 0 });
    await topic.cleanUp();
    for (const value of [1, 2]) await topic.append({ key: "a", value });
    cpSync(dir, before, { recursive: true });
    await topic.cleanUp();
  }
  renameSync(segment(dir, 0), `${segment(dir, 0)}.swap`);
  cpSync(segment(before, 1), segment(dir, 1));
  await using reader = await readOnly(dir);
  expect(await valuesOf((await reader.topic("t")).read())).toEqual([2]);
});
