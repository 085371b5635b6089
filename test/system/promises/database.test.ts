/** A release's database opens in every later one. `golden_embedded.ts` makes it. */
import { describe, expect, test } from "bun:test";
import { ConflictError, openDatabase } from "../../../engine/embed/index.ts";
import { problemsIn } from "../../support/programs/millrace.ts";
import { readDatabase } from "./database_contents.ts";
import type { DatabaseInventory } from "./database_contents.ts";
import { hasFormat3, indexFiles, indexFormats } from "./key_indexes.ts";
import { releasesSince, unpacked } from "./unpacked.ts";

describe.each(releasesSince(3))("a database of %s", (release) => {
  const golden = unpacked<DatabaseInventory>(release, "database");

  test("has its records, keys and positions, and gets key indexes of format 3 once", async () => {
    const saved = indexFiles(golden.dir);
    expect(saved).toHaveLength(4);
    await using database = await openDatabase(golden.dir);
    expect(await readDatabase(database)).toEqual(golden.found);
    await database.close();
    const current = indexFiles(golden.dir);
    const keptRuns = current.filter((path) => path.includes("keys-") && saved.includes(path));
    expect([current.length, keptRuns.length, indexFormats(golden.dir)]).toEqual([
      4,
      hasFormat3(release) ? 2 : 0,
      [3, 3],
    ]);
    await using again = await openDatabase(golden.dir);
    expect([await readDatabase(again), indexFiles(golden.dir)]).toEqual([golden.found, current]);
  });

  test("accepts conditional and atomic writes", async () => {
    await using database = await openDatabase(golden.dir);
    const accounts = await database.topic("accounts");
    const record = { key: "grace", value: "new" };
    const condition = { ifLastOffset: golden.found.keys["grace"]!.latest };
    const position = await accounts.position("atomic");
    await database.atomic().append(accounts, record, condition).save(position, golden.found.accounts).commit();
    expect(await accounts.get("grace")).toMatchObject(record);
    expect(await accounts.append(record, condition).catch((error: unknown) => error)).toBeInstanceOf(ConflictError);
  });

  test("passes `millrace check`", async () => {
    expect(await problemsIn(golden.dir)).toBe("");
  });
});
