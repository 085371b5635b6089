/** A broker that has just lost its connection to a leader delays Metadata responses until it knows the new leader. */
import { expect, spyOn, test } from "bun:test";
import { HOLD_MS_MAX, LISTED_MS } from "../../../engine/cluster/replication/lost_leaders.ts";
import { metadataRequest, metadataResponse } from "../../../engine/core/wire/api/03_metadata.ts";
import { ClusterHarness } from "../cluster_harness.ts";

const METADATA = { request: metadataRequest, response: metadataResponse };

function withLostLeader(before: (harness: ClusterHarness) => void = () => {}) {
  const harness = new ClusterHarness(72, 3);
  harness.createTopic("t", [[1, 2, 3]]);
  harness.createTopic("healthy", [[2, 3]]);
  expect(harness.produce("t", "one").errorCode).toBe(0);
  before(harness);
  harness.node(1).kill();
  const { lostLeaders } = harness.node(3).store!.peers!;
  harness.until(() => !lostLeaders.isEmpty);
  const leaderOf = (name: string) =>
    harness.call(3, METADATA, { topics: [{ name }] }).topics[0]!.partitions[0]!.leaderId;
  return { harness, leaderOf, lostLeaders };
}

test("the response names the new leader", () => {
  const { harness, leaderOf } = withLostLeader();
  expect(harness.node(3).store!.image.topic("t")!.partitions[0]!.leader).toBe(1);
  expect(leaderOf("t")).toBe(2);
});

test("a topic that others lead does not wait", () => {
  const { leaderOf, lostLeaders } = withLostLeader();
  expect([leaderOf("healthy"), lostLeaders.isEmpty]).toEqual([2, false]);
});

test("without news from the controller the wait is bounded, and happens once", () => {
  const { harness, leaderOf } = withLostLeader(({ world }) => world.network.cut("controller", "n3"));
  const msOf = () => {
    const begunMs = harness.world.time.nowMs;
    expect(leaderOf("t")).toBe(1);
    return harness.world.time.nowMs - begunMs;
  };
  expect(msOf()).toBeWithin(HOLD_MS_MAX / 2, HOLD_MS_MAX + 50);
  expect(msOf()).toBeLessThan(50);
});

test("a request that comes just before the broker notices the death waits, too", () => {
  const harness = new ClusterHarness(72, 3);
  harness.createTopic("t", [[1, 2, 3]]);
  expect(harness.produce("t", "one").errorCode).toBe(0);
  const { lostLeaders } = harness.node(3).store!.peers!;
  const outcomeOf = lostLeaders.outcomeOf.bind(lostLeaders);
  using asked = spyOn(lostLeaders, "outcomeOf").mockImplementationOnce((...given) => {
    harness.node(1).kill();
    return outcomeOf(...given);
  });
  expect(harness.call(3, METADATA, { topics: [{ name: "t" }] }).topics[0]!.partitions[0]!.leaderId).toBe(2);
  expect(asked).toHaveBeenCalledTimes(2);
});

test("the dead leader stays among the brokers for a moment, for clients that ask for topics", () => {
  const { harness } = withLostLeader();
  const brokersFor = (topics: { name: string }[]) =>
    harness.call(3, METADATA, { topics }).brokers.map(({ nodeId }) => nodeId);
  const lostMs = harness.world.time.nowMs;
  expect([brokersFor([{ name: "t" }]), brokersFor([])]).toEqual([
    [1, 2, 3],
    [2, 3],
  ]);
  harness.until(() => harness.world.time.nowMs > lostMs + LISTED_MS);
  expect(brokersFor([{ name: "t" }])).toEqual([2, 3]);
});
