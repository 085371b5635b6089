/** A log that does not change costs no time, and continues as if it had never been idle. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LOG_CONFIG_DEFAULTS } from "../../../../engine/core/config/log_config.ts";
import type { LeaderEpoch, Offset } from "../../../../engine/core/model/offsets.ts";
import type { Disk } from "../../../../engine/io/disk.ts";
import { DescriptorPool } from "../../../../engine/io/system/disk_descriptors.ts";
import { NodeDisk } from "../../../../engine/io/system/disk_node.ts";
import { parseOffsetCheckpoint } from "../../../../engine/storage/log/checkpoint_file.ts";
import type { Log } from "../../../../engine/storage/log/log.ts";
import { Partition } from "../../../../engine/storage/partition/partition.ts";
import { checkDirectory } from "../../../../engine/tools/inspect/check.ts";
import { DATA, formattedDisk, openDirectory, topicIdOf } from "../../../support/directory_harness.ts";
import type { DirectoryOpening, OpenedDirectory } from "../../../support/directory_harness.ts";
import {
  EAGER_JOURNAL,
  NOW,
  append,
  appended,
  codecs,
  makeBatch,
  microtasks,
  native,
  readValues,
} from "../../../support/log_harness.ts";

const MINUTE = 60_000;
const EVERYTHING = { sector: () => true, size: () => true, name: () => true };

interface Started extends OpenedDirectory {
  /** The logs whose high watermark a pass has asked for. */
  readonly visited: Log[];
  readonly partitions: Map<Log, Partition>;
  write(log: Log, batch: Uint8Array): Promise<void>;
  wait(ms: number): Promise<void>;
}

function start(opening: DirectoryOpening): Started {
  const opened = openDirectory(opening);
  const visited = [] as Log[];
  const partitions = new Map<Log, Partition>();
  opened.directory.start({
    describe: (topic) => ({ topicId: topicIdOf(topic), config: LOG_CONFIG_DEFAULTS }),
    highWatermarkOf: (log) => (visited.push(log), partitions.get(log)?.highWatermark ?? log.stableOffset),
  });
  const write = async (log: Log, batch: Uint8Array): Promise<void> => {
    const { settled } = appended(log, batch);
    opened.clock.endTick();
    await settled;
  };
  const wait = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= 1_000) {
      opened.clock.advance(1_000);
      await microtasks();
      opened.clock.endTick();
    }
  };
  return { ...opened, visited, partitions, write, wait };
}

function checkpointed(disk: Disk, name: string): number | undefined {
  const parsed = parseOffsetCheckpoint(disk.readAll(`${DATA}/${name}-offset-checkpoint`) ?? new Uint8Array(0));
  return parsed.ok ? parsed.value.get("a", 0) : undefined;
}

test("no periodic pass visits an idle log", async () => {
  const node = start({ disk: formattedDisk() });
  await node.write(node.log("a"), makeBatch(["one"]));
  await node.write(
    node.log("b", 0, { cleanupPolicy: ["compact"] }),
    makeBatch([{ key: Uint8Array.of(1), value: null }]),
  );
  await node.wait(6 * MINUTE);
  node.visited.length = 0;
  await node.wait(11 * MINUTE);
  await node.directory.persistLogStarts();
  expect(node.visited.map(({ topic }) => topic)).toEqual([]);
});

test.each([5_000, 3 * MINUTE])("a log continues after %d ms without a read of the disk", async (idleMs) => {
  const disk = formattedDisk();
  const node = start({ disk });
  const log = node.log("a");
  const sent = (sequence: number) => makeBatch([`${sequence}`], { producerId: 7, baseSequence: sequence });
  for (const sequence of [0, 1, 2]) await node.write(log, sent(sequence));
  await node.wait(idleMs);
  expect([log.isIdle, log.logEndOffset, log.stableOffset, log.recoveryPoint] as unknown[]).toEqual([true, 3, 3, 3]);
  expect(readValues(log)).toEqual(["0", "1", "2"]);
  expect(log.isIdle).toBe(true);
  disk.remove(`${log.dir}/00000000000000000000.index`);
  expect(append(log, sent(0))).toMatchObject({ duplicate: true, baseOffset: 0 });
  await node.write(log, makeBatch(["3"], { nowMs: NOW + 1 }));
  await node.wait(10_000);
  expect([checkpointed(disk, "recovery-point"), checkpointed(disk, "replication")]).toEqual([4, 4]);
  expect(await node.directory.close()).toBe(true);
  expect(checkDirectory(disk, DATA, { codecs })).toEqual([]);
  expect(readValues(openDirectory({ disk }).log("a"))).toEqual(["0", "1", "2", "3"]);
});

