/** Ordinary operations at an awkward moment. */
import { expect, test } from "bun:test";
import { configure } from "./admin.ts";
import { Caller } from "./caller.ts";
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

test("a first segment that compaction has emptied keeps the log start offset over a crash", () => {
  const harness = new ClusterHarness(1, 1, {
    "log.cleaner.backoff.ms": "1000", "log.initial.task.delay.ms": "0", "log.retention.check.interval.ms": "1000",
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
