/** Work on many logs or segments is spread over turns of the event loop, and grows no faster than their number. */
import { expect, test } from "bun:test";
import { SLICE_MS } from "../../../../engine/io/async/turn.ts";
import { formattedDisk, openDirectory } from "../../../support/directory_harness.ts";
import { NOW, appended, makeBatch } from "../../../support/log_harness.ts";
import { SlowClock } from "../../../support/slow_clock.ts";

test("a clean stop closes its logs in slices", async () => {
  const [disk, clock] = [formattedDisk(), new SlowClock(NOW)];
  const opened = openDirectory({ disk, clock });
  const logs = Array.from({ length: 100 }, (_, partition) => opened.log("a", partition));
  await clock.finish(Promise.all(logs.map((log) => appended(log, makeBatch(["x"], { producerId: 7 })).settled)));
  clock.stepMs = SLICE_MS / 10;
  let [touched, touchedMax] = [new Set<string>(), 0];
  disk.plan = ({ kind, path }) => {
    if (kind === "write") touched.add(path.split("/")[2]!);
    return "go";
  };
  const isClean = await clock.finish(opened.directory.close(), () => {
    touchedMax = Math.max(touchedMax, touched.size);
    touched = new Set();
  });
  expect(isClean).toBe(true);
  expect(touchedMax).toBeWithin(1, 15);
});