test("a log is not idle before its records are fsynced", async () => {
  const node = start({ disk: formattedDisk() });
  const log = node.log("a", 0, { flushMode: "os" });
  await node.write(log, makeBatch(["one"]));
  await log.flush();
  await node.write(log, makeBatch(["two"]));
  await node.wait(30_000);
  expect([log.isIdle, log.syncedOffset] as unknown[]).toEqual([false, 1]);
  await node.wait(2 * MINUTE);
  expect([log.isIdle, log.syncedOffset] as unknown[]).toEqual([true, 2]);
});

test("a log is idle once the journal no longer needs it", async () => {
  const node = start({ disk: formattedDisk(), journal: { ...EAGER_JOURNAL, idleMs: 10_000 } });
  const log = node.log("a");
  for (const value of ["one", "two"]) await node.write(log, makeBatch([value]));
  await node.wait(8_000);
  expect([log.isIdle, log.recoveryPoint] as unknown[]).toEqual([false, 1]);
  await node.wait(20_000);
  expect([log.isIdle, log.recoveryPoint] as unknown[]).toEqual([true, 2]);
});

test("a recovered log becomes idle within seconds", async () => {
  const disk = formattedDisk();
  const first = start({ disk });
  await first.write(first.log("a"), makeBatch(["one"]));
  const node = start({ disk: disk.crash(EVERYTHING) });
  await node.wait(10_000);
  expect(node.directory.findLog("a", 0)).toMatchObject({ isIdle: true, logEndOffset: 1 });
});

test("the checkpoints follow the high watermark and the start of an idle follower", async () => {
  const disk = formattedDisk();
  const node = start({ disk });
  const log = node.log("a");
  await node.write(log, makeBatch(["one", "two"]));
  const partition = new Partition(log, 0 as LeaderEpoch);
  partition.follow(1 as LeaderEpoch, 0 as Offset);
  node.partitions.set(log, partition);
  await node.wait(3 * MINUTE);
  expect([log.isIdle, checkpointed(disk, "replication")]).toEqual([true, 0]);
  partition.followOffsets(2 as Offset, 0 as Offset);
  await node.wait(10_000);
  expect([log.isIdle, checkpointed(disk, "replication")]).toEqual([true, 2]);
  partition.followOffsets(2 as Offset, 1 as Offset);
  await node.wait(MINUTE);
  expect([log.isIdle, checkpointed(disk, "log-start")]).toEqual([true, 1]);
});

test("the records of an idle log expire on time, and at once after a change of its config", async () => {
  const node = start({ disk: formattedDisk(), settings: { retentionCheckIntervalMs: MINUTE } });
  const timed = node.log("a", 0, { retentionMs: 10 * MINUTE });
  const changed = node.log("b");
  for (const log of [timed, changed]) await node.write(log, makeBatch(["one"]));
  await node.wait(10 * MINUTE);
  expect([timed.logStartOffset, changed.logStartOffset] as number[]).toEqual([0, 0]);
  changed.configure({ ...changed.config, retentionBytes: 0 });
  await node.wait(MINUTE);
  expect([timed.logStartOffset, changed.logStartOffset] as number[]).toEqual([1, 1]);
});

test("an idle log that is deleted refuses appends and waits", async () => {
  const node = start({ disk: formattedDisk() });
  const log = node.log("a");
  await node.write(log, makeBatch(["one"]));
  await node.wait(5_000);
  expect(log.isIdle).toBe(true);
  node.directory.removal.deleteLogs("a", [0]);
  expect(append(log, makeBatch(["two"])).ok).toBe(false);
  await expect(log.flush()).rejects.toThrow("a-0 was deleted");
});

test("an idle log holds no descriptor among many open files, also after the scrub has read it", async () => {
  const dir = mkdtempSync(join(tmpdir(), "millrace-idle-"));
  using _ = { [Symbol.dispose]: () => rmSync(dir, { recursive: true }) };
  writeFileSync(join(dir, "meta.properties"), "version=1\ncluster.id=c\nnode.id=1\n");
  const descriptors = new DescriptorPool(64);
  const disk = new NodeDisk({ native, descriptors, readOnly: false });
  const node = start({ disk, dir });
  for (let count = 0; count < 32; count++) disk.file(join(dir, `other-${count}.txt`)).create();
  const log = node.log("a");
  await node.write(log, makeBatch(["one"], { producerId: 7 }));
  expect(descriptors.count).toBeGreaterThan(32);
  for (let pass = 0; pass < 2; pass++) await node.directory.checkpointRecoveryPoints();
  expect(descriptors.count).toBe(32);
  while (node.directory.figures()[0]!.scrub.completedMs === 0) {
    await node.wait(1_000);
    await Bun.sleep(1);
  }
  expect(descriptors.count).toBe(32);
  expect(readValues(log)).toEqual(["one"]);
  await node.directory.close();
  disk.closeIdle();
});
