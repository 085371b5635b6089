import { expect, test } from "bun:test";
import { WholeHarness } from "./whole_harness.ts";

test.each([false, true])(
  "no node of a rolling restart leaves a timer; separate controllers: %p",
  (isApart) => {
    const harness = new WholeHarness({ isApart });
    const { cluster, world } = harness;
    harness.createTopic("t", [1, 2, 3]);
    for (const node of new Set([...cluster.nodes, ...cluster.controllers])) {
      harness.until(() => cluster.image.topic("t")?.partitions[0]!.isr.length === 3);
      world.wait(node.stop());
      expect(node.timersAfterStop).toEqual([]);
      world.wait(node.start());
    }
  },
  60_000,
);
