import { expect, test } from "bun:test";
import type { TimestampMs } from "../../../../engine/core/model/offsets.ts";
import { parseProducerSnapshot } from "../../../../engine/storage/producers/producer_snapshot.ts";
import { formattedDisk, openDirectory } from "../../../support/directory_harness.ts";
import { NOW, appended, crc32c, makeBatch } from "../../../support/log_harness.ts";
import { SlowClock } from "../../../support/slow_clock.ts";

test("a snapshot is encoded in slices, and has none of the batches that are appended meanwhile", async () => {
  const disk = formattedDisk();
  const clock = new SlowClock(NOW);
  const log = openDirectory({ disk, clock, thresholds: { producersPerSlice: 2 } }).log("a");
  const send = (producerId: number, baseSequence: number) =>
    appended(log, makeBatch(["x"], { producerId, baseSequence }));
  for (let id = 0; id < 10; id++) send(id, 0);
  await clock.finish(log.settled());
  const before = log.producers.snapshot();
  let turns = 0;
  await clock.finish(Promise.resolve(log.roll()), () => {
    send(9, ++turns);
    send(100 + turns, 0);
  });
  expect(turns).toBeGreaterThanOrEqual(5);
  const stored = parseProducerSnapshot(disk.readAll(`${log.dir}/00000000000000000010.snapshot`)!, crc32c);
  expect(stored).toEqual({ ok: true, value: before });
  await clock.finish(log.settled());
  expect(log.producers.lastOf(9)?.lastSequence).toBe(turns);
});

test("many producers expire in several steps", async () => {
  const clock = new SlowClock(NOW);
  const log = openDirectory({ disk: formattedDisk(), clock }).log("a");
  for (let producerId = 0; producerId < 2_500; producerId++) appended(log, makeBatch(["x"], { producerId }));
  await clock.finish(log.settled());
  expect([...log.producers.expire(Infinity as TimestampMs)]).toEqual([1_024, 1_024, 452]);
});
