import { afterAll, expect, test } from "bun:test";
import { cpSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { checkDatabase } from "../../../../engine/embed/index.ts";
import { copyOf, newFolder, open, removeFolders, valuesOf } from "./helpers.ts";

afterAll(removeFolders);

async function withTopic(): Promise<string> {
  const dir = newFolder();
  await using db = await open(dir);
  await (await db.topic("t")).append({ value: 1 });
  return dir;
}

const foldersIn = (dir: string) => readdirSync(dir).filter((name) => name.startsWith("t-0"));

/** A directory whose metadata says that `t` was deleted, and that has `t-0` from before. */
async function afterDeletion(stop: "kill" | "close" | "kill of a later run", source?: string): Promise<string> {
  const dir = await withTopic();
  const before = source ?? copyOf(dir);
  let db = await open(dir, { properties: { "log.segment.delete.delay.ms": 600_000 } });
  await db.deleteTopic("t");
  if (stop !== "kill") await db.close();
  if (stop === "kill of a later run") db = await open(dir);
  const copy = newFolder();
  cpSync(dir, copy, { recursive: true, filter: (path) => !path.startsWith(join(dir, "t-0")) });
  await db.close();
  cpSync(join(before, "t-0"), join(copy, "t-0"), { recursive: true });
  return copy;
}

test("the next open completes a deletion that a kill has interrupted", async () => {
  const dir = await afterDeletion("kill");
  {
    await using db = await open(dir);
    expect(await valuesOf((await db.topic("t")).read())).toEqual([]);
  }
  expect([foldersIn(dir), await checkDatabase(dir)]).toEqual([[], []]);
});

test.each([
  ["has another topic ID", async () => afterDeletion("kill", await withTopic())],
  ["was put back after a clean stop", () => afterDeletion("close")],
  ["was put back after a later run", () => afterDeletion("kill of a later run")],
])("a directory that %s is kept", async (_, prepare) => {
  const dir = await prepare();
  await (await open(dir)).close();
  expect(foldersIn(dir)).toEqual([expect.stringMatching(/-stray$/)]);
});
