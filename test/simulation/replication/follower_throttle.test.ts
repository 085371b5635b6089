/** `follower.replication.throttled.rate` limits how fast a new replica catches up, without affecting clients. */
import { expect, test } from "bun:test";
import {
  alterPartitionReassignmentsRequest,
  alterPartitionReassignmentsResponse,
} from "../../../engine/core/wire/api/45_alter_partition_reassignments.ts";
import { ClusterHarness } from "../cluster_harness.ts";

const ALTER = { request: alterPartitionReassignmentsRequest, response: alterPartitionReassignmentsResponse } as const;
const RATE = 100_000;
const VALUE = "x".repeat(50_000);
const RECORDS = 40;
/** One fetch response may carry this many bytes, which count against the rate only afterwards. */
const AT_ONCE = 1 << 20;

/** Returns the simulated time until partitions 1 and 0 each have a second in-sync replica. */
function copy(throttled: string): number[] {
  const harness = new ClusterHarness(31, 2, { "follower.replication.throttled.rate": String(RATE) });
  harness.createTopic("t", [[1], [1]], { "follower.replication.throttled.replicas": throttled });
  for (const index of [0, 1]) {
    for (let at = 0; at < RECORDS; at++) expect(harness.produce("t", VALUE, index).errorCode).toBe(0);
  }
  const partitions = [0, 1].map((partitionIndex) => ({ partitionIndex, replicas: [1, 2] }));
  const { time } = harness.world;
  const beganMs = time.nowMs;
  expect(harness.call(1, ALTER, { topics: [{ name: "t", partitions }] }).errorCode).toBe(0);
  return [1, 0].map((index) => {
    harness.until(() => harness.partition("t", index).isr.length === 2);
    const ms = time.nowMs - beganMs;
    // An in-sync follower is not throttled.
    for (let at = 0; at < 5; at++) expect(harness.produce("t", VALUE, index).errorCode).toBe(0);
    expect(time.nowMs - beganMs - ms).toBeLessThan(1_000);
    return ms;
  });
}

test("a throttled follower takes its time, the others do not", () => {
  const leastMs = ((VALUE.length * RECORDS - AT_ONCE) * 1_000) / RATE;
  const [free, held] = copy("0:2") as [number, number];
  expect(held).toBeGreaterThan(leastMs);
  expect(held).toBeLessThan(2 * leastMs + 5_000);
  expect(free).toBeLessThan(leastMs / 2);
  for (const ms of copy("0:1,1:1")) expect(ms).toBeLessThan(leastMs / 2);
});

/** One record is 25 seconds' worth. */
const LOW_RATE = 2_000;

function throttledOn(side: string, replicas: readonly number[]): ClusterHarness {
  const properties = { [`${side}.replication.throttled.rate`]: String(LOW_RATE), "replica.fetch.max.bytes": "1000" };
  const harness = new ClusterHarness(31, 2, properties);
  harness.createTopic("t", [replicas], { [`${side}.replication.throttled.replicas`]: "*" });
  return harness;
}

test.each(["leader", "follower"])("a %s's throttle forgets what a replica copied while it was in sync", (side) => {
  const harness = throttledOn(side, [1, 2]);
  const { network, time } = harness.world;
  for (let at = 0; at < 10; at++) expect(harness.produce("t", VALUE).errorCode).toBe(0);
  network.cut("n2", "n1");
  network.cut("n1", "n2");
  network.resetConnections("n1", "n2");
  for (let at = 0; at < 3; at++) expect(harness.produce("t", "x".repeat(600), 0, 1).errorCode).toBe(0);
  harness.untilIsr("t", [1]);
  time.advance(11_000);
  network.mendAll();
  harness.untilIsr("t", [1, 2], 5_000);
});

test.each(["leader", "follower"])("a %s's throttle keeps its rate with batches of 25 seconds' worth", (side) => {
  const harness = throttledOn(side, [1]);
  for (let at = 0; at < 3; at++) expect(harness.produce("t", VALUE).errorCode).toBe(0);
  const beganMs = harness.world.time.nowMs;
  harness.reassign("t", [1, 2]);
  harness.untilIsr("t", [1, 2]);
  expect(harness.world.time.nowMs - beganMs).toBeWithin(48_000, 55_000);
});
