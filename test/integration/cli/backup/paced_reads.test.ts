import { expect, test } from "bun:test";
import { PacedReads } from "../../../../engine/tools/backup/paced_reads.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import type { Disk } from "../../../../engine/io/disk.ts";

const KIB = 1024;

test.each([
  ["a running node's network volume in steps", true, 1, [256 * KIB, 256 * KIB]],
  ["a fast disk as it likes", true, 0.1, []],
  ["a stopped node's volume as it likes", false, 1, []],
])("a backup reads %s", async (_name, isRunning, latencyMs, expected) => {
  const [clock, steps] = [new ManualClock(), [] as number[]];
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
  await new PacedReads(disk as unknown as Disk, "/data", clock).prepare("/data/t-0/0.log", 0, 512 * KIB);
  expect(steps).toEqual(expected);
});
