import { expect, test } from "bun:test";
import { SimulatedDisk } from "../../support/simulated/disk_simulated.ts";
import { SECTOR_BYTES } from "../../support/simulated/disk_simulated_tree.ts";

const PATH = "/file";

function sectors(...values: number[]): Uint8Array {
  return Uint8Array.from(values.flatMap((value) => Array<number>(SECTOR_BYTES).fill(value)));
}

/** The first sector is durable, and the fsync of the other two has failed. */
function restartedAfterFailedFsync(): SimulatedDisk {
  const disk = new SimulatedDisk();
  disk.install(PATH, sectors(1));
  const file = disk.file(PATH);
  file.write([sectors(2, 3)], SECTOR_BYTES);
  disk.plan = () => "EIO";
  expect(() => file.syncNow()).toThrow("EIO");
  return disk.kill();
}

test("the sectors of a failed fsync stay readable until a power cut, and no later fsync writes them", async () => {
  const disk = restartedAfterFailedFsync();
  const file = disk.file(PATH);
  file.write([sectors(4)], 3 * SECTOR_BYTES);
  file.syncNow();
  disk.syncFileSystemNow();
  expect(disk.kill().readAll(PATH)).toEqual(sectors(1, 2, 3, 4));
  expect(await disk.directReader(PATH).read(0, 4 * SECTOR_BYTES)).toEqual(sectors(1, 0, 0, 4));
  expect(disk.crash({ sector: () => true }).readAll(PATH)).toEqual(sectors(1, 0, 0, 4));
});

test("nothing that is written to a sector of a failed fsync is stored while the sector is cached", () => {
  const disk = restartedAfterFailedFsync();
  const file = disk.file(PATH);
  file.write([sectors(4)], SECTOR_BYTES);
  file.evict(0, 3 * SECTOR_BYTES);
  file.syncNow();
  expect(disk.readAll(PATH)).toEqual(sectors(1, 4, 0));
  expect(disk.crash({}).readAll(PATH)).toEqual(sectors(1, 0, 0));
});

test("a sector of a failed fsync becomes durable once it is evicted, rewritten and fsynced", () => {
  const disk = restartedAfterFailedFsync();
  const file = disk.file(PATH);
  file.evict(SECTOR_BYTES, 2 * SECTOR_BYTES);
  file.write([sectors(2)], SECTOR_BYTES);
  expect(disk.crash({ size: () => true }).readAll(PATH)).toEqual(sectors(1, 0, 0));
  file.syncNow();
  expect(disk.crash({}).readAll(PATH)).toEqual(sectors(1, 2, 0));
});
