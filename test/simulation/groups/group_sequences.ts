/** Reproduces the known group bugs step by step. Each violates an invariant that simulation runs also check. */
import { Chance } from "../../support/chance.ts";
import { GroupHarness } from "./group_harness.ts";
import type { GroupProtocol } from "./scenario_group.ts";

/** The first member stalls until a second one has its partition, and then commits it. */
function commitAfterStall(protocol: GroupProtocol): void {
  const harness = new GroupHarness(protocol, "plain");
  const assignment = harness.world.wait(harness.join(0));
  const { partitions } = harness.world.wait(harness.join(1));
  harness.world.wait(harness.process(0, { assignment, partition: partitions[0]! }));
}

export const GROUP_SEQUENCES: Readonly<Record<string, () => void>> = {
  "zombie-commit": () => commitAfterStall("classic"),
  "unrevoked-partition": () => commitAfterStall("consumer"),
  "stale-assignment": () => {
    const harness = new GroupHarness("classic", "plain");
    harness.world.wait(harness.join(0));
    harness.world.wait(harness.group.run(new Chance(1)));
  },
  "aborted-offsets": () => {
    const harness = new GroupHarness("classic", "transactional");
    const assignment = harness.world.wait(harness.join(0));
    harness.world.wait(harness.process(0, { assignment, partition: 0, aborts: true }));
    harness.checkOutput();
  },
  "unstable-offsets": () => {
    const harness = new GroupHarness("consumer", "transactional");
    const assignment = harness.world.wait(harness.join(0));
    const takeOver = async (): Promise<void> => harness.process(1, { assignment: await harness.join(1), partition: 0 });
    harness.world.wait(harness.process(0, { assignment, partition: 0, beforeEnd: takeOver }));
    harness.checkOutput();
  },
};
