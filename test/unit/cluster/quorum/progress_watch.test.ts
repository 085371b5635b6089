import { expect, test } from "bun:test";
import { ProgressWatch } from "../../../../engine/cluster/raft/progress_watch.ts";
import { SILENT_LOGGER } from "../../../../engine/io/logger.ts";

test("a long download is progress, but its repetition is not", () => {
  let nowMs = 0;
  const watch = new ProgressWatch({ clock: { monotonicMs: () => nowMs } as never, logger: SILENT_LOGGER });
  const download = (): void => {
    for (let second = 1; second <= 20; second++) {
      nowMs += 1_000;
      watch.receiving(second * 1_000);
    }
    watch.hindered("it is damaged");
  };
  download();
  expect(watch.problems("unknown")).toEqual([]);
  download();
  expect(watch.problems("unknown")).toMatchObject([{ reason: expect.stringContaining("it is damaged") }]);
  watch.advanced();
  expect(watch.problems("unknown")).toEqual([]);
});
