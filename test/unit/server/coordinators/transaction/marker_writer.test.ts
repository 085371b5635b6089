/** Ends of transactions over thousands of partitions. */
import { expect, test } from "bun:test";
import { Lifetime } from "../../../../../engine/io/async/lifetime.ts";
import { SILENT_LOGGER } from "../../../../../engine/io/logger.ts";
import { ErrorCode } from "../../../../../engine/core/model/error_code.ts";
import type { Partition } from "../../../../../engine/storage/partition/partition.ts";
import { MARKER_RETRY_MS, writeMarkers } from "../../../../../engine/server/coordinators/transaction/marker_writer.ts";
import { ManualClock } from "../../../../support/manual_clock.ts";

const END = { producerId: 1, producerEpoch: 0, coordinatorEpoch: 0, committed: true, transactionVersion: 0 };
const PARTITIONS = Array.from({ length: 100 }, (_, index) => ({ topic: "t", index }));

function stage() {
  const clock = new ManualClock();
  const written: number[] = [];
  // The first batch of a partition makes its files: that takes a while.
  const appendMarker = () => {
    clock.now++;
    return { ok: true, settled: Promise.resolve() };
  };
  const findPartition = (_: string, index: number) => {
    written.push(index);
    return { appendMarker, committed: ({ settled }: { settled: Promise<void> }) => settled } as unknown as Partition;
  };
  const asked: number[] = [];
  const writeElsewhere = async (broker: number, _: unknown, partitions: readonly unknown[]) => {
    asked.push(broker);
    return partitions.map(() => (asked.length === 1 ? ErrorCode.NOT_LEADER_OR_FOLLOWER : ErrorCode.NONE));
  };
  const tools = {
    clock, logger: SILENT_LOGGER, findPartition, isPartition: () => true,
    leaderElsewhere: (): number | null => null, writeElsewhere,
  };
  return { clock, written, asked, tools };
}

const pause = () => new Promise((resolve) => setImmediate(resolve));

test("many markers are written in slices", async () => {
  const { clock, tools, written } = stage();
  const done = writeMarkers(tools, END, PARTITIONS, new Lifetime(clock));
  let slices = 1;
  for (; written.length < PARTITIONS.length; slices++) {
    clock.endTick();
    await pause();
  }
  expect(slices).toBeGreaterThan(10);
  expect(await done).toBe(true);
  expect(written).toEqual(PARTITIONS.map(({ index }) => index));
});

test("none is written any more once the coordinator has ended", async () => {
  const { clock, tools, written } = stage();
  const lifetime = new Lifetime(clock);
  const done = writeMarkers(tools, END, PARTITIONS, lifetime);
  await pause();
  const before = written.length;
  lifetime.stop();
  clock.endTick();
  expect(await done).toBe(false);
  expect(written.length).toBe(before);
  expect(before).toBeLessThan(PARTITIONS.length);
});

test("whoever leads a partition writes its marker, and is asked again while it does not", async () => {
  const { asked, clock, tools, written } = stage();
  tools.leaderElsewhere = () => (asked.length === 0 ? 7 : 8);
  const done = writeMarkers(tools, END, PARTITIONS.slice(0, 3), new Lifetime(clock));
  await pause();
  clock.advance(MARKER_RETRY_MS);
  expect(await done).toBe(true);
  expect(asked).toEqual([7, 8]);
  expect(written).toEqual([]);
});
