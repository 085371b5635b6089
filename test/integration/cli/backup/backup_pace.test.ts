import { expect, spyOn, test } from "bun:test";
import { BackupPace } from "../../../../engine/tools/backup/backup_pace.ts";
import { FolderPlace } from "../../../../engine/tools/backup/folder_place.ts";
import { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { SimulatedFile } from "../../../support/simulated/disk_simulated_file.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import type { Disk } from "../../../../engine/io/disk.ts";

const KIB = 1024;

test.each([
  ["a running node's network volume in steps", true, 1, [256 * KIB, 256 * KIB]],
  ["a fast disk as it likes", true, 0.1, []],
  ["a stopped node's volume as it likes", false, 1, []],
])("a backup reads %s", async (_name, isRunning, latencyMs, expected) => {
  const clock = new ManualClock();
  const steps = [] as number[];
  const disk = {
    exists: (path: string) => isRunning && path === "/data/.lock",
    directReader: () => ({ read: async () => clock.advance(latencyMs), close() {} }),
    file: () => ({
      isResident: () => false,
      size: () => 512 * KIB,
      warm: async (_: number, bytes: number) => void steps.push(bytes),
      close() {},
    }),
  };
  await new BackupPace(disk as unknown as Disk, "/data", clock).prepare("/data/t-0/0.log", 0, 512 * KIB);
  expect(steps).toEqual(expected);
});

test.each([
  ["the data's volume in steps", 1, 4],
  ["another volume at once", 2, 0],
])("a backup writes to %s", async (_name, fileSystem, expected) => {
  const clock = new ManualClock();
  const disk = new SimulatedDisk();
  for (const dir of ["/data", "/backups"]) disk.makeDirectory(dir);
  disk.install("/data/.lock", new Uint8Array(0));
  Object.assign(disk, {
    fileSystemOf: (path: string) => (path === "/data" ? 1 : fileSystem),
    directReader: () => ({ read: async () => clock.advance(1), close() {} }),
  });
  using syncs = spyOn(SimulatedFile.prototype, "sync").mockResolvedValue();
  const chunk = Uint8Array.from({ length: 1024 * KIB }, (_, at) => at % 251);
  await new FolderPlace(disk, "/backups", [new BackupPace(disk, "/data", clock)]).add("chunks/a", chunk);
  expect(syncs).toHaveBeenCalledTimes(expected);
  expect(Buffer.compare(disk.readAll("/backups/chunks/a")!, chunk)).toBe(0);
});
