import { afterAll, expect, test } from "bun:test";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { openDatabase } from "../../../../engine/embed/index.ts";
import { millrace, problemsIn } from "../../../support/programs/millrace.ts";
import { until } from "../../../support/programs/until.ts";
import { COMPACTED, newFolder, open, range, removeFolders, valuesOf } from "./helpers.ts";

afterAll(removeFolders);

const LARGE = "x".repeat(500_000);

function bytesIn(dir: string): number {
  const sizeOf = (name: string) => statSync(join(dir, "t-0", name), { throwIfNoEntry: false })?.size ?? 0;
  return readdirSync(join(dir, "t-0")).reduce((sum, name) => sum + sizeOf(name), 0);
}

test.each([
  ["deleted", {}],
  ["expired", { "retention.ms": 1 }],
  ["compacted", COMPACTED],
])("%s records leave the active segment in the background", async (kind, config) => {
  const dir = newFolder();
  await using db = await open(dir, { properties: { "log.cleaner.backoff.ms": 50 } });
  const topic = await db.topic("t", { config });
  const written = await topic.append(range(0, 20).map(() => ({ key: "k", value: LARGE })));
  if (kind === "deleted") await topic.deleteBefore(written.at(-1)!.offset);
  await until("the space is free", () => bytesIn(dir) < 3 * LARGE.length);
  expect((await topic.get("k"))?.offset).toBe(kind === "expired" ? undefined : 19);
});

test("cleanUp frees a drained outbox, whose position, check and backup still work", async () => {
  const dir = newFolder();
  const backups = newFolder();
  const restored = join(newFolder(), "restored");
  {
    await using db = await openDatabase(dir);
    const outbox = await db.topic("t");
    const orders = await db.topic("orders");
    const place = async (value: string) =>
      (await db.atomic().append(outbox, { value }).append(orders, { value: 1 }).commit())[0]!;
    const position = await outbox.position("relay");
    await position.save([await place(LARGE), await place(LARGE)]);
    await db.backup(backups);
    await outbox.deleteBefore(position.offsets[0]!);
    await outbox.cleanUp();
    expect(bytesIn(dir)).toBeLessThan(1_000);
    await place("next");
    await db.backup(backups);
  }
  expect(await millrace(["restore", backups, restored])).toMatchObject({ code: 0 });
  for (const each of [dir, restored]) {
    expect(await problemsIn(each)).toBe("");
    await using db = await open(each);
    const outbox = await db.topic("t");
    expect(await valuesOf(outbox.read({ from: await outbox.position("relay") }))).toEqual(["next"]);
  }
});

test("the key index shrinks with a background compaction that no lookup notices", async () => {
  const dir = newFolder();
  await using db = await open(dir, { properties: { "log.cleaner.backoff.ms": 50 } });
  const topic = await db.topic("t");
  const key = "k".repeat(5_000);
  await topic.append(range(0, 2_000).map((value) => ({ key, value })));
  await topic.get(key);
  await db.topic("t", { config: COMPACTED });
  await until("the space is free", () => bytesIn(dir) < LARGE.length);
  expect((await topic.get(key))?.value).toBe(1_999);
});

test("commit markers leave a compacted topic with their records", async () => {
  const dir = newFolder();
  {
    await using db = await openDatabase(dir);
    const topic = await db.topic("t", { config: COMPACTED });
    const other = await db.topic("other");
    const write = (value: number) =>
      db
        .atomic()
        .append(topic, { key: value === 7 ? "rare" : "k", value })
        .append(other, { value })
        .commit();
    await Promise.all(range(0, 1_000).map(write));
    await topic.cleanUp();
    expect(bytesIn(dir)).toBeLessThan(2_000);
  }
  expect(await problemsIn(dir)).toBe("");
  await using db = await open(dir);
  expect(await valuesOf((await db.topic("t")).read())).toEqual([7, 999]);
});
