/** A position that lies before deleted offsets resumes exactly if they had no committed record. */
import { afterAll, describe, expect, test } from "bun:test";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { checkDatabase, restoreDatabase } from "../../../../engine/embed/index.ts";
import type { Database } from "../../../../engine/embed/index.ts";
import { until } from "../../../support/programs/until.ts";
import { codeOf, newFolder, open, removeFolders, valuesOf } from "./helpers.ts";
import { transactionsIn } from "../../../support/kafka_transactions.ts";

afterAll(removeFolders);

const LARGE = "x".repeat(2_000);

async function unread(db: Database, name: string): Promise<unknown> {
  const topic = await db.topic("t");
  const values = valuesOf(topic.read({ from: await topic.position(name) }));
  return values.catch(() => codeOf(values));
}

const outcomes = async (db: Database) => [await unread(db, "current"), await unread(db, "behind")];

async function abortIn(db: Database, dir: string): Promise<void> {
  const topic = await db.topic("t");
  const end = topic.endOffset();
  await using client = await transactionsIn(dir);
  await (await client.begin([LARGE, LARGE])).abort();
  await until("the marker", () => topic.endOffset() === end + 3);
}

/** The position `behind` has not read the last committed record. */
async function withPositions(dir: string): Promise<Database> {
  const db = await open(dir);
  const topic = await db.topic("t");
  await (await topic.position("behind")).save(await topic.append({ value: 0 }));
  await (await topic.position("current")).save(await topic.append({ value: 1 }));
  return db;
}

const DELETIONS: Record<string, (db: Database) => Promise<void>> = {
  async deleteBefore(db) {
    const topic = await db.topic("t");
    await topic.deleteBefore(topic.endOffset());
  },
  async "deleteBefore and the removal of the segment"(db) {
    await DELETIONS.deleteBefore!(db);
    await (await db.topic("t")).cleanUp();
  },
  async retention(db) {
    await (await db.topic("t", { config: { "retention.bytes": 0 } })).cleanUp();
    await db.topic("t", { config: { "retention.bytes": -1 } });
  },
};

describe.each(Object.entries(DELETIONS))("after %s", (_, remove) => {
  test("only a position that has missed no record resumes, also after a restart and a restore", async () => {
    const dir = newFolder();
    const backups = newFolder();
    const restored = newFolder();
    {
      await using db = await withPositions(dir);
      for (let round = 0; round < 2; round++) {
        await abortIn(db, dir);
        await remove(db);
        expect(await outcomes(db)).toEqual([[], "OFFSET_OUT_OF_RANGE"]);
      }
      await (await db.topic("t")).append({ value: "next" });
      await db.backup(backups);
    }
    expect(await checkDatabase(dir)).toEqual([]);
    await restoreDatabase(backups, restored);
    for (const each of [dir, restored]) {
      await using db = await open(each);
      expect(await outcomes(db)).toEqual([["next"], "OFFSET_OUT_OF_RANGE"]);
      await abortIn(db, each);
      await remove(db);
      expect(await unread(db, "current")).toBe("OFFSET_OUT_OF_RANGE");
    }
  }, 60_000);
});

test("a position resumes after the front of a segment is trimmed, unless the evidence is unreadable", async () => {
  const dir = newFolder();
  await using db = await withPositions(dir);
  await abortIn(db, dir);
  const topic = await db.topic("t");
  await topic.deleteBefore((await topic.append({ value: "next" })).offset);
  await topic.cleanUp();
  expect(await outcomes(db)).toEqual([["next"], "OFFSET_OUT_OF_RANGE"]);
  writeFileSync(join(dir, "t-0/millrace.skipped"), "from=0 to=");
  expect(await unread(db, "current")).toBe("OFFSET_OUT_OF_RANGE");
});

test("the deletion of committed transactions writes no note", async () => {
  const dir = newFolder();
  await using db = await open(dir);
  const topic = await db.topic("t");
  const other = await db.topic("other");
  await db.atomic().append(topic, { value: 1 }).append(other, { value: 1 }).commit();
  await DELETIONS.retention!(db);
  expect([topic.startOffset(), existsSync(join(dir, "t-0/millrace.skipped"))]).toEqual([2, false]);
});
