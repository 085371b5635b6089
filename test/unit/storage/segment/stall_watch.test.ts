import { expect, test } from "bun:test";
import { StallWatch } from "../../../../engine/storage/segment/stall_watch.ts";
import { RecordingLogger } from "../../../support/directory_harness.ts";
import { simulatedDisk } from "../../../support/log_harness.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { TickingClock, openStore } from "../../../support/store_harness.ts";

/** Returns the seconds until a stall is detected, with a 5 s timeout and one fsync of `bytes` that never returns. */
function secondsToStall(bytes: number, othersBytes: number): number {
  const disk = simulatedDisk();
  const clock = new ManualClock();
  const watch = new StallWatch(disk, clock);
  watch.start("/data", 5_000, new RecordingLogger());
  disk.pendingSyncs.begin(bytes);
  let seconds = 0;
  for (; !watch.isStalled && seconds < 100; seconds += 0.5) {
    disk.pendingSyncs.end(disk.pendingSyncs.begin(othersBytes), othersBytes);
    clock.advance(500);
  }
  return seconds;
}

test("a silent disk is stalled after the timeout, although fsyncs with nothing to write return", () => {
  expect(secondsToStall(4096, 0)).toBe(5.5);
});

test("a disk that completes other fsyncs gets six timeouts", () => {
  expect(secondsToStall(4096, 4096)).toBe(30.5);
});

test("a large fsync gets the time that a slow disk needs, up to six timeouts", () => {
  expect(secondsToStall(160_000_000, 0)).toBe(10.5);
  expect(secondsToStall(16_000_000_000, 0)).toBe(30.5);
});

test.each([
  ["its own file system", 1, 30.5],
  ["another file system", 2, 5.5],
])("a quiet directory beside a busy one on %s", async (_, busyFileSystem, expectedSeconds) => {
  const onFileSystem = (id: number) => Object.assign(simulatedDisk(), { fileSystemOf: () => id });
  const quiet = onFileSystem(1);
  const busy = onFileSystem(busyFileSystem);
  const clock = new TickingClock();
  const store = await openStore({ disk: busy, dir: "/a", others: [{ disk: quiet, dir: "/b" }], clock });
  quiet.pendingSyncs.begin(4096);
  let seconds = 0;
  for (; !store.directoryFigures().some(({ isStalled }) => isStalled) && seconds < 100; seconds += 0.5) {
    busy.pendingSyncs.end(busy.pendingSyncs.begin(4096), 4096);
    clock.advance(500);
  }
  expect(seconds).toBe(expectedSeconds);
  await store.close();
});
