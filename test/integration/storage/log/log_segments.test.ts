/** Rolling, retention, delayed deletion, DeleteRecords. */
import { describe, expect, test } from "bun:test";
import { countExpired } from "../../../../engine/storage/log/retention.ts";
import type { RetainedSegment } from "../../../../engine/storage/log/retention.ts";
import { LOG_CONFIG_DEFAULTS } from "../../../../engine/core/config/log_config.ts";
import type { LogConfig } from "../../../../engine/core/config/log_config.ts";
import type { Offset, TimestampMs } from "../../../../engine/core/model/offsets.ts";
import * as batch from "../../../../engine/core/model/record_batch.ts";
import {
  LOG_DIR,
  NOW,
  append,
  appended,
  batchOfSize,
  doNotVerify,
  makeBatch,
  microtasks,
  openLog,
  readBatches,
  readValues,
  verifyAfterEach,
} from "../../../support/log_harness.ts";
import type { OpenedLog } from "../../../support/log_harness.ts";
import { planNow } from "../../../support/plan_now.ts";

verifyAfterEach();

const at = (timestamp: number) => makeBatch([{ value: Uint8Array.of(1), timestamp }]);
const bases = ({ log }: OpenedLog) => log.segments.map((segment) => segment.baseOffset as number);
const os = { flushMode: "os" as const };

function filled(config: Partial<LogConfig>, batches: readonly Uint8Array[]): OpenedLog {
  const opened = openLog({ config: { ...os, ...config } });
  for (const bytes of batches) appended(opened.log, bytes);
  opened.clock.endTick();
  return opened;
}

describe("rolls", () => {
  test("by size: a segment never passes segment.bytes", () => {
    const opened = filled({ segmentBytes: 1000 }, [batchOfSize(400), batchOfSize(600), batchOfSize(1), batchOfSize(925)]);
    const sizes = opened.log.segments.map((segment) => segment.sizeBytes);
    expect(bases(opened)).toEqual([0, 2]);
    expect(sizes.every((size) => size <= 1000)).toBe(true);
    expect(sizes[0]).toBe(990);
  });

  test("by event time: the first batch's timestamp against the incoming one's", () => {
    const opened = filled({ segmentMs: 1000 }, [at(NOW - 5000), at(NOW - 4000), at(NOW - 3999), at(NOW - 3000)]);
    expect(bases(opened)).toEqual([0, 2]);
  });

  test("by the clock, when batches carry no time", () => {
    const opened = openLog({ config: { ...os, segmentMs: 1000 } });
    appended(opened.log, at(-1));
    opened.clock.advance(1000);
    appended(opened.log, at(-1));
    opened.clock.advance(1);
    appended(opened.log, at(-1));
    expect(bases(opened)).toEqual([0, 2]);
  });

  test("sooner by the random jitter, and on compacted topics by max.compaction.lag.ms", () => {
    const jittered = openLog({ config: { ...os, segmentMs: 1000, segmentJitterMs: 500 } });
    (jittered.environment.random as { below: (bound: number) => number }).below = (bound) => bound - 1;
    for (const ms of [0, 500, 502]) appended(jittered.log, at(NOW + ms));
    (jittered.environment.random as { below: (bound: number) => number }).below = () => 0;
    expect(bases(jittered)).toEqual([0, 2]);
    const keyed = (timestamp: number) => makeBatch([{ key: Uint8Array.of(1), value: null, timestamp }]);
    const compacted = filled({ cleanupPolicy: ["compact"], maxCompactionLagMs: 10 }, [keyed(NOW), keyed(NOW + 11)]);
    expect(bases(compacted)).toEqual([0, 1]);
  });

  test("by a full index, offset or time", () => {
    const many = Array.from({ length: 12 }, (_, index) => at(NOW + index));
    expect(bases(filled({ indexIntervalBytes: 0, segmentIndexBytes: 36 }, many))).toEqual([0, 3, 6, 9]);
    const same = Array.from({ length: 12 }, () => at(NOW));
    expect(bases(filled({ indexIntervalBytes: 0, segmentIndexBytes: 36 }, same))).toEqual([0, 5, 10]);
  });

  test("by offset span: followers may leave gaps of more than 2^31 offsets", () => {
    const opened = openLog({ config: os });
    const placed = (baseOffset: number) => {
      const bytes = makeBatch(["a"]);
      batch.stampBatch(bytes, 0, baseOffset as Offset, 0 as never);
      return opened.log.appender.appendAsFollower([bytes]);
    };
    expect(placed(5)).toMatchObject({ ok: true, baseOffset: 5 });
    expect(placed(5 + 2 ** 31 - 1)).toMatchObject({ ok: true });
    expect(placed(5 + 2 ** 31)).toMatchObject({ ok: true });
    expect(placed(7)).toMatchObject({ ok: false });
    opened.clock.endTick();
    expect(bases(opened)).toEqual([5, 5 + 2 ** 31]);
    expect(readValues(opened.log)).toEqual(["a", "a", "a"]);
    doNotVerify(); // gaps on a topic that was never compacted
  });

  test("an empty active segment is never rolled, only replaced when its base no longer fits", async () => {
    const opened = filled({}, [at(NOW)]);
    opened.log.roll();
    opened.log.roll();
    expect(bases(opened)).toEqual([0, 1]);
    const bytes = makeBatch(["far"]);
    batch.stampBatch(bytes, 0, 2 ** 33 as Offset, 0 as never);
    expect(opened.log.appender.appendAsFollower([bytes])).toMatchObject({ ok: true });
    expect(bases(opened)).toEqual([0, 2 ** 33]);
    expect(opened.disk.list(LOG_DIR)).not.toContain("00000000000000000001.log");
    await opened.log.close();
    doNotVerify(); // gaps on a topic that was never compacted
  });

  test("a roll that the disk refuses leaves the active segment in use", () => {
    const opened = filled({ segmentBytes: 1000 }, [batchOfSize(600)]);
    opened.disk.plan = (point) =>
      point.kind === "name" && point.path.endsWith("00001.log") ? "ENOSPC" : "go";
    expect(append(opened.log, batchOfSize(600))).toMatchObject({ ok: false });
    expect(opened.log.logEndOffset).toBe(1 as never);
    expect(append(opened.log, batchOfSize(100))).toMatchObject({ ok: true, baseOffset: 1 });
    opened.disk.plan = null;
    expect(append(opened.log, batchOfSize(600))).toMatchObject({ ok: true, baseOffset: 2 });
    opened.clock.endTick();
    expect(bases(opened)).toEqual([0, 2]);
    expect(readBatches(opened.log)).toHaveLength(3);
  });
});

