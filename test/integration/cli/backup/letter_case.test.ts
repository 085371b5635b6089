/** Backups and restores of topics whose names differ only by case. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { existsSync, readdirSync, renameSync, rmSync } from "node:fs";
import { withBackups } from "../../../../engine/cli/backup/backup_tools.ts";
import { systemDisk } from "../../../../engine/io/system/disk_system.ts";
import { LiveNode } from "../../../../engine/tools/backup/live_node.ts";
import { restore } from "../../../../engine/tools/backup/restore.ts";
import { planRestore } from "../../../../engine/tools/backup/restore_plan.ts";
import { takeBackup } from "../../../../engine/tools/backup/take_backup.ts";
import { SILENT, newPaths, restored, startNode } from "../../../support/backup/world.ts";
import { ignoringCase } from "../../../support/simulated/disk_ignoring_case.ts";

setDefaultTimeout(120_000);
const path = newPaths();
const BOTH = ["Orders", "orders"];
const VALUES = [["of Orders"], ["of orders"]];

/** Writes a record to each topic. With two directories, each gets one of them. */
async function written(dirs: string[], names = BOTH): Promise<string[]> {
  await using node = await startNode(dirs);
  for (const name of names) {
    await node.create({ [name]: 1 });
    await node.append(name, [`of ${name}`]);
  }
  return dirs;
}

/** Reads the data directories as a file system that ignores case would. */
async function backUp(dirs: readonly string[]): Promise<string> {
  const backups = path();
  const node = new LiveNode(ignoringCase(systemDisk({ readOnly: true })), dirs);
  await withBackups(backups, "write", SILENT, (tools) => takeBackup(tools, node, { isFull: false, keep: Infinity }));
  return backups;
}

function restoreIgnoringCase(backups: string, dirs: readonly string[]): Promise<void> {
  const places = dirs.map((dir) => ({ dir, disk: ignoringCase(systemDisk({ readOnly: false })) }));
  const point = { backup: null, timeMs: null, offsets: new Map<string, number>(), isStandalone: false };
  return withBackups(backups, "read", SILENT, async (tools) => restore(tools, await planRestore(tools, point), places));
}

test("topics in two directories are both backed up, and restored only where they stay apart", async () => {
  const dirs = await written([path(), path()]);
  expect([existsSync(`${dirs[0]}/Orders-0`), existsSync(`${dirs[1]}/orders-0`)]).toEqual([true, true]);
  const backups = await backUp(dirs);
  await using together = await restored(backups, path());
  expect(BOTH.map(together.values)).toEqual(VALUES);
  const one = path();
  const two = [path(), path()];
  await expect(restoreIgnoringCase(backups, [one])).rejects.toThrow("Orders-0 and orders-0 would share a directory");
  expect(readdirSync(one).sort()).toEqual([".lock", "millrace.restoring"]);
  await restoreIgnoringCase(backups, two);
  await using apart = await startNode(two);
  expect(BOTH.map(apart.values)).toEqual(VALUES);
});

test("a backup refuses a directory that a copy has merged", async () => {
  const [dir] = await written([path()]);
  rmSync(`${dir}/Orders-0`, { recursive: true });
  renameSync(`${dir}/orders-0`, `${dir}/Orders-0`);
  await expect(backUp([dir!])).rejects.toThrow("Orders-0 has the records of topic orders");
});

test("a restore does not put a topic into the directory of the metadata log", async () => {
  const backups = path();
  const [dir] = await written([path()], ["__Cluster_Metadata"]);
  const node = new LiveNode(systemDisk({ readOnly: true }), [dir!]);
  await withBackups(backups, "write", SILENT, (tools) => takeBackup(tools, node, { isFull: false, keep: Infinity }));
  await expect(restoreIgnoringCase(backups, [path()])).rejects.toThrow("the file system ignores case");
});
