/** A broker that lags behind the metadata log gets several changes in one delta. */
import { expect, test } from "bun:test";
import { makeBatch } from "../support/log_harness.ts";
import { configure } from "./admin.ts";
import { Caller } from "./caller.ts";
import { WholeHarness } from "./whole_harness.ts";

test("a leader that learns of a higher min.insync.replicas and a smaller ISR at once commits nothing more", () => {
  const harness = new WholeHarness({ isApart: true });
  const { cluster, world } = harness;
  const admin = new Caller(world, "admin", ["n2"]);
  const replicaAt = (index: number) => cluster.nodes[index]!.store!.partitions.find("t", 0)!;
  harness.createTopic("t", [1, 2, 3]);
  world.wait(admin.pause(1_000));
  world.network.cut("n1", "n3");
  const leader = replicaAt(0);
  expect(leader.append([makeBatch(["not at broker 3"])], "client").ok).toBe(true);
  harness.until(() => replicaAt(1).log.stableOffset === 1);
  world.wait(admin.pause(50)); // broker 2 fetches again

  cluster.nodes[0]!.freeze(700);
  world.wait(configure(admin, "t", "retention.ms", "-1")); // uses up the leader's parked metadata fetch
  world.wait(configure(admin, "t", "min.insync.replicas", "3"));
  void cluster.nodes[2]!.stop();
  harness.until(() => leader.leadership!.isr.length === 2);
  expect(cluster.image.topic("t")!.partitions[0]!.eligibleLeaderReplicas).toEqual([3]);
  expect(leader.highWatermark).toBe(0 as never);
});
