import { expect, test } from "bun:test";
import { IsrKeeper } from "../../../../engine/cluster/replication/isr_keeper.ts";
import { SILENT_LOGGER } from "../../../../engine/io/logger.ts";
import type { Partition } from "../../../../engine/storage/partition/partition.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

test("many partitions whose ISR stays as it is are checked over several turns", async () => {
  const clock = new ManualClock();
  const keeper = new IsrKeeper({ clock, logger: SILENT_LOGGER, lagMsMax: 30_000, alter: () => Promise.resolve([]) });
  let checked = 0;
  const leadership = { propose: () => void checked++ };
  for (let index = 0; index < 5_000; index++) keeper.lead({ index, leadership } as unknown as Partition);
  const counts = [];
  for (let turn = 0; turn < 3; turn++) {
    await new Promise(setImmediate);
    counts.push(checked);
    clock.advance(0);
  }
  keeper.stop();
  expect(counts).toEqual([2_000, 4_000, 5_000]);
});
