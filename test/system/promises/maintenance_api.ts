/**
 * A program that uses `entries`, `check`, `takeOver`, and the functions that check, recover and restore a database.
 *
 *   bun test/system/promises/maintenance_api.ts DIR
 */
import { deepStrictEqual as same, ok, rejects } from "node:assert";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { checkDatabase, ConflictError, openDatabase, recoverDatabase, restoreDatabase } from "millrace";
import type {
  CheckOptions,
  DamagedPartition,
  Database,
  DatabaseBackupOptions,
  DatabaseProblem,
  RecoverOptions,
  RestoredDatabase,
  RestoreOptions,
  TopicEntry,
} from "millrace";

const root = process.argv[2]!;
const dir = join(root, "data");
const backups = join(root, "backups");

async function useEntries(database: Database): Promise<void> {
  const users = await database.topic<number | null>("users");
  await users.append(["b", "a", "gone", "b"].map((key, value) => ({ key, value })));
  await users.append({ key: "gone", value: null });
  const entries: TopicEntry<number | null>[] = await Array.fromAsync(users.entries());
  const pairs = entries.map(({ key, value }): [string, number] => [key, value]);
  same(pairs, [
    ["a", 1],
    ["b", 3],
  ]);
  same(await Array.fromAsync(users.entries({ reverse: true, limit: 1 }), ({ offset }) => offset), [3]);
}

async function useChecks(database: Database): Promise<void> {
  const users = await database.topic<number>("users");
  const events = await database.topic<string>("events");
  const write = (key: string, options: CheckOptions, value: string) =>
    database.atomic().check(users, key, options).append(events, { value }).commit();
  await write("b", { ifLastOffset: 3, partition: 0 }, "first");
  await write("gone", { ifLastOffset: null }, "second");
  await rejects(write("b", { ifLastOffset: 0 }, "never"), ConflictError);
  same(await Array.fromAsync(events.read(), ({ value }) => value), ["first", "second"]);
}

async function notesIn(folder: string): Promise<string[]> {
  await using database = await openDatabase(folder);
  return await Array.fromAsync((await database.topic<string>("notes")).read(), ({ value }) => value);
}

async function useRestore(): Promise<void> {
  const steps: string[] = [];
  const options: RestoreOptions = {
    backup: 1,
    force: false,
    onProgress: ({ step, done, total }) => void steps.push(`${step} ${done}/${total}`),
  };
  const restored: RestoredDatabase = await restoreDatabase(backups, join(root, "first"), options);
  same([restored.backup, restored.warnings, typeof restored.timestamp], [1, [], "number"]);
  ok(steps.length > 0);
  same(await notesIn(join(root, "first")), ["one"]);
  await restoreDatabase(backups, join(root, "timed"), { toTime: new Date(restored.timestamp) });
  same(await notesIn(join(root, "timed")), ["one"]);
  same((await restoreDatabase(backups, join(root, "newest"))).backup, 2);
  same(await notesIn(join(root, "newest")), ["one", "damaged", "three"]);

  await using earlier = await openDatabase(join(root, "first"));
  ok((await earlier.backup(backups, { keep: 1 })).warnings.length > 0);
  const takingOver: DatabaseBackupOptions = { keep: 1, takeOver: true };
  await earlier.backup(backups, takingOver);
  await rejects(restoreDatabase(backups, join(root, "deleted"), { backup: 2 }));
}

async function useRecovery(): Promise<void> {
  same([await checkDatabase(dir, { onProgress: () => {} }), await recoverDatabase(dir)], [[], []]);
  const segment = join(dir, "notes-0", "00000000000000000000.log");
  const bytes = readFileSync(segment);
  const at = bytes.indexOf("damaged");
  writeFileSync(segment, bytes.fill(0, at, at + 1));

  const problems: DatabaseProblem[] = await checkDatabase(dir);
  const { message, path, position } = problems.find(({ severity }) => severity === "error")!;
  ok(message !== "" && path.includes("notes-0") && position!.start <= at && at < position!.end);
  const options: RecoverOptions = { acceptLoss: true, onProgress: () => {} };
  const damaged: DamagedPartition[] = await recoverDatabase(dir, options);
  same(
    damaged.map((one) => [one.topic, one.partition, typeof one.path, typeof one.reason]),
    [["notes", 0, "string", "string"]],
  );
  const { lost, abortedTransactions, undecidedTransactions, endOffset, isEndUnknown, keptIn } = damaged[0]!.salvaged!;
  same(
    lost.map(({ firstOffset, lastOffset }) => [firstOffset, lastOffset]),
    [[1, 1]],
  );
  same([abortedTransactions, undecidedTransactions, endOffset, isEndUnknown], [[], [], 3, false]);
  same(typeof keptIn, "string");
  same(await notesIn(dir), ["one", "three"]);
}

{
  await using database = await openDatabase(dir);
  await useEntries(database);
  await useChecks(database);
  const notes = await database.topic<string>("notes");
  await notes.append({ value: "one" });
  same((await database.backup(backups)).warnings, []);
  // A restore to the time of the first backup must be able to tell the later records from it.
  for (const ended = Date.now(); Date.now() <= ended + 1;) await new Promise((resolve) => setTimeout(resolve, 1));
  for (const value of ["damaged", "three"]) await notes.append({ value });
  await database.backup(backups);
}
await useRestore();
await useRecovery();
console.log("all as it was");
