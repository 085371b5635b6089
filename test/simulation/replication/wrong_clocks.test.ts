/** No single wall clock expires anything early, whether it jumps, is wrong at the start, or stays wrong. */
import { describe, expect, test } from "bun:test";
import { offsetCommitRequest, offsetCommitResponse } from "../../../engine/core/wire/api/08_offset_commit.ts";
import { offsetFetchRequest, offsetFetchResponse } from "../../../engine/core/wire/api/09_offset_fetch.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../../engine/core/wire/api/10_find_coordinator.ts";
import { readSeen } from "../../support/clean_harness.ts";
import { NOW } from "../../support/log_harness.ts";
import { ClusterHarness } from "../cluster_harness.ts";
import { TierHarness } from "../tier/tier_harness.ts";
import { STATE_TOPIC, TransactionSteps } from "../transaction_steps.ts";
import { WholeHarness } from "../whole_harness.ts";

const WEEKS_MS = 21 * 86_400_000;
const OFTEN = {
  "log.initial.task.delay.ms": "100",
  "log.retention.check.interval.ms": "200",
  "log.cleaner.backoff.ms": "200",
  "offsets.retention.check.interval.ms": "200",
  "offsets.topic.num.partitions": "1",
  "transaction.abort.timed.out.transaction.cleanup.interval.ms": "200",
  "transaction.remove.expired.transaction.cleanup.interval.ms": "200",
};
const SMALL_SEGMENTS = { "internal.segment.bytes": "100" };
const STAMPED = { ...SMALL_SEGMENTS, "message.timestamp.type": "LogAppendTime" };
const ALL = [1, 2, 3];

function problemsOf(harness: ClusterHarness, id: number): string[] {
  return harness
    .node(id)
    .store!.problems.list(10)
    .problems.map(({ kind }) => kind);
}

function withRecords(seed: number, configs = {}): ClusterHarness {
  const harness = new ClusterHarness(seed, 3, OFTEN);
  harness.createTopic("t", [ALL], { ...SMALL_SEGMENTS, ...configs });
  for (const value of "abc") harness.produce("t", value);
  return harness;
}

function expectAllRecords(harness: ClusterHarness): void {
  harness.world.time.advance(5_000);
  for (const id of ALL) expect(harness.valuesAt(id, "t")).toEqual(["a", "b", "c"]);
}

