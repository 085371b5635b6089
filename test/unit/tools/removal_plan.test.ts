/** When nodes may be removed, and where their replicas go. */
import { expect, test } from "bun:test";
import { ZERO_UUID } from "../../../engine/core/base/uuid.ts";
import { checkVotes, planRemoval } from "../../../engine/tools/admin/cluster/removal_plan.ts";
import type { DescribedQuorum } from "../../../engine/cluster/client/described_quorum.ts";
import { directoryOf } from "../../support/clusters.ts";

/** Three voters, of which 1 leads and 3 is silent. */
function quorum(isFixed = false): DescribedQuorum {
  const voters = [1, 2, 3].map((id) => ({
    id,
    directoryId: isFixed ? ZERO_UUID : directoryOf(id),
    lastFetchTimestamp: id === 3 ? -1 : 1e9,
  }));
  return { leaderId: 1, voters } as DescribedQuorum;
}

test("the controllers that stay must be able to go on", () => {
  for (const ids of [[3], [2, 3], [4]]) checkVotes(quorum(), ids);
  expect(() => checkVotes(quorum(), [2])).toThrow("start 3 first");
  expect(() => checkVotes(quorum(), [1, 2, 3])).toThrow("no controller would be left");
  expect(() => checkVotes(quorum(true), [3])).toThrow("millrace quorum upgrade");
});

test("replicas go to another rack, and keep their number", () => {
  const brokers = ["a", "b", "a", "b"].map((rack, at) => ({ id: at + 1, rack }));
  const plan = (...all: number[][]) =>
    planRemoval(
      all.map((replicas, partition) => ({ topic: "t", partition, replicas, isr: replicas, leader: replicas[0]! })),
      brokers,
      { ids: [2], allowsFewer: false, allowsLoss: false },
    ).map(({ replicas }) => replicas);
  expect(plan([1, 2], [2], [1, 4])).toEqual([[1, 4], [3]]);
  expect(() => plan([2, 5])).toThrow("t-0 is on node 5, which is down");
});
