/** Brokers that share a machine fail together, so the planners and the cluster report keep them apart. */
import { expect, test } from "bun:test";
import { planVotes } from "../../../../engine/cluster/member/vote_plan.ts";
import { failureDomainsOf } from "../../../../engine/cluster/metadata/plans/failure_domains.ts";
import { machineOf } from "../../../../engine/cluster/metadata/plans/machines.ts";
import { ReplicaPlacer } from "../../../../engine/cluster/metadata/plans/replica_placer.ts";
import { planFactor } from "../../../../engine/cluster/metadata/plans/replication_factor.ts";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import { risksOf } from "../../../../engine/tools/client/cluster_risks.ts";
import { Chance } from "../../../support/chance.ts";

/** IDs count from 1. */
const brokersOn = (hosts: string, rack: string | null = null) =>
  hosts.split(" ").map((machine, index) => ({ id: index + 1, machine, rack, isFenced: false, isInService: true }));

test.each([
  ["a a b", null, ["a", "a", "b"]],
  ["a b c", null, [null, null, null]],
  ["a a a", null, [null, null, null]],
  ["a a b", "east", ["east", "east", "east"]],
])("brokers on %s with rack %p have the domains %p", (hosts, rack, domains) => {
  expect([...failureDomainsOf(brokersOn(hosts, rack)).values()]).toEqual(domains);
});

test("while racks are being set, a machine's brokers stay in one domain", () => {
  const brokers = brokersOn("a b c a b c").map((each) => ({ ...each, rack: each.id === 6 ? "third" : null }));
  expect([...failureDomainsOf(brokers).values()]).toEqual(["a", "b", "third", "a", "b", "third"]);
});

test("a host whose only broker is drained has no room, and the report says what the loss of a host would do", () => {
  const brokers = brokersOn("a a b c").map((each) => ({ ...each, isDrained: each.id === 4 }));
  const partitions = [{ topic: "t", partition: 0, leader: 1, replicas: [1, 2, 3], isr: [1, 2, 3], minInSync: 2 }];
  const quorum = { leaderId: 1, voters: [1, 3, 4].map((id) => ({ id, isFollowing: true })) };
  expect(risksOf({ brokers, partitions, quorum }).map(({ advice }) => advice)).toEqual([
    "add or undrain a broker on another machine, and rebalance",
  ]);
});

test("the spellings of a host are one machine", () => {
  const on = (host: string) => machineOf({ endpoints: [{ name: "A", host, port: 9092, securityProtocol: 0 }] });
  expect(["A", "a", "localhost", "127.0.0.1"].map(on)).toEqual(["a", "a", "127.0.0.1", "127.0.0.1"]);
});

test("brokers that share only a load balancer are on different machines", () => {
  const behind = (own: string) => ({
    endpoints: ["balancer", own].map((host) => ({ name: host, host, port: 9092, securityProtocol: 0 })),
  });
  expect(machineOf(behind("a"))).not.toBe(machineOf(behind("b")));
});

test("new partitions get one replica on each machine, and every broker leads as many", () => {
  const brokers = brokersOn("a a b b c c");
  const placer = new ReplicaPlacer(brokers, new Chance(1).below);
  const placed = Array.from({ length: 60 }, () => placer.place(3));
  for (const replicas of placed) expect(replicas.map((id) => brokers[id - 1]!.machine).sort()).toEqual(["a", "b", "c"]);
  for (const { id } of brokers) expect(placed.filter(([leader]) => leader === id).length).toBe(10);
});

test("a higher replication factor uses the other machines first", () => {
  const partition = { topic: "t", partition: 0, replicas: [1], isr: [1] };
  expect(planFactor([partition], () => true, brokersOn("a a a b c"), 3)[0]!.replicas).toEqual([1, 4, 5]);
});

test.each([
  ["a a b b c", [3, 5]],
  ["a a a b", [4, 2]],
  ["a a a", [2, 3]],
])("with nodes on %s, the first voter adds %p", (hosts, added) => {
  const brokers = brokersOn(hosts);
  const [first, ...ready] = brokers.map(({ id }) => ({ id, directoryId: ZERO_UUID }));
  expect(planVotes([first!], ready, (id) => brokers[id - 1]!.machine).map(({ key }) => key.id)).toEqual(added);
});

test.each<[string, number[], number[], string | null, string[]]>([
  ["a a b c", [1, 3, 4], [2, 3, 4], null, []],
  ["a a a", [1, 2, 3], [1, 2, 3], null, []],
  [
    "a a b",
    [1, 2, 3],
    [1, 2, 3],
    null,
    ["fewer than min.insync.replicas -> add or undrain", "^controllers 1, 2 share"],
  ],
  ["a a b b", [1, 2, 3, 4], [1, 3, 4], null, ["^controllers 3, 4 share a host"]],
  ["a a b b c", [1, 3, 5], [1, 2, 3, 4, 5], null, []],
  ["a a b c", [1, 2, 3], [1, 3, 4], null, ["t-0 has replicas that share a host.*-> run `millrace rebalance`"]],
  ["a a b c", [1, 2, 3], [1, 3, 4], "east", ["share a host.*-> give each host one broker.rack"]],
  ["a a b c", [1, 3, 4], [1, 2, 3], null, ["^controllers 1, 2 share a host"]],
])("brokers on %s, replicas %p, voters %p, rack %p: %p", (hosts, replicas, voterIds, rack, expected) => {
  const risks = risksOf({
    brokers: brokersOn(hosts, rack),
    partitions: [{ topic: "t", partition: 0, leader: 1, replicas, isr: replicas, minInSync: 2 }],
    quorum: { leaderId: voterIds[0]!, voters: voterIds.map((id) => ({ id, isFollowing: true })) },
  });
  const lines = risks.map(({ advice, what }) => `${what} -> ${advice}`);
  expect(lines).toEqual(expected.map((pattern) => expect.stringMatching(new RegExp(pattern))));
});
