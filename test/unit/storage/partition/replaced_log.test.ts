/** A follower may become the leader while its log is still being truncated. */
import { expect, test } from "bun:test";
import type { LeaderEpoch, Offset } from "../../../../engine/core/model/offsets.ts";
import { Partition } from "../../../../engine/storage/partition/partition.ts";
import type { LeadingOptions } from "../../../../engine/storage/partition/partition.ts";
import { append, makeBatch, openLog, verifyAfterEach } from "../../../support/log_harness.ts";

verifyAfterEach();

const epoch = (value: number) => value as LeaderEpoch;
const offset = (value: number) => value as Offset;

function logWith(records: number, dir: string) {
  const opened = openLog({ config: { flushMode: "os" }, dir });
  for (let at = 0; at < records; at++) append(opened.log, makeBatch([`${at}`]));
  opened.clock.endTick();
  return opened;
}

test("an epoch that begins while the log is cut starts where the log ends then", () => {
  const { clock, log } = logWith(5, "/data/t-0");
  const partition = new Partition(log, epoch(3));
  const leading: LeadingOptions = {
    nodeId: 1,
    clock,
    lagMsMax: 1_000,
    replicas: [1, 2],
    isr: [1, 2],
    partitionEpoch: 1,
    minIsr: 1,
    isEligible: () => true,
    highWatermark: null,
    onOutsider: () => {},
  };
  partition.follow(epoch(4), offset(2));
  partition.lead(epoch(5), leading);
  expect(partition.leadership!.hasReachedEpoch).toBe(false);
  partition.replaceLog(logWith(3, "/data/t-1").log);
  partition.fetchedBy({ brokerId: 2, brokerEpoch: 1, offset: offset(3), logStartOffset: offset(0) });
  expect(partition.highWatermark).toBe(offset(3));
  expect(partition.leadership!.hasReachedEpoch).toBe(true);
});

test("a follower that becomes the only replica during a truncation commits only what remains", async () => {
  const { log } = logWith(5, "/data/t-0");
  const partition = new Partition(log, epoch(3));
  partition.follow(epoch(4), offset(2));
  await log.close();
  partition.becomeLeader(epoch(5));
  expect(partition.highWatermark).toBe(offset(2));
  const truncated = logWith(3, "/data/t-1");
  partition.replaceLog(truncated.log);
  expect(partition.highWatermark).toBe(offset(3));
  expect(partition.append([makeBatch(["next"])], "client").ok).toBe(true);
  truncated.clock.endTick();
  expect(partition.highWatermark).toBe(offset(4));
});

test("a follower that becomes the only in-sync replica during a truncation commits only what remains", async () => {
  const { clock, log } = logWith(5, "/data/t-0");
  const partition = new Partition(log, epoch(3));
  const replicas = { nodeId: 1, replicas: [1, 2], isr: [1], partitionEpoch: 1, minIsr: 1, highWatermark: null };
  partition.follow(epoch(4), offset(2));
  await log.close();
  partition.lead(epoch(5), { ...replicas, clock, lagMsMax: 1_000, isEligible: () => true, onOutsider() {} });
  expect(partition.highWatermark).toBe(offset(2));
  partition.replaceLog(logWith(3, "/data/t-1").log);
  expect(partition.highWatermark).toBe(offset(3));
});
