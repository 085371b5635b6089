/** One data directory: who may open it, what is in it after each kind of stop, what goes on beside. */
import { afterAll, describe, expect, test } from "bun:test";
import { chmodSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Uuid } from "../../../../engine/core/base/uuid.ts";
import type { Disk } from "../../../../engine/io/disk.ts";
import { DescriptorPool } from "../../../../engine/io/system/disk_descriptors.ts";
import { NodeDisk } from "../../../../engine/io/system/disk_node.ts";
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { checkDirectory } from "../../../../engine/tools/inspect/check.ts";
import { parseOffsetCheckpoint } from "../../../../engine/storage/log/checkpoint_file.ts";
import type { PartitionSource } from "../../../../engine/storage/directory/directory_upkeep.ts";
import { DataDirectoryError, DiskFault } from "../../../../engine/core/model/errors.ts";
import { LOG_CONFIG_DEFAULTS } from "../../../../engine/core/config/log_config.ts";
import type { LogConfig } from "../../../../engine/core/config/log_config.ts";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import {
  DATA,
  META,
  RecordingLogger,
  formattedDisk,
  openDirectory,
  topicIdOf,
} from "../../../support/directory_harness.ts";
import {
  append,
  appended,
  batchOfSize,
  codecs,
  makeBatch,
  microtasks,
  native,
  readValues,
} from "../../../support/log_harness.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-directory-"));
afterAll(() => rmSync(root, { recursive: true }));

/** A power cut after which all is there nevertheless. */
const EVERYTHING = { sector: () => true, size: () => true, name: () => true };

const text = (value: string) => new TextEncoder().encode(value);

function everything(disk: Disk, dir = DATA): Record<string, string> {
  const found: Record<string, string> = {};
  for (const { name, isDirectory } of disk.listEntries(dir)) {
    if (isDirectory) Object.assign(found, everything(disk, `${dir}/${name}`), { [`${dir}/${name}/`]: "" });
    else found[`${dir}/${name}`] = Buffer.from(disk.readAll(`${dir}/${name}`)!).toString("latin1");
  }
  return found;
}

function checkpoint(disk: Disk, name: string): Record<string, number> {
  const parsed = parseOffsetCheckpoint(disk.readAll(`${DATA}/${name}-offset-checkpoint`) ?? new Uint8Array(0));
  if (!parsed.ok) throw new Error(parsed.reason);
  return Object.fromEntries([...parsed.value].map((one) => [`${one.topic}-${one.partition}`, one.offset as number]));
}

const problems = (disk: Disk) =>
  checkDirectory(disk, DATA, { codecs }).map(({ path, message }) => `${path}: ${message}`);

const source = (config: Partial<LogConfig> = {}): PartitionSource => ({
  describe: (topic) => ({ topicId: topicIdOf(topic), config: { ...LOG_CONFIG_DEFAULTS, ...config } }),
  highWatermarkOf: (log) => log.stableOffset,
});

async function settledAppend(opened: ReturnType<typeof openDirectory>, topic: string, value: string): Promise<void> {
  const { settled } = appended(opened.log(topic), makeBatch([value]));
  opened.clock.endTick();
  await settled;
}

