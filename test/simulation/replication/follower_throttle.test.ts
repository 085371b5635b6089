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
