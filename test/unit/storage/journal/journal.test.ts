/**
 * When logs share a sync and when not, what happens when the journal cannot be written, and when it goes.
 * Power cuts: journal_crash.test.ts.
 */
import { describe, expect, test } from "bun:test";
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import type { DiskPoint } from "../../../support/simulated/disk_simulated_point.ts";
import { JOURNAL_DIRECTORY } from "../../../../engine/storage/log/directory_names.ts";
import type { JournalSettings } from "../../../../engine/storage/journal/journal.ts";
import { replayJournal } from "../../../../engine/storage/journal/journal_replay.ts";
import type { Log } from "../../../../engine/storage/log/log.ts";
import { DiskFault } from "../../../../engine/core/model/errors.ts";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import { hasJournalEntries } from "../../../support/journal_entries.ts";
import { VOLUMES } from "../../../support/simulated/volumes.ts";
import { DATA, formattedDisk, openDirectory } from "../../../support/directory_harness.ts";
import type { OpenedDirectory } from "../../../support/directory_harness.ts";
import { EAGER_JOURNAL, appended, batchOfSize, makeBatch, microtasks, outcomeOf, readValues } from "../../../support/log_harness.ts";

const JOURNAL = `${DATA}/${JOURNAL_DIRECTORY}`;
const RECEIPTS = [`${JOURNAL}/0.receipts`, `${JOURNAL}/1.receipts`];
const TIMED = [`${JOURNAL}/0`, `${JOURNAL}/0`];
const COMMIT = { flushMode: "commit" } as const;

interface World extends OpenedDirectory {
  readonly disk: SimulatedDisk;
  readonly logs: Log[];
  /** One record for each of the first `count` logs, in one turn. */
  write(count?: number): Promise<void>[];
  settled(count?: number): Promise<void>;
  /** Syncs of files and directories since the last look. */
  syncs(): string[];
}

/** Logs that have their files already, so that only bytes are new. */
async function world(count: number, journal: Partial<JournalSettings> = EAGER_JOURNAL): Promise<World> {
  const disk = formattedDisk();
  const opened = openDirectory({ disk, journal });
  const logs = Array.from({ length: count }, (_, index) => opened.log(`t${index}`, 0, COMMIT));
  let points: DiskPoint[] = [];
  disk.plan = (point) => {
    points.push(point);
    return "go";
  };
  const write = (some = count) => {
    const pending = logs.slice(0, some).map((log) => appended(log, makeBatch([`${log.logEndOffset}`])).settled);
    opened.clock.endTick();
    return pending;
  };
  const settled = async (some?: number) => {
    await Promise.all(write(some));
  };
  const syncs = () => {
    const paths = points.filter(({ kind }) => kind.startsWith("sync")).map(({ path }) => path);
    points = [];
    return paths;
  };
  await settled();
  syncs();
  return { ...opened, disk, logs, write, settled, syncs };
}

describe("logs share a sync", () => {
  test("when several want one at a time, again and again", async () => {
    const { clock, disk, settled, syncs } = await world(3, { sharingLogsMin: 3, sharedSyncsMin: 6 });
    await settled(2);
    expect(syncs()).toHaveLength(2); // too few logs
    await settled();
    expect(syncs()).toHaveLength(3); // once is no habit
    expect(disk.exists(JOURNAL)).toBe(false);
    await settled();
    expect(syncs()).toEqual([...RECEIPTS, JOURNAL, DATA, ...TIMED, `${JOURNAL}/0`]);
    await settled();
    expect(syncs()).toEqual([`${JOURNAL}/0`]);
    await settled(2);
    expect(syncs()).toEqual([`${JOURNAL}/0`]); // a lull
    clock.advance(50);
    await settled(2);
    expect(syncs()).toHaveLength(2);
  });

  test("at once when they are many, or syncs so slow that a second goes by with each", async () => {
    const { clock, disk, settled, syncs } = await world(6, { sharingLogsMin: 3, sharedSyncsMin: 6 });
    clock.advance(2_000);
    await settled(5);
    expect(syncs()).toHaveLength(5);
    clock.advance(2_000);
    await settled();
    expect(disk.exists(JOURNAL)).toBe(true);
    expect(syncs()).toEqual([...RECEIPTS, JOURNAL, DATA, ...TIMED, `${JOURNAL}/0`]);
  });

  test("but not with a log that appended much", async () => {
    const { clock, logs, settled, syncs } = await world(3);
    await settled();
    syncs();
    const large = appended(logs[0]!, batchOfSize(5_000)).settled;
    const small = appended(logs[1]!, makeBatch(["small"])).settled;
    clock.endTick();
    await Promise.all([large, small]);
    expect(syncs().sort()).toEqual([`${JOURNAL}/0`, `${DATA}/t0-0/00000000000000000000.log`]);
  });

  test("and none is acknowledged before it", async () => {
    const { disk, settled, write } = await world(3);
    await settled();
    disk.holdSyncs = true;
    const pending = write();
    for (const each of pending) expect(await outcomeOf(each)).toBe("pending");
    expect(disk.heldSyncs).toBe(1);
    disk.releaseSyncs();
    for (const each of pending) expect(await outcomeOf(each)).toBe("done");
  });

  test("one that is deleted meanwhile fails alone", async () => {
    const { directory, disk, logs, settled, write } = await world(3);
    await settled();
    disk.holdSyncs = true;
    const first = write(1);
    await microtasks();
    const [, second, third] = write();
    logs[1]!.discard();
    directory.removal.deleteLogs("t1", [0]);
    disk.holdSyncs = false;
    disk.releaseSyncs();
    await Promise.all([...first, third]);
    expect(await outcomeOf(second!)).toBeInstanceOf(Error);
    await settled(1);
  });
});

