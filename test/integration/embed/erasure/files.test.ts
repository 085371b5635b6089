/** What an erasure does to the files of a directory. */
import { afterAll, expect, spyOn, test } from "bun:test";
import { readdirSync, rmSync, statSync } from "node:fs";
import { IndexBuilder } from "../../../../engine/database/keys/index_builder.ts";
import { RunList } from "../../../../engine/database/keys/run_list.ts";
import { checkDatabase, openDatabase, openLog } from "../../../../engine/embed/index.ts";
import type { Topic } from "../../../../engine/embed/index.ts";
import { LogCompaction } from "../../../../engine/storage/log/log_compaction.ts";
import { recordsOf, valuesOf } from "../../../support/connection/erasure_contract.ts";
import { filesWith } from "../../../support/connection/holders.ts";
import { until } from "../../../support/programs/until.ts";
import { COMPACTED, codeOf, copyOf, newFolder, open, partitionOf, range, removeFolders } from "../database/helpers.ts";

afterAll(removeFolders);

const KEY = "erase-me@example.org";
const SMALL = { "segment.bytes": 1 << 20 };
const DONE = { left: [], rewrittenBytes: expect.any(Number) };

const segmentsOf = (dir: string) =>
  readdirSync(`${dir}/t-0`)
    .filter((name) => name.endsWith(".log"))
    .sort()
    .map((name) => ({ name, ...statSync(`${dir}/t-0/${name}`) }));

/** About 1.5 MB for each 10,000 records. */
async function fill(topic: Topic<unknown>, count: number, erasable: readonly number[]): Promise<void> {
  for (let from = 0; from < count; from += 1_000) {
    const keyOf = (at: number) => (erasable.includes(at) ? KEY : `user-${at}`);
    await topic.append(range(from, from + 1_000).map((at) => ({ key: keyOf(at), value: `${at}`.padEnd(130) })));
  }
}

async function expectOthers(topic: Topic<unknown>, count: number, erasable: readonly number[]): Promise<void> {
  const kept = range(0, count).filter((at) => !erasable.includes(at));
  expect(await Array.fromAsync(topic.read(), ({ offset }) => offset)).toEqual(kept);
  expect((await Array.fromAsync(topic.entries())).filter(({ key, offset }) => key !== `user-${offset}`)).toEqual([]);
  expect(await Array.fromAsync(topic.keys())).toHaveLength(kept.length);
}

test("a purge rewrites only the key's segments and the last, and the index goes on without a rebuild", async () => {
  const dir = newFolder();
  const erasable = [14_500, 14_501, 15_999];
  let db = await open(dir);
  let topic = await db.topic("t", { config: SMALL });
  await fill(topic, 50_000, erasable);
  await topic.get("user-1");
  const before = segmentsOf(dir);
  using rebuilds = spyOn(IndexBuilder.prototype, "rebuild");
  await topic.erase(KEY);
  expect(await topic.purge()).toEqual(DONE);
  expect(filesWith(dir, KEY)).toEqual([]);
  const inodes = new Set(segmentsOf(dir).map(({ ino, name }) => `${name} ${ino}`));
  const rewritten = before.filter(({ ino, name }) => !inodes.has(`${name} ${ino}`));
  expect(rewritten.map(({ name }) => Number.parseInt(name))).toEqual([12_000, 48_000]);
  await expectOthers(topic, 50_000, erasable);
  await db.close();
  const runs = readdirSync(`${dir}/t-0`).filter((name) => name.startsWith("millrace.keys"));
  db = await open(dir);
  topic = await db.topic("t");
  await expectOthers(topic, 50_000, erasable);
  await db.close();
  expect(rebuilds).not.toHaveBeenCalled();
  expect(readdirSync(`${dir}/t-0`).filter((name) => name.startsWith("millrace.keys"))).toEqual(runs);
  expect(await checkDatabase(dir)).toEqual([]);
});

test("a missing segment is still damage after a purge", async () => {
  const dir = newFolder();
  const db = await open(dir);
  const topic = await db.topic("t", { config: SMALL });
  await fill(topic, 30_000, [7_000]);
  await topic.erase(KEY);
  await topic.purge();
  await db.close();
  rmSync(`${dir}/t-0/${segmentsOf(dir)[1]!.name}`);
  expect((await checkDatabase(dir)).map(({ severity }) => severity)).toContain("error");
});

