import { expect, test } from "bun:test";
import { WholeHarness } from "../whole_harness.ts";

test.each([false, true])(
  "no node of a rolling restart leaves a timer, socket or I/O call; separate controllers: %p",
  (isApart) => {
    const harness = new WholeHarness({ isApart });
    const { cluster, world } = harness;
    harness.createTopic("t", [1, 2, 3]);
    for (const node of new Set([...cluster.nodes, ...cluster.controllers])) {
      harness.until(() => cluster.image.topic("t")?.partitions[0]!.isr.length === 3);
      world.wait(node.stop());
      expect(node.isUp).toBe(false);
      world.wait(node.start());
    }
    harness.until(() => cluster.image.topic("t")?.partitions[0]!.isr.length === 3);
  },
  60_000,
);

test("a node that stops while its connects get no response leaves nothing behind", () => {
  const harness = new WholeHarness();
  const { cluster, world } = harness;
  harness.createTopic("t", [1, 2, 3]);
  const node = cluster.nodes[1]!;
  for (const host of cluster.nodes.flatMap((other) => (other === node ? [] : other.hosts))) {
    world.network.dropSyns(host, 60_000);
    for (const own of node.hosts) world.network.resetConnections(own, host);
  }
  const stopAtMs = world.time.nowMs + 500;
  harness.until(() => world.time.nowMs >= stopAtMs);
  world.wait(node.stop());
  harness.until(() => !node.isUp);
});