describe("a directory that cannot be used is refused in one line, and left as it was", () => {
  const expected = { clusterId: META.clusterId, nodeId: META.nodeId };

  function refusal(disk: SimulatedDisk): string {
    const before = everything(disk);
    const points = disk.points;
    let message = "opened";
    try {
      openDirectory({ disk, expected });
    } catch (error) {
      if (!(error instanceof DataDirectoryError)) throw error;
      message = `${error.code} ${error.message}`;
    }
    expect(disk.points).toBe(points);
    expect(everything(disk)).toEqual(before);
    expect(message).not.toContain("\n");
    return message;
  }

  function withMeta(lines: string): SimulatedDisk {
    const disk = formattedDisk();
    disk.install(`${DATA}/meta.properties`, text(lines));
    return disk;
  }

  test("locked", () => {
    const disk = formattedDisk();
    disk.lockElsewhere(`${DATA}/.lock`);
    expect(refusal(disk)).toBe(
      "LOCKED /data is in use by another process, which holds /data/.lock: stop it or name another directory",
    );
  });

  test.each([
    ["version=1\ncluster.id=other\nnode.id=1\n", "FOREIGN /data belongs to cluster other, not to test-cluster"],
    ["version=1\ncluster.id=test-cluster\nnode.id=2\n", "FOREIGN /data belongs to node 2, but node.id is 1"],
    ["version=0\nbroker.id=1\n", "FOREIGN /data was formatted for ZooKeeper (version 0 of meta.properties), not for KRaft"],
    ["version=2\ncluster.id=x\n", "NEWER_FORMAT /data was formatted by a later release (version 2, this one knows up to 1): use that release"],
    ["version=1\n", "DAMAGED /data/meta.properties: cluster.id is missing"],
    ["version=?\n", "DAMAGED /data/meta.properties: version is no number"],
  ])("%j", (lines, message) => {
    expect(refusal(withMeta(lines))).toBe(message);
  });

  test("with a directory in it that is no partition's", () => {
    const disk = formattedDisk();
    disk.install(`${DATA}/journal/x`, text(""));
    expect(refusal(disk)).toBe(
      "FOREIGN /data/journal is not of the form topic-partition: move it out of the data directory",
    );
  });

  test("which became unreadable once locked", () => {
    const disk = formattedDisk();
    let reads = 0;
    disk.planRead = (path) => (path.endsWith("meta.properties") && reads++ > 0 ? "EACCES" : null);
    expect(() => openDirectory({ disk })).toThrow("EACCES");
    expect(disk.list(DATA)).toEqual(["meta.properties"]);
  });

  test("with somebody's files in it, and not formatted", () => {
    const disk = formattedDisk();
    disk.remove(`${DATA}/meta.properties`);
    disk.install(`${DATA}/thesis.txt`, text("chapter one"));
    expect(refusal(disk)).toBe(
      'FOREIGN /data is not a data directory and not empty (it holds "thesis.txt"): name another one',
    );
  });

  test("with a hidden directory in it, as a home directory has", () => {
    const disk = formattedDisk();
    disk.remove(`${DATA}/meta.properties`);
    disk.install(`${DATA}/.profile`, text(""));
    disk.install(`${DATA}/.config/settings`, text(""));
    expect(refusal(disk)).toStartWith('FOREIGN /data is not a data directory and not empty (it holds ".config")');
  });

  test("with records of an unformatted cluster in it", () => {
    const disk = formattedDisk();
    disk.remove(`${DATA}/meta.properties`);
    disk.install(`${DATA}/__cluster_metadata-0/${"0".repeat(20)}.log`, text("records"));
    expect(refusal(disk)).toStartWith("FOREIGN /data is not a data directory and not empty");
  });

  test("that is not there, or is a file", () => {
    const disk = formattedDisk();
    disk.install("/file", text(""));
    expect(() => openDirectory({ disk, dir: "/none" })).toThrow("/none does not exist");
    expect(() => openDirectory({ disk, dir: "/file" })).toThrow("/file is not a directory");
  });

  test("read-only, on the files of this machine", () => {
    const dir = join(root, "read-only");
    const writable = new NodeDisk({ native, descriptors: new DescriptorPool(4), readOnly: false });
    writable.makeDirectory(dir);
    writeFileSync(join(dir, "meta.properties"), "version=1\ncluster.id=c\nnode.id=1\n");
    chmodSync(dir, 0o555);
    const disk = new NodeDisk({ native, descriptors: new DescriptorPool(4), readOnly: true });
    expect(() => openDirectory({ disk, dir })).toThrow(`${dir} cannot be written to: check its owner and mount`);
    expect(readdirSync(dir)).toEqual(["meta.properties"]);
    chmodSync(dir, 0o755);
  });
});

