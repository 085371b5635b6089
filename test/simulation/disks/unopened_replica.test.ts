/** Upkeep may recover a log before its partition can be opened: the log's end is not known to be committed. */
import { expect, spyOn, test } from "bun:test";
import { LazyPartitions } from "../../../engine/cluster/store/lazy_partitions.ts";
import { ClusterHarness } from "../cluster_harness.ts";

test("a replica whose partition cannot be opened checkpoints no more than it knew to be committed", () => {
  const harness = new ClusterHarness(1, 2);
  const leader = harness.node(1);
  const follower = harness.node(2);
  harness.createTopic("t", [[1, 2]], { "min.insync.replicas": "2" });
  harness.produce("t", "committed");
  follower.kill();
  harness.produce("t", "uncommitted", 0, 1);
  leader.kill();
  {
    // No partition can be opened, while upkeep recovers logs as usual.
    using _ = spyOn(LazyPartitions.prototype, "find").mockReturnValue(undefined);
    harness.world.wait(leader.start());
    harness.world.wait(leader.stop());
  }
  harness.world.wait(leader.start());
  const { highWatermark, log } = leader.store!.partitions.find("t", 0)!;
  expect(log.logEndOffset as number).toBe(2);
  expect(highWatermark).toBeLessThan(2);
});
