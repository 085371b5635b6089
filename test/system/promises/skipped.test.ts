/** A release's `millrace.skipped` decides which positions resume. `golden_skipped.ts` makes the database and its backup. */
import { describe, expect, test } from "bun:test";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { checkDatabase, openDatabase, restoreDatabase } from "../../../engine/embed/index.ts";
import { releasesSince, unpacked } from "./unpacked.ts";

const TIMEOUT_MS = 300_000;
const REFUSED = { code: "OFFSET_OUT_OF_RANGE" };

async function unread(dir: string, position: string): Promise<unknown[]> {
  await using database = await openDatabase(dir);
  const topic = await database.topic("t");
  return await Array.fromAsync(topic.read({ from: await topic.position(position) }), ({ offset, value }) => [
    offset,
    value,
  ]);
}

async function expectPositions(dir: string): Promise<void> {
  expect(await checkDatabase(dir)).toEqual([]);
  expect(await unread(dir, "current")).toEqual([[5, "next"]]);
  expect(await unread(dir, "behind").catch((error: unknown) => error)).toMatchObject(REFUSED);
}

describe.each(releasesSince(5))("a database of %s whose aborted records are deleted", (release) => {
  const golden = unpacked(release, "skipped");
  const backups = unpacked(release, "skipped_backups");

  test(
    "resumes only the position that has missed no record, and needs the note for that",
    async () => {
      const copy = join(golden.root, "without-note");
      cpSync(golden.dir, copy, { recursive: true });
      rmSync(join(copy, "t-0/millrace.skipped"));
      await expectPositions(golden.dir);
      expect(await unread(copy, "current").catch((error: unknown) => error)).toMatchObject(REFUSED);
    },
    TIMEOUT_MS,
  );

  test(
    "does the same after a restore",
    async () => {
      const dir = join(backups.root, "restored");
      await restoreDatabase(backups.dir, dir);
      await expectPositions(dir);
    },
    TIMEOUT_MS,
  );
});