describe("the recovery point", () => {
  test("follows when the files have caught up, not before", async () => {
    const { disk, logs, settled } = await world(3);
    const before = logs[0]!.recoveryPoint;
    await settled();
    expect(logs[0]!.syncedOffset).toBe(2 as Offset);
    expect(logs[0]!.recoveryPoint).toBe(before);
    for (let round = 0; round < 8; round++) await settled(); // both files of the journal are used up
    await microtasks();
    expect(logs[0]!.recoveryPoint).toBeGreaterThan(2);
    expect(logs[0]!.recoveryPoint).toBeLessThanOrEqual(logs[0]!.syncedOffset);
    expect(disk.list(JOURNAL)).toEqual(["0", "0.receipts", "1", "1.receipts"]);
  });
});

describe("a journal that fails", () => {
  test("for want of room gives way to the files", async () => {
    const { disk, settled, logs } = await world(3);
    await settled();
    let refused = 0;
    disk.plan = ({ kind, path }) => {
      if (kind !== "write" || !path.startsWith(JOURNAL)) return "go";
      refused++;
      return "ENOSPC";
    };
    await settled();
    expect(refused).toBeGreaterThan(0);
    expect(disk.fault).toBeNull();
    const after = disk.crash({});
    replayJournal(after, DATA);
    expect(logs.map(({ syncedOffset }) => syncedOffset)).toEqual([3, 3, 3] as Offset[]);
    const again = openDirectory({ disk: after });
    for (const { topic } of logs) expect(readValues(again.log(topic, 0, COMMIT))).toEqual(["0", "1", "2"]);
    disk.plan = null;
    await settled();
  });

  test("to sync latches the disk: nothing of it is acknowledged, nor anything later", async () => {
    const { disk, settled, write } = await world(3);
    await settled();
    disk.plan = ({ kind, path }) => (kind === "sync" && path.startsWith(JOURNAL) ? "EIO" : "go");
    for (const each of write()) expect(await outcomeOf(each)).toBeInstanceOf(Error);
    expect(disk.fault).not.toBeNull();
    expect(() => write()).toThrow("refused");
  });
});

test("an idle journal is emptied, and a burst after a minute costs one sync", async () => {
  const { clock, disk, settled, syncs } = await world(3);
  const timers = clock.timerCount;
  await settled();
  clock.advance(1_000); // used since the last look
  await microtasks();
  expect(hasJournalEntries(disk)).toBe(true);
  for (let look = 0; look < 60; look++) {
    clock.advance(1_000);
    await microtasks();
  }
  expect([hasJournalEntries(disk), clock.timerCount]).toEqual([false, timers]);
  syncs();
  await settled();
  expect(syncs()).toEqual([`${JOURNAL}/1`]);
});

test("on a distant volume, a node fills its journal ahead, and then no block makes a file grow", async () => {
  const sizes = { fileBytes: 1 << 20, fileBytesMax: 1 << 20 };
  const volume = { estimate: VOLUMES.distant };
  const { clock, disk, settled } = await world(3, { ...EAGER_JOURNAL, ...sizes, volume });
  disk.whileWorking = () => null;
  disk.useThreads();
  const fileSizes = () => ["0", "1"].map((name) => disk.fileSize(`${JOURNAL}/${name}`));
  await settled();
  clock.advance(1_000);
  await microtasks();
  expect(fileSizes()).toEqual([260 * 1024, 1 << 20]);
  for (let block = 0; block < 100; block++) await settled();
  expect(fileSizes()).toEqual([260 * 1024, 1 << 20]);
});

