/** A broker that lags behind the metadata log gets changes merged into one delta, or later than their effects. */
import { expect, spyOn, test } from "bun:test";
import { METADATA_TOPIC_ID } from "../../../engine/core/base/uuid.ts";
import { Client } from "../../../engine/cluster/client/client.ts";
import { makeBatch } from "../../support/log_harness.ts";
import { configure } from "../actors/admin.ts";
import { Caller } from "../actors/caller.ts";
import { WholeHarness } from "../whole_harness.ts";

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

test("a leader commits nothing on the strength of an AlterPartition response that is ahead of its configs", () => {
  const harness = new WholeHarness({ isApart: true, properties: { "replica.lag.time.max.ms": "1000" } });
  const { cluster, world } = harness;
  const admin = new Caller(world, "admin", ["n2"]);
  harness.createTopic("t", [1, 2, 3]);
  world.wait(admin.pause(1_000));
  const leader = cluster.nodes[0]!.store!.partitions.find("t", 0)!;
  world.network.cut("n1", "n3");
  expect(leader.append([makeBatch(["not at broker 3"])], "client").ok).toBe(true);

  // The leader's metadata fetches are slow, and its other requests to the controller are not.
  const call = Client.prototype.call;
  const release = Promise.withResolvers<void>();
  using _ = spyOn(Client.prototype, "call").mockImplementation(async function (
    this: Client,
    ...args: Parameters<typeof call>
  ) {
    const response = await call.apply(this, args);
    const { replicaState, topics } = args[1] as {
      replicaState?: { replicaId: number };
      topics?: { topicId: string }[];
    };
    if (replicaState?.replicaId === 1 && topics?.[0]?.topicId === METADATA_TOPIC_ID) await release.promise;
    return response;
  } as never);
  world.wait(admin.pause(500)); // the fetch that was under way ends
  world.wait(configure(admin, "t", "min.insync.replicas", "3"));
  harness.until(() => cluster.image.topic("t")!.partitions[0]!.eligibleLeaderReplicas.includes(3));
  world.wait(admin.pause(100));
  expect(leader.log.config.minInsyncReplicas).toBeLessThan(3);
  release.resolve();
  harness.until(() => leader.log.config.minInsyncReplicas === 3 && leader.leadership!.isr.length === 2);
  expect(leader.highWatermark).toBe(0 as never);
});