describe("retention decides", () => {
  const config = (changes: Partial<LogConfig>): LogConfig =>
    ({ ...LOG_CONFIG_DEFAULTS, retentionMs: -1, ...changes });
  /** Four segments of 100 bytes and 10 offsets each, a minute apart; the last is the active one. */
  const segments = (lastSize = 100): RetainedSegment[] => [0, 1, 2, 3].map((index) => ({
    endOffset: (index * 10 + 10) as Offset,
    sizeBytes: index === 3 ? lastSize : 100,
    isLast: index === 3,
    newestMs: () => (NOW + index * 60_000) as TimestampMs,
  }));
  const bounds = (changes: Partial<LogConfig>, more = {}) => ({
    config: config(changes),
    logStartOffset: 0 as Offset,
    highWatermark: 40 as Offset,
    nowMs: (NOW + 180_000) as TimestampMs,
    ...more,
  });

  test.each([
    ["nothing", {}, {}, 0],
    ["size: whole segments beyond the limit only", { retentionBytes: 250 }, {}, 1],
    ["size: exactly", { retentionBytes: 200 }, {}, 2],
    ["size 0: all, the active one too", { retentionBytes: 0 }, {}, 4],
    ["time: older than, not as old as", { retentionMs: 120_000 }, {}, 1],
    ["time 0: all but one that is of this moment", { retentionMs: 0 }, {}, 3],
    ["never beyond the high watermark", { retentionBytes: 0 }, { highWatermark: 15 }, 1],
    ["the log start, whatever the policy", { cleanupPolicy: ["compact"], retentionBytes: 0 }, { logStartOffset: 20 }, 2],
    ["the log start inside a segment keeps it", {}, { logStartOffset: 19 }, 1],
    ["the active segment is not deleted for the log start", {}, { logStartOffset: 40 }, 3],
    ["an empty policy deletes for the log start only", { cleanupPolicy: [], retentionMs: 0 }, { logStartOffset: 10 }, 1],
    ["both policies", { cleanupPolicy: ["compact", "delete"], retentionBytes: 300 }, {}, 1],
    ["size counts what the log start leaves", { retentionBytes: 300 }, { logStartOffset: 20 }, 2],
  ] as [string, Partial<LogConfig>, object, number][])("%s", (_name, changes, more, expected) => {
    expect(countExpired(segments(), bounds(changes, more))).toBe(expected);
  });

  test("an empty active segment stays", () => {
    expect(countExpired(segments(0), bounds({ retentionBytes: 0 }))).toBe(3);
    expect(countExpired(segments(0), bounds({ retentionMs: 0 }, { nowMs: NOW * 2 }))).toBe(3);
  });
});

