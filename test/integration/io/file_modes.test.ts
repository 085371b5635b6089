/** Only the owner can access what Millrace creates, whatever the umask. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { formatCommand } from "../../../engine/cli/data/format.ts";
import { openDatabase, restoreDatabase } from "../../../engine/embed/index.ts";
import { FolderStore } from "../../../engine/io/objects/folder_store.ts";
import { SystemRandom } from "../../../engine/io/random.ts";
import { systemDisk } from "../../../engine/io/system/disk_system.ts";
import { parseCommand } from "../../../engine/tools/shell/command.ts";
import { SILENT, newPaths } from "../../support/backup/world.ts";

const path = newPaths();
let umask: number;

beforeAll(() => void (umask = process.umask(0)));
afterAll(() => void process.umask(umask));

/** A directory that is already there and open to everybody, as a mount point can be. */
function mountPoint(): string {
  const dir = path();
  mkdirSync(dir);
  return dir;
}

function expectPrivateBelow(dir: string): void {
  const names = readdirSync(dir, { recursive: true, encoding: "utf8" });
  expect(names).not.toEqual([]);
  const modeOf = (name: string): number => statSync(join(dir, name), { throwIfNoEntry: false })?.mode ?? 0;
  expect(names.filter((name) => (modeOf(name) & 0o077) !== 0)).toEqual([]);
}

test.each([false, true])("a disk's files and directories (on I/O threads: %p)", async (hasThreads) => {
  const dir = mountPoint();
  const disk = systemDisk({ readOnly: false });
  if (hasThreads) disk.useThreads(() => 1);
  await disk.makeDirectorySoon(`${dir}/folder`);
  await disk.replaceFileLater(`${dir}/replaced`, new Uint8Array(1));
  const file = disk.file(`${dir}/segment`);
  file.create();
  file.close();
  disk.lock(`${dir}/.lock`)!.release();
  disk.leaveThreads();
  expectPrivateBelow(dir);
});

test("a database, its backup and its restored copy, in directories that keep their mode", async () => {
  const dir = mountPoint();
  const backups = mountPoint();
  const copy = mountPoint();
  {
    await using db = await openDatabase(dir);
    await (await db.topic("t")).append({ value: "secret" });
    await db.backup(backups);
    expectPrivateBelow(dir);
  }
  await restoreDatabase(backups, copy);
  for (const each of [dir, backups, copy]) {
    expectPrivateBelow(each);
    expect(statSync(each).mode & 0o777).toBe(0o777);
  }
});

test("a formatted directory", async () => {
  const dir = mountPoint();
  const file = path();
  writeFileSync(file, `node.id=1\nlog.dirs=${dir}/parent/data\nlisteners=PLAINTEXT://127.0.0.1:0\n`);
  const { flags, positionals } = parseCommand(formatCommand, ["--cluster-id", "c", "--config", file]);
  expect(await formatCommand.run(flags, positionals, SILENT)).toBe(0);
  expectPrivateBelow(dir);
});

test("a local tiered store", async () => {
  const dir = mountPoint();
  const source = { sizeBytes: 1, read: () => Promise.resolve(new Uint8Array(1)) };
  await new FolderStore(`${dir}/store`, new SystemRandom()).put("topic/0/segment.log", source);
  expectPrivateBelow(dir);
});