test("a kill at any step of a purge leaves the key erased, and the next run finishes it", async () => {
  const dir = newFolder();
  const erasable = [5, 7_000, 13_999];
  await using db = await openDatabase(dir);
  const topic = await db.topic("t", { config: SMALL });
  await fill(topic, 14_000, erasable);
  await topic.get("user-1");
  await db
    .atomic()
    .erase(topic, KEY)
    .append(await db.topic("audit"), { value: 1 })
    .commit();
  const copies = [copyOf(dir)];
  const copying = <Target extends object>(prototype: Target, method: keyof Target) => {
    const original = prototype[method] as (...args: unknown[]) => Promise<unknown>;
    return spyOn(prototype, method).mockImplementation(async function (this: Target, ...args: unknown[]) {
      const result = await original.apply(this, args);
      copies.push(copyOf(dir));
      return result;
    } as never);
  };
  const spies = [copying(LogCompaction.prototype, "swap"), copying(RunList.prototype, "rewrite")];
  spies.push(copying(LogCompaction.prototype, "wipeJournal"));
  await topic.purge().finally(() => spies.forEach((spy) => spy.mockRestore()));
  expect(copies).toHaveLength(6);
  for (const copy of copies) {
    await using again = await openDatabase(copy);
    const reopened = await again.topic("t");
    await expectOthers(reopened, 14_000, erasable);
    expect(await reopened.purge()).toEqual(DONE);
    expect(filesWith(copy, KEY)).toEqual([]);
  }
});

test("a purge that the disk fails says so, keeps the key erased, and succeeds later", async () => {
  const dir = newFolder();
  await using db = await open(dir);
  const topic = await db.topic("t", { config: SMALL });
  await fill(topic, 14_000, [5]);
  await topic.erase(KEY);
  const { log } = partitionOf(topic);
  // The periodic check of the data directory asks too, and must not refuse appends.
  const full = spyOn(log.disk, "freeBytesSoon").mockImplementation((at) => (at === log.dir ? 0 : 100_000_000_000));
  const { left } = await topic.purge().finally(() => full.mockRestore());
  // One segment has the record, and one its erasure.
  expect(left).toEqual(Array(2).fill({ partition: 0, nodeId: 1, reason: expect.stringContaining("ENOSPC") }));
  await expectOthers(topic, 14_000, [5]);
  expect(await topic.purge()).toEqual(DONE);
  expect(filesWith(dir, KEY)).toEqual([]);
  await expectOthers(topic, 14_000, [5]);
});

test("records that deleteBefore has left on the disk go too, and so does the note of their keys", async () => {
  for (const start of [2_000, 2_500]) {
    const dir = newFolder();
    await using db = await open(dir);
    const topic = await db.topic("t", { config: SMALL });
    await fill(topic, 14_000, [5, 2_100]);
    const position = await topic.position("p");
    await position.save({ topic: "t", partition: 0, offset: 0 });
    await valuesOf(topic, { key: "quiet", from: position });
    await topic.deleteBefore(start);
    await valuesOf(topic, { key: "quiet", from: position });
    expect(filesWith(dir, KEY)).toContain("t-0/millrace.keys.skipped");
    await topic.erase(KEY);
    expect(await topic.purge()).toEqual(DONE);
    expect(filesWith(dir, KEY)).toEqual([]);
    expect(await valuesOf(topic, { key: "quiet", from: position })).toEqual([]);
  }
});

test("a position on a quiet key outlives the deletion of a purged range", async () => {
  await using db = await open();
  const topic = await db.topic("t", { config: SMALL });
  await fill(topic, 3_000, [5]);
  const position = await topic.position("p");
  await position.save({ topic: "t", partition: 0, offset: 0 });
  await valuesOf(topic, { key: "quiet", from: position });
  await topic.erase(KEY);
  await topic.purge();
  await topic.deleteBefore(2_000);
  expect(await valuesOf(topic, { key: "quiet", from: position })).toEqual([]);
});