describe("retention acts", () => {
  const enforce = ({ log, clock }: OpenedLog) => log.retention.enforce(clock.wallMs(), log.stableOffset);

  test("an active segment that has expired is rolled first, then all go", async () => {
    const opened = filled({ segmentBytes: 1000, retentionMs: 1000 }, [
      batchOfSize(600, { nowMs: NOW - 3000 }),
      batchOfSize(600, { nowMs: NOW - 2000 }),
    ]);
    expect(await enforce(opened)).toBe(2);
    expect(bases(opened)).toEqual([2]);
    expect([opened.log.logStartOffset, opened.log.logEndOffset]).toEqual([2, 2] as never);
    expect(await enforce(opened)).toBe(0);
    expect(appended(opened.log, at(NOW)).baseOffset).toBe(2 as never);
    await opened.log.close();
    const { log } = openLog({ disk: opened.disk.kill(), config: os, cleanStop: true });
    expect([log.logStartOffset, log.logEndOffset]).toEqual([2, 3] as never);
  });

  test("files get their .deleted names at once and go after the delay; readers keep what they hold", async () => {
    const opened = filled({ segmentBytes: 1000, retentionBytes: 700, fileDeleteDelayMs: 5000 }, [
      batchOfSize(600),
      batchOfSize(600),
      batchOfSize(600),
    ]);
    const plan = planNow(opened.log, 0 as Offset, 1 as Offset, 1000, true);
    expect(await enforce(opened)).toBe(1);
    const names = opened.disk.list(LOG_DIR);
    expect(names.filter((name) => name.endsWith(".deleted"))).toEqual([
      "00000000000000000000.index.deleted",
      "00000000000000000000.log.deleted",
      "00000000000000000000.timeindex.deleted",
    ]);
    expect(planNow(opened.log, 0 as Offset, 1 as Offset, 1000, true)).toEqual({ outOfRange: true });
    const [range] = (plan as { ranges: readonly { file: { read: Function }; position: number; length: number }[] }).ranges;
    expect(range!.file.read(new Uint8Array(600), 0, range!.length, range!.position)).toBe(range!.length);
    opened.clock.advance(4999);
    expect(opened.disk.list(LOG_DIR)).toEqual(names);
    opened.clock.advance(1);
    await Bun.sleep(0); // they are removed in microtasks, one after the other
    expect(opened.disk.list(LOG_DIR).some((name) => name.endsWith(".deleted"))).toBe(false);
  });

  test("snapshots go with their segments, epochs with their offsets", async () => {
    const opened = openLog({ config: { ...os, segmentBytes: 1000, retentionBytes: 0 } });
    for (const epoch of [0, 1, 2]) appended(opened.log, batchOfSize(700), "client", epoch);
    opened.clock.endTick();
    const snapshots = () => opened.disk.list(LOG_DIR).filter((name) => name.endsWith(".snapshot"));
    expect(snapshots()).toHaveLength(2);
    await opened.log.retention.enforce(NOW, 2 as Offset);
    expect(bases(opened)).toEqual([2]);
    expect(snapshots()).toEqual(["00000000000000000002.snapshot"]);
    expect(opened.log.epochs.entries).toEqual([{ epoch: 2, startOffset: 2 }] as never);
  });

  test("goes one segment at a time when told to, and leaves the epochs' file to the stop", async () => {
    const opened = openLog({ config: { ...os, segmentBytes: 1000, retentionBytes: 0 } });
    for (const epoch of [0, 1, 2, 3]) appended(opened.log, batchOfSize(700), "client", epoch);
    opened.clock.endTick();
    await opened.log.flush();
    const epochsFile = () => new TextDecoder().decode(opened.disk.readAll(`${LOG_DIR}/leader-epoch-checkpoint`)!);
    const before = epochsFile();
    expect(await opened.log.retention.enforce(NOW, 3 as Offset, 1)).toBe(3);
    expect(bases(opened)).toEqual([1, 2, 3]);
    expect(await opened.log.retention.enforce(NOW, 3 as Offset, 1)).toBe(2);
    void opened.log.upkeep.checkpoint();
    expect(epochsFile()).toBe(before);
    const { log } = openLog({ disk: opened.disk.kill(), config: { ...os, segmentBytes: 1000 } });
    expect(log.epochs.entries).toEqual([{ epoch: 2, startOffset: 2 }, { epoch: 3, startOffset: 3 }] as never);
    await opened.log.close();
    expect(epochsFile()).not.toBe(before);
  });

  test("a crash between the renames leaves a log without a gap", async () => {
    const opened = filled({ segmentBytes: 1000 }, Array.from({ length: 5 }, () => batchOfSize(600)));
    await opened.log.flush();
    for (let point = 0; point < 12; point++) {
      const disk = opened.disk.kill();
      const again = openLog({ disk, config: { ...os, segmentBytes: 1000, retentionBytes: 1300 } });
      const start = disk.points;
      disk.plan = (each) => (each.index - start === point ? "cut" : "go");
      try {
        await again.log.retention.enforce(NOW, again.log.stableOffset);
      } catch {
        // The power is gone.
      }
      const { log } = openLog({ disk: disk.kill(), config: { ...os, segmentBytes: 1000 } });
      const stored = readBatches(log).map((each) => each.baseOffset);
      expect(stored.at(-1)).toBe(4);
      expect(stored).toEqual(Array.from({ length: stored.length }, (_, index) => 5 - stored.length + index));
    }
  });

  test("a segment goes after the one before is gone for good, be it long after", async () => {
    const config = { segmentMs: 1, retentionMs: 1000 };
    const { clock, disk, log } = openLog({ config });
    for (let index = 0; index < 4; index++) appended(log, at(NOW + index * 500));
    clock.endTick();
    await log.flush();
    for (let look = 0; look < 2; look++) {
      clock.now = NOW + 1001 + look * 500;
      expect(await log.retention.enforce(clock.wallMs(), log.stableOffset)).toBe(1);
      await microtasks();
    }
    const later = ({ path }: { path: string }) => path.includes("00000000000000000001");
    const again = openLog({ disk: disk.crash({ name: later }), config }).log;
    expect(again.logEndOffset).toBe(4 as never);
  });

  test("a segment that the disk refuses to rename stays, and those behind it", async () => {
    const config = { segmentBytes: 1000, retentionBytes: 700 };
    const opened = openLog({ config });
    const { clock, disk, log } = opened;
    const fill = async (count: number) => {
      for (let index = 0; index < count; index++) appended(log, batchOfSize(600));
      clock.endTick();
      await log.flush();
    };
    for (const refused of [".log.deleted", ".index.deleted", ".snapshot.deleted"]) {
      await fill(3);
      disk.plan = ({ kind, path }) => kind === "name" && path.endsWith(refused) ? "ENOSPC" : "go";
      await expect(Promise.try(enforce, opened)).rejects.toThrow("ENOSPC");
      disk.plan = null;
      const [first] = bases(opened);
      expect(log.logStartOffset).toBe(first as never);
      expect(readBatches(log)[0]!.baseOffset).toBe(first!);
      await fill(1);
      await log.retention.enforce(NOW, log.stableOffset, 1);
      await log.flush();
      // Nothing tells this start which part of the log was durable: a gap would be its end.
      const again = openLog({ disk: disk.crash({}), config }).log;
      expect(readBatches(again)).toEqual(readBatches(log));
    }
  });

  test.each(["EIO", "ENOSPC"] as const)("%s when the files go is outlived", async (outcome) => {
    const opened = filled({ segmentBytes: 1000, retentionBytes: 700 }, [batchOfSize(600), batchOfSize(600), batchOfSize(600)]);
    const { clock, disk, log } = opened;
    expect(await enforce(opened)).toBe(1);
    disk.plan = ({ kind }) => kind === "name" ? outcome : "go";
    clock.advance(log.config.fileDeleteDelayMs);
    disk.plan = null;
    expect(disk.fault === null).toBe(outcome === "ENOSPC");
    expect(readBatches(log)).toHaveLength(2);
    const again = openLog({ disk: disk.kill(), config: os }).log;
    expect(readBatches(again)).toHaveLength(2);
  });
});

