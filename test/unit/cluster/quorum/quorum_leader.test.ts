import { expect, test } from "bun:test";
import { QuorumLeader } from "../../../../engine/cluster/quorum/quorum_leader.ts";

const ADDRESS = { host: "b", port: 1 };

test("only a later epoch, or the first leader of the current one, is news", () => {
  const leader = new QuorumLeader();
  const told = [
    [3, -1],
    [3, -1],
    [3, 2],
    [3, 2],
    [3, -1],
    [2, 1],
    [4, 1],
  ] as const;
  expect(told.map(([epoch, id]) => leader.heard(epoch, id))).toEqual([true, false, true, false, false, false, true]);
  expect([leader.epoch, leader.address]).toEqual([4, null]);
});

test("the leader is known from its first response until it fails", async () => {
  const leader = new QuorumLeader();
  const found = leader.found();
  leader.confirm(ADDRESS);
  expect(await found).toBe(ADDRESS);
  leader.lose("gone");
  expect([leader.address, leader.whyUnknown]).toEqual([null, "gone"]);
});
