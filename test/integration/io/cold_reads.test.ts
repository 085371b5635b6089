import { expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { join } from "node:path";
import { FaultLatch } from "../../../engine/io/disk_fault.ts";
import { ColdReads } from "../../../engine/io/system/cold_reads.ts";
import { scratchDirectory } from "../../../engine/io/system/disk_scratch.ts";
import type { Volume } from "../../../engine/io/volume/volume.ts";
import { FADVISE_NORMAL, FADVISE_RANDOM } from "../../../native/native.ts";
import { until } from "../../support/broker/harness.ts";
import { dropCache } from "../../support/drop_cache.ts";
import { native, nodeDisk } from "../../support/log_harness.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const MIB = 1 << 20;

test.skipIf(!native.capabilities.threads)("no readahead runs while a distant volume serves fsyncs", async () => {
  using scratch = scratchDirectory();
  const disk = nodeDisk();
  const stored = Buffer.from(Array.from({ length: 8 * MIB }, (_, index) => index % 251));
  fs.writeFileSync(join(scratch.path, "log"), stored, { flush: true });
  const file = disk.file(join(scratch.path, "log"));
  await until(() => (dropCache(file, 0, 0), file.hasEvicted(0, 1, 0, 1)), "the file is evicted");
  let isServing = true;
  Object.defineProperty(disk.volume, "isServingFsyncs" satisfies keyof Volume, { get: () => isServing });
  using advice = spyOn(native, "fadvise");
  file.readCached(new Uint8Array(61), 0, 61, 0);
  for (const position of [0, MIB]) {
    await file.readLater(position, MIB, (bytes) =>
      expect(stored.subarray(position, position + MIB).equals(bytes)).toBe(true),
    );
  }
  expect(file.hasEvicted(2 * MIB + 65_536, 1, 0, 0)).toBe(true);
  isServing = false;
  await file.readLater(8 * MIB - 10, 100, (bytes) => expect(bytes.length).toBe(10));
  expect(advice.mock.calls.map((call) => call[3])).toEqual([FADVISE_RANDOM, FADVISE_NORMAL]);
  file.close();
});

test("hung reads fail after two minutes, and the disk serves again once they have returned", async () => {
  const clock = new ManualClock();
  const latch = new FaultLatch(false);
  const reads = new ColdReads(native, latch, nodeDisk().volume, clock);
  const hung: ((error: null, count: number) => void)[] = [];
  using system = spyOn(fs, "read");
  system.mockImplementation(((...args: unknown[]) => void hung.push(args[5] as never)) as never);
  const used: number[] = [];
  const read = () =>
    reads.read({ fd: 0, path: "log", position: 0, length: 100, beforeStep() {} }, ({ length }) => used.push(length));
  const outcomes = Promise.allSettled(Array.from({ length: 20 }, read));
  await until(() => hung.length === 8, "all buffers are taken");
  clock.advance(120_000);
  const codes = (await outcomes).map((outcome) => outcome.status === "rejected" && outcome.reason.systemCode);
  expect(codes).toEqual(Array(20).fill("ETIMEDOUT"));
  expect(hung).toHaveLength(8);
  for (const done of hung.splice(0)) done(null, 1);
  const next = read();
  await until(() => hung.length === 1, "the next read has started");
  hung[0]!(null, 100);
  await next;
  expect({ used, fault: latch.fault, timers: clock.timerCount }).toEqual({ used: [100], fault: null, timers: 0 });
});
