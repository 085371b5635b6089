/** The position of a key's reader stays valid while only the records of other keys are deleted. */
import { afterAll, expect, test } from "bun:test";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { checkDatabase, connect } from "../../../../engine/embed/index.ts";
import type { Connection, Database } from "../../../../engine/embed/index.ts";
import { DELETED_KEYS_MAX } from "../../../../engine/storage/log/deleted_keys.ts";
import { nodes } from "../../../support/connection/places.ts";
import { codeOf, newFolder, open, range, removeFolders, valuesOf } from "./helpers.ts";

afterAll(removeFolders);

const noteIn = (dir: string): string => join(dir, "t-0", "millrace.keys.skipped");

async function unread(db: Database | Connection, key = "quiet"): Promise<unknown> {
  const topic = await (db as Connection).topic("t");
  const values = valuesOf(topic.read({ key, from: await topic.position("p") }));
  return values.catch(() => codeOf(values));
}

async function withReader(dir: string): Promise<Database> {
  const db = await open(dir);
  const topic = await db.topic("t");
  await (await topic.position("p")).save(await topic.append({ key: "quiet", value: 0 }));
  expect(await unread(db)).toEqual([]);
  return db;
}

/** The records also leave the disk. */
async function appendAndDelete(db: Database, keys: readonly string[], keptCount = 0): Promise<void> {
  const topic = await db.topic("t");
  await topic.append(keys.map((key) => ({ key, value: "x".repeat(50) })));
  const end = topic.endOffset();
  await topic.append(range(0, keptCount).map((value) => ({ key: "quiet", value })));
  await topic.deleteBefore(end);
  await topic.cleanUp();
}

test("the evidence is kept by runs in which nobody uses a key, for whole and for trimmed segments", async () => {
  const dir = newFolder();
  await (await withReader(dir)).close();
  for (const keptCount of [0, 1]) {
    await using db = await open(dir);
    await appendAndDelete(
      db,
      range(0, 100).map((at) => `${keptCount}/${at}`),
      keptCount,
    );
  }
  await using db = await open(dir);
  expect([await unread(db), await unread(db, "0/7"), await unread(db, "1/7")]).toEqual([
    [0],
    "OFFSET_OUT_OF_RANGE",
    "OFFSET_OUT_OF_RANGE",
  ]);
  expect(await checkDatabase(dir)).toEqual([]);
});

test("retention by time keeps the evidence", async () => {
  await using db = await withReader(newFolder());
  const topic = await db.topic("t", { config: { "retention.ms": 0 } });
  await topic.append({ key: "busy", value: 1, timestamp: 1 });
  while (topic.startOffset() < 2) await topic.cleanUp();
  expect([await unread(db), await unread(db, "busy")]).toEqual([[], "OFFSET_OUT_OF_RANGE"]);
});

test("a position is out of range once too many other keys were deleted after it", async () => {
  await using db = await withReader(newFolder());
  await appendAndDelete(db, range(0, DELETED_KEYS_MAX).map(String));
  expect(await unread(db)).toEqual([]);
  await appendAndDelete(db, ["one more"]);
  expect([await unread(db), await unread(db, "0")]).toEqual(["OFFSET_OUT_OF_RANGE", "OFFSET_OUT_OF_RANGE"]);
});

test("a damaged note proves nothing", async () => {
  const dir = newFolder();
  {
    await using db = await withReader(dir);
    await appendAndDelete(db, ["quiet", "busy"]);
  }
  writeFileSync(noteIn(dir), readFileSync(noteIn(dir), "latin1").replace("quiet", "quite"), "latin1");
  await using db = await open(dir);
  expect(await unread(db)).toBe("OFFSET_OUT_OF_RANGE");
});

test("after dropIndex, deletions are not noted, and prove nothing", async () => {
  const dir = newFolder();
  await using db = await withReader(dir);
  await (await db.topic("t")).dropIndex();
  await appendAndDelete(db, ["busy"]);
  expect([existsSync(noteIn(dir)), await unread(db)]).toEqual([false, "OFFSET_OUT_OF_RANGE"]);
});

test("a new leader has the evidence too", async () => {
  await using place = await nodes(3, { "default.replication.factor": 3, "offsets.topic.num.partitions": 1 });
  await using db = await connect(place.target);
  const topic = await db.topic("t");
  await (await topic.position("p")).save(await topic.append({ key: "quiet", value: 0 }));
  expect(await unread(db)).toEqual([]);
  await topic.append({ key: "busy", value: 1 });
  await db.topic("t", { config: { "retention.ms": 1_000 } });
  while ((await topic.startOffset()) < 2) await place.kit.clock.advance(600_000);
  await place.kit.clock.advance(600_000);
  await place.kit.moveLeader("t");
  expect([await unread(db), await unread(db, "busy")]).toEqual([[], "OFFSET_OUT_OF_RANGE"]);
}, 30_000);
