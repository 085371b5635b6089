/**
 * Compaction beside everything else that happens to logs: on its own clock, one directory, many logs. Goal: it
 * finds what to do, lets go when its log does, and is in nobody's way.
 */
import { describe, expect, test } from "bun:test";
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { checkDirectory } from "../../../../engine/tools/inspect/check.ts";
import { CLEANER_FILE } from "../../../../engine/storage/log/checkpoint_file.ts";
import { isOutOfRange } from "../../../../engine/storage/segment/read_plan.ts";
import type { CleanerSettings } from "../../../../engine/storage/cleaner/log_cleaner.ts";
import { CLEANER_SETTINGS_DEFAULTS } from "../../../../engine/storage/cleaner/log_cleaner.ts";
import type { Log } from "../../../../engine/storage/log/log.ts";
import { batchesIn } from "../../../../engine/core/model/batch_run.ts";
import type { LogConfig } from "../../../../engine/core/config/log_config.ts";
import { readSeen } from "../../../support/clean_harness.ts";
import { DATA, RecordingLogger, formattedDisk, openDirectory, topicIdOf } from "../../../support/directory_harness.ts";
import type { OpenedDirectory } from "../../../support/directory_harness.ts";
import { append, appended, codecs, makeBatch, microtasks } from "../../../support/log_harness.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { planNow } from "../../../support/plan_now.ts";

const COMPACTED: Partial<LogConfig> = {
  cleanupPolicy: ["compact"],
  segmentBytes: 2_000,
  fileDeleteDelayMs: 1_000,
};
const BACKOFF_MS = 15_000;

const utf8 = new TextEncoder();

interface Opened extends OpenedDirectory {
  readonly disk: SimulatedDisk;
  readonly logger: RecordingLogger;
}

function open(disk = formattedDisk(), cleaner: Partial<CleanerSettings> = {}, clock?: ManualClock): Opened {
  const logger = new RecordingLogger();
  const settings = { cleaner: { ...CLEANER_SETTINGS_DEFAULTS, ...cleaner } };
  const opened = openDirectory({ disk, logger, settings, ...(clock === undefined ? {} : { clock }) });
  opened.directory.start({ describe: () => null, highWatermarkOf: (log) => log.stableOffset });
  return { ...opened, disk, logger };
}

/** `count` records over four keys. */
async function fill(clock: ManualClock, log: Log, count = 100): Promise<void> {
  for (let index = 0; index < count; index++) {
    const key = utf8.encode(`k${index % 4}`);
    const value = utf8.encode(`${log.logEndOffset}`.padStart(100, "."));
    const { settled } = appended(log, makeBatch([{ key, value, timestamp: clock.wallMs() }]));
    clock.endTick();
    await settled;
  }
}

/** Moves the clock until it is so. */
async function until(clock: ManualClock, isSo: () => boolean, stepMs = 50): Promise<void> {
  for (let step = 0; step < 5_000; step++) {
    await microtasks();
    if (isSo()) return;
    clock.advance(stepMs);
  }
  throw new Error(`never so: ${isSo}`);
}

function newest(log: Log): Record<string, string> {
  return Object.fromEntries(readSeen(log).map(({ key, value }) => [key!, value!.replaceAll(".", "")]));
}

const problemsOf = (disk: SimulatedDisk) =>
  checkDirectory(disk, DATA, { codecs }).filter((problem) => problem.severity === "error");

const leftovers = (disk: SimulatedDisk, name: string) =>
  disk.list(`${DATA}/${name}`).filter((file) => /cleaned|swap|deleted/.test(file));

const checkpointOf = (disk: SimulatedDisk) =>
  new TextDecoder().decode(disk.readAll(`${DATA}/${CLEANER_FILE}`) ?? new Uint8Array(0));

const closed = async ({ directory, disk }: Opened) => {
  expect(await directory.close()).toBe(true);
  expect(problemsOf(disk)).toEqual([]);
};