describe("DeleteRecords", () => {
  test("moves the start at once, deletes with the next retention, and survives by the checkpoint", async () => {
    const opened = openLog({ config: { ...os, segmentBytes: 1000 } });
    for (const epoch of [0, 1, 2]) appended(opened.log, batchOfSize(700), "client", epoch);
    opened.clock.endTick();
    expect(opened.log.deleteRecordsBefore(2 as Offset)).toBe(2 as never);
    expect(opened.log.deleteRecordsBefore(1 as Offset)).toBe(2 as never);
    expect(opened.log.recoveryPoint).toBe(0 as never); // it is evidence of an fsync, and there was none
    expect(opened.log.epochs.entries).toEqual([{ epoch: 2, startOffset: 2 }] as never);
    expect(planNow(opened.log, 1 as Offset, 3 as Offset, 10, true)).toEqual({ outOfRange: true });
    expect(bases(opened)).toEqual([0, 1, 2]);
    expect(await opened.log.retention.enforce(NOW, 3 as Offset)).toBe(2);
    expect(bases(opened)).toEqual([2]);
    await opened.log.close();
    const { log } = openLog({ disk: opened.disk.kill(), config: os, cleanStop: true, logStartOffset: 2 });
    expect(readBatches(log)).toHaveLength(1);
  });

  test("up to the end: the log is empty, the offsets go on", async () => {
    const opened = filled({}, [at(NOW), at(NOW)]);
    opened.log.deleteRecordsBefore(2 as Offset);
    expect(planNow(opened.log, 2 as Offset, 2 as Offset, 10, true)).toMatchObject({ byteCount: 0 });
    await opened.log.close();
    const { log } = openLog({ disk: opened.disk.kill(), config: os, logStartOffset: 2 });
    expect([log.logStartOffset, log.logEndOffset]).toEqual([2, 2] as never);
    await microtasks();
    doNotVerify(); // no checkpoint file tells of the log start
  });
});

