/** A log that begins with links to another directory's segments. Neither side ever changes the other's files. */
import { afterAll, expect, spyOn, test } from "bun:test";
import { cpSync, mkdtempSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DiskFault, KafkaError } from "../../../../engine/core/model/errors.ts";
import { NO_OFFSET } from "../../../../engine/core/model/offsets.ts";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import { formatMetaProperties } from "../../../../engine/storage/directory/meta_properties.ts";
import { sealAndList } from "../../../../engine/storage/log/linked_files.ts";
import { META, openDirectory } from "../../../support/directory_harness.ts";
import { appended, makeBatch, nodeDisk, openLog, readValues } from "../../../support/log_harness.ts";
import type { Log } from "../../../../engine/storage/log/log.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-links-"));
afterAll(() => rmSync(root, { recursive: true }));

const VALUES = ["a", "b", "c", "d"];
const SECOND = "00000000000000000002.log";

function directory() {
  const dir = mkdtempSync(join(root, "data-"));
  writeFileSync(`${dir}/meta.properties`, formatMetaProperties(META, 0));
  const opened = openDirectory({ disk: nodeDisk(), dir });
  const add = async (log: Log, value: string) => {
    const { settled } = appended(log, makeBatch([value]));
    opened.clock.endTick();
    await settled;
  };
  return { ...opened, dir, add };
}

/** The source has the segments | a b | c d | and an empty one. */
async function pair() {
  const from = directory();
  const to = directory();
  const original = from.log("t");
  for (const value of VALUES) {
    if (value === "c") await original.roll();
    await from.add(original, value);
  }
  const source = { ...(await sealAndList(original, NO_OFFSET))!, dir: original.dir };
  const empty = to.log("t");
  const link = (isWanted = () => true) => to.directory.truncation.linkLog(empty, source, isWanted);
  return { empty, from, link, original, source, to };
}

const linksOf = (log: Log) => statSync(`${log.dir}/${SECOND}`).nlink;
const foldersIn = (dir: string) => readdirSync(dir).filter((name) => name.startsWith("t-0"));

test("the records are there without a copy or a scan, and both logs go on apart", async () => {
  const { from, link, original, to } = await pair();
  const linked = await link();
  expect([linksOf(linked), foldersIn(to.dir), linked.recovery.scannedBytes]).toEqual([2, ["t-0"], 0]);
  expect(linked.epochs.entries).toEqual(original.epochs.entries);
  await from.add(original, "old");
  await to.add(linked, "new");
  expect([original, linked].map(readValues)).toEqual([
    [...VALUES, "old"],
    [...VALUES, "new"],
  ]);
});

test.each([3, 2])("a truncation at offset %d leaves the other log whole", async (offset) => {
  const { link, original, to } = await pair();
  const truncated = await to.directory.truncation.truncateLog(await link(), offset as Offset);
  await to.add(truncated, "x");
  expect([original, truncated].map(readValues)).toEqual([VALUES, [...VALUES.slice(0, offset), "x"]]);
});

test("a shared segment that a crash has left as the last one is not appended to", async () => {
  const { link, original } = await pair();
  const linked = await link();
  await linked.close();
  rmSync(`${linked.dir}/00000000000000000004.log`);
  const before = readFileSync(`${original.dir}/${SECOND}`);
  const { clock, log } = openLog({ disk: nodeDisk(), dir: linked.dir });
  const { settled } = appended(log, makeBatch(["x"]));
  clock.endTick();
  await settled;
  expect(readValues(log)).toEqual([...VALUES, "x"]);
  expect(readFileSync(`${original.dir}/${SECOND}`).equals(before)).toBe(true);
});

test.each([
  ["removed", (path: string) => rmSync(path)],
  [
    "replaced",
    (path: string) => {
      writeFileSync(`${path}.new`, readFileSync(path));
      nodeDisk().rename(`${path}.new`, path);
    },
  ],
  ["shortened", (path: string) => writeFileSync(path, readFileSync(path).subarray(0, 70))],
])("a segment that is %s after the listing leaves an empty, open log and no folder", async (_, change) => {
  const { empty, link, original, to } = await pair();
  change(`${original.dir}/${SECOND}`);
  expect(await link().catch((error: unknown) => error)).toBeInstanceOf(DiskFault);
  expect([empty.isOpen, empty.sizeBytes, empty.disk.fault, foldersIn(to.dir)]).toEqual([true, 0, null, []]);
});

test("a truncation on a full disk fails, leaves both logs whole, and succeeds later", async () => {
  const { link, original, to } = await pair();
  const linked = await link();
  using _rename = spyOn(linked.disk, "rename").mockImplementationOnce((from) => {
    throw new DiskFault("rename", from, "ENOSPC");
  });
  const { truncation } = to.directory;
  expect(await truncation.truncateLog(linked, 3 as Offset).catch((error: unknown) => error)).toBeInstanceOf(DiskFault);
  expect(readdirSync(linked.dir).filter((name) => name.endsWith(".cleaned"))).toEqual([]);
  const reopened = truncation.reopenLog(linked);
  expect([original, reopened].map(readValues)).toEqual([VALUES, VALUES]);
  const truncated = await truncation.truncateLog(reopened, 3 as Offset);
  expect([original, truncated].map(readValues)).toEqual([VALUES, VALUES.slice(0, 3)]);
});

test("a recovery that ends a log at damage in a shared segment leaves the other's later records", async () => {
  const { link, original } = await pair();
  const linked = await link();
  await linked.close();
  const damaged = readFileSync(`${original.dir}/${SECOND}`);
  damaged[65]! ^= 1;
  writeFileSync(`${original.dir}/${SECOND}`, damaged);
  expect(readValues(openLog({ disk: nodeDisk(), dir: linked.dir }).log)).toEqual(["a", "b"]);
  expect(readFileSync(`${original.dir}/${SECOND}`).equals(damaged)).toBe(true);
});

test.each([1, 2, 3, 4])("a kill at step %d of linking leaves no partition, and the source whole", async (step) => {
  const { link, original, to } = await pair();
  const killed = mkdtempSync(join(root, "killed-"));
  let steps = 0;
  await link(() => (++steps === step && cpSync(to.dir, killed, { recursive: true }), true));
  const restarted = openDirectory({ disk: nodeDisk(), dir: killed });
  expect([restarted.directory.hasPartition("t", 0), readValues(original)]).toEqual([false, VALUES]);
  expect(await restarted.directory.close()).toBe(true);
  expect([steps >= step, foldersIn(killed)]).toEqual([true, []]);
});

test("a change of the leader midway leaves no folder", async () => {
  const { empty, link, original, to } = await pair();
  let checks = 0;
  expect(await link(() => ++checks < 3).catch((error: unknown) => error)).toBeInstanceOf(KafkaError);
  expect([empty.isOpen, foldersIn(to.dir), linksOf(original)]).toEqual([true, [], 1]);
});