describe("the cleaner", () => {
  test("compacts what asks for it, on its own, and writes down how far", async () => {
    const opened = open();
    const { clock, directory, disk, log } = opened;
    const compacted = log("c", 0, COMPACTED);
    const plain = log("p", 0, { ...COMPACTED, cleanupPolicy: ["delete"] });
    await fill(clock, compacted);
    await fill(clock, plain);
    const before = newest(compacted);
    const plainBytes = plain.sizeBytes;
    clock.advance(BACKOFF_MS - 1);
    await microtasks();
    expect(directory.cleaner.cleanings).toBe(0);
    await until(clock, () => directory.cleaner.cleanings === 1, 1);
    expect(newest(compacted)).toEqual(before);
    expect(readSeen(compacted).length).toBeLessThan(20);
    expect(plain.sizeBytes).toBe(plainBytes);
    await until(clock, () => checkpointOf(disk).includes("\nc 0 "));
    expect(checkpointOf(disk)).toBe(`0\n2\nc 0 ${compacted.activeBaseOffset}\n#crc 1801455137 0\n`);
    expect(problemsOf(disk)).toEqual([]);
    // Nothing new: nothing to do, also after a start.
    const later = clock.wallMs() + 5 * BACKOFF_MS;
    await until(clock, () => clock.wallMs() >= later, BACKOFF_MS);
    expect(directory.cleaner.cleanings).toBe(1);
    expect(leftovers(disk, "c-0")).toEqual([]);
    await closed(opened);
    const again = open(disk);
    const reopened = again.log("c", 0, COMPACTED);
    again.clock.advance(2 * BACKOFF_MS);
    await microtasks();
    expect(again.directory.cleaner.cleanings).toBe(0);
    expect(newest(reopened)).toEqual(before);
    await closed(again);
  });

  test("tries again later if the pages of a log do not stay in the page cache", async () => {
    const opened = open();
    const { clock, directory, disk, log, logger } = opened;
    const compacted = log("c", 0, COMPACTED);
    await fill(clock, compacted);
    compacted.deleteRecordsBefore(1 as never);
    const { file } = compacted.sealedSegments[0]!;
    const readCached = file.readCached.bind(file);
    file.readCached = () => -1;
    await until(clock, () => JSON.stringify(logger).includes("could not be compacted for now"));
    expect([directory.cleaner.cleanings, disk.fault]).toEqual([0, null]);
    file.readCached = readCached;
    await until(clock, () => directory.cleaner.cleanings === 1);
    await closed(opened);
  });

  test("does not look at all logs after each cleaning, nor ever again at those that are idle and clean", async () => {
    const { clock, directory, log } = openDirectory({ disk: formattedDisk() });
    const logs = Array.from({ length: 40 }, (_, partition) => log("c", partition, COMPACTED));
    for (const each of logs) await fill(clock, each, 15);
    let looks = 0;
    directory.start({ describe: () => null, highWatermarkOf: (each) => (looks++, each.stableOffset) });
    await directory.cleaner.cleanNow();
    expect(directory.cleaner.cleanings).toBe(40);
    expect(looks).toBeLessThan(5 * 40);
    const endMs = clock.now + 180_000;
    await until(clock, () => (clock.endTick(), clock.now >= endMs), 1_000);
    looks = 0;
    await directory.cleaner.cleanNow();
    expect(looks).toBe(0);
    await fill(clock, logs[0]!, 30);
    await directory.cleaner.cleanNow();
    expect(directory.cleaner.cleanings).toBe(41);
  });

  test("compacts the dirtiest log first, and two at a time when told to", async () => {
    for (const threads of [1, 2]) {
      const opened = open(formattedDisk(), { threads, ioBytesPerSecond: 20_000 });
      const { clock, directory, disk, log } = opened;
      const logs = [log("c", 0, COMPACTED), log("c", 1, COMPACTED)];
      for (const each of logs) await fill(clock, each, 60);
      const underWay = () => [0, 1].filter((index) => leftovers(disk, `c-${index}`).length > 0);
      clock.advance(BACKOFF_MS);
      let most = 0;
      await until(clock, () => {
        most = Math.max(most, underWay().filter((index) => disk.list(`${DATA}/c-${index}`)
          .some((file) => file.endsWith(".log.cleaned"))).length);
        return directory.cleaner.cleanings === 2;
      }, 20);
      expect(most).toBe(threads);
      await closed(opened);
    }
  });

  test("does nothing when it is turned off", async () => {
    for (const settings of [{ enabled: false }, { threads: 0 }]) {
      const opened = open(formattedDisk(), settings);
      const compacted = opened.log("c", 0, COMPACTED);
      await fill(opened.clock, compacted);
      opened.clock.advance(10 * BACKOFF_MS);
      await microtasks();
      expect(opened.directory.cleaner.cleanings).toBe(0);
      await closed(opened);
    }
  });

  test("reads and writes no faster than it may", async () => {
    const opened = open(formattedDisk(), { ioBytesPerSecond: 10_000 });
    const { clock, directory, log } = opened;
    const compacted = log("c", 0, COMPACTED);
    await fill(clock, compacted);
    const bytes = compacted.sizeBytes - 2_000;
    clock.advance(BACKOFF_MS);
    const startedMs = clock.wallMs();
    await until(clock, () => directory.cleaner.cleanings === 1, 10);
    // Once for the map, once to be written anew.
    expect(clock.wallMs() - startedMs).toBeGreaterThan((2 * bytes * 1000) / 10_000 - 500);
    await closed(opened);
  });

  test("lets a new limit apply to what is under way", async () => {
    const opened = open(formattedDisk(), { ioBytesPerSecond: 100 });
    const { clock, directory, log } = opened;
    await fill(clock, log("c", 0, COMPACTED));
    clock.advance(BACKOFF_MS + 1_000);
    await microtasks();
    expect(directory.cleaner.cleanings).toBe(0);
    directory.cleaner.configure({ ...CLEANER_SETTINGS_DEFAULTS, ioBytesPerSecond: Infinity });
    await until(clock, () => directory.cleaner.cleanings === 1, 1_000);
    await closed(opened);
  });
});