test("compaction keeps erasures, and an index that is built anew obeys them", async () => {
  const dir = newFolder();
  await using db = await open(dir);
  const topic = await db.topic("t", { config: { ...COMPACTED, "delete.retention.ms": 0 } });
  await topic.append(recordsOf("u/1=1", "v/1=1", `${KEY}=1`, "kept=1"));
  for (const prefix of ["u/", "v/"]) await topic.erase({ prefix });
  await topic.erase(KEY);
  for (const round of range(0, 3)) {
    await topic.append({ key: "kept", value: round });
    await topic.cleanUp();
  }
  await topic.dropIndex();
  expect(await valuesOf(topic)).toEqual([2]);
  expect(await topic.purge()).toEqual(DONE);
  await topic.append({ key: "kept", value: 3 });
  await topic.cleanUp();
  expect([KEY, "u/1", "v/1"].flatMap((key) => filesWith(dir, key))).toEqual([]);
  await using log = await openLog({ dir, topic: "t", flush: "os" });
  const stored = await Array.fromAsync(log.read(), ({ headers, key }) => [key && "kept", headers[0]?.key]);
  expect<unknown>(stored).toEqual([...range(0, 3).map(() => [null, "millrace.erase"]), ["kept", undefined]]);
});

test("cleanUp removes an index that is not in use and has the keys that compaction has removed", async () => {
  const dir = newFolder();
  const options = { config: { ...COMPACTED, "delete.retention.ms": 0 } };
  let db = await open(dir);
  let topic = await db.topic("t", options);
  await fill(topic, 2_000, [5]);
  await topic.get("user-1");
  await db.close();
  db = await open(dir);
  topic = await db.topic("t", options);
  await topic.append({ key: KEY, value: null });
  await until("the log has lost the key", async () => {
    await topic.append({ key: "other", value: 1 });
    await topic.cleanUp();
    return !filesWith(dir, KEY).some((name) => name.endsWith(".log"));
  });
  await db.close();
  expect(filesWith(dir, KEY)).toEqual([]);
});

test("an erasure record that was planted or mirrored erases nothing", async () => {
  const dir = newFolder();
  await using db = await open(dir);
  const topic = await db.topic("t");
  await topic.append(recordsOf("a=1", "b=1"));
  await using log = await openLog({ dir, topic: "t", flush: "os" });
  const fields = JSON.stringify({ id: "A".repeat(22), isPrefix: true });
  const headers = [
    { key: "millrace.erase", value: Buffer.from(fields) },
    { key: "millrace.erase.key", value: Buffer.from("") },
  ];
  await log.append({ key: "\0millrace.erase", value: null, headers });
  await log.append({ key: "a\0millrace.expiry", value: JSON.stringify({ id: "A".repeat(22), at: 0 }) });
  await topic.erase("b");
  expect(await topic.purge()).toEqual(DONE);
  expect(await valuesOf(await db.topic("t"), { key: "a" })).toEqual(["a=1"]);
});

test("frequent purges leave few segments, and erased records no space", async () => {
  const dir = newFolder();
  await using db = await open(dir);
  const topic = await db.topic("t");
  for (const round of range(0, 10)) {
    await Promise.all(range(0, 200).map((value) => topic.append({ key: `k${round}`, value })));
    await topic.erase(`k${round}`);
    await topic.purge();
  }
  const segments = segmentsOf(dir);
  expect(segments.length).toBeLessThanOrEqual(2);
  expect(segments[0]!.size).toBeLessThan(10 * 250);
  expect([await valuesOf(topic), topic.startOffset(), topic.endOffset()]).toEqual([[], 0, 2_010]);
});

test("a reader in another process obeys an erasure at once, and after the purge", async () => {
  const dir = newFolder();
  await using db = await openDatabase(dir);
  const topic = await db.topic("t", { config: SMALL });
  await fill(topic, 18_000, [5, 9_000]);
  await topic.get("user-1");
  await using reader = await openDatabase(dir, { readOnly: true });
  const seen = await reader.topic("t");
  expect(await valuesOf(seen, { key: KEY })).toHaveLength(2);
  await topic.erase({ prefix: KEY });
  for (const purges of [false, true]) {
    if (purges) await topic.purge();
    expect([await valuesOf(seen, { key: KEY }), await seen.get(KEY)]).toEqual([[], null]);
    await expectOthers(seen, 18_000, [5, 9_000]);
  }
  expect(await Promise.all([seen.erase("a"), seen.purge()].map(codeOf))).toEqual(["USAGE", "USAGE"]);
});
