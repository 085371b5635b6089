/** Work on many logs or segments is spread over turns of the event loop, and grows no faster than their number. */
import { expect, spyOn, test } from "bun:test";
import { LOG_CONFIG_DEFAULTS } from "../../../../engine/core/config/log_config.ts";
import type { TimestampMs } from "../../../../engine/core/model/offsets.ts";
import { SLICE_MS } from "../../../../engine/io/async/turn.ts";
import { withFile } from "../../../../engine/io/with_file.ts";
import type { PartitionSource } from "../../../../engine/storage/directory/directory_upkeep.ts";
import type { LogDirectory } from "../../../../engine/storage/directory/log_directory.ts";
import { SealedSegment } from "../../../../engine/storage/segment/sealed_segment.ts";
import { DATA, formattedDisk, openDirectory, topicIdOf } from "../../../support/directory_harness.ts";
import { NOW, appended, makeBatch, microtasks, readValues } from "../../../support/log_harness.ts";
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { SlowClock } from "../../../support/slow_clock.ts";

test("a clean stop closes its logs in slices, and they share their fsyncs", async () => {
  const disk = formattedDisk();
  const clock = new SlowClock(NOW);
  const opened = openDirectory({ disk, clock, sharesSyncs: true });
  const logs = Array.from({ length: 100 }, (_, partition) => opened.log("a", partition));
  await clock.finish(Promise.all(logs.map((log) => appended(log, makeBatch(["x"], { producerId: 7 })).settled)));
  clock.stepMs = SLICE_MS / 10;
  let touched = new Set<string>();
  let touchedMax = 0;
  disk.plan = ({ kind, path }) => {
    if (kind === "write") touched.add(path.split("/")[2]!);
    return "go";
  };
  using shared = spyOn(disk, "syncFileSystem");
  using own = spyOn(disk, "syncDirectoryLater");
  const isClean = await clock.finish(opened.directory.close(), () => {
    touchedMax = Math.max(touchedMax, touched.size);
    touched = new Set();
  });
  expect(isClean).toBe(true);
  expect([shared.mock.calls.length, own.mock.calls.length]).toEqual([2, 0]);
  expect(touchedMax).toBeWithin(1, 15);
});

const SOURCE: PartitionSource = {
  describe: (topic) => ({ topicId: topicIdOf(topic), config: LOG_CONFIG_DEFAULTS }),
  highWatermarkOf: (log) => log.stableOffset,
};

/** A closed log with one record in each segment. */
async function diskWithSegments(count: number): Promise<SimulatedDisk> {
  const disk = formattedDisk();
  const clock = new SlowClock(NOW);
  const opened = openDirectory({ disk, clock });
  const log = opened.log("a");
  for (let index = 0; index < count; index++) {
    await log.roll();
    appended(log, makeBatch(["x"]));
  }
  await clock.finish(opened.directory.close());
  return disk;
}

/** Starts the directory, and runs until it has tried to open the log. Returns the most files that one turn used. */
async function openInBackground(disk: SimulatedDisk): Promise<[LogDirectory, number]> {
  const clock = new SlowClock(NOW);
  const { directory } = openDirectory({ disk, clock, thresholds: { manySegments: 10 } });
  clock.stepMs = SLICE_MS / 4;
  using file = spyOn(disk, "file");
  directory.start(SOURCE);
  let filesMax = 0;
  for (let turn = 0; turn < 100 && directory.findLog("a", 0) === null && directory.damageOf("a", 0) === null; turn++) {
    clock.jump(0);
    await microtasks();
    filesMax = Math.max(filesMax, file.mock.calls.length);
    file.mockClear();
  }
  return [directory, filesMax];
}

test("a log with many segments is opened in slices after the start", async () => {
  const disk = await diskWithSegments(100);
  const [directory, filesMax] = await openInBackground(disk);
  expect(readValues(directory.findLog("a", 0)!)).toHaveLength(100);
  expect(filesMax).toBeLessThan(20);
});

test("a log that is opened in slices gets its verdict", async () => {
  const disk = await diskWithSegments(100);
  withFile(disk, `${DATA}/a-0/00000000000000000050.log`, (file) => file.truncate(20));
  const [directory] = await openInBackground(disk);
  expect(directory.damageOf("a", 0)?.damage).toMatchObject({ endOffset: 50, durableOffset: 100 });
});

test("retention counts many expired segments only a few times", async () => {
  const log = openDirectory({ disk: await diskWithSegments(200) }).log("a");
  using asked = spyOn(SealedSegment.prototype, "largestTimestamp");
  expect(await log.retention.enforce(Infinity as TimestampMs, log.stableOffset, 0)).toBe(200);
  expect(asked.mock.calls.length).toBeLessThan(5 * 200);
});
