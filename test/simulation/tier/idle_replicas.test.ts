import { expect, spyOn, test } from "bun:test";
import { Job } from "../../../engine/cluster/tier/job.ts";
import { TieredNode } from "./tiered_node.ts";

test("an idle replica is not visited at every tick, and is still copied once it is written", () => {
  const node = TieredNode.withTopic().write(20).offload();
  node.stop();
  node.start({ "remote.log.manager.task.interval.ms": "30000" });
  const { log } = node.partition;
  node.until(() => log.isIdle);
  node.world.time.advance(10_000);
  using asked = spyOn(Job.prototype, "tick");
  node.world.time.advance(20_000);
  // A replica has three jobs, and the node four. Forty ticks have passed.
  expect(asked.mock.calls.length).toBeLessThan(4 * 40 + 3 * 10);
  node.write(20).world.time.advance(10_000);
  expect(log.tiering.copiedUpTo).toBe(log.activeBaseOffset);
});
