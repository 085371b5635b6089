/** The risks that `millrace cluster` reports, and the placement of additional replicas. */
import { describe, expect, test } from "bun:test";
import { Symptom } from "../../../engine/core/model/sickness.ts";
import { lossText } from "../../../engine/tools/admin/cluster/cluster.ts";
import { risksOf } from "../../../engine/tools/client/cluster_risks.ts";
import type { ClusterState, PartitionState } from "../../../engine/tools/client/cluster_risks.ts";
import { planFactor } from "../../../engine/cluster/metadata/plans/replication_factor.ts";

const BROKERS = [1, 2, 3].map((id) => ({ id, isInService: true }));
const VOTERS = [1, 2, 3].map((id) => ({ id, isFollowing: true }));
const without = (id: number) => BROKERS.map((broker) => ({ ...broker, isInService: broker.id !== id }));

function partition(more: Partial<PartitionState> = {}): PartitionState {
  return { topic: "t", partition: 0, leader: 1, replicas: [1, 2, 3], isr: [1, 2, 3], minInSync: 2, ...more };
}

function risks(more: Partial<ClusterState>): string[] {
  const state = { brokers: BROKERS, partitions: [partition()], quorum: { leaderId: 1, voters: VOTERS }, ...more };
  return risksOf(state).map(({ advice, kind, what }) => `${kind}: ${what} -> ${advice}`);
}

describe("a cluster", () => {
  test.each<[string, Partial<ClusterState>, string[]]>([
    ["that is well", {}, []],
    [
      "of one node",
      {
        brokers: [BROKERS[0]!],
        quorum: { leaderId: 1, voters: [VOTERS[0]!] },
        partitions: [partition({ replicas: [1], isr: [1], minInSync: 1 })],
      },
      [],
    ],
    [
      "with one controller",
      { quorum: { leaderId: 1, voters: [VOTERS[0]!] } },
      [
        "at risk: node 1 is the only controller: when it stops, metadata cannot change, and there is no failover -> let nodes join until three are controllers: `millrace serve --join HOST:PORT`",
      ],
    ],
    [
      "whose controllers are gone",
      { quorum: null },
      [
        "down: there is no active controller: metadata cannot change, and there is no failover -> " +
          "start a majority of the controllers",
      ],
    ],
    [
      "with a dead node",
      {
        brokers: without(3),
        partitions: [partition({ isr: [1, 2] })],
        quorum: { leaderId: 1, voters: [VOTERS[0]!, VOTERS[1]!, { id: 3, isFollowing: false }] },
      },
      [
        "at risk: controller 3 is not there, and the cluster cannot be changed when another one stops -> start node 3",
        "at risk: partition t-0 has replicas that are not in sync -> start node 3",
      ],
    ],
    [
      "with a node that runs, but is fenced and lags as a controller",
      {
        brokers: [...BROKERS.slice(0, 2), { id: 3, isInService: false, isRunning: true }],
        partitions: [partition({ isr: [1, 2] })],
        quorum: { leaderId: 1, voters: [VOTERS[0]!, VOTERS[1]!, { id: 3, isFollowing: false }] },
      },
      [
        "at risk: controller 3 is not there, and the cluster cannot be changed when another one stops -> " +
          "node 3 runs: see its log or /health for a disk that is full, stalled or failed, or a lost controller",
        "at risk: partition t-0 has replicas that are not in sync -> " +
          "node 3 runs: see its log or /health for a disk that is full, stalled or failed, or a lost controller",
      ],
    ],
    [
      "with partitions that are down",
      {
        brokers: without(2),
        partitions: [
          partition({ leader: -1, replicas: [2], isr: [] }),
          partition({ partition: 1, isr: [1] }),
          partition({ partition: 2, isr: [1, 3] }),
        ],
      },
      [
        "down: partition t-0 has no leader: reads and writes fail -> start node 2",
        "down: partition t-1 has fewer replicas in sync than min.insync.replicas: acks=all fails -> start node 2",
        "at risk: partition t-2 has replicas that are not in sync -> start node 2",
      ],
    ],
    [
      "with few replicas",
      {
        partitions: [
          partition({ replicas: [1], isr: [1] }),
          partition({ partition: 1, replicas: [1, 2], isr: [1, 2] }),
        ],
      },
      [
        "at risk: partition t-0 has one replica: when its broker stops, reads and writes fail -> " +
          "for each topic `millrace topics --alter --topic t --replication-factor 3`",
        "at risk: partition t-1 has no more replicas than min.insync.replicas: all must run for acks=all -> " +
          "give them more replicas, or lower min.insync.replicas",
      ],
    ],
  ])("%s", (_, state, expected) => {
    expect(risks(state)).toEqual(expected);
  });
});

