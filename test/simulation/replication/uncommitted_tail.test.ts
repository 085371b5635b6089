/** A restarted broker does not treat its unreplicated records as committed. */
import { expect, test } from "bun:test";
import { ClusterHarness } from "../cluster_harness.ts";

test("the records at the end of a dead leader's log are not committed", () => {
  const harness = new ClusterHarness(1, 3);
  const { network } = harness.world;
  harness.createTopic("t", [[1, 2, 3]], { "min.insync.replicas": "2" });
  expect(harness.produce("t", "everywhere").errorCode).toBe(0);
  for (const other of ["n2", "n3"]) network.cut("n1", other);
  expect(harness.produce("t", "nowhere else", 0, 1).errorCode).toBe(0);
  // The leader is killed before it checkpoints its high watermark.
  harness.node(1).kill();
  harness.until(() => harness.partition("t").leader === 2);
  harness.world.wait(harness.node(1).start());
  expect(harness.valuesAt(1, "t")).toEqual(["everywhere", "nowhere else"]);
  expect(harness.node(1).store!.partitions.openedAt("t", 0)!.highWatermark).toBeLessThan(2);
  network.mendAll();
  harness.until(() => harness.partition("t").isr.length === 3);
  expect(harness.valuesAt(1, "t")).toEqual(["everywhere"]);
});