describe.each(["in a running process", "from its start"])("a clock that is wrong %s", (when) => {
  /** The node leads the first partition of `topic` afterwards. */
  function setClock(harness: ClusterHarness, id: number, errorMs: number, topic = "t"): void {
    harness.node(id).jumpClock(errorMs);
    if (when === "from its start") harness.restart(id);
    harness.elect(topic, id);
  }

  test.each(["leader", "follower"])("deletes no segments as a %s", (role) => {
    const harness = withRecords(1);
    setClock(harness, 1, WEEKS_MS);
    if (role === "follower") harness.elect("t", 2);
    expectAllRecords(harness);
    expect(ALL.map((id) => problemsOf(harness, id))).toEqual([["clock_differs"], [], []]);
    harness.node(1).jumpClock(0);
    expect(problemsOf(harness, 1)).toEqual([]);
  });

  test.each([WEEKS_MS, -WEEKS_MS])("by %d ms does not keep expired segments", (errorMs) => {
    const harness = withRecords(2, { "retention.ms": "20000" });
    setClock(harness, 1, errorMs);
    harness.until(() => ALL.every((id) => harness.logAt(id, "t").logStartOffset === 3));
  });

  test.each([WEEKS_MS, -WEEKS_MS])("by %d ms stamps no records", (errorMs) => {
    const harness = new ClusterHarness(3, 3, OFTEN);
    harness.createTopic("t", [ALL], STAMPED);
    setClock(harness, 1, errorMs);
    for (const value of "abc") expect(Math.abs(harness.produce("t", value).logAppendTimeMs - NOW)).toBeLessThan(60_000);
    expectAllRecords(harness);
  });

  test.each([
    ["ahead", 0, WEEKS_MS],
    ["behind", -WEEKS_MS, 0],
  ])("removes no tombstone when it is weeks %s", (_way, firstMs, thenMs) => {
    const harness = new ClusterHarness(2, 3, OFTEN);
    const compacted = { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01", ...SMALL_SEGMENTS };
    harness.createTopic("t", [[1]], compacted);
    harness.produce("t", { key: Buffer.from("deleted"), value: null });
    for (const errorMs of [firstMs, thenMs]) {
      setClock(harness, 1, errorMs);
      for (const value of "abc") harness.produce("t", { key: Buffer.from("other"), value: Buffer.from(value) });
      harness.world.time.advance(2_000);
    }
    const offsets = readSeen(harness.logAt(1, "t")).map(({ offset }) => offset);
    expect(offsets).toEqual([0, 5, 6]);
  });

  test.each([
    ["ahead", 0, WEEKS_MS],
    ["behind", -WEEKS_MS, 0],
  ])("expires no committed offset when it is weeks %s", (_way, firstMs, thenMs) => {
    const harness = withRecords(3);
    const find = { request: findCoordinatorRequest, response: findCoordinatorResponse };
    const commit = { request: offsetCommitRequest, response: offsetCommitResponse };
    const fetch = { request: offsetFetchRequest, response: offsetFetchResponse };
    harness.until(() => harness.call(1, find, { key: "g" }, 3).nodeId > 0);
    setClock(harness, 1, firstMs, "__consumer_offsets");
    const topics = [{ name: "t", partitions: [{ partitionIndex: 0, committedOffset: 7, committedMetadata: "" }] }];
    const request = { groupId: "g", memberId: "", generationIdOrMemberEpoch: -1, topics };
    harness.until(() => harness.call(1, commit, request, 8).topics[0]!.partitions[0]!.errorCode === 0);
    setClock(harness, 1, thenMs, "__consumer_offsets");
    harness.world.time.advance(2_000);
    const found = harness.call(1, fetch, { groupId: "g", topics: [{ name: "t", partitionIndexes: [0] }] }, 7);
    expect(found.topics[0]!.partitions[0]!.committedOffset).toBe(7);
  });

  test("expires no transactional ID and no producer", () => {
    const harness = withRecords(4);
    harness.createTopic(STATE_TOPIC, [ALL], { "cleanup.policy": "compact" });
    const producer = new TransactionSteps(harness, "x");
    producer.write("t", "one");
    producer.end(true);
    harness.until(() => harness.logAt(1, "t").firstUnstableOffset === null);
    setClock(harness, 1, WEEKS_MS, STATE_TOPIC);
    harness.world.time.advance(2_000);
    expect(harness.logAt(1, "t").producers.lastOf(producer.who.producerId)).toBeDefined();
    expect(new TransactionSteps(harness, "x").who.producerId).toBe(producer.who.producerId);
  });

  test("deletes no remote segments", () => {
    const harness = new TierHarness(5, [1, 2], { "retention.ms": String(WEEKS_MS / 3) });
    harness.write(40);
    harness.untilOffloaded();
    setClock(harness, 1, WEEKS_MS);
    harness.world.time.advance(5_000);
    expect(harness.read()).toEqual(harness.written);
  });
});

test("a transaction that a fast clock has begun times out under the next coordinator", () => {
  const harness = withRecords(6);
  harness.createTopic(STATE_TOPIC, [ALL], { "cleanup.policy": "compact" });
  harness.node(1).jumpClock(WEEKS_MS);
  new TransactionSteps(harness, "x", 0, 10_000).write("t", "abandoned");
  harness.elect(STATE_TOPIC, 2);
  harness.until(() => harness.logAt(1, "t").firstUnstableOffset === null);
});

test("the controller's clock alone deletes nothing", () => {
  const harness = withRecords(7);
  harness.cluster.controllers[0]!.jumpClock(WEEKS_MS);
  harness.restart(1);
  expectAllRecords(harness);
  for (const id of ALL) expect(problemsOf(harness, id)).toEqual([]);
});

test("a stamp in the future does not stop retention", () => {
  const harness = new ClusterHarness(9, 1, OFTEN);
  harness.createTopic("t", [[1]], { ...STAMPED, "retention.ms": "10000" });
  for (const errorMs of [WEEKS_MS, 0]) {
    for (const machine of [harness.node(1), ...harness.cluster.controllers]) machine.jumpClock(errorMs);
    harness.until(() => Math.abs(harness.node(1).store!.clock.wallMs() - NOW - errorMs) < 60_000);
    expect(harness.produce("t", "a").logAppendTimeMs).toBeGreaterThan(NOW + errorMs);
    harness.node(1).disk.setModifiedMs(harness.logAt(1, "t").readableSegments[0]!.file.path, NOW);
  }
  harness.world.time.advance(1_000);
  expect<number>(harness.logAt(1, "t").logStartOffset).toBe(0);
  harness.until(() => harness.logAt(1, "t").logStartOffset === 2);
});

test("records are accepted right after all machines have resumed from a suspension", () => {
  const harness = withRecords(10);
  for (const machine of harness.cluster.machines) machine.jumpClock(WEEKS_MS);
  expect(harness.produce("t", { value: Buffer.from("d"), timestamp: NOW + WEEKS_MS }).errorCode).toBe(0);
});

test("the first broker learns the cluster's time as soon as a second one is in service", () => {
  const properties = { "broker.heartbeat.interval.ms": "5000", "broker.session.timeout.ms": "20000" };
  const harness = new WholeHarness({ brokers: 2, controllers: 1, properties });
  const [first, second] = harness.cluster.nodes;
  for (const node of [second!, first!]) node.kill();
  first!.jumpClock(-WEEKS_MS);
  harness.world.wait(first!.start());
  expect(first!.store!.clock.wallMs()).toBeLessThan(NOW);
  harness.world.wait(second!.start());
  harness.until(() => first!.store!.clock.wallMs() > NOW, 100);
});

test("a jump of all clocks delays deletion", () => {
  const harness = withRecords(8);
  for (const machine of harness.cluster.machines) machine.jumpClock(WEEKS_MS);
  expectAllRecords(harness);
  expect(problemsOf(harness, 1)).toEqual(["clock_jumped"]);
});
