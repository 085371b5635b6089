/** Tests the files of a backup directory, and how backups handle corruption, full disks and kills. */
import { expect, setDefaultTimeout, test } from "bun:test";
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { FolderPlace } from "../../../../engine/tools/backup/folder_place.ts";
import { LiveNode } from "../../../../engine/tools/backup/live_node.ts";
import { Repository } from "../../../../engine/tools/backup/repository.ts";
import { restore } from "../../../../engine/tools/backup/restore.ts";
import { planRestore } from "../../../../engine/tools/backup/restore_plan.ts";
import { SegmentCopier } from "../../../../engine/tools/backup/segment_copier.ts";
import { takeBackup } from "../../../../engine/tools/backup/take_backup.ts";
import { withBackups } from "../../../../engine/cli/backup/backup_tools.ts";
import { deleteTopics } from "../../../../engine/cluster/store/metadata_changes.ts";
import type { Disk } from "../../../../engine/io/disk.ts";
import { WriteFault } from "../../../../engine/io/disk.ts";
import { scratchDisk } from "../../../../engine/io/system/disk_scratch.ts";
import { systemDisk } from "../../../../engine/io/system/disk_system.ts";
import type { LeaderEpoch, Offset } from "../../../../engine/core/model/offsets.ts";
import { stampBatch } from "../../../../engine/core/model/record_batch.ts";
import { batchOf } from "../../../support/broker/harness.ts";
import { until } from "../../../support/programs/until.ts";
import { unpackGolden } from "../../../support/golden.ts";
import { SILENT, command, newPaths, refusal, restored, startNode } from "../../../support/backup/world.ts";

setDefaultTimeout(120_000);
const path = newPaths();
const SEGMENT = "t-0/00000000000000000000.log";
const below = (dir: string) => readdirSync(dir, { recursive: true, encoding: "utf8" }).map((name) => join(dir, name));
const chunksIn = (backups: string) =>
  below(backups)
    .filter((name) => /[0-9a-f]{64}$/.test(name))
    .sort();

function flip(file: string, at: number): void {
  const bytes = readFileSync(file);
  bytes[at]! ^= 1;
  writeFileSync(file, bytes);
}

test("only what is new is copied, old backups go, and all is private", async () => {
  const backups = path();
  const dir = path();
  await using node = await startNode(path(), { t: { config: { "max.message.bytes": 9_000_000 } } });
  const large = "x".repeat(5_000_000);
  await node.append("t", [large]);
  await until("the last file of a start", () => existsSync(`${node.dir}/__cluster_metadata-0/quorum-state`));
  await command("backup", node.dir, backups);
  await node.append("t", ["small"]);
  expect(JSON.parse(await command("backup", node.dir, backups, "--keep", 1, "--json"))).toMatchObject({
    backup: 2,
    addedBytes: batchOf(["small"]).length,
    removed: [1],
  });
  await command("restore", backups, dir);
  expect(
    [backups, dir, ...below(backups), ...below(dir)].filter((name) => (statSync(name).mode & 0o077) !== 0),
  ).toEqual([]);
  await using copy = await startNode(dir);
  expect(copy.values("t")).toEqual([large, "small"]);
  await deleteTopics(copy.store, [{ name: null, topicId: copy.store.image.topic("t")!.id }]);
  await command("backup", dir, backups, "--keep", 1);
  expect(chunksIn(backups).filter((name) => statSync(name).size > large.length)).toEqual([]);
});

test("damage in a backup is found, stops a restore, and is mended by --full", async () => {
  const backups = path();
  const dir = path();
  await using node = await startNode(path(), { t: 1 });
  await node.append("t", ["precious"]);
  await command("backup", node.dir, backups);
  const chunk = chunksIn(backups).find((name) => readFileSync(name).includes("precious"))!;
  for (const damage of [() => flip(chunk, 3), () => rmSync(chunk)]) {
    damage();
    expect(await refusal(command("backup", "--verify", backups))).toContain(chunk);
    expect(await refusal(command("restore", backups, dir))).toContain(chunk);
    expect(await refusal(startNode(dir))).toContain("only partly restored");
    await command("backup", node.dir, backups, "--full");
    await command("backup", "--verify", backups);
  }
  flip(`${backups}/manifests/3.manifest`, 100);
  expect(await refusal(command("backup", "--list", backups))).toMatch(/^3 .* damaged$/m);
  expect(await refusal(command("restore", backups, dir))).toContain("3.manifest does not match");
  await command("backup", node.dir, backups);
  await using copy = await restored(backups, dir);
  expect(copy.values("t")).toEqual(["precious"]);
});