test("a log takes no space before its first append, and its names are durable with the first sync", async () => {
  const { log, disk, clock } = openLog();
  expect([log.isOnDisk, disk.exists(LOG_DIR), log.sizeBytes]).toEqual([false, false, 0]);
  await log.flush();
  const first = appended(log, makeBatch(["a"]));
  clock.endTick();
  await first.settled;
  expect(disk.crash({}).list(LOG_DIR)).toEqual([
    "00000000000000000000.log",
    "leader-epoch-checkpoint",
    "partition.metadata",
  ]);
  // A directory that a killed process left without a segment, and perhaps without a sync.
  for (const refused of ["partition.metadata", "00000000000000000000.log"]) {
    const before = openLog();
    before.disk.plan = ({ kind, path }) => kind === "name" && path.endsWith(refused) ? "ENOSPC" : "go";
    expect(append(before.log, makeBatch(["a"]))).toMatchObject({ ok: false });
    const again = openLog({ disk: before.disk.kill() });
    const { settled } = appended(again.log, makeBatch(["a"]));
    again.clock.endTick();
    await settled;
    expect(again.disk.crash({}).list(LOG_DIR)).toEqual(disk.crash({}).list(LOG_DIR));
    expect(again.disk.crash({}).fileSize(`${LOG_DIR}/partition.metadata`)).toBeGreaterThan(0);
  }
  const untouched = openLog();
  await untouched.log.close();
  expect(untouched.disk.exists(LOG_DIR)).toBe(false);
});