test("an idle journal gives its space back to a disk that is nearly full", async () => {
  const sizes = { fileBytes: 4 << 20, fileBytesMax: 4 << 20 };
  for (const [capacityBytes, isKept] of [[Infinity, true], [100 << 20, false]] as const) {
    const { clock, disk, settled } = await world(3, { ...EAGER_JOURNAL, ...sizes });
    disk.whileWorking = () => null;
    disk.useThreads();
    for (let block = 0; block < 400; block++) await settled();
    disk.capacityBytes = capacityBytes;
    for (let look = 0; look < 8; look++) {
      clock.advance(1_000);
      await microtasks();
    }
    expect(disk.fileSize(`${JOURNAL}/0`) > 1 << 20).toBe(isKept);
  }
});

test("a sync that waits behind a block that fails goes to its file too, or its entry would follow a gap", async () => {
  const { clock, disk, logs, settled, write } = await world(1);
  await settled();
  const blockWrite = Promise.withResolvers<void>();
  disk.whileWorking = () => blockWrite.promise;
  const blocks: string[] = [];
  disk.plan = ({ kind, path }) =>
    kind === "write" && path === `${JOURNAL}/0` && blocks.push(path) === 1 ? "ENOSPC" : "go";
  const pending = write();
  disk.useThreads(); // for the block alone
  await microtasks();
  disk.leaveThreads();
  pending.push(...write());
  await microtasks();
  blockWrite.resolve();
  clock.endTick();
  await Promise.all(pending);
  expect([blocks.length, logs[0]!.stableOffset]).toEqual([1, 4]);
});

describe("a journal goes", () => {
  test("at a clean stop, and stays after one that was not", async () => {
    const { directory, disk, settled } = await world(3);
    await settled();
    expect(await directory.close()).toBe(true);
    expect(disk.exists(JOURNAL)).toBe(false);

    const other = await world(3);
    await other.settled();
    expect(await other.directory.close(-1, false)).toBe(false);
    expect(other.disk.exists(JOURNAL)).toBe(true);
  });

  test("after its replay, which restores nothing where only the process died", async () => {
    const { disk, settled } = await world(3);
    await settled();
    const killed = disk.kill();
    const ends = new Map([["t0-0", 2], ["t1-0", 2], ["t2-0", 2]]);
    expect(replayJournal(killed, DATA)).toEqual({ entries: 3, restoredBytes: 0, skippedEntries: 0, ends });
    expect(replayJournal(killed, DATA)).toBeNull();
    const report = replayJournal(disk.crash({}), DATA);
    expect(report!.restoredBytes).toBeGreaterThan(0);
  });
});

describe.each([["by file", 4], ["together", 3]])("a disk that fails during a replay synced %s", (_, sharedFrom) => {
  /** What a power cut left of three logs whose last records are in the journal alone, and what they must hold. */
  async function afterPowerCut(): Promise<{ left: SimulatedDisk; expected: string[][] }> {
    const { disk, logs, settled } = await world(3);
    for (let round = 0; round < 3; round++) await settled();
    const left = disk.crash({});
    expect(replayJournal(left.kill(), DATA)!.restoredBytes).toBeGreaterThan(0);
    return { left, expected: logs.map((log) => readValues(log)) };
  }

  const valuesOn = (disk: SimulatedDisk) => {
    const opened = openDirectory({ disk, journal: EAGER_JOURNAL });
    return ["t0", "t1", "t2"].map((topic) => readValues(opened.log(topic, 0, COMMIT)));
  };

  /** Each start of `fail` makes one more call fail, until the replay no longer comes so far. */
  async function failEach(fail: (disk: SimulatedDisk, index: number) => void): Promise<number> {
    const { left, expected } = await afterPowerCut();
    for (let index = 0; ; index++) {
      const disk = left.kill();
      fail(disk, index);
      let error: unknown = null;
      try {
        replayJournal(disk, DATA, sharedFrom);
      } catch (thrown) {
        error = thrown;
      }
      // Started again at once, or after another power cut.
      expect([index, valuesOn(disk.kill())]).toEqual([index, expected]);
      expect([index, valuesOn(disk.crash({}))]).toEqual([index, expected]);
      if (error === null) return index;
      expect(error).toBeInstanceOf(DiskFault);
      expect(disk.fault).toBe(error as DiskFault);
    }
  }

  test("at any write, sync or removal: it says so, and the next start has all", async () => {
    const points = await failEach((disk, failing) => {
      disk.plan = ({ index }) => (index === failing ? "EIO" : "go");
    });
    const syncs = sharedFrom > 3 ? 3 : 1;
    expect(points).toBeGreaterThanOrEqual(3 + syncs + 2); // a write to each log, and the journal goes
  });

  test("at any read: it does not take the journal for ended", async () => {
    const reads = await failEach((disk, failing) => {
      let index = 0;
      disk.planRead = () => (index++ === failing ? "EIO" : null);
    });
    expect(reads).toBeGreaterThan(3);
  });
});