test("a source that is damaged, or has records only in its journal, gives no backup", async () => {
  const flipped = path();
  const cut = path();
  const unpowered = path();
  {
    await using node = await startNode(flipped, { t: 1, u: 1, v: 1, w: 1 });
    const isInJournal = () =>
      below(flipped).some((name) => /journal\/\d$/.test(name) && readFileSync(name).includes(SEGMENT));
    while (!isInJournal()) {
      for (let round = 0; round < 30; round++)
        await Promise.all(["t", "u", "v", "w"].map((topic) => node.append(topic, ["x"])));
    }
    cpSync(flipped, unpowered, { recursive: true });
  }
  cpSync(flipped, cut, { recursive: true });
  flip(join(flipped, SEGMENT), 65);
  for (const dir of [cut, unpowered]) truncateSync(join(dir, SEGMENT), 100);
  const told = await Promise.all([flipped, cut, unpowered].map((dir) => refusal(command("backup", dir, path()))));
  expect(told.join("\n")).toMatch(
    /damaged at offsets 0 to 0 \(byte 0.*\n.*damaged at offsets 1 to .*\n.*only in its journal/,
  );
});

test("segments that are torn, cut, swapped or deleted while they are read", async () => {
  const dir = path();
  mkdirSync(dir);
  const disk = systemDisk({ readOnly: false });
  const repository = new Repository(new FolderPlace(disk, path()));
  await (await repository.lock()).release();
  const batches = (epoch: number, ...offsets: number[]) =>
    Buffer.concat(
      offsets.map((offset) => {
        const bytes = batchOf([{ value: Buffer.from("x"), timestamp: 1 }]);
        stampBatch(bytes, 0, offset as Offset, epoch as LeaderEpoch);
        return bytes;
      }),
    );
  const file = (base: number) => `${dir}/${String(base).padStart(20, "0")}.log`;
  let meanwhile: (() => void) | null = null;
  const copier = new SegmentCopier(disk, repository, () => {
    meanwhile?.();
    meanwhile = null;
  });
  const copy = async () =>
    Buffer.concat(
      await Array.fromAsync(repository.readEach((await copier.copy("log", dir)).flatMap(({ chunks }) => chunks))),
    );
  writeFileSync(file(0), batches(0, 0, 1, 2).subarray(0, -3));
  appendFileSync(file(0), Buffer.alloc(500));
  expect(await copy()).toEqual(batches(0, 0, 1));
  meanwhile = () => writeFileSync(file(0), batches(1, 0, 1, 2));
  expect(await refusal(copy())).toContain("keeps being truncated");
  expect(await copy()).toEqual(batches(1, 0, 1, 2));
  for (const base of [3, 4, 5]) writeFileSync(file(base), batches(1, base));
  writeFileSync(`${file(0)}.swap`, batches(1, 1, 3));
  meanwhile = () => rmSync(file(4));
  expect(await copy()).toEqual(batches(1, 1, 3, 4, 5));
  meanwhile = () => rmSync(file(5));
  expect(await refusal(copy())).toContain("change faster");
});

/** The disk is full from write `count` on, which is torn in half. `then` sees the state that a kill would leave. */
function fullDisk(count: number, then: () => void): Disk {
  const disk = scratchDisk(() => Promise.resolve());
  const fileAt = disk.file.bind(disk);
  let left = count;
  disk.file = (name) => {
    const file = fileAt(name);
    const write = file.write.bind(file);
    file.write = (pieces, position) => {
      if (left-- > 0) return write(pieces, position);
      write([pieces[0]!.subarray(0, pieces[0]!.length >> 1)], position);
      if (left === -1) then();
      throw new WriteFault(name, "ENOSPC", 0);
    };
    return file;
  };
  return disk;
}

test("a full disk or a kill at any write costs no backup, and the same command then succeeds", async () => {
  const backups = path();
  await using node = await startNode(path(), { t: 1 });
  await node.append("t", ["one"]);
  await command("backup", node.dir, backups);
  await node.create({ u: 1 });
  for (const topic of ["t", "u"]) await node.append(topic, ["two"]);
  const before = chunksIn(backups);
  await withBackups(backups, "write", SILENT, async (tools) => {
    let count = 0;
    for (; (await tools.repository.ids()).length === 1; count++) {
      const killed = path();
      const repository = new Repository(
        new FolderPlace(
          fullDisk(count, () => cpSync(backups, killed, { recursive: true })),
          backups,
        ),
      );
      const source = new LiveNode(systemDisk({ readOnly: true }), [node.dir]);
      if ((await refusal(takeBackup({ ...tools, repository }, source, { isFull: false, keep: 1 }))) === "no refusal")
        break;
      expect(chunksIn(backups)).toEqual(before);
      await command("backup", node.dir, killed);
      expect(await command("backup", "--verify", killed)).toMatch(/^1 .* sound\n2 .* sound$/m);
    }
    expect(count).toBeGreaterThan(2);
    const plan = await planRestore(tools, { backup: null, timeMs: null, offsets: new Map(), isStandalone: false });
    for (count = 0; ; count++) {
      const dir = path();
      const killed = path();
      const disk = fullDisk(count, () => cpSync(dir, killed, { recursive: true }));
      if ((await refusal(restore(tools, plan, [{ dir, disk }]))) === "no refusal") break;
      for (const left of [dir, killed]) expect(await refusal(startNode(left))).toContain("only partly restored");
      await using copy = await restored(backups, killed);
      expect(copy.values("t")).toEqual(["one", "two"]);
    }
    expect(count).toBeGreaterThan(5);
  });
});

test("several directories come back as several, and wrong places are refused", async () => {
  const backups = path();
  const config = path();
  const dirs = [path(), path()];
  const copies = [path(), path()];
  await using node = await startNode(dirs, { t: 1, u: 1 });
  for (const topic of ["t", "u"]) await node.append(topic, [topic]);
  expect(await refusal(command("backup", dirs[0]!, backups))).toContain("name all of log.dirs");
  expect(await refusal(command("backup", ...dirs))).toContain("name an empty folder");
  expect(await refusal(command("backup", ...dirs, `${dirs[1]}/inner`))).toContain("separate directories");
  expect(await refusal(command("restore", dirs[0]!, path()))).toContain("has no backups");
  writeFileSync(config, `log.dirs=${dirs[1]}\nmetadata.log.dir=${dirs[0]}\n`);
  await command("backup", "--config", config, backups);
  expect(await refusal(command("restore", backups, ...dirs))).toContain("overwrites nothing");
  expect(await refusal(command("restore", backups, `${config}/x`))).toContain("is not a directory");
  await using outsider = await startNode(path());
  expect(await refusal(command("backup", outsider.dir, backups))).toContain("its own folder");
  await command("restore", backups, ...copies);
  await using copy = await startNode(copies);
  expect(["t", "u"].map(copy.values)).toEqual([["t"], ["u"]]);
  expect(copies.map((dir) => readdirSync(dir).filter((name) => /^[tu]-0$/.test(name)).length)).toEqual([1, 1]);
});

test.each(["killed", "trimmed", "transactions", "upgraded"] as const)(
  "Apache Kafka's directory %s keeps its bytes",
  async (name) => {
    const golden = unpackGolden(name);
    const backups = path();
    try {
      await command("backup", golden.dir, backups);
      await using copy = await restored(backups, path());
      const logs = below(golden.dir).filter((file) => /-\d+\/\d+\.log$/.test(file) && !file.includes("__cluster"));
      expect(logs.length).toBeGreaterThan(0);
      for (const file of logs) {
        const bytes = readFileSync(file);
        expect(readFileSync(file.replace(golden.dir, copy.dir)).subarray(0, bytes.length).equals(bytes), file).toBe(
          true,
        );
      }
    } finally {
      golden.remove();
    }
  },
);
