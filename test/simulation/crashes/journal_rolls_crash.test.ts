/**
 * The power goes at every point while logs that roll all the time share a journal with others: appends that do
 * not wait for each other, own syncs in between, changes of the mode, recovery points, deleted records, segments
 * that expire. What mode "commit" acknowledged is there, and once the logs were recovered nothing tells of the cut.
 */
import { expect, test } from "bun:test";
import type { Disk } from "../../../engine/io/disk.ts";
import { checkDirectory } from "../../../engine/tools/inspect/check.ts";
import type { Log } from "../../../engine/storage/log/log.ts";
import { LOG_CONFIG_DEFAULTS } from "../../../engine/core/config/log_config.ts";
import type { LogConfig } from "../../../engine/core/config/log_config.ts";
import type { Offset, TimestampMs } from "../../../engine/core/model/offsets.ts";
import { crashVariants, enumerateCrashes, randomBits } from "../../support/crash_states.ts";
import { DATA, formattedDisk, openDirectory } from "../../support/directory_harness.ts";
import type { OpenedDirectory } from "../../support/directory_harness.ts";
import { EAGER_JOURNAL, NOW, appended, codecs, makeBatch, readValues } from "../../support/log_harness.ts";

interface Model {
  /** By topic; each value is one record, its place the offset. */
  readonly sent: Record<string, string[]>;
  /** One past the last offset that was acknowledged. */
  readonly acknowledged: Record<string, number>;
  /** How far records may be gone. */
  readonly deleted: Record<string, number>;
}

const COMMIT: LogConfig = { ...LOG_CONFIG_DEFAULTS, flushMode: "commit", fileDeleteDelayMs: 0 };
const TOPICS: Record<string, LogConfig> = {
  "rolled-often": { ...COMMIT, segmentBytes: 700 },
  "rolled-sometimes": { ...COMMIT, segmentBytes: 3_000 },
  plain: COMMIT,
};
/** Records of this many bytes go past the journal. */
const LARGE_BYTES = 2_500;
const STEPS = 25;
const SEED = 35;
const LATER_MS = 30 * 86_400_000;

const open = (disk: Disk) => openDirectory({ disk, journal: EAGER_JOURNAL });
const logsOf = (opened: OpenedDirectory) =>
  new Map(Object.entries(TOPICS).map(([topic, config]) => [topic, opened.log(topic, 0, config)]));

function append(log: Log, model: Model, bytes: number): Promise<void> {
  const sent = (model.sent[log.topic] ??= []);
  const value = `${log.topic} ${sent.length} `.padEnd(bytes, ".");
  const end = sent.push(value);
  const isCommit = log.config.flushMode === "commit";
  return appended(log, makeBatch([value])).settled.then(() => {
    if (!isCommit) return;
    model.acknowledged[log.topic] = Math.max(end, model.acknowledged[log.topic] ?? 0);
  });
}

async function deleteHalf(log: Log, model: Model): Promise<void> {
  const upTo = Math.floor(log.stableOffset / 2) as Offset;
  model.deleted[log.topic] = Math.max(upTo, model.deleted[log.topic] ?? 0);
  log.deleteRecordsBefore(upTo);
  await log.retention.enforce(NOW, log.stableOffset);
}

async function expireAll(log: Log, model: Model): Promise<void> {
  model.deleted[log.topic] = log.stableOffset;
  await log.retention.enforce((NOW + LATER_MS) as TimestampMs, log.stableOffset);
}

function changeMode(log: Log, isCommit: boolean): void {
  log.configure({ ...log.config, flushMode: isCommit ? "commit" : "os" });
}

/** Seeded bits decide what happens in which order; few steps wait for the one before. */
async function workload(disk: Disk, model: Model): Promise<void> {
  const bits = randomBits(SEED);
  const opened = open(disk);
  const logs = [...logsOf(opened).values()];
  const pending: Promise<void>[] = [];
  for (let step = 0; step < STEPS; step++) {
    for (const log of logs) {
      if (bits() % 4 === 0) continue;
      const isLarge = bits() % 12 === 0 && log.config.segmentBytes > 2 * LARGE_BYTES;
      pending.push(append(log, model, isLarge ? LARGE_BYTES : 100 + (bits() % 3) * 50));
    }
    opened.clock.endTick();
    const log = logs[bits() % logs.length]!;
    const what = bits() % 16;
    if (what === 0) await opened.directory.checkpointRecoveryPoints();
    else if (what === 1) await deleteHalf(log, model);
    else if (what === 2) log.roll();
    else if (what === 3) changeMode(log, bits() % 3 > 0);
    else if (what === 4) opened.clock.advance(1_100); // unused for a second, the journal goes
    else if (what === 5) void log.flush();
    else if (what === 6) await expireAll(log, model);
    else if (what < 11) await Promise.all(pending.splice(0));
    else for (let turn = bits() % 8; turn > 0; turn--) await null;
  }
  await Promise.all(pending);
}

test("a power cut at every point beside logs that roll", async () => {
  const report = await enumerateCrashes<Model, OpenedDirectory>({
    makeDisk: formattedDisk,
    makeModel: () => ({ sent: {}, acknowledged: {}, deleted: {} }),
    copyModel: (model) => structuredClone(model),
    workload,
    recover: open,
    verify: async (opened, model, disk) => {
      for (const log of logsOf(opened).values()) verifyLog(log, model);
      expect(await opened.directory.close()).toBe(true);
      expect(problemsOf(disk)).toEqual([]);
    },
    variants: crashVariants(SEED, 8),
    variantsPerPoint: 2,
    againEvery: 17,
  });
  expect(report.points).toBeGreaterThan(200);
  expect(report.crashesDuringRecovery).toBeGreaterThan(100);
}, 300_000);

function verifyLog(log: Log, model: Model): void {
  const { logStartOffset: start, topic } = log;
  const found = readValues(log);
  const sent = (model.sent[topic] ?? []).slice(start, start + found.length);
  expect([topic, found]).toEqual([topic, sent]);
  expect(start + found.length).toBeGreaterThanOrEqual(model.acknowledged[topic] ?? 0);
  // Of a log that nobody was told of yet the first segment may be missing.
  if (model.acknowledged[topic] !== undefined) expect(start).toBeLessThanOrEqual(model.deleted[topic] ?? 0);
}

function problemsOf(disk: Disk): string[] {
  return checkDirectory(disk, DATA, { codecs })
    .filter(({ severity }) => severity === "error")
    .map(({ path, message }) => `${path}: ${message}`);
}