describe("life of a directory", () => {
  test("a clean stop leaves what Kafka would, and the next start needs no scan", async () => {
    const disk = formattedDisk();
    const first = openDirectory({ disk });
    expect(first.directory.runEnd).toBe("unknown");
    expect(first.directory.meta).toEqual({ version: 1, ...META });
    await settledAppend(first, "a", "one");
    await settledAppend(first, "a", "two");
    await settledAppend(first, "b", "three");
    expect(disk.exists(`${DATA}/.lock`)).toBe(true);
    expect(await first.directory.close(12)).toBe(true);
    expect(disk.list(DATA)).toEqual([
      ".kafka_cleanshutdown", "a-0", "b-0", "cleaner-offset-checkpoint", "log-start-offset-checkpoint",
      "meta.properties", "recovery-point-offset-checkpoint", "replication-offset-checkpoint",
    ]);
    expect(checkpoint(disk, "recovery-point")).toEqual({ "a-0": 2, "b-0": 1 });
    expect(checkpoint(disk, "replication")).toEqual({ "a-0": 2, "b-0": 1 });
    expect(checkpoint(disk, "log-start")).toEqual({});
    expect(problems(disk)).toEqual([]);

    const second = openDirectory({ disk });
    expect(second.directory.runEnd).toBe("clean");
    expect(second.directory.previousBrokerEpoch).toBe(12);
    expect(disk.exists(`${DATA}/.kafka_cleanshutdown`)).toBe(false);
    expect(second.directory.checkpointedHighWatermark("a", 0)).toBe(2 as Offset);
    expect(second.directory.checkpointedHighWatermark("c", 0)).toBeNull();
    expect([...second.directory.partitions()].map((one) => one.topic)).toEqual(["a", "b"]);
    expect([...second.directory.logs()]).toEqual([]);
    const log = second.log("a");
    expect(log.recovery.scannedSegments).toBe(0);
    expect(readValues(log)).toEqual(["one", "two"]);
    expect(second.directory.findLog("a", 0)).toBe(log);
    expect(second.log("a")).toBe(log);
    expect(second.directory.topicIdOnDisk("b", 0)).toBe(topicIdOf("b"));
    // b was never opened: its entries stay
    expect(await second.directory.close()).toBe(true);
    expect(checkpoint(disk, "recovery-point")).toEqual({ "a-0": 2, "b-0": 1 });
    expect(problems(disk)).toEqual([]);
  });

  test("the marker is durably gone before anything else happens", async () => {
    const disk = formattedDisk();
    await openDirectory({ disk }).directory.close();
    disk.settle();
    const opened = openDirectory({ disk });
    expect(disk.crash({}).exists(`${DATA}/.kafka_cleanshutdown`)).toBe(false);
    expect(opened.directory.runEnd).toBe("clean");
  });

  test("after an unclean stop no marker is written while a log waits for its recovery", async () => {
    const disk = formattedDisk();
    const first = openDirectory({ disk });
    await settledAppend(first, "a", "one");
    await settledAppend(first, "b", "two");
    const killed = disk.kill();
    const second = openDirectory({ disk: killed });
    expect(second.directory.runEnd).toBe("unknown");
    expect(readValues(second.log("a"))).toEqual(["one"]);
    expect(await second.directory.close()).toBe(false);
    expect(killed.exists(`${DATA}/.kafka_cleanshutdown`)).toBe(false);
    expect(killed.exists(`${DATA}/.lock`)).toBe(false);

    // the background work recovers what nobody asked for, and then the stop is clean
    const third = openDirectory({ disk: killed });
    third.directory.start(source());
    expect([...third.directory.logs()].map((log) => log.topic)).toEqual(["a", "b"]);
    expect(await third.directory.close()).toBe(true);
    expect(problems(killed)).toEqual([]);
  });

  test.each([
    ["the process was killed", 7, (disk: SimulatedDisk) => disk.kill(), 0],
    ["another run was the last", 8, (disk: SimulatedDisk) => disk.kill(), 1],
    ["the machine was started anew", 7, (disk: SimulatedDisk) => disk.crash(EVERYTHING), 1],
    ["the disk had failed", 7, (disk: SimulatedDisk) => {
      disk.report(new DiskFault("write", DATA, "EIO"));
      return disk.kill();
    }, 1],
  ])("sealed segments are scanned unless the page cache has them: %s", async (_when, epoch, die, scanned) => {
    const disk = formattedDisk();
    const first = openDirectory({ disk });
    first.directory.start(source());
    await first.directory.noteRun(7);
    const config = { segmentBytes: 300, flushMode: "os" } as const;
    for (let index = 0; index < 2; index++) appended(first.log("a", 0, config), batchOfSize(200));
    first.clock.endTick();
    const second = openDirectory({ disk: die(disk) });
    second.directory.recall(epoch);
    expect(second.log("a", 0, config).recovery.scannedSegments).toBe(1 + scanned);
    expect(second.log("a", 0, config).logEndOffset).toBe(2 as Offset);
  });

  test("the page cache is relied on only once every log was recovered", async () => {
    const disk = formattedDisk();
    await settledAppend(openDirectory({ disk }), "a", "one");
    const after = disk.crash(EVERYTHING);
    const unknown: PartitionSource = { ...source(), describe: () => null };
    for (const [known, isNoted] of [[unknown, false], [source(), true]] as const) {
      const next = after.kill();
      const { directory } = openDirectory({ disk: next });
      directory.recall(1);
      directory.start(known);
      await directory.noteRun(2);
      expect(next.exists(`${DATA}/millrace.run`)).toBe(isNoted);
      expect(await directory.close()).toBe(isNoted);
      expect(next.exists(`${DATA}/millrace.run`)).toBe(false);
    }
  });

  test("a directory of another topic id is set aside, and the partition counts as removed", async () => {
    const disk = formattedDisk();
    const first = openDirectory({ disk });
    await settledAppend(first, "a", "old");
    await first.directory.close();
    const second = openDirectory({ disk });
    expect(() => second.directory.openLog("a", 0, topicIdOf("another"), LOG_CONFIG_DEFAULTS)).toThrow("was removed");
    const stray = disk.list(DATA).filter((name) => name.endsWith("-stray"));
    expect(stray).toHaveLength(1);
    expect(stray[0]).toMatch(/^a-0\.[0-9a-f]{32}-stray$/);
    expect(disk.crash({}).list(DATA)).toContain(stray[0]!); // durably
    expect(disk.list(`${DATA}/${stray[0]}`)).toContain("partition.metadata");
    await second.directory.close();
    expect(checkpoint(disk, "recovery-point")).toEqual({ "a-0": 1 });
    // and the next start leaves it alone
    const logger = new RecordingLogger();
    const third = openDirectory({ disk, logger });
    expect([...third.directory.partitions()]).toEqual([]);
    expect(logger.lines).toEqual(["warn partition directory is not used"]);
  });

  test("partition.metadata that is damaged is told and written again", async () => {
    const disk = formattedDisk();
    const first = openDirectory({ disk });
    await settledAppend(first, "a", "one");
    await first.directory.close();
    disk.install(`${DATA}/a-0/partition.metadata`, text("version: 9"));
    const logger = new RecordingLogger();
    const second = openDirectory({ disk, logger });
    expect(readValues(second.log("a"))).toEqual(["one"]);
    expect(logger.lines).toEqual(["warn partition.metadata is missing or damaged, and written again"]);
    await second.directory.close();
    expect(problems(disk)).toEqual([]);
  });

  test("a deleted log is out of use at once and off the disk after the delay", async () => {
    const disk = formattedDisk();
    const first = openDirectory({ disk });
    await settledAppend(first, "a", "one");
    await settledAppend(first, "b", "two");
    first.directory.removal.deleteLogs("a", [0]);
    expect(first.directory.findLog("a", 0)).toBeNull();
    expect(disk.crash({}).exists(`${DATA}/a-0`)).toBe(false); // durably
    const [doomed] = disk.list(DATA).filter((name) => name.endsWith("-delete"));
    expect(doomed).toMatch(/^a-0\.[0-9a-f]{32}-delete$/);
    // the same name can be used again meanwhile
    await settledAppend(first, "a", "again");
    first.clock.advance(59_999);
    await microtasks();
    expect(disk.exists(`${DATA}/${doomed}`)).toBe(true);
    first.clock.advance(1);
    await microtasks();
    expect(disk.exists(`${DATA}/${doomed}`)).toBe(false);
    expect(readValues(first.log("a"))).toEqual(["again"]);
    first.directory.removal.deleteLogs("b", [0]);
    first.directory.removal.deleteLogs("never", [3]);
    await first.directory.close();
    first.clock.advance(60_000); // a directory that was closed is another's
    await microtasks();
    // a clean stop waits for no delay
    expect(disk.list(DATA).filter((name) => name.startsWith("b-0."))).toEqual([]);
    expect(checkpoint(disk, "recovery-point")).toEqual({ "a-0": 1 });
    // what a crash left behind goes after the next start
    disk.makeDirectory(`${DATA}/${doomed}`);
    const second = openDirectory({ disk });
    second.clock.advance(60_000);
    await microtasks();
    expect(disk.list(DATA).filter((name) => name.endsWith("-delete"))).toEqual([]);
    await second.directory.close();
    expect(problems(disk)).toEqual([]);
  });

  test("a topic does not go on in directories that a full disk kept from being deleted", async () => {
    const disk = formattedDisk();
    const first = openDirectory({ disk });
    for (const partition of [0, 1]) appended(first.log("a", partition), makeBatch(["old"]));
    first.clock.endTick();
    await microtasks();
    disk.plan = ({ path }) => path.startsWith(`${DATA}/a-0.`) ? "ENOSPC" : "go";
    expect(() => first.directory.removal.deleteLogs("a", [0, 1])).toThrow("ENOSPC");
    expect(disk.crash({}).list(DATA).filter((name) => name.endsWith("-delete"))).toHaveLength(1);
    await first.directory.removal.persistDeletions();
    const openAnew = ({ directory }: typeof first, partition: number) =>
      directory.openLog("a", partition, topicIdOf("another"), LOG_CONFIG_DEFAULTS);
    expect(() => openAnew(first, 0)).toThrow("ENOSPC"); // neither does it get another one
    disk.plan = null;
    for (const partition of [0, 1]) appended(openAnew(first, partition), makeBatch(["new"]));
    first.clock.endTick();
    await microtasks();
    const second = openDirectory({ disk: disk.crash({}) });
    expect([0, 1].map((partition) => readValues(openAnew(second, partition)))).toEqual([["new"], ["new"]]);
    expect(await first.directory.close()).toBe(true);
  });

  test("a deleted log leaves no descriptor open", async () => {
    const dir = join(root, "descriptors");
    const descriptors = new DescriptorPool(64);
    const disk = new NodeDisk({ native, descriptors, readOnly: false });
    disk.makeDirectory(dir);
    writeFileSync(join(dir, "meta.properties"), "version=1\ncluster.id=c\nnode.id=1\n");
    const opened = openDirectory({ disk, dir });
    const log = opened.log("a");
    for (const value of ["one", "two", "three", "four"]) {
      await settledAppend(opened, "a", value);
      void log.upkeep.checkpoint();
      await log.flush();
      if (value !== "four") log.roll();
    }
    log.deleteRecordsBefore(1 as Offset);
    expect(await log.retention.enforce(opened.clock.wallMs(), log.stableOffset)).toBe(1);
    expect(descriptors.count).toBeGreaterThan(0);
    opened.directory.removal.deleteLogs("a", [0]);
    opened.clock.advance(60_000);
    await microtasks();
    while (descriptors.pinned > 0) await Bun.sleep(1); // of syncs that were under way
    expect(descriptors.count).toBe(0);
    await opened.directory.close();
  });

  test("a topic does not inherit the checkpoints of one that was deleted before a crash", async () => {
    const disk = formattedDisk();
    const first = openDirectory({ disk });
    for (const value of ["one", "two", "three"]) await settledAppend(first, "a", value);
    first.log("a").deleteRecordsBefore(2 as Offset);
    await first.directory.close();
    expect(checkpoint(disk, "log-start")).toEqual({ "a-0": 2 });
    const second = openDirectory({ disk });
    second.log("a");
    second.directory.removal.deleteLogs("a", [0]);
    const third = openDirectory({ disk: disk.kill() }); // the checkpoint files still name it
    third.directory.settleLost(new Set()); // and the metadata does not
    expect(third.log("a").logEndOffset).toBe(0 as Offset);
    expect(third.directory.checkpointedHighWatermark("a", 0)).toBeNull();
  });

  test("damaged checkpoints are told and count as nothing", async () => {
    const disk = formattedDisk();
    const first = openDirectory({ disk });
    await settledAppend(first, "a", "one");
    const killed = disk.kill();
    for (const name of ["recovery-point", "log-start", "replication"]) {
      killed.install(`${DATA}/${name}-offset-checkpoint`, text("0\n1\nbroken\n"));
    }
    const logger = new RecordingLogger();
    const second = openDirectory({ disk: killed, logger });
    expect(logger.lines).toEqual(Array(3).fill("warn checkpoint file is damaged and ignored"));
    expect(second.directory.checkpointedHighWatermark("a", 0)).toBeNull();
    expect(readValues(second.log("a"))).toEqual(["one"]);
    expect(await second.directory.close()).toBe(true);
    expect(problems(killed)).toEqual([]);
  });

  test("an unformatted directory opens, for whoever formats it", async () => {
    const disk = formattedDisk();
    disk.remove(`${DATA}/meta.properties`);
    const { directory } = openDirectory({ disk, expected: { clusterId: "any", nodeId: 9 } });
    expect(directory.meta).toBeNull();
    await directory.close();
  });
});

