/** A controller that comes back on an empty disk, at the worst moment: what docs/cluster.md says of it. */
import { expect, test } from "bun:test";
import { numberedId } from "../support/images.ts";
import { WholeHarness } from "./whole_harness.ts";

/** Enough for many elections. */
const LONG_MS = 20_000;

/** Two of three controllers have the topic "t": one of them is stopped, the other has a new disk. */
function afterLoss(hasChangeableVoters: boolean) {
  const harness = new WholeHarness({ brokers: 1, isApart: true, hasChangeableVoters });
  const { cluster } = harness;
  const keeper = cluster.active!;
  const [behind, emptied] = cluster.controllers.filter((node) => node !== keeper);
  behind!.kill();
  harness.createTopic("t", [1]);
  for (const node of [keeper, emptied!, ...cluster.nodes]) node.kill();
  emptied!.format(numberedId(800));
  void behind!.start();
  const allHaveIt = () => cluster.controllers.every(({ quorum }) => quorum?.image.topic("t") !== undefined);
  return { harness, keeper, behind: behind!, emptied: emptied!, allHaveIt };
}

test("a fixed voter elects one that lacks committed metadata", () => {
  const { behind, emptied, harness: { caller, cluster, world } } = afterLoss(false);
  void emptied.start();
  world.wait(caller.pause(LONG_MS));
  expect(cluster.active?.id).toBe(behind.id);
  expect(behind.quorum!.image.topic("t")).toBeUndefined();
});

test("started when all others have caught up, it loses nothing", () => {
  const { allHaveIt, behind, emptied, harness, keeper } = afterLoss(false);
  void keeper.start();
  harness.until(() => behind.quorum!.image.topic("t") !== undefined);
  void emptied.start();
  harness.until(allHaveIt);
});

test("where voters can change, a new directory has no vote: the cluster waits for who has it all", () => {
  const { allHaveIt, emptied, harness, keeper } = afterLoss(true);
  void emptied.start();
  harness.world.wait(harness.caller.pause(LONG_MS));
  expect(harness.cluster.active?.id).toBeUndefined();
  void keeper.start();
  harness.until(allHaveIt);
});
