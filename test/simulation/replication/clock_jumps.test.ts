/** A wall clock that jumps in a running process expires nothing early. */
import { expect, test } from "bun:test";
import { offsetCommitRequest, offsetCommitResponse } from "../../../engine/core/wire/api/08_offset_commit.ts";
import { offsetFetchRequest, offsetFetchResponse } from "../../../engine/core/wire/api/09_offset_fetch.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../../engine/core/wire/api/10_find_coordinator.ts";
import { readSeen } from "../../support/clean_harness.ts";
import { ClusterHarness } from "../cluster_harness.ts";

const WEEKS_MS = 21 * 86_400_000;
const OFTEN = {
  "log.initial.task.delay.ms": "100",
  "log.retention.check.interval.ms": "200",
  "log.cleaner.backoff.ms": "200",
  "offsets.retention.check.interval.ms": "200",
  "offsets.topic.num.partitions": "1",
};
const SMALL_SEGMENTS = { "internal.segment.bytes": "100" };

function problemsOf(harness: ClusterHarness, id: number): string[] {
  return harness
    .node(id)
    .store!.problems.list(10)
    .problems.map(({ kind }) => kind);
}

test.each([
  ["the leader", 1],
  ["a follower", 3],
])("retention deletes nothing while the clock of %s is weeks ahead", (_role, id) => {
  const harness = new ClusterHarness(1, 3, OFTEN);
  harness.createTopic("t", [[1, 2, 3]], SMALL_SEGMENTS);
  for (const value of "abc") harness.produce("t", value);
  harness.node(id).jumpClock(WEEKS_MS);
  harness.world.time.advance(5_000);
  for (const each of [1, 2, 3]) expect(harness.valuesAt(each, "t")).toEqual(["a", "b", "c"]);
  expect(problemsOf(harness, id)).toEqual(["clock_jumped"]);
  harness.node(id).jumpClock(0);
  expect(problemsOf(harness, id)).toEqual([]);
});

test.each([
  ["ahead", 0, WEEKS_MS],
  ["behind", -WEEKS_MS, 0],
])("a tombstone outlasts a clock that is weeks %s", (_way, firstMs, thenMs) => {
  const harness = new ClusterHarness(2, 1, OFTEN);
  const compacted = { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01", ...SMALL_SEGMENTS };
  harness.createTopic("t", [[1]], { ...compacted, "message.timestamp.after.max.ms": String(2 * WEEKS_MS) });
  harness.produce("t", { key: Buffer.from("deleted"), value: null });
  for (const jumpMs of [firstMs, thenMs]) {
    harness.node(1).jumpClock(jumpMs);
    for (const value of "abc") harness.produce("t", { key: Buffer.from("other"), value: Buffer.from(value) });
    harness.world.time.advance(2_000);
  }
  const offsets = readSeen(harness.logAt(1, "t")).map(({ offset }) => offset);
  expect(offsets).toEqual([0, 5, 6]);
});

test("committed offsets outlast a clock that is weeks ahead", () => {
  const harness = new ClusterHarness(3, 3, OFTEN);
  harness.createTopic("t", [[1, 2, 3]]);
  const find = { request: findCoordinatorRequest, response: findCoordinatorResponse };
  const commit = { request: offsetCommitRequest, response: offsetCommitResponse };
  const fetch = { request: offsetFetchRequest, response: offsetFetchResponse };
  const coordinator = () => harness.call(1, find, { key: "g" }, 3).nodeId;
  harness.until(() => coordinator() > 0);
  const id = coordinator();
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, committedOffset: 7, committedMetadata: "" }] }];
  const request = { groupId: "g", memberId: "", generationIdOrMemberEpoch: -1, topics };
  harness.until(() => harness.call(id, commit, request, 8).topics[0]!.partitions[0]!.errorCode === 0);
  harness.node(id).jumpClock(WEEKS_MS);
  harness.world.time.advance(2_000);
  const found = harness.call(id, fetch, { groupId: "g", topics: [{ name: "t", partitionIndexes: [0] }] }, 7);
  expect(found.topics[0]!.partitions[0]!.committedOffset).toBe(7);
});
