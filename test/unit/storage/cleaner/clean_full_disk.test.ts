/**
 * The disk is full for a moment, at every name and write of a cleaning in turn. Whatever comes next, another
 * cleaning, retention or a stop: the newest value of each key is there.
 */
import { describe, expect, test } from "bun:test";
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { CLEANER_FILE, OffsetCheckpoint, formatOffsetCheckpoint } from "../../../../engine/storage/log/checkpoint_file.ts";
import { CleaningAborted } from "../../../../engine/storage/cleaner/clean_pace.ts";
import type { LogConfig } from "../../../../engine/core/config/log_config.ts";
import { DiskFault } from "../../../../engine/core/model/errors.ts";
import { clean, readSeen } from "../../../support/clean_harness.ts";
import { enumerateFaults } from "../../../support/crash_states.ts";
import {
  DATA_DIR,
  NOW,
  appended,
  logProblems,
  makeBatch,
  microtasks,
  openLog,
  simulatedDisk,
} from "../../../support/log_harness.ts";
import type { OpenedLog } from "../../../support/log_harness.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

const CONFIG: Partial<LogConfig> = {
  cleanupPolicy: ["compact"],
  segmentBytes: 900,
  indexIntervalBytes: 50,
  fileDeleteDelayMs: 0,
  flushMode: "commit",
};

type Newest = Map<string, string>;

const utf8 = new TextEncoder();

/** The log has gaps, and may. */
function compactedDisk(): SimulatedDisk {
  const disk = simulatedDisk();
  const content = new OffsetCheckpoint();
  content.set("t", 0, 0 as never);
  disk.replaceFile(`${DATA_DIR}/${CLEANER_FILE}`, formatOffsetCheckpoint(content));
  return disk;
}

/** Four segments, of each of which something stays. */
async function fill({ clock, log }: OpenedLog, newest: Newest, round: number): Promise<void> {
  for (let segment = 0; segment < 4; segment++) {
    const pairs = { often: `${round} ${segment}`, [`only ${round} ${segment}`]: "stays" };
    const records = Object.entries(pairs).map(([key, value]) => ({ key: utf8.encode(key), value: utf8.encode(value) }));
    const { settled } = appended(log, makeBatch(records));
    clock.endTick();
    await settled;
    for (const [key, value] of Object.entries(pairs)) newest.set(key, value);
    log.roll();
  }
  await log.flush();
}

async function tryToClean({ clock, environment, log }: OpenedLog): Promise<void> {
  try {
    await clean(log, environment);
  } catch (error) {
    if (!(error instanceof DiskFault || error instanceof CleaningAborted)) throw error;
  }
  clock.advance(1); // what was replaced is removed
}

function verify(disk: SimulatedDisk, newest: Newest, cleanStop = false): void {
  const { log } = openLog({ disk, config: CONFIG, cleanStop });
  const found = Object.fromEntries(readSeen(log).map(({ key, value }) => [key, value]));
  expect(found).toEqual(Object.fromEntries(newest));
  expect(logProblems(disk)).toEqual([]);
}

describe("a full disk during a cleaning, and then", () => {
  const afterwards: Record<string, (opened: OpenedLog, newest: Newest) => Promise<void>> = {
    "more of them": async (opened, newest) => {
      for (let round = 1; round < 3; round++) {
        await fill(opened, newest, round);
        await tryToClean(opened);
      }
    },
    retention: async ({ clock, disk, log }) => {
      for (let look = 0; look < 2; look++) {
        await log.retention.enforce(clock.wallMs(), log.stableOffset);
        await microtasks();
      }
      expect(disk.list(log.dir).filter((name) => name.endsWith(".swap"))).toEqual([]);
    },
    "a clean stop": async ({ disk, log }, newest) => {
      await log.close();
      verify(disk.crash({}), newest, true);
    },
  };

  test.each(Object.keys(afterwards))("%s", async (what) => {
    let isFull = false;
    const runs = await enumerateFaults<Newest>({
      makeDisk: compactedDisk,
      makeModel: () => new Map(),
      workload: async (disk, newest) => {
        const opened = openLog({ disk, config: CONFIG, clock: new ManualClock(NOW) });
        await fill(opened, newest, 0);
        isFull = true;
        await tryToClean(opened);
        isFull = false;
        await afterwards[what]!(opened, newest);
      },
      verify: (disk, newest) => {
        verify(disk.kill(), newest);
        verify(disk.crash({}), newest);
      },
      outcomes: ["ENOSPC"],
      onlyPoints: ({ kind }) => isFull && !kind.startsWith("sync"), // a failed sync ends it all
    });
    expect(runs).toBeGreaterThan(20);
  }, 60_000);
});
