import { expect, test } from "bun:test";
import { QuorumLeader } from "../../../../engine/cluster/quorum/quorum_leader.ts";

const [A, B, C] = ["a", "b", "c"].map((host) => ({ host, port: 1 })) as [{ host: string; port: number }, { host: string; port: number }, { host: string; port: number }];

test("the leader is found by asking one after the other, or by name", async () => {
  const leader = new QuorumLeader([A, B], new Map([[1, A], [2, B]]));
  expect([leader.next(), leader.next(), leader.next()]).toEqual([A, B, A]);
  leader.heard({ leaderId: 2, leaderEpoch: 3, endpoints: [] });
  expect([leader.next(), leader.address, leader.epoch]).toEqual([B, null, 3]);
  const found = leader.found();
  leader.confirm(B);
  expect(await found).toBe(B);
  expect(leader.next()).toBe(B);

  leader.heard({ leaderId: 1, leaderEpoch: 2, endpoints: [] }); // old news
  leader.deny();
  expect(leader.next()).toEqual(B);
  leader.heard({ leaderId: 3, leaderEpoch: 4, endpoints: [{ nodeId: 3, ...C }] });
  expect(leader.next()).toEqual(C);
  leader.lose("gone");
  expect(leader.whyUnknown).toBe("gone");
  expect([A, B]).toContain(leader.next());
});
