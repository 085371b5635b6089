/**
 * Kills a database of a release that has saved key indexes and later joint commits, and packs its directory unchanged.
 *
 *   bun test/system/promises/golden_joint.ts RELEASE OUT      as for golden.ts
 */
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pack } from "./golden.ts";
import { fillLedger, readLedger, transfer, TRANSFERS } from "./joint_contents.ts";
import type { JointInventory } from "./joint_contents.ts";

type Library = typeof import("../../../engine/embed/index.ts");

async function writeUntilKilled(release: string, dir: string): Promise<void> {
  const { openDatabase } = (await import(join(release, "engine/embed/index.ts"))) as Library;
  const first = await openDatabase(dir);
  await fillLedger(first);
  await first.close();
  const segments = [...new Bun.Glob("{accounts,audit,__consumer_offsets}-*/*.log").scanSync(dir)].sort();
  const closedBytes = Object.fromEntries(segments.map((path) => [path, statSync(join(dir, path)).size]));

  const database = await openDatabase(dir);
  for (let number = 1; number < TRANSFERS; number++) await transfer(database, number);
  const beforeLast = await readLedger(database);
  await transfer(database, TRANSFERS);
  const inventory: JointInventory = { closedBytes, beforeLast, afterLast: await readLedger(database) };
  writeFileSync(`${dir}.json`, JSON.stringify(inventory));
  process.kill(process.pid, "SIGKILL");
}

function record(release: string, out: string): void {
  const root = mkdtempSync(join(tmpdir(), "millrace-golden-"));
  try {
    const dir = join(root, "joint");
    const ran = Bun.spawnSync([process.execPath, import.meta.path, release, out, dir]);
    if (ran.signalCode !== "SIGKILL") throw new Error(ran.stderr.toString());
    pack(out, "joint", dir, JSON.parse(readFileSync(`${dir}.json`, "utf8")) as JointInventory);
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

const [release, out, childDir] = process.argv.slice(2).map((path) => resolve(path));
if (release === undefined || out === undefined) throw new Error("give two folders: the release and the output");
if (childDir === undefined) record(release, out);
else await writeUntilKilled(release, childDir);
