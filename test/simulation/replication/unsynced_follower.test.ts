/** A fetch offset acknowledges all records below it, so a follower must fsync them first, whatever their origin. */
import { expect, test } from "bun:test";
import { UNKNOWN_VOLUME } from "../../../engine/io/volume/estimate.ts";
import { CONTROLLER } from "../cluster.ts";
import { ClusterHarness } from "../cluster_harness.ts";

const STALL_MS = 30_000;

function started(replicas: readonly number[]) {
  const harness = new ClusterHarness(1, 3, { "flush.mode": "commit", "replica.fetch.backoff.ms": "10" });
  harness.createTopic("t", [replicas], { "min.insync.replicas": "2" });
  expect(harness.produce("t", "everywhere").errorCode).toBe(0);
  const replicaAt = (id: number) => harness.node(id).store!.partitions.openedAt("t", 0)!;
  return { harness, replicaAt };
}

test("the next leader commits nothing that a follower has from the one before, and not synced yet", () => {
  const { harness, replicaAt } = started([1, 2, 3]);
  harness.node(3).stallDisk(STALL_MS);
  harness.produce("t", "in the memory of 3", 0, 1);
  harness.until(() => replicaAt(2).log.syncedOffset === 2 && replicaAt(3).log.logEndOffset === 2);
  harness.node(1).kill();
  harness.until(() => replicaAt(2).isLed && replicaAt(2).highWatermark === 2);
  expect(harness.partition("t").isr).toEqual([2, 3]);
  expect<number>(replicaAt(3).log.syncedOffset).toBe(2);
});

test("a leader commits nothing that a follower has failed to sync", () => {
  const { harness, replicaAt } = started([1, 2]);
  const { disk } = harness.node(2);
  for (const way of harness.cluster.ways("n2", CONTROLLER)) harness.world.network.cut(...way); // or it is told at once
  disk.plan = ({ kind, path }) => (kind === "sync" && path.endsWith(".log") ? "EIO" : "go");
  harness.produce("t", "lost on 2", 0, 1);
  harness.until(() => disk.fault !== null);
  expect<number>(replicaAt(2).log.logEndOffset).toBe(2);
  harness.until(() => harness.partition("t").isr.length === 1 || replicaAt(1).highWatermark === 2);
  expect<number>(replicaAt(1).highWatermark).toBe(1);
});

test.each([
  ["has room fetches ahead of its fsyncs", 0, true],
  ["queues waits for its fsyncs", 1, false],
])("a lagging follower whose volume %s", (_, queuedWindows, isAhead) => {
  const properties = { "flush.mode": "commit", "replica.fetch.max.bytes": "400" };
  const harness = new ClusterHarness(1, 3, properties);
  harness.createTopic("t", [[1, 2, 3]], { "min.insync.replicas": "2" });
  const follower = harness.node(3);
  harness.world.wait(follower.stop());
  for (let count = 0; count < 60; count++) harness.produce("t", "x".repeat(400));
  void follower.start();
  const log = () => follower.store?.partitions.openedAt("t", 0)?.log;
  harness.until(() => (log()?.logEndOffset ?? 0) >= 3);
  Object.defineProperty(follower.disk.volume, "estimate", { value: { ...UNKNOWN_VOLUME, queuedWindows } });
  follower.stallDisk(2_000);
  const fromOffset = log()!.logEndOffset;
  const endMs = harness.world.time.nowMs + 1_500;
  harness.until(() => harness.world.time.nowMs >= endMs);
  expect(log()!.logEndOffset - fromOffset > 10).toBe(isAhead);
  harness.until(() => log()!.syncedOffset === 60);
});
