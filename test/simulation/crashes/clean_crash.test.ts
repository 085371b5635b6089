/**
 * Power cuts at every step of a cleaning, with many states of names and bytes that were not synced, and again
 * at points of the recovery. Goal: a consumer finds the same newest value of each key as without the cleaning,
 * what was deleted stays deleted, producers keep their place, and the files are whole.
 */
import { describe, expect, test } from "bun:test";
import type { Disk } from "../../../engine/io/disk.ts";
import {
  CLEANER_FILE,
  OffsetCheckpoint,
  RECOVERY_POINT_FILE,
  formatOffsetCheckpoint,
  parseOffsetCheckpoint,
} from "../../../engine/storage/log/checkpoint_file.ts";
import { replayJournal } from "../../../engine/storage/journal/journal_replay.ts";
import type { Log } from "../../../engine/storage/log/log.ts";
import { Codec } from "../../../engine/core/model/compression.ts";
import type { LogConfig } from "../../../engine/core/config/log_config.ts";
import * as batch from "../../../engine/core/model/record_batch.ts";
import { clean, rangeOf, readSeen } from "../../support/clean_harness.ts";
import { crashVariants, enumerateCrashes, randomBits } from "../../support/crash_states.ts";
import type { CrashVariant } from "../../support/crash_states.ts";
import {
  DATA_DIR,
  NOW,
  appended,
  logProblems,
  makeBatch,
  marker,
  openLog,
  readBatches,
  simulatedDisk,
} from "../../support/log_harness.ts";
import type { BatchOptions, OpenedLog } from "../../support/log_harness.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const CONFIG: Partial<LogConfig> = {
  cleanupPolicy: ["compact"],
  segmentBytes: 900,
  indexIntervalBytes: 50,
  deleteRetentionMs: 1_000,
  fileDeleteDelayMs: 0,
  flushMode: "commit",
};

interface Model {
  /** Newest committed value of each key, deleted ones not at all. */
  newest: Map<string, string>;
  /** Deleted, and perhaps not yet forgotten. */
  deleted: Set<string>;
  logEndOffset: number;
  isCleaning: boolean;
  nextSequence: number;
}

const newModel = (): Model => ({
  newest: new Map(),
  deleted: new Set(),
  logEndOffset: 0,
  isCleaning: false,
  nextSequence: 0,
});

const copyModel = (model: Model): Model => ({
  ...model,
  newest: new Map(model.newest),
  deleted: new Set(model.deleted),
});

const utf8 = new TextEncoder();

/** One of Kafka's checkpoint files, for the one log. */
function checkpoint(disk: Disk, name: string, offset: number): void {
  const content = new OffsetCheckpoint();
  content.set("t", 0, offset as never);
  disk.replaceFile(`${DATA_DIR}/${name}`, formatOffsetCheckpoint(content));
}

function writer({ log, clock }: OpenedLog, model: Model) {
  const send = async (bytes: Uint8Array, source: "client" | "coordinator" = "client") => {
    const result = appended(log, bytes, source);
    clock.endTick();
    await result.settled;
    log.producers.onHighWatermark(log.stableOffset);
    model.logEndOffset = log.logEndOffset;
  };
  const write = async (pairs: Record<string, string | null>, options: BatchOptions = {}, isCommitted = true) => {
    const records = Object.entries(pairs).map(([key, value]) => ({
      key: utf8.encode(key),
      value: value === null ? null : utf8.encode(value),
      timestamp: clock.wallMs(),
    }));
    await send(makeBatch(records, options));
    for (const [key, value] of isCommitted ? Object.entries(pairs) : []) {
      if (value !== null) model.newest.set(key, value);
      else if (model.newest.delete(key)) model.deleted.add(key);
    }
  };
  return { send, write };
}

async function cleanOnce({ clock, disk, environment, log }: OpenedLog, model: Model, from: number | null): Promise<number> {
  log.roll();
  clock.endTick();
  await log.flush();
  checkpoint(disk, RECOVERY_POINT_FILE, log.recoveryPoint);
  const range = rangeOf(log, from, clock.wallMs());
  model.isCleaning = true;
  const { endOffset } = await clean(log, environment, {
    cleanedUpTo: from,
    beforeFirstSwap: async () => checkpoint(disk, CLEANER_FILE, range.firstDirtyOffset),
  });
  checkpoint(disk, CLEANER_FILE, endOffset);
  clock.advance(1); // what was replaced is removed
  model.isCleaning = false;
  return endOffset;
}

/** Two cleanings, the second of which forgets delete markers and ends of transactions. */
async function workload(disk: Disk, model: Model, journal = false): Promise<void> {
  const opened = openLog({ disk, config: CONFIG, clock: new ManualClock(NOW), journal });
  const { send, write } = writer(opened, model);
  const filler = "x".repeat(250);
  let from: number | null = null;
  for (let round = 0; round < 2; round++) {
    await write({ gone: "soon", a: `1-${round}`, b: `1-${round}` });
    await write({ big: filler + round }, { codec: Codec.zstd });
    const producer = { producerId: 7, producerEpoch: 0 };
    await write({ a: `2-${round}`, c: `2-${round}` }, { ...producer, baseSequence: model.nextSequence });
    model.nextSequence += 2;
    await write({ pad: filler });
    await write({ gone: null });
    const transaction = { producerId: 8, producerEpoch: round, attributes: batch.TRANSACTIONAL_BIT };
    await write({ a: "never", n: "never" }, { ...transaction, baseSequence: 0 }, false);
    await send(marker(8, round, true), "coordinator");
    await write({ pad: `${filler}!`, d: `3-${round}` }, { codec: Codec.lz4 });
    await write({ pad: `${filler}?` });
    from = await cleanOnce(opened, model, from);
    opened.clock.advance(2_000);
  }
  opened.log.discard();
}