describe("a cleaning that is under way", () => {
  /** Slowed down, at every one of its waits: does `act`, then goes on until nothing moves any more. */
  async function interrupted(act: (opened: Opened, log: Log) => Promise<void> | void): Promise<void> {
    for (let waits = 0, isDone = false; !isDone; waits++) {
      const opened = open(formattedDisk(), { ioBytesPerSecond: 200_000, ioBufferBytes: 8_192 });
      const { clock, disk } = opened;
      const log = opened.log("c", 0, { ...COMPACTED, segmentBytes: 900 });
      await fill(clock, log, 24);
      clock.advance(BACKOFF_MS);
      disk.holdSyncs = true;
      let step = 0;
      for (; step < waits && opened.directory.cleaner.cleanings === 0; step++) {
        await microtasks();
        if (disk.heldSyncs > 0) disk.releaseSyncs(1);
        else clock.advance(5);
      }
      isDone = opened.directory.cleaner.cleanings > 0;
      const acted = Promise.resolve(act(opened, log));
      disk.holdSyncs = false;
      disk.releaseSyncs();
      await acted;
      expect(disk.fault).toBeNull();
      expect(problemsOf(disk)).toEqual([]);
      if (waits > 500) throw new Error("the cleaning never ends");
    }
  }

  test("ends with its directory, and leaves nothing behind", async () => {
    await interrupted(async ({ directory, disk }, log) => {
      const before = newest(log);
      const closing = directory.close();
      disk.holdSyncs = false;
      disk.releaseSyncs();
      expect(await closing).toBe(true);
      expect(leftovers(disk, "c-0")).toEqual([]);
      expect(disk.borrowed).toBe(0);
      const again = openDirectory({ disk });
      expect(newest(again.log("c", 0, COMPACTED))).toEqual(before);
      await again.directory.close();
    });
  });

  test("ends when its topic is deleted, and the next of that name starts afresh", async () => {
    await interrupted(async ({ clock, directory, disk }, _log) => {
      directory.removal.deleteLogs("c", [0]);
      disk.holdSyncs = false;
      disk.releaseSyncs();
      const next = directory.openLog("c", 0, topicIdOf("another"), { ..._log.config });
      await fill(clock, next, 3);
      await until(clock, () => disk.list(DATA).every((name) => !name.includes("-delete")), 5_000);
      expect(next.logEndOffset).toBe(3 as never);
      await until(clock, () => !checkpointOf(disk).includes("c 0"));
      await directory.close();
    });
  });

  test("gives way to retention, and to DeleteRecords", async () => {
    await interrupted(async ({ clock, directory, disk }, log) => {
      disk.holdSyncs = false;
      disk.releaseSyncs();
      const before = newest(log);
      log.deleteRecordsBefore(12 as never);
      await log.retention.enforce(clock.wallMs(), log.stableOffset);
      await until(clock, () => directory.cleaner.cleanings > 0, 100);
      clock.advance(2 * BACKOFF_MS);
      await microtasks();
      expect(log.logStartOffset).toBe(12 as never);
      expect(newest(log)).toEqual(before);
      expect(log.segments[0]!.baseOffset).toBeGreaterThan(0);
      await directory.close();
    });
  });

  test("goes on beside appends and rolls", async () => {
    await interrupted(async ({ clock, directory, disk }, log) => {
      disk.holdSyncs = false;
      disk.releaseSyncs();
      for (let round = 0; round < 3; round++) {
        await fill(clock, log, 20);
        clock.advance(20);
        await microtasks();
      }
      const before = newest(log);
      await until(clock, () => directory.cleaner.cleanings > 1, 500);
      expect(newest(log)).toEqual(before);
      await directory.close();
    });
  });
});