describe("another number of replicas", () => {
  const placed = (partition: number, replicas: number[], isr = replicas) => ({ topic: "t", partition, replicas, isr });
  const brokers = [
    { id: 1, rack: "a" },
    { id: 2, rack: "a" },
    { id: 3, rack: "b" },
    { id: 4, rack: "b" },
  ];
  const plan = (partitions: ReturnType<typeof placed>[], factor: number) =>
    planFactor(partitions, () => true, brokers, factor).map(({ replicas }) => replicas.join());

  test("goes to other racks first, and there to whom has least", () => {
    expect(plan([placed(0, [1]), placed(1, [1]), placed(2, [1])], 2)).toEqual(["1,3", "1,4", "1,3"]);
    expect(plan([placed(0, [1, 3])], 3)).toEqual(["1,3,2"]);
  });

  test("gives up those out of sync first, and never the preferred leader", () => {
    expect(plan([placed(0, [2, 1, 3], [3])], 2)).toEqual(["2,3"]);
    expect(plan([placed(0, [2, 1])], 2)).toEqual([]);
  });
});

test("a broker that is in service at an address where nothing answers is a risk", () => {
  expect(risks({ brokers: [BROKERS[0]!, { id: 2, isInService: true, unreachableAt: "old:9092" }] })).toEqual([
    "at risk: node 2 is in service, but cannot be reached from here at old:9092 -> start it if it has stopped; else check its --host or advertised.listeners, its TLS certificate, and the network",
  ]);
});

describe("the advice", () => {
  const lagging = [partition({ isr: [1, 2] })];
  const dead = [...BROKERS.slice(0, 2), { id: 3, isInService: true, unreachableAt: "c:9092" }];

  test("for a lost disk is to join a node that answers", async () => {
    const brokers = [
      { id: 1, isInService: true, address: "a:9092", unreachableAt: "a:9092" },
      { id: 2, isInService: true, address: "b:9092", isRunning: true },
    ];
    const quorum = { leaderId: 2, voters: [{ id: 1, isFollowing: false }, ...VOTERS.slice(1)] };
    const text = await lossText({ clusterId: "c", brokers, partitions: [], quorum }, async () => null);
    expect(text).toContain("--join b:9092 --replace 1");
  });

  const two = { leaderId: 1, voters: VOTERS.slice(0, 2) };

  test.each<[string, Partial<ClusterState>, string | RegExp]>([
    [
      "a replica on a dead node that is not fenced yet",
      { brokers: dead, partitions: lagging },
      /-> start node 3 if it has stopped$/,
    ],
    [
      "a replica out of sync while no controller leads",
      { quorum: null, partitions: lagging },
      "-> bring back the controllers first",
    ],
    ["a replica out of sync on a node that runs", { partitions: lagging }, "-> node 3 is in service, but behind"],
    [
      "no leader although all nodes run",
      { partitions: [partition({ leader: -1, isr: [] })] },
      "--election-type unclean",
    ],
    [
      "no leader for a single replica",
      { partitions: [partition({ leader: -1, replicas: [1], isr: [1] })] },
      /failed disk$/,
    ],
    ["two fixed controllers", { quorum: { ...two, isFixed: true } }, "`millrace quorum upgrade`"],
    [
      "a controller that is no broker",
      { quorum: { leaderId: 9, voters: [{ id: 9, isFollowing: true }] } },
      "add-controller",
    ],
  ])("for %s", (_, state, advice) => {
    expect(risks(state).at(-1)).toMatch(advice);
    expect(risks(state).join()).not.toContain("are catching up");
  });
});

describe("the advice for replicas of a sick node", () => {
  const quorum = { leaderId: 1, voters: VOTERS, sickBrokers: [{ brokerId: 3, symptom: Symptom.SILENT }] };
  const partitions = [partition({ isr: [1, 2] })];

  test("is to wait while it is in service", () => {
    expect(risks({ quorum, partitions }).at(-1)).toEndWith("-> that ends with the sickness of node 3");
  });

  test("allows that a fenced one may still run", () => {
    const advice = "-> start node 3, unless it runs and is only too sick to respond";
    expect(risks({ quorum, partitions, brokers: without(3) }).at(-1)).toEndWith(advice);
  });
});