function recover(disk: Disk, journal = false): OpenedLog {
  if (journal) replayJournal(disk, DATA_DIR);
  const stored = parseOffsetCheckpoint(disk.readAll(`${DATA_DIR}/${RECOVERY_POINT_FILE}`)!);
  const recoveryPoint = stored.ok ? stored.value.get("t", 0)! : 0;
  return openLog({ disk, config: CONFIG, clock: new ManualClock(NOW + 10_000), recoveryPoint, journal });
}

function newestOf(log: Log): [Record<string, string>, Set<string>] {
  const newest = new Map<string, string>();
  const deleted = new Set<string>();
  for (const { key, value } of readSeen(log, "committed")) {
    if (value !== null) newest.set(key!, value);
    else if (newest.delete(key!)) deleted.add(key!);
  }
  return [Object.fromEntries(newest), deleted];
}

async function verify(opened: OpenedLog, model: Model): Promise<void> {
  const { disk, log } = opened;
  log.producers.onHighWatermark(log.stableOffset);
  expect(logProblems(disk)).toEqual([]);
  expect(log.logEndOffset).toBe(model.logEndOffset as never);
  const offsets = readBatches(log).flatMap(({ baseOffset, lastOffset }) => [baseOffset, lastOffset]);
  expect(offsets).toEqual(offsets.toSorted((one, other) => one - other));
  expect(log.firstUnstableOffset).toBeNull();
  const [newest] = newestOf(log);
  expect(newest).toEqual(Object.fromEntries(model.newest));
  // The log goes on: producers, another cleaning, another start.
  const after = copyModel(model);
  const { write } = writer(opened, after);
  await write({ a: "after" }, { producerId: 7, producerEpoch: 0, baseSequence: model.nextSequence });
  await cleanOnce(opened, after, null);
  expect(newestOf(log)[0]).toEqual(Object.fromEntries(after.newest));
  await log.close();
  const again = openLog({ disk, config: CONFIG, cleanStop: true, recoveryPoint: log.logEndOffset });
  expect(logProblems(disk)).toEqual([]);
  expect(newestOf(again.log)[0]).toEqual(Object.fromEntries(after.newest));
  expect(disk.list("/data/t-0").filter((name) => /cleaned|swap|deleted/.test(name))).toEqual([]);
}

/** One cleaning that makes one segment of four, of each of which something stays. */
async function merge(disk: Disk, model: Model): Promise<void> {
  const opened = openLog({ disk, config: CONFIG, clock: new ManualClock(NOW) });
  const { send, write } = writer(opened, model);
  const transaction = { producerId: 8, producerEpoch: 0, attributes: batch.TRANSACTIONAL_BIT };
  await write({ a: "never" }, { ...transaction, baseSequence: 0 }, false);
  for (let segment = 0; segment < 4; segment++) {
    await write({ a: `${segment}`, [`only ${segment}`]: "stays" });
    if (segment === 2) await send(marker(8, 0, true), "coordinator");
    opened.log.roll();
    opened.clock.endTick();
  }
  await cleanOnce(opened, model, null);
  opened.log.discard();
}

/** Which names made it to the device, at random; all else did. */
function nameVariants(count: number): CrashVariant[] {
  const yes = () => true;
  return Array.from({ length: count }, (_, index) => {
    const bits = randomBits(index + 1);
    return { name: `names ${index}`, choice: { sector: yes, size: yes, name: () => bits() % 2 === 0 } };
  });
}

describe("a power cut during a cleaning", () => {
  let isCleaning: () => boolean = () => false;
  const base = {
    makeDisk: simulatedDisk,
    makeModel: () => {
      const model = newModel();
      isCleaning = () => model.isCleaning;
      return model;
    },
    copyModel,
    recover,
    verify,
    onlyPoints: () => isCleaning(),
  };

  test.each([false, true])("loses nothing, and brings nothing back (journal: %p)", async (journal) => {
    const report = await enumerateCrashes<Model, OpenedLog>({
      ...base,
      workload: (disk, model) => workload(disk, model, journal),
      recover: (disk) => recover(disk, journal),
      variants: crashVariants(11, 2),
      variantsPerPoint: 2,
      againEvery: 31,
    });
    expect(report.points).toBeGreaterThan(200);
  }, 180_000);

  test("leaves all of the segments that it merges, or the one that it made", async () => {
    const report = await enumerateCrashes<Model, OpenedLog>({
      ...base,
      workload: merge,
      variants: nameVariants(50),
      variantsPerPoint: 12,
      againEvery: 9,
    });
    expect(report.crashes).toBeGreaterThan(500);
  }, 180_000);
});
