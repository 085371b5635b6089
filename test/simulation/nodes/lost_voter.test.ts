/** A controller that returns with an empty disk at the worst moment behaves as the manual describes. */
import { expect, test } from "bun:test";
import { numberedId } from "../../support/images.ts";
import { WholeHarness } from "../whole_harness.ts";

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

test("started when all others have caught up, it loses nothing", () => {
  const { allHaveIt, behind, emptied, harness, keeper } = afterLoss(false);
  void keeper.start();
  harness.until(() => behind.quorum!.image.topic("t") !== undefined);
  void emptied.start();
  harness.until(allHaveIt);
});

test.each([true, false])(
  "a new directory has no vote: the cluster waits for who has it all (dynamic: %p)",
  (isDynamic) => {
    const { allHaveIt, emptied, harness, keeper } = afterLoss(isDynamic);
    void emptied.start();
    harness.world.wait(harness.caller.pause(LONG_MS));
    expect(harness.cluster.active?.id).toBeUndefined();
    void keeper.start();
    harness.until(allHaveIt);
  },
);
