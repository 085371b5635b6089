/** Which jobs share a sync of the whole file system. */
import { describe, expect, test } from "bun:test";
import { SystemClock } from "../../../../engine/io/clock.ts";
import type { Disk, DiskFile } from "../../../../engine/io/disk.ts";
import { endOfTick } from "../../../../engine/io/async/turn.ts";
import { FileSyncer, synced } from "../../../../engine/storage/segment/syncer.ts";
import { LeapingClock } from "../../../support/leaping_clock.ts";

const clock = new SystemClock();

const tick = () => endOfTick(clock);

/** Counts; a sync takes longer than anything else here. */
class CountingDisk {
  shared = 0;
  fileByFile = 0;

  async syncFileSystem(): Promise<boolean> {
    this.shared++;
    for (let ticks = 0; ticks < 10; ticks++) await tick();
    return true;
  }

  async syncDirectoryLater(): Promise<void> {}

  newFile(): DiskFile {
    return { tail: null, sync: async () => void this.fileByFile++ } as Partial<DiskFile> as DiskFile;
  }
}

function newLog(disk: CountingDisk, name: string) {
  return { files: new Set([disk.newFile(), disk.newFile()]), directories: [name], tail: null };
}

describe("FileSyncer", () => {
  test("closes only when a job that nobody waits for has ended", async () => {
    const disk = new CountingDisk();
    const syncer = new FileSyncer(disk as unknown as Disk, clock, 1);
    let isSynced = false;
    syncer.sync(newLog(disk, "deleted"), { synced: () => (isSynced = true), syncFailed() {} });
    await syncer.close();
    expect(isSynced).toBe(true);
  });

  test("waits for all new logs of a request that makes them in turns, few as they become", async () => {
    const disk = new CountingDisk();
    const syncer = new FileSyncer(disk as unknown as Disk, clock);
    const waiting: Promise<unknown>[] = [];
    for (const made of [40, 60, 8, 3, 1, 1]) {
      await tick();
      // What a turn appends is written, and asked to be synced, at the end of its tick.
      clock.atEndOfTick(() => {
        for (let each = 0; each < made; each++) {
          waiting.push(synced(syncer, newLog(disk, `log-${waiting.length}`)));
        }
      });
    }
    await tick();
    await Promise.all(waiting);
    expect(waiting).toHaveLength(113);
    expect(disk).toMatchObject({ shared: 1, fileByFile: 0 });
  });

  test("lets nobody wait for long, though new logs keep coming", async () => {
    const disk = new CountingDisk();
    const late = new LeapingClock();
    const syncer = new FileSyncer(disk as unknown as Disk, late);
    const first = Array.from({ length: 20 }, (_, index) => synced(syncer, newLog(disk, `log-${index}`)));
    let isSynced = false;
    const done = Promise.all(first).then(() => (isSynced = true));
    const others: Promise<unknown>[] = [];
    for (let ticks = 0; !isSynced && ticks < 5_000; ticks++) {
      others.push(synced(syncer, newLog(disk, `late-${ticks}`)));
      late.leap(10);
      await tick();
    }
    expect(isSynced).toBe(true);
    await Promise.all([done, ...others]);
  });

  test("keeps a few new logs waiting for nobody", async () => {
    const disk = new CountingDisk();
    const syncer = new FileSyncer(disk as unknown as Disk, clock);
    await Promise.all([synced(syncer, newLog(disk, "a")), synced(syncer, newLog(disk, "b"))]);
    expect(disk).toMatchObject({ shared: 0, fileByFile: 4 });
  });
});
