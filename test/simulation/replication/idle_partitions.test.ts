/** Measures the work that followers do for idle partitions, by counting how often a fetcher examines one. */
import { expect, spyOn, test } from "bun:test";
import { ClusterHarness } from "../cluster_harness.ts";
import { Follower } from "../../../engine/cluster/replication/follower.ts";

const IDLE = 60;
const WRITES = 30;

function cluster(): ClusterHarness {
  const harness = new ClusterHarness(1, 3);
  harness.createTopic(
    "t",
    Array.from({ length: 1 + IDLE }, () => [1, 2, 3]),
  );
  expect(harness.produce("t", "first").errorCode).toBe(0);
  harness.world.time.advance(2_000);
  return harness;
}

test.each([false, true])("writes do not examine idle partitions (during a failover: %p)", (failsOver) => {
  const harness = cluster();
  using examined = spyOn(Follower.prototype, "pendingWrites");
  if (failsOver) {
    harness.node(1).kill();
    harness.untilIsr("t", [2, 3]);
  }
  for (let count = 0; count < WRITES; count++) expect(harness.produce("t", "x").errorCode).toBe(0);
  expect(examined.mock.contexts.filter((each) => (each as Follower).index > 0).length).toBeLessThan(15 * IDLE);
  expect(harness.produce("t", "woken", IDLE).errorCode).toBe(0);
  expect(harness.valuesAt(3, "t", IDLE)).toEqual(["woken"]);
});

test("the leader hears of a change that a follower makes to an idle log", () => {
  const harness = cluster();
  using reported = spyOn(harness.node(1).store!.partitions.find("t", 0)!, "fetchedBy");
  const log = harness.logAt(2, "t");
  log.deleteRecordsBefore(log.logEndOffset);
  harness.until(() => reported.mock.calls.some(([{ logStartOffset }]) => logStartOffset === 1), 3_000);
});
