import { afterAll, expect, test } from "bun:test";
import {
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { checkDatabase, openDatabase, recoverDatabase, restoreDatabase } from "../../../../engine/embed/index.ts";
import { systemMachine } from "../../../../engine/embed/machine.ts";
import { systemDisk } from "../../../../engine/io/system/disk_system.ts";
import { checkDirectory } from "../../../../engine/tools/inspect/check.ts";
import { FolderPlace } from "../../../../engine/tools/backup/folder_place.ts";
import { Repository } from "../../../../engine/tools/backup/repository.ts";
import { damagedChunks } from "../../../../engine/tools/backup/verify.ts";
import { nextOffsetOf } from "../../../../engine/core/model/record_batch.ts";
import { until } from "../../../support/programs/until.ts";
import { codeOf, copyOf, newFolder, open, removeFolders, valuesOf } from "./helpers.ts";

afterAll(removeFolders);

const VALUES = ["first", "second", "third"];

async function filled(): Promise<string> {
  const dir = newFolder();
  await using db = await open(dir);
  for (const value of VALUES) await (await db.topic("t")).append({ value });
  return dir;
}

async function valuesIn(dir: string): Promise<unknown[]> {
  await using db = await open(dir);
  return await valuesOf((await db.topic("t")).read());
}

test.each([
  ["a cut segment", (path: string) => writeFileSync(path, readFileSync(path).subarray(0, -9)), ["first", "second"]],
  ["a removed partition", (path: string) => rmSync(join(path, ".."), { recursive: true }), []],
])("the remedy that DAMAGED names works for %s", async (_, damage, kept) => {
  const dir = await filled();
  expect(await checkDatabase(dir)).toEqual([]);
  damage(join(dir, "t-0/00000000000000000000.log"));
  await expect(valuesIn(dir)).rejects.toMatchObject({
    code: "DAMAGED",
    message: expect.stringContaining("recoverDatabase(dir, { acceptLoss: true })"),
  });
  expect(await checkDatabase(dir)).toContainEqual(expect.objectContaining({ severity: "error" }));
  expect(await recoverDatabase(dir)).toMatchObject([{ topic: "t", partition: 0, salvaged: null }]);
  expect(await recoverDatabase(dir, { acceptLoss: true })).toMatchObject([{ topic: "t", salvaged: {} }]);
  expect(await valuesIn(dir)).toEqual(kept);
});

test("recovery refuses an open database, and replays the journal of a killed one", async () => {
  const dir = newFolder();
  await using db = await openDatabase(dir);
  const one = await db.topic("t");
  const other = await db.topic("other");
  await expect(recoverDatabase(dir)).rejects.toThrow("close the database first");
  await db.atomic().append(one, { value: 1 }).append(other, { value: 2 }).commit();
  expect(await codeOf(recoverDatabase(dir, { acceptLoss: true }))).toBe("LOCKED");
  const killed = copyOf(dir);
  expect([await recoverDatabase(killed), await valuesIn(killed)]).toEqual([[], [1]]);
});

test("a restore takes the newest backup, a given one, or a time, and overwrites nothing", async () => {
  const dir = await filled();
  const backups = newFolder();
  const absent = join(newFolder(), "absent");
  await using db = await open(dir);
  await db.backup(backups);
  const toTime = new Date();
  await until("a later time", () => Date.now() > toTime.getTime());
  await (await db.topic("t")).append({ value: "late" });
  await db.backup(backups);
  const restored = async (options: object) => {
    const target = newFolder();
    return [(await restoreDatabase(backups, target, options)).backup, await valuesIn(target)];
  };
  expect(await restored({})).toEqual([2, [...VALUES, "late"]]);
  expect(await restored({ backup: 1 })).toEqual([1, VALUES]);
  expect(await restored({ toTime })).toEqual([2, VALUES]);
  const mistakes = [
    () => restoreDatabase(backups, dir),
    () => restoreDatabase(newFolder(), absent),
    () => restoreDatabase(backups, join(backups, "inside")),
    () => restoreDatabase(backups, absent, { backup: 3 }),
    () => restoreDatabase(backups, absent, { toTime: Date.now() + 9_999 }),
    () => checkDatabase(absent),
    () => recoverDatabase(absent),
  ];
  for (const mistake of mistakes) expect(await codeOf(mistake())).toBe("USAGE");
  await expect(restoreDatabase(backups, absent, { toTime: Date.now() + 9_999 })).rejects.toThrow(/^toTime: backup 2 /);
  expect(existsSync(absent)).toBe(false);
});

test("a check passes over a partition that its owner deletes meanwhile", async () => {
  const dir = await filled();
  {
    await using db = await open(dir);
    await (await db.topic("u")).append({ value: 1 });
  }
  const later = copyOf(dir);
  {
    await using db = await open(later);
    await db.deleteTopic("u");
  }
  const onProgress = () => {
    rmSync(join(dir, "u-0"), { recursive: true, force: true });
    for (const name of ["recovery-point", "replication"]) {
      writeFileSync(join(dir, `${name}-offset-checkpoint`), readFileSync(join(later, `${name}-offset-checkpoint`)));
    }
  };
  expect((await checkDatabase(dir, { onProgress })).filter(({ severity }) => severity === "error")).toEqual([]);
});

test("a check reads a partition again if its owner trims a segment meanwhile", async () => {
  const dir = newFolder();
  {
    await using db = await open(dir);
    for (let count = 0; count < 4; count++) await (await db.topic("t")).append({ value: "x".repeat(600_000) });
  }
  const segment = join(dir, "t-0/00000000000000000000.log");
  const { size } = statSync(segment);
  truncateSync(segment, size + (1 << 20));
  const disk = systemDisk({ readOnly: true });
  const fileAt = disk.file.bind(disk);
  disk.file = (path) => {
    const file = fileAt(path);
    const read = file.read.bind(file);
    if (path === segment) file.read = (...given) => (truncateSync(segment, size), read(...given));
    return file;
  };
  expect(checkDirectory(disk, dir, { codecs: systemMachine(undefined).codecs })).toEqual([]);
  expect(statSync(segment).size).toBe(size);
});

test("the remedy depends on an error's type, and not on a path in its message", async () => {
  const dir = join(newFolder(), "accept-loss");
  mkdirSync(dir, { recursive: true });
  await expect(openDatabase(dir, { readOnly: true })).rejects.toMatchObject({ code: "FOREIGN" });
});

/** Twenty batches, of which the first ten are in a sealed segment. */
async function twoSegments(): Promise<{ dir: string; sealed: string; batchBytes: number }> {
  const dir = newFolder();
  {
    await using db = await open(dir);
    const topic = await db.topic("t", { config: { "segment.bytes": 1 << 20 } });
    for (let count = 0; count < 20; count++) await topic.append({ value: "x".repeat(100_000) });
  }
  const sealed = join(dir, "t-0/00000000000000000000.log");
  expect(readdirSync(join(dir, "t-0"))).toContain("00000000000000000010.log");
  return { dir, sealed, batchBytes: statSync(sealed).size / 10 };
}

const WRONG_OFFSETS: [string, number, number, number][] = [
  ["raised far", 4, 4, 0x80],
  ["raised by one", 4, 7, 1],
  ["lowered", 5, 7, 1],
  ["raised at the end of a segment", 9, 7, 4],
];

test.each(WRONG_OFFSETS)("an older release's backup with an offset %s is refused", async (_, batch, byte, bit) => {
  const { batchBytes, dir, sealed } = await twoSegments();
  const backups = newFolder();
  {
    await using db = await open(dir);
    await db.backup(backups);
  }
  const bytes = readFileSync(sealed);
  bytes[batch * batchBytes + byte]! ^= bit;
  const place = new FolderPlace(systemDisk({ readOnly: false }), backups);
  const repository = new Repository(place);
  const manifest = await repository.manifest(1);
  // With one batch in each chunk, no chunk is out of order by itself.
  const chunks = await Array.fromAsync({ length: 10 }, async (_none, at) => ({
    ...(await repository.put(bytes.subarray(at * batchBytes, (at + 1) * batchBytes))),
    endOffset: nextOffsetOf(bytes, at * batchBytes),
  }));
  Object.assign(manifest.logs.find(({ topic }) => topic === "t")!.segments[0]!, { chunks });
  await repository.commit(manifest);
  const damaged = await damagedChunks({ repository, onProgress() {} } as never);
  place.close();
  expect([...damaged.values()]).toContainEqual(expect.stringContaining("its source was corrupt"));
  await expect(restoreDatabase(backups, newFolder())).rejects.toThrow("its source was corrupt");
});

test("a backup that loses every race with the owner does not advise to accept a loss", async () => {
  const dir = await filled();
  const backups = newFolder();
  await using db = await open(dir);
  // A link without a target is listed and cannot be opened, like a segment that retention has just deleted.
  const link = join(dir, "t-0/00000000000000000009.log");
  symlinkSync(join(dir, "absent"), link);
  const error = await db.backup(backups).catch((reason) => reason);
  rmSync(link);
  expect(error.message).toEndWith("No backup was made: try again");
});

test.each(WRONG_OFFSETS)(
  "a backup refuses a base offset that is %s, and the remedy works",
  async (_, batch, byte, bit) => {
    const { batchBytes, dir, sealed } = await twoSegments();
    const bytes = readFileSync(sealed);
    bytes[batch * batchBytes + byte]! ^= bit;
    writeFileSync(sealed, bytes);
    const backups = newFolder();
    const backUp = async () => {
      await using db = await open(dir);
      return await db.backup(backups);
    };
    await expect(backUp()).rejects.toMatchObject({ code: "DAMAGED", message: expect.stringContaining("acceptLoss") });
    await recoverDatabase(dir, { acceptLoss: true });
    await backUp();
    const restored = newFolder();
    await restoreDatabase(backups, restored);
    expect((await valuesIn(restored)).length).toBe((await valuesIn(dir)).length);
    expect((await valuesIn(restored)).length).toBeGreaterThanOrEqual(19);
  },
);

test("a backup names the older ones that have lost data, and takeOver lets them go", async () => {
  const dir = await filled();
  const backups = newFolder();
  const backUp = async (options: object) => {
    await using db = await open(dir);
    return (await db.backup(backups, options)).warnings;
  };
  expect(await backUp({ keep: 1 })).toEqual([]);
  rmSync(join(dir, "t-0"), { recursive: true });
  await expect(backUp({ keep: 1 })).rejects.toThrow("No backup was made");
  await recoverDatabase(dir, { acceptLoss: true });
  const lacks = (id: number): string => `backup ${id} lacks offsets 0 to 2 of t-0, whose loss was accepted`;
  expect(await backUp({ keep: 1 })).toEqual([lacks(2), "backup 1 has data that backup 2 lacks"]);
  expect(await backUp({ keep: 1, takeOver: true })).toEqual([lacks(3)]);
  await expect(restoreDatabase(backups, newFolder(), { backup: 1 })).rejects.toThrow(/has 3$/);
});

test("a removed metadata log is an error to a check and to a reader", async () => {
  const dir = await filled();
  rmSync(join(dir, "__cluster_metadata-0"), { recursive: true });
  const path = expect.stringContaining("__cluster_metadata-0");
  expect(await checkDatabase(dir)).toContainEqual(expect.objectContaining({ severity: "error", path }));
  expect(await codeOf(openDatabase(dir, { readOnly: true }))).toBe("DAMAGED");
});

test("an open warns if the checkpoint of the log starts was removed", async () => {
  const dir = await filled();
  rmSync(join(dir, "log-start-offset-checkpoint"));
  const warnings: string[] = [];
  const logger = { debug() {}, info() {}, error() {}, warn: (message: string) => void warnings.push(message) };
  for (let count = 0; count < 2; count++) await (await open(dir, { logger })).close();
  expect(warnings).toEqual([expect.stringContaining("checkpoint file is missing")]);
});

test("deleteBefore replaces a checkpoint that somebody has changed, and does not mix the two", async () => {
  const dir = await filled();
  await using db = await open(dir);
  const topic = await db.topic("t");
  const path = join(dir, "log-start-offset-checkpoint");
  await topic.deleteBefore(1);
  writeFileSync(path, "0\n2\nanother-topic 0 7\nt 0 1\n");
  await topic.deleteBefore(2);
  expect(readFileSync(path, "utf8")).toMatch(/^0\n2\nt 0 2\n#crc \d+ 0\n$/);
});
