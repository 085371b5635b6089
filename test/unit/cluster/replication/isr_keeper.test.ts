import { expect, test } from "bun:test";
import { IsrKeeper } from "../../../../engine/cluster/replication/isr_keeper.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { SILENT_LOGGER } from "../../../../engine/io/logger.ts";
import { Leadership } from "../../../../engine/storage/partition/leadership.ts";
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

// A large failover removes a dead broker from the ISRs before it fences it, so its leaders ask to have it back.
test.each([
  ["refuses", { errorCode: ErrorCode.INELIGIBLE_REPLICA, partition: null }],
  ["changes nothing", { errorCode: ErrorCode.NONE, partition: { partitionEpoch: 1 } }],
])("commits stop waiting for a proposed member as soon as the controller %s", async (_, response) => {
  const clock = new ManualClock();
  const responded = Promise.withResolvers();
  const alter = () => responded.promise as never;
  const keeper = new IsrKeeper({ clock, logger: SILENT_LOGGER, lagMsMax: 30_000, alter });
  let isFenced = false;
  const leadership = new Leadership({
    nodeId: 1,
    replicas: [1, 2, 3],
    isr: [1, 2],
    minIsr: 2,
    partitionEpoch: 1,
    epochStart: 0,
    highWatermark: 0,
    nowMs: 0,
    lagMsMax: 30_000,
    isEligible: (id: number) => id !== 3 || !isFenced,
  } as never);
  const logEnds = { nowMs: 0, durable: 0, written: 0 };
  const fetch = (brokerId: number, offset: number) =>
    leadership.fetched({ brokerId, brokerEpoch: 1, offset, logStartOffset: 0 } as never, logEnds as never);
  const isrMoved = () => leadership.advance(logEnds as never);
  fetch(3, 0);
  keeper.lead({ index: 0, leaderEpoch: 0, leadership, logEnds, isrMoved } as unknown as Partition);
  await new Promise(setImmediate);
  expect(leadership.counts(3)).toBe(true);

  logEnds.durable = logEnds.written = 1;
  fetch(2, 1);
  isFenced = true;
  isrMoved();
  expect<number>(leadership.highWatermark).toBe(0);
  responded.resolve([response]);
  await new Promise(setImmediate);
  keeper.stop();
  expect<number>(leadership.highWatermark).toBe(1);
});