describe("what is in the way of a cleaning", () => {
  test("a log that is damaged is left alone, the others are not", async () => {
    const opened = open();
    const { clock, directory, disk, log, logger } = opened;
    const damaged = log("bad", 0, COMPACTED);
    const whole = log("good", 0, COMPACTED);
    await fill(clock, damaged);
    await fill(clock, whole);
    const files = disk.list(`${DATA}/bad-0`);
    disk.flip(`${DATA}/bad-0/00000000000000000000.log`, 500, 1);
    await until(clock, () => directory.cleaner.cleanings === 1, 1_000);
    clock.advance(5 * BACKOFF_MS);
    await microtasks();
    expect(directory.cleaner.cleanings).toBe(1);
    expect(logger.lines.filter((line) => line.includes("cannot be compacted"))).toHaveLength(1);
    expect([...directory.problems()]).toEqual([
      { kind: "compaction_stopped", reason: expect.any(String), topic: "bad", partition: 0 },
      expect.objectContaining({ kind: "log_damaged", topic: "bad" }),
    ]);
    expect(disk.list(`${DATA}/bad-0`).filter((name) => !name.endsWith("index") && !name.endsWith(".snapshot")))
      .toEqual(files.filter((name) => !name.endsWith("index") && !name.endsWith(".snapshot")));
    await directory.close();
  });

  test("an offset that has rotted beyond its segment is damage", async () => {
    const { clock, directory, disk, log, logger } = open();
    const damaged = log("bad", 0, COMPACTED);
    await fill(clock, damaged);
    const { logPath, sizeBytes } = damaged.segments[0]!;
    disk.flip(logPath, [...batchesIn(disk.readAll(logPath)!, 0, sizeBytes)].at(-1)!.start + 2, 0x10);
    await until(clock, () => logger.lines.some((line) => line.includes("cannot be compacted")), 1_000);
    expect(directory.cleaner.cleanings).toBe(0);
    await directory.close();
  });

  test("a full disk is waited for", async () => {
    const opened = open();
    const { clock, directory, disk, log } = opened;
    const compacted = log("c", 0, COMPACTED);
    await fill(clock, compacted);
    disk.capacityBytes = 1;
    clock.advance(3 * BACKOFF_MS);
    await microtasks();
    expect(directory.cleaner.cleanings).toBe(0);
    expect(leftovers(disk, "c-0")).toEqual([]);
    disk.capacityBytes = Infinity;
    await until(clock, () => directory.cleaner.cleanings === 1, 1_000);
    await closed(opened);
  });

  test("a write that fails is cleared up after, and tried again", async () => {
    const opened = open();
    const { clock, directory, disk, log } = opened;
    const compacted = log("c", 0, COMPACTED);
    await fill(clock, compacted);
    const before = newest(compacted);
    let failures = 0;
    disk.plan = (point) => {
      if (!point.path.includes(".cleaned") || point.kind !== "write" || failures >= 3) return "go";
      failures++;
      return "ENOSPC";
    };
    await until(clock, () => failures === 3 && directory.cleaner.cleanings === 1, 1_000);
    expect(newest(compacted)).toEqual(before);
    expect(append(compacted, makeBatch([{ key: utf8.encode("k"), value: null }])).ok).toBe(true);
    clock.endTick();
    await closed(opened);
  });
});

describe("readers", () => {
  test("that hold a plan read on when the segment is replaced, until its deletion's delay has passed", async () => {
    const opened = open();
    const { clock, directory, log } = opened;
    const compacted = log("c", 0, COMPACTED);
    await fill(clock, compacted);
    const plan = planNow(compacted, 5 as never, compacted.stableOffset, 1e6, true);
    if (isOutOfRange(plan)) throw new Error("out of range");
    const read = () => plan.ranges.map(({ file, length, position }) => {
      const bytes = new Uint8Array(length);
      expect(file.read(bytes, 0, length, position)).toBe(length);
      return bytes;
    });
    const before = read();
    plan.ranges[0]!.file.borrow(); // sendfile under way
    await until(clock, () => directory.cleaner.cleanings === 1, 5);
    expect(read()).toEqual(before);
    clock.advance(1_000);
    const first = plan.ranges[0]!;
    const bytes = new Uint8Array(first.length);
    expect(first.file.read(bytes, 0, first.length, first.position)).toBe(first.length);
    expect(bytes).toEqual(before[0]!);
    first.file.giveBack();
    await closed(opened);
  });
});

test("compact,delete also deletes what is too old, as often as it compacts", async () => {
  // A segment that compaction has emptied is as old as its file.
  const time = new ManualClock(1_700_000_000_000);
  const opened = open(formattedDisk(() => time.wallMs()), {}, time);
  const { clock, directory, log } = opened;
  const config: Partial<LogConfig> = { ...COMPACTED, cleanupPolicy: ["compact", "delete"], retentionMs: 20_000 };
  const both = log("c", 0, config);
  await fill(clock, both);
  await until(clock, () => directory.cleaner.cleanings === 1, 20);
  expect(both.logStartOffset).toBe(0 as never);
  clock.advance(20_000);
  await fill(clock, both, 4);
  await until(clock, () => both.logStartOffset > 0, 1_000);
  expect(readSeen(both).length).toBeLessThan(10);
  clock.advance(BACKOFF_MS);
  await microtasks();
  await closed(opened);
});
