/** Snapshots of early releases hold partition epochs that are too low. These must not block ISR changes. */
import { expect, spyOn, test } from "bun:test";
import type { MetadataSource } from "../../../engine/cluster/quorum/metadata_source.ts";
import { QuorumObserver } from "../../../engine/cluster/quorum/quorum_observer.ts";
import { WholeHarness } from "../whole_harness.ts";
import type { WholeNode } from "../whole_node.ts";

/** These tests break on purpose the invariant that all controllers have the same image. */
const DIVERGED = { failed(): void {} };

function epochAt(node: WholeNode): number {
  return (node.store ?? node.quorum!).image.topic("t")!.partitions[0]!.partitionEpoch;
}

/** Leaves the node's directory with a snapshot in which the epoch of t-0 is too low by two. */
function corrupt(harness: WholeHarness, node: WholeNode, source: Pick<MetadataSource, "raiseEpochs">): void {
  const { caller, cluster, world } = harness;
  world.wait(caller.pause(500));
  source.raiseEpochs([{ topicId: cluster.image.topic("t")!.id, partitionIndex: 0, lag: -2 }]);
  restart(harness, node);
}

function restart({ world }: WholeHarness, node: WholeNode): void {
  world.wait(node.stop());
  world.wait(node.start());
}

/** A follower leaves the ISR, and only a request of the leader can bring it back. */
function expectIsrMoves(harness: WholeHarness, leader: WholeNode, follower: WholeNode): void {
  const stateOf = () => harness.cluster.image.topic("t")!.partitions[0]!;
  restart(harness, follower);
  harness.until(() => stateOf().isr.length === 2 && stateOf().leader === leader.id);
  harness.world.wait(harness.caller.pause(1_000));
  expect(epochAt(leader)).toBe(epochAt(harness.cluster.active!));
}

test.each([
  ["broker", "log"],
  ["broker", "snapshot"],
  ["voter", "log"],
])("a leader that is a %s heals its epoch from the controller's %s, for good", (kind, from) => {
  using started = spyOn(QuorumObserver.prototype, "start");
  const properties = from === "log" ? {} : { "metadata.log.max.record.bytes.between.snapshots": "1" };
  const harness = new WholeHarness({ ...DIVERGED, properties, isApart: kind === "broker" });
  const { cluster, world } = harness;
  const [leader, follower] = cluster.nodes.filter((node) => node !== cluster.active) as [WholeNode, WholeNode];
  harness.createTopic("t", [leader.id, follower.id]);
  expectIsrMoves(harness, leader, follower);
  world.wait(follower.stop());
  const observerOf = () =>
    (started.mock.contexts as QuorumObserver[]).find(({ image }) => image === leader.store!.image)!;
  corrupt(harness, leader, leader.quorum ?? observerOf());
  world.wait(follower.start());
  harness.until(() => cluster.image.topic("t")!.partitions[0]!.leader === leader.id);
  expect(epochAt(leader)).toBe(epochAt(cluster.active!) - 2);
  expectIsrMoves(harness, leader, follower);
  restart(harness, leader);
  world.wait(harness.caller.pause(500));
  expect(epochAt(leader)).toBe(epochAt(cluster.active!));
});

test("a controller whose epoch is too low agrees on a new one with everybody", () => {
  const harness = new WholeHarness({ ...DIVERGED, isApart: true });
  const { cluster, world } = harness;
  const [leader, follower] = cluster.nodes as [WholeNode, WholeNode];
  harness.createTopic("t", [leader.id, follower.id]);
  expectIsrMoves(harness, leader, follower);
  const first = cluster.active!;
  for (const node of cluster.controllers) if (node !== first) corrupt(harness, node, node.quorum!);
  world.wait(first.stop());
  harness.until(() => cluster.active !== undefined);
  expectIsrMoves(harness, leader, follower);
});
