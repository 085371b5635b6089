/** Who is told what, when offsets are waited for and then taken back or settled out of the usual order. */
import { expect, test } from "bun:test";
import { LOG_CONFIG_DEFAULTS } from "../../../../engine/core/config/log_config.ts";
import type { LogConfig } from "../../../../engine/core/config/log_config.ts";
import { DiskFault, KafkaError } from "../../../../engine/core/model/errors.ts";
import type { LeaderEpoch, Offset } from "../../../../engine/core/model/offsets.ts";
import type { Appended } from "../../../../engine/storage/log/append_result.ts";
import { Partition } from "../../../../engine/storage/partition/partition.ts";
import { makeBatch, microtasks, openLog, outcomeOf } from "../../../support/log_harness.ts";

const EPOCH = 1 as LeaderEpoch;

async function world(config: Partial<LogConfig>, hasFollower = false) {
  const opened = openLog({ config });
  const { clock, log } = opened;
  const partition = new Partition(log, EPOCH);
  const replicas = { nodeId: 1, replicas: [1, 2], isr: [1, 2], partitionEpoch: 1, minIsr: 1, highWatermark: null };
  const leading = { ...replicas, clock, lagMsMax: 1_000, isEligible: () => true, onOutsider() {} };
  if (hasFollower) partition.lead(EPOCH, leading);
  const append = () => partition.append([makeBatch(["a"])], "client") as Appended;
  const copyAll = () =>
    partition.fetchedBy({
      brokerId: 2,
      brokerEpoch: 1,
      offset: partition.log.logEndOffset,
      logStartOffset: 0 as Offset,
    });
  const acks = (appended: Appended, by: "isr" | "leader") => {
    const told: (Error | null)[] = [];
    partition.whenAcked(appended, by, { endOffset: appended.endOffset, onAck: (error) => void told.push(error) });
    return told;
  };
  append();
  await log.flush();
  return { ...opened, acks, append, copyAll, partition };
}

test.each(["isr", "leader"] as const)(
  "a late wait for the %s is not acked by the next batch at its offset",
  async (by) => {
    const { acks, append, clock, copyAll, disk, partition } = await world({ flushMode: "os" }, true);
    const undone = append();
    disk.plan = ({ kind }) => (kind === "write" ? "ENOSPC" : "go");
    clock.endTick();
    disk.plan = null;
    const next = append();
    clock.endTick();
    copyAll();
    expect([next.baseOffset, partition.highWatermark]).toEqual([undone.baseOffset, undone.endOffset]);
    expect([acks(undone, by), acks(next, by)]).toEqual([[expect.any(DiskFault)], [null]]);
    expect(await outcomeOf(partition.committed(undone))).toBeInstanceOf(DiskFault);
  },
);

test("a late wait for the ISR is not acked by a replica that follows by then", async () => {
  const { acks, append, clock, partition } = await world({ flushMode: "os" }, true);
  const appended = append();
  clock.endTick();
  partition.follow((EPOCH + 1) as LeaderEpoch, null);
  expect(acks(appended, "isr")).toEqual([expect.any(KafkaError)]);
  expect(await outcomeOf(partition.committed(appended))).toBeInstanceOf(KafkaError);
});

test("a shorter log that replaces the leader's rejects those who wait beyond its end", async () => {
  const { acks, append, clock, partition } = await world({ flushMode: "os" }, true);
  const told = acks(append(), "isr");
  clock.endTick();
  partition.replaceLog(openLog().log);
  expect(told).toEqual([expect.any(KafkaError)]);
});

test("a hundred appends of one write share one promise, for this replica and for the ISR", async () => {
  const { append, partition } = await world({ flushMode: "commit" }, true);
  const results = Array.from({ length: 100 }, append);
  expect(new Set(results.map(({ settled }) => settled)).size).toBe(1);
  expect(new Set(results.map((result) => partition.committed(result))).size).toBe(1);
});

test("a write behind one that flush.messages has sent to an fsync needs its own after a change to commit", async () => {
  const { acks, append, clock, disk, log } = await world({ flushMode: "os", flushMessages: 2 });
  const write = (count: number) => {
    const last = Array.from({ length: count }, append).at(-1)!;
    clock.endTick();
    return acks(last, "leader");
  };
  const endFsync = async () => {
    disk.releaseSyncs();
    await microtasks();
  };
  disk.holdSyncs = true;
  write(2);
  const second = write(1);
  await endFsync();
  log.configure({ ...LOG_CONFIG_DEFAULTS, flushMode: "os" });
  const third = write(1);
  log.configure({ ...LOG_CONFIG_DEFAULTS, flushMode: "commit" });
  await endFsync();
  expect([second, third, log.syncedOffset]).toEqual([[null], [], 4 as Offset]);
  await endFsync();
  expect([third, log.syncedOffset]).toEqual([[null], 5 as Offset]);
});
