/** Ordinary operations at an awkward moment. */
import { expect, spyOn, test } from "bun:test";
import { deleteRecordsRequest, deleteRecordsResponse } from "../../engine/core/wire/api/21_delete_records.ts";
import { Log } from "../../engine/storage/log/log.ts";
import { Chance } from "../support/chance.ts";
import { configure } from "./actors/admin.ts";
import { Caller } from "./actors/caller.ts";
import { ClusterHarness } from "./cluster_harness.ts";

test("a partition that is offline while min.insync.replicas changes gets its leader back", () => {
  const harness = new ClusterHarness(1, 2);
  harness.createTopic("t", [[2]]);
  harness.produce("t", "kept");
  harness.world.wait(harness.node(2).stop());
  harness.world.wait(configure(new Caller(harness.world, "admin", ["n1"]), "t", "min.insync.replicas", "2"));
  harness.world.wait(harness.node(2).start());
  expect(harness.produce("t", "next")).toMatchObject({ errorCode: 0, baseOffset: 1 });
});

test("a replica with many segments is read in slices before it opens at a start", () => {
  const harness = new ClusterHarness(5, 3, {}, { tuning: { logs: { thresholds: { manySegments: 5 } } } });
  harness.createTopic("t", [[1, 2]], { "internal.segment.bytes": "100" });
  for (let index = 0; index < 10; index++) harness.produce("t", `value ${index}`);
  using open = spyOn(Log, "open");
  harness.restart(2);
  const previews = open.mock.calls.filter(([{ topic }]) => topic === "t").map(([{ preview }]) => preview);
  expect(previews.map((one) => [one?.ends.size, one?.files !== undefined])).toEqual([[9, true]]);
  harness.untilIsr("t", [1, 2]);
});

test("a first segment that compaction has emptied keeps the log start offset over a crash", () => {
  const harness = new ClusterHarness(1, 1, {
    "log.cleaner.backoff.ms": "1000",
    "log.initial.task.delay.ms": "0",
    "log.retention.check.interval.ms": "1000",
    "log.cleaner.dedupe.buffer.size": "2097152",
  });
  harness.createTopic("t", [[1]], { "cleanup.policy": "compact", "internal.segment.bytes": "100" });
  for (const value of ["a", "b", "c"]) harness.produce("t", { key: Buffer.from("k"), value: Buffer.from(value) });
  harness.until(() => harness.logAt(1, "t").segments[0]!.sizeBytes === 0);
  harness.node(1).kill();
  harness.node(1).disk.remove("/data/t-0/00000000000000000000.index"); // recovery scans the segment
  harness.world.wait(harness.node(1).start());
  harness.until(() => harness.isLed("t"));
  harness.world.time.advance(3_000);
  expect(harness.logAt(1, "t").logStartOffset).toBe(0 as never);
});

test("below metadata.version 3.7-IV2 each replica of a reassigned partition has a directory entry", () => {
  const harness = new ClusterHarness(1, 3, {}, { metadataVersion: 14 });
  harness.createTopic("t", [[1]]);
  harness.reassign("t", [1, 2, 3]);
  expect(harness.partition("t").directories).toHaveLength(3);
});

test("a leader that has started over, empty, keeps followers in sync that remember later epochs", () => {
  const harness = new ClusterHarness(1, 3);
  harness.createTopic("t", [[1, 2, 3]]);
  harness.produce("t", "of epoch 0");
  harness.world.wait(harness.node(1).stop());
  harness.produce("t", "of epoch 1");
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, offset: 2 }] }];
  harness.call(2, { request: deleteRecordsRequest, response: deleteRecordsResponse }, { topics, timeoutMs: 1_500 });
  harness.world.wait(harness.node(1).start());
  harness.until(() => harness.partition("t").leader === 1);
  harness.world.time.advance(10_000);
  expect(harness.partition("t").isr).toHaveLength(3);
  expect(harness.produce("t", "next")).toMatchObject({ errorCode: 0, baseOffset: 2 });
});

test("a replica whose disk is full when it starts over gets in sync later, and keeps its offsets", () => {
  const harness = new ClusterHarness(1, 2);
  harness.createTopic("t", [[1]]);
  harness.produce("t", ["a", "b"]);
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, offset: 2 }] }];
  harness.call(1, { request: deleteRecordsRequest, response: deleteRecordsResponse }, { topics, timeoutMs: 1_500 });
  const { disk } = harness.node(2);
  disk.plan = ({ path }) => (path.startsWith("/data/t-0") ? "ENOSPC" : "go");
  harness.reassign("t", [2]);
  harness.world.time.advance(3_000);
  expect(harness.partition("t").isr).toEqual([1]);
  disk.plan = () => "go";
  harness.untilIsr("t", [2]);
  harness.restart(2);
  expect(harness.produce("t", "c").baseOffset).toBe(2);
});

/** Creates a compacted topic with one batch per segment, from which compaction removes no record. */
function compactedOnTwo(): ClusterHarness {
  const harness = new ClusterHarness(1, 2, {
    "flush.mode": "os",
    "log.cleaner.backoff.ms": "1000",
    "log.cleaner.dedupe.buffer.size": "2097152",
  });
  harness.createTopic("t", [[1, 2]], {
    "cleanup.policy": "compact",
    "internal.segment.bytes": "100",
    "min.compaction.lag.ms": "3600000",
  });
  for (const key of ["a", "b", "c"]) harness.produce("t", { key: Buffer.from(key), value: Buffer.from(key) });
  return harness;
}

test("a hole that a power cut leaves in a compacted replica is fetched again", () => {
  const harness = compactedOnTwo();
  const node = harness.node(2);
  node.disk.settle();
  node.powerOff(new Chance(1));
  node.disk.install("/data/t-0/00000000000000000001.log", new Uint8Array());
  node.powerOn();
  harness.untilIsr("t", [1]);
  harness.world.wait(node.start());
  harness.untilIsr("t", [1, 2]);
  expect(harness.valuesAt(2, "t")).toEqual(["a", "b", "c"]);
});

test("the gaps of its own compaction are no holes to a replica, whenever the power fails", () => {
  const harness = new ClusterHarness(1, 1, {
    "log.cleaner.backoff.ms": "1000",
    "log.cleaner.dedupe.buffer.size": "2097152",
  });
  harness.createTopic("t", [[1]], { "cleanup.policy": "compact", "internal.segment.bytes": "100" });
  for (const value of ["a", "b", "c"]) harness.produce("t", { key: Buffer.from("k"), value: Buffer.from(value) });
  harness.until(() => harness.logAt(1, "t").segments[0]!.sizeBytes === 0);
  const node = harness.node(1);
  node.powerOff(new Chance(1));
  node.disk.install("/data/cleaner-offset-checkpoint", Buffer.from("0\n0\n"));
  node.powerOn();
  harness.world.wait(node.start());
  expect(harness.logAt(1, "t").logEndOffset).toBe(3 as never);
});

test.each([
  ["3", [2]],
  ["2", [2]],
  ["1", []],
])("with one of two replicas in sync, min.insync.replicas=%s leaves %j eligible", (value, eligible) => {
  const harness = new ClusterHarness(1, 2);
  harness.createTopic("t", [[1, 2]], { "min.insync.replicas": "2" });
  harness.world.wait(harness.node(2).stop());
  harness.world.wait(configure(new Caller(harness.world, "admin", ["n1"]), "t", "min.insync.replicas", value));
  expect(harness.partition("t").eligibleLeaderReplicas).toEqual(eligible);
});