describe("beside the requests", () => {
  test("nothing is written to a directory that was abandoned after its start", async () => {
    const disk = formattedDisk();
    const opened = openDirectory({ disk });
    opened.directory.start(source());
    await settledAppend(opened, "a", "one");
    opened.directory.abandon(false);
    const { points } = disk;
    opened.clock.advance(600_000);
    await microtasks();
    expect(disk.points).toBe(points);
  });

  test("checkpoints are written when due, and only when they changed", async () => {
    const disk = formattedDisk();
    const opened = openDirectory({ disk, settings: { scrub: { intervalMs: -1, bytesPerSecondMax: 1 << 20 } } });
    opened.directory.start(source());
    await settledAppend(opened, "a", "one");
    opened.clock.advance(4_999);
    await microtasks();
    expect(disk.exists(`${DATA}/replication-offset-checkpoint`)).toBe(false);
    expect(disk.exists(`${DATA}/recovery-point-offset-checkpoint`)).toBe(false);
    opened.clock.advance(1);
    await microtasks();
    expect(checkpoint(disk, "replication")).toEqual({ "a-0": 1 });
    expect(checkpoint(disk, "recovery-point")).toEqual({ "a-0": 1 });
    opened.clock.advance(55_000);
    await microtasks();
    expect(checkpoint(disk, "recovery-point")).toEqual({ "a-0": 1 });
    opened.clock.advance(60_000); // the log is quiet
    await microtasks();
    const points = disk.points;
    opened.clock.advance(600_000);
    await microtasks();
    expect(disk.points).toBe(points);
    await opened.directory.close();
  });

  test("a log that is quiet for a minute leaves a stop nothing to write", async () => {
    const disk = formattedDisk();
    const opened = openDirectory({ disk });
    opened.directory.start(source());
    const log = opened.log("a");
    const batch = makeBatch(["one"], { producerId: 7, producerEpoch: 0, baseSequence: 0 });
    const { settled } = appended(log, batch);
    opened.clock.endTick();
    await settled;
    const minute = async () => {
      opened.clock.advance(60_000);
      for (let step = 0; step < 10; step++) await microtasks();
    };
    await minute();
    expect(log.upkeep.isTidy).toBe(false);
    await minute();
    expect(log.upkeep.isTidy).toBe(true);
    await settledAppend(opened, "a", "two");
    expect(log.upkeep.isTidy).toBe(false);
    await minute();
    await minute();
    const files = disk.list(`${DATA}/a-0`);
    expect(files.filter((name) => name.endsWith(".snapshot"))).toEqual(["00000000000000000002.snapshot"]);
    const touched: string[] = [];
    disk.plan = ({ path }) => {
      touched.push(path);
      return "go";
    };
    expect(await opened.directory.close()).toBe(true);
    expect(touched.filter((path) => path.startsWith(`${DATA}/a-0`))).toEqual([]);
    expect(problems(disk)).toEqual([]);
    expect(readValues(openDirectory({ disk }).log("a"))).toEqual(["one", "two"]);
  });

  test("retention opens no log that has nothing to delete yet", async () => {
    const disk = formattedDisk();
    const first = openDirectory({ disk });
    await settledAppend(first, "a", "one");
    await first.directory.close();
    const config = { retentionMs: 3_600_000 };
    const second = openDirectory({ disk });
    second.directory.start(source(config));
    second.clock.advance(3_600_000);
    await microtasks();
    expect([...second.directory.logs()]).toEqual([]);
    second.clock.advance(300_000);
    await microtasks();
    expect([...second.directory.logs()].map((log) => log.logStartOffset)).toEqual([1 as Offset]);
    await second.directory.close();
    expect(problems(disk)).toEqual([]);
  });

  test.each(["upkeep", "a direct call"])("a power cut while all records expire by %s leaves the end offset", async (how) => {
    const disk = formattedDisk();
    const config = { retentionMs: 1 };
    const opened = openDirectory({ disk });
    const log = opened.log("a", 0, config);
    await settledAppend(opened, "a", "one");
    disk.holdSyncs = true;
    if (how === "upkeep") opened.directory.start(source(config));
    opened.clock.advance(30_000);
    if (how !== "upkeep") void log.retention.enforce(opened.clock.wallMs(), log.stableOffset);
    for (let round = 0; round < 8; round++) {
      await microtasks();
      const after = openDirectory({ disk: disk.crash({ name: ({ kind }) => kind !== "create" }) });
      expect(after.log("a").logEndOffset).toBe(1 as Offset);
      disk.releaseSyncs();
    }
    expect(log.logStartOffset).toBe(1 as Offset);
  });

  test("a stop during a truncation is a clean one", async () => {
    const disk = formattedDisk();
    const opened = openDirectory({ disk });
    for (const value of ["one", "two"]) await settledAppend(opened, "a", value);
    const truncated = opened.directory.truncation.truncateLog(opened.log("a"), 1 as Offset).catch(() => null);
    expect(await opened.directory.close()).toBe(true);
    expect((await truncated)?.logEndOffset).toBe(1 as Offset);
    expect(problems(disk)).toEqual([]);
  });

  test("the cleaner gets to see a compacted log that nobody asks for, if there is something to compact", async () => {
    const disk = formattedDisk();
    const config = { cleanupPolicy: ["compact"] as const };
    const first = openDirectory({ disk });
    await settledAppend(first, "one", "a");
    await settledAppend(first, "two", "a");
    first.log("two").roll();
    await settledAppend(first, "two", "b");
    await first.directory.close();
    const second = openDirectory({ disk });
    second.directory.start(source(config));
    second.clock.advance(30_000);
    await microtasks();
    expect([...second.directory.logs()].map(({ topic }) => topic)).toEqual(["two"]);
    await second.directory.close();
  });

  test("a log whose start was moved is in the log-start checkpoint, until its segment is gone", async () => {
    const disk = formattedDisk();
    const opened = openDirectory({ disk });
    opened.directory.start(source());
    for (const value of ["one", "two", "three"]) await settledAppend(opened, "a", value);
    opened.log("a").deleteRecordsBefore(2 as Offset);
    opened.clock.advance(60_000);
    await microtasks();
    expect(checkpoint(disk, "log-start")).toEqual({ "a-0": 2 });
    opened.log("a").roll();
    opened.log("a").deleteRecordsBefore(3 as Offset);
    opened.clock.advance(300_000);
    await microtasks();
    opened.clock.advance(60_000);
    await microtasks();
    expect(opened.log("a").segments).toHaveLength(1);
    expect(checkpoint(disk, "log-start")).toEqual({});
    await opened.directory.close();
    expect(problems(disk)).toEqual([]);
  });

  test("retention looks first after 30 seconds, then every five minutes, at unopened logs too", async () => {
    const disk = formattedDisk();
    const first = openDirectory({ disk });
    const config = { retentionBytes: 1, segmentBytes: 1 << 20 };
    const fill = async (opened: typeof first) => {
      for (let count = 0; count < 4; count++) {
        const { settled } = appended(opened.log("a", 0, config), batchOfSize(600_000));
        opened.clock.endTick();
        await settled;
      }
    };
    await fill(first);
    await first.directory.close();
    const second = openDirectory({ disk });
    second.directory.start(source(config));
    second.clock.advance(29_999);
    await microtasks();
    expect([...second.directory.logs()]).toEqual([]);
    second.clock.advance(1);
    await microtasks();
    const log = second.log("a");
    for (let round = 0; round < 10; round++) await microtasks();
    expect(log.segments).toHaveLength(1);
    await fill(second);
    expect(log.segments.length).toBeGreaterThan(3);
    second.clock.advance(299_999);
    await microtasks();
    expect(log.segments.length).toBeGreaterThan(3);
    second.clock.advance(1);
    for (let round = 0; round < 10; round++) await microtasks();
    expect(log.segments).toHaveLength(1);
    await second.directory.close();
    expect(problems(disk)).toEqual([]);
  });

  test("appends are refused below the floor of free bytes and taken again above it", async () => {
    const disk = formattedDisk();
    const logger = new RecordingLogger();
    const opened = openDirectory({ disk, logger, settings: { freeBytesFloor: 10_000 } });
    opened.directory.start(source());
    await settledAppend(opened, "a", "one");
    disk.capacityBytes = 1e9;
    const used = 1e9 - disk.freeBytes(DATA);
    disk.capacityBytes = used + 10_000;
    opened.clock.advance(250);
    expect(opened.directory.space.isLow).toBe(false);
    disk.capacityBytes = used + 9_999;
    opened.clock.advance(250);
    expect(opened.directory.space.isLow).toBe(true);
    const refused = append(opened.log("a"), makeBatch(["two"]));
    expect(refused.ok ? 0 : refused.errorCode).toBe(56);
    expect(refused.ok ? "" : refused.message).toStartWith("the disk is nearly full: ");
    expect(readValues(opened.log("a"))).toEqual(["one"]); // fetch goes on
    expect(append(opened.log("a"), makeBatch(["x"]), "coordinator").ok).toBe(true); // and the broker itself
    opened.clock.endTick();
    disk.capacityBytes = used + 12_400; // a little more than the floor is not enough
    opened.clock.advance(250);
    expect(opened.directory.space.isLow).toBe(true);
    disk.capacityBytes = used + 13_000;
    opened.clock.advance(250);
    await settledAppend(opened, "a", "three");
    expect(logger.lines).toEqual([
      "error disk is nearly full: records are refused until space is freed",
      "info disk has free space again: records are accepted",
    ]);
    await opened.directory.close();
  });

  test("a failed disk is told once; the stop is not clean and lets the lock go", async () => {
    const disk = formattedDisk();
    const logger = new RecordingLogger();
    const opened = openDirectory({ disk, logger });
    opened.directory.start(source());
    await settledAppend(opened, "a", "one");
    disk.plan = ({ kind }) => (kind === "sync" ? "EIO" : "go");
    await expect(settledAppend(opened, "a", "two")).rejects.toThrow("EIO");
    disk.plan = null;
    opened.clock.advance(600_000);
    await microtasks();
    expect(await opened.directory.close()).toBe(false);
    expect(logger.lines.filter((line) => line.startsWith("error"))).toEqual([
      "error disk failed: this directory accepts no more writes",
      "error not closed cleanly: the next start recovers",
    ]);
    expect(disk.exists(`${DATA}/.kafka_cleanshutdown`)).toBe(false);
    const after = openDirectory({ disk: disk.crash({}) });
    expect(readValues(after.log("a"))).toEqual(["one"]);
  });

  test("a log that cannot be opened does not stop the others", async () => {
    const disk = formattedDisk();
    const first = openDirectory({ disk });
    await settledAppend(first, "a", "one");
    await settledAppend(first, "b", "two");
    const killed = disk.kill();
    killed.planRead = (path) => (path.includes("/a-0/") ? "EACCES" : null);
    const logger = new RecordingLogger();
    const second = openDirectory({ disk: killed, logger });
    second.directory.start(source());
    expect([...second.directory.logs()].map((log) => log.topic)).toEqual(["b"]);
    expect(logger.lines).toEqual(["warn log maintenance failed"]);
    killed.planRead = null;
    expect(await second.directory.close()).toBe(false);
  });

  test("strangers to the metadata are left alone", async () => {
    const disk = formattedDisk();
    const first = openDirectory({ disk });
    await settledAppend(first, "a", "one");
    const killed = disk.kill();
    const second = openDirectory({ disk: killed });
    second.directory.start({ describe: () => null, highWatermarkOf: (log) => log.stableOffset });
    second.clock.advance(1_000_000);
    await microtasks();
    expect([...second.directory.logs()]).toEqual([]);
    second.directory.removal.setAside("a", 0);
    expect(await second.directory.close()).toBe(true);
    expect(killed.list(DATA).some((name) => name.endsWith("-stray"))).toBe(true);
  });

  test("an id is asked of the directory, not of the caller", () => {
    const disk = formattedDisk();
    const { directory } = openDirectory({ disk });
    expect(directory.topicIdOnDisk("none", 0)).toBeNull();
    const id = topicIdOf("a");
    const log = directory.openLog("a", 0, id, LOG_CONFIG_DEFAULTS);
    expect(directory.openLog("a", 0, id, LOG_CONFIG_DEFAULTS)).toBe(log);
    expect(() => directory.openLog("a", 0, "other" as Uuid, LOG_CONFIG_DEFAULTS)).toThrow("another topic id");
  });
});
