/** `--keep` deletes only backups whose data the node has had. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { deleteTopics } from "../../../../engine/cluster/store/metadata_changes.ts";
import { openDatabase, recoverDatabase } from "../../../../engine/embed/index.ts";
import { formatManifest, parseManifest } from "../../../../engine/tools/backup/manifest.ts";
import { command, newPaths, refusal, restored, startNode } from "../../../support/backup/world.ts";

setDefaultTimeout(120_000);
const path = newPaths();
const idsIn = async (backups: string) =>
  (await command("backup", "--list", "--json", backups)).match(/(?<="backup":)\d+/g)!.map(Number);

/** A stopped node with two records, a copy of it from before the second, and two backups. */
async function backedUp() {
  const dir = path();
  const old = path();
  const backups = path();
  for (const value of ["one", "two"]) {
    {
      await using node = await startNode(dir, value === "one" ? { t: 1 } : {});
      await node.append("t", [value]);
    }
    if (value === "one") cpSync(dir, old, { recursive: true });
    await command("backup", dir, backups);
  }
  return { backups, dir, old };
}

function asOfEarlierRelease(backups: string): void {
  for (const id of [1, 2]) {
    const file = join(backups, "manifests", `${id}.manifest`);
    const manifest = parseManifest(file, readFileSync(file));
    const { files, segments } = manifest.metadata;
    writeFileSync(file, formatManifest({ ...manifest, metadata: { files, segments } }));
  }
}

test.each(["this release", "an earlier release"])(
  "an empty node with the same IDs is refused by backups of %s",
  async (of) => {
    const { backups, dir } = await backedUp();
    if (of !== "this release") asOfEarlierRelease(backups);
    const empty = path();
    mkdirSync(empty);
    cpSync(join(dir, "meta.properties"), join(empty, "meta.properties"));
    await using node = await startNode(empty);
    const text = await refusal(command("backup", node.dir, backups, "--keep", 1));
    expect(text).toMatch(/another cluster with this node's IDs.*`millrace restore`.*its own folder/);
    expect(await command("backup", node.dir, path(), "--keep", 1)).toContain("backup 1 of");
    await using again = await restored(backups, path());
    expect(again.values("t")).toEqual(["one", "two"]);
  },
);

test("the node itself rotates its backups, also those of an earlier release and with a deleted topic", async () => {
  const { backups, dir } = await backedUp();
  asOfEarlierRelease(backups);
  await using node = await startNode(dir);
  await command("backup", dir, backups);
  await deleteTopics(node.store, [{ name: null, topicId: node.store.image.topic("t")!.id }]);
  expect(await command("backup", dir, backups, "--keep", 1)).toMatch(/removed backup 1, 2, 3\n$/);
});

test("an old copy spares the backups that have more, also when it has written as much since", async () => {
  const { backups, old } = await backedUp();
  await using node = await startNode(old);
  await node.append("t", ["other", "records"]);
  await node.create({ more: 1, topics: 1 });
  for (let count = 0; count < 2; count++) {
    expect(await command("backup", old, backups, "--keep", 1)).toContain("lacks data of backup 2:");
  }
  expect(await idsIn(backups)).toEqual([2, 4]);
  expect(await command("restore", backups, path())).toMatch(/lacked data of backup 2\. To restore that, use --backup/);
  await using original = await restored(backups, path(), "--backup", 2);
  expect(original.values("t")).toEqual(["one", "two"]);
});

test("a lost partition is refused, and once that is accepted, the backups that have it are spared", async () => {
  const { backups, dir } = await backedUp();
  rmSync(join(dir, "t-0"), { recursive: true });
  expect(await refusal(command("backup", dir, backups, "--keep", 1))).toMatch(/No backup was made.*t-0 had records/);
  await recoverDatabase(dir, { acceptLoss: true });
  for (const id of [3, 4]) {
    const text = await command("backup", dir, backups, "--keep", 1);
    expect(text).toContain(`backup ${id} lacks offsets 0 to 1 of t-0, whose loss was accepted`);
    expect(text).toContain("lacks data of backup 1, 2:");
  }
  expect(await idsIn(backups)).toEqual([1, 2, 4]);
  await using node = await restored(backups, path());
  expect(await command("backup", node.dir, backups, "--keep", 1)).toContain("lacks data of backup 1, 2:");
});

test("a restored node's data expires by the time of its backup", async () => {
  const { backups } = await backedUp();
  const file = join(backups, "manifests", "2.manifest");
  const timeMs = Date.now() - 30 * 86_400_000;
  writeFileSync(file, formatManifest({ ...parseManifest(file, readFileSync(file)), timeMs }));
  await using node = await restored(backups, path(), "--backup", 2);
  expect(node.store.environment.expiry.earliestMs()).toBeWithin(timeMs, timeMs + 120_000);
});

test("a backup with a corrupt manifest does not take the place of a sound one", async () => {
  const { backups, dir } = await backedUp();
  writeFileSync(join(backups, "manifests", "2.manifest"), "corrupt");
  await command("backup", dir, backups, "--keep", 2);
  expect(await command("restore", backups, path(), "--backup", 1)).toContain("from backup 1");
});

test("a restored node continues in the same target, and deletes the later backups only when told to", async () => {
  const { backups } = await backedUp();
  await using node = await restored(backups, path(), "--backup", 1);
  const [, flag] = /until you add (--\S+)/.exec(await command("backup", node.dir, backups, "--keep", 1))!;
  expect(await idsIn(backups)).toEqual([2, 3]);
  await node.append("t", ["as much", "and more"]);
  await command("backup", node.dir, backups, "--keep", 1);
  expect(await idsIn(backups)).toEqual([2, 4]);
  expect(await refusal(command("backup", node.dir, backups, flag!))).toBe("--take-over needs --keep");
  expect(await command("backup", node.dir, backups, "--keep", 1, flag!)).toMatch(/removed backup 2, 4\n$/);
});

test("an old copy of a database spares them too, and logs that", async () => {
  const { backups, old } = await backedUp();
  const warnings: unknown[] = [];
  const logger = { debug() {}, info() {}, error() {}, warn: (_: string, fields?: object) => warnings.push(fields) };
  await using db = await openDatabase(old, { logger });
  await db.backup(backups, { keep: 1 });
  expect(warnings).toContainEqual({ backups: "2" });
  expect(await idsIn(backups)).toEqual([2, 3]);
});
