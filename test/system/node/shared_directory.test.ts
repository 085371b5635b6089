/** Several processes on one directory, through `connect`. */
import { afterAll, expect, test } from "bun:test";
import { chownSync, existsSync, renameSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { UnknownOutcomeError, connect, openDatabase } from "../../../engine/embed/index.ts";
import { expectNoLossAsOwnersChange } from "../../support/connection/changing_owners.ts";
import { newDirectory, startOwner } from "../../support/connection/places.ts";
import { Program, run } from "../../support/programs/process.ts";

const WRITER = [process.execPath, join(import.meta.dir, "../../support/connection/shared_writer.mjs")];

afterAll(() => Program.killAll());

test("no write is lost or doubled when owners are killed, close or exit, on a path too long for a socket", async () => {
  await using place = newDirectory();
  await expectNoLossAsOwnersChange(join(place.target, "long".repeat(30)), [WRITER]);
}, 180_000);

test("processes that start together on a new directory all write", async () => {
  await using place = newDirectory();
  const ended = await Promise.all(
    ["a", "b", "c", "d"].map((name) => run([...WRITER, place.target, name], { input: "\n" })),
  );
  expect(ended.map(({ code, stderr }) => [code, stderr])).toEqual(ended.map(() => [0, ""]));
  await using db = await openDatabase(place.target);
  expect(await Array.fromAsync((await db.topic("events")).keys())).toEqual(["a", "b", "c", "d"]);
}, 180_000);

test("only the directory's user can open the socket, and the owner replaces a removed one", async () => {
  await using place = newDirectory();
  await using owner = await connect(place.target);
  const socket = join(place.target, "millrace.socket");
  expect(statSync(socket).mode & 0o777).toBe(0o600);
  rmSync(socket);
  const { code, stderr } = await run([...WRITER, place.target, "late"], { input: "\n" });
  expect([code, stderr]).toEqual([0, ""]);
  expect(await owner.listTopics()).toEqual(["events", "totals"]);
}, 180_000);

test("removing the lock file and the socket makes no second owner", async () => {
  await using place = newDirectory();
  await using owner = await startOwner(place.target);
  owner.kill("SIGSTOP");
  for (const name of [".lock", "millrace.socket"]) rmSync(join(place.target, name));
  await expect(connect(place.target, { timeout: 50 })).rejects.toMatchObject({ code: "LOCKED" });
  owner.kill("SIGKILL");
}, 180_000);

test("a takeover does not create a directory that has been moved", async () => {
  await using place = newDirectory();
  await using owner = await startOwner(place.target);
  await using db = await connect(place.target, { timeout: 1_000 });
  renameSync(place.target, `${place.target}-moved`);
  owner.kill("SIGKILL");
  await owner.exited;
  await expect(db.topic("stock")).rejects.toThrow("has been moved, removed or replaced");
  expect(existsSync(place.target)).toBe(false);
}, 180_000);

test("root does not become the owner of another user's directory", async () => {
  await using place = newDirectory();
  await (await connect(place.target)).close();
  const isRoot = process.geteuid!() === 0;
  if (isRoot) chownSync(join(place.target, "meta.properties"), 1_234, 1_234);
  const outcome = await connect(place.target).then(
    (db) => db.close(),
    ({ code }) => code,
  );
  expect(outcome).toBe(isRoot ? "FOREIGN" : undefined);
}, 180_000);

test("a suspended owner makes a write's outcome unknown, and the write happens once at most", async () => {
  await using place = newDirectory();
  await using owner = await startOwner(place.target);
  await using db = await connect(place.target, { timeout: 1_000 });
  const topic = await db.topic("events");
  await topic.append({ value: "before" });
  owner.kill("SIGSTOP");
  const failures = await Promise.allSettled([topic.append({ value: "unknown" }), topic.get("key")]);
  owner.kill("SIGCONT");
  expect(failures).toMatchObject([
    { reason: expect.any(UnknownOutcomeError) },
    { reason: { code: "REQUEST_TIMED_OUT" } },
  ]);
  await topic.append({ value: "after" });
  expect((await Array.fromAsync(topic.read(), ({ value }) => value)).join()).toMatch(/^before,(unknown,)?after$/);
}, 180_000);

test("an owner that serves nobody is named", async () => {
  await using place = newDirectory();
  await using _ = await openDatabase(place.target);
  const program = `import { connect } from "millrace"; await connect(process.argv[1], { timeout: 50 })`;
  const { stderr } = await run([process.execPath, "-e", program, place.target], { cwd: import.meta.dir });
  expect(stderr).toContain("Only a process that has used `connect` serves others");
}, 180_000);
