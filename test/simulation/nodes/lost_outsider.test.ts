/** The high watermark waits for a follower that is about to join the ISR, but not after that follower has failed. */
import { expect, spyOn, test } from "bun:test";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { MEMBER_SETTINGS, SESSION_MS } from "../cluster.ts";
import { ClusterHarness } from "../cluster_harness.ts";

test.each([
  ["is fenced", "killed", SESSION_MS + 100],
  ["stops fetching", "cut off", 1.5 * MEMBER_SETTINGS.lagMsMax + 100],
])("a write that waits for such a follower is acknowledged when it %s", (_, how, msMax) => {
  const harness = new ClusterHarness(1, 3);
  const { cluster, world } = harness;
  harness.createTopic("t", [[1, 2, 3]]);
  world.wait(harness.node(3).stop());
  using refusals = spyOn(cluster.controller, "alterPartitions").mockImplementation((_leader, _epoch, proposals) =>
    Promise.resolve(proposals.map(() => ({ errorCode: ErrorCode.INELIGIBLE_REPLICA, partition: null }))),
  );
  world.wait(harness.node(3).start());
  harness.produce("t", "first");
  harness.until(() => refusals.mock.calls.length > 0 && harness.logAt(3, "t").logEndOffset === 1);
  if (how === "killed") harness.node(3).kill();
  else world.network.cut(harness.node(3).name, harness.node(1).name);
  const sinceMs = world.time.nowMs;
  expect(harness.produce("t", "second").errorCode).toBe(ErrorCode.NONE);
  expect(world.time.nowMs - sinceMs).toBeLessThan(msMax);
});
