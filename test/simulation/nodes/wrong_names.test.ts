/** A node's name leads to another node for a while, as after pods have traded addresses. */
import { expect, test } from "bun:test";
import { Client } from "../../../engine/cluster/client/client.ts";
import { writeTxnMarkersRequest, writeTxnMarkersResponse } from "../../../engine/core/wire/api/27_write_txn_markers.ts";
import type { NodeIdentity } from "../../../engine/core/wire/expected_node.ts";
import { ENSEMBLE_ID } from "../../../engine/zookeeper/stored_znodes.ts";
import { CLUSTER_ID } from "../cluster.ts";
import { ClusterHarness } from "../cluster_harness.ts";
import { WholeHarness } from "../whole_harness.ts";
import { World } from "../world.ts";
import { SERVERS } from "../zookeeper/zoo_actor.ts";
import { ZooMachine } from "../zookeeper/zoo_scenario.ts";

const MARKERS = { request: writeTxnMarkersRequest, response: writeTxnMarkersResponse };
const WRONG_MS = 3_000;
const SOON_MS = 3_000;

function connect(world: World, host: string, port: number, expected: NodeIdentity): void {
  world.wait(Client.connect({ host, port, expected, clientId: "peer", dialer: world.network.host("peer") })).close();
}

test("followers that reached another broker under their leader's name replicate once the name is right", () => {
  const harness = new ClusterHarness(1, 3);
  const { network, time } = harness.world;
  network.misdirect("n1", "n2");
  harness.createTopic("t", [[1, 2, 3]]);
  time.advance(WRONG_MS);
  network.correctName("n1");
  expect(harness.produce("t", "a").errorCode).toBe(0);
  harness.until(() => [2, 3].every((id) => harness.valuesAt(id, "t")?.length === 1), SOON_MS);
});

test("a request for one broker is not sent to another", () => {
  const harness = new ClusterHarness(1, 3);
  const { world } = harness;
  const ask = () => world.wait(harness.node(3).store!.peers!.call(1, MARKERS, { markers: [] }));
  world.network.misdirect("n1", "n2");
  expect(ask).toThrow("n1:9092 is not node 1, but another node of this cluster: check where n1 leads");
  world.network.correctName("n1");
  expect(ask().markers).toEqual([]);
});

test.each([
  ["voter", { brokers: 1, controllers: 3, isApart: true }],
  ["broker", { brokers: 1, controllers: 3, isApart: true }],
  ["combined node", { brokers: 3, controllers: 3 }],
])("a %s that reached another controller under the leader's name follows once the name is right", (kind, shape) => {
  const harness = new WholeHarness(shape);
  const { cluster, world } = harness;
  harness.until(() => cluster.whatIsMissing() === "");
  const leader = cluster.active!;
  const [other, voter] = cluster.controllers.filter((node) => node !== leader);
  const node = kind === "broker" ? cluster.nodes[0]! : voter!;
  const name = leader.identity.controllerHost!;
  world.network.misdirect(name, other!.identity.controllerHost!, node.hosts);
  for (const host of node.hosts) world.network.resetConnections(host, name);
  world.time.advance(WRONG_MS);
  world.network.correctName(name);
  harness.until(() => (node.quorum?.hasLiveLeader ?? true) && cluster.image.brokers.get(node.id)?.fenced !== true);
  harness.createTopic("t", [1]);
  harness.until(() => cluster.whatIsMissing() === "", SOON_MS);
  world.time.advance(SOON_MS);
  expect([...cluster.image.brokers.values()].filter(({ fenced }) => fenced)).toEqual([]);
  expect(cluster.active).toBe(leader);
});

test("the active controller's own broker does not stay with another controller", () => {
  const harness = new WholeHarness();
  const { cluster, world } = harness;
  const leader = cluster.active!;
  const name = leader.identity.controllerHost!;
  const other = cluster.controllers.find((node) => node !== leader)!;
  world.network.misdirect(name, other.identity.controllerHost!, leader.hosts);
  expect(() => world.wait(leader.controller!.connectLeader())).toThrow(`is not node ${leader.id}`);
});

test.each([
  ["broker", "n1", 9092],
  ["controller", "c1", 9093],
])("a %s tells no more than whether it is the expected node", (_, host, port) => {
  const { world } = new WholeHarness();
  connect(world, host, port, { clusterId: CLUSTER_ID, nodeId: 1 });
  expect(() => connect(world, host, port, { clusterId: CLUSTER_ID, nodeId: 2 })).toThrow("another node of this");
  for (const nodeId of [1, 2]) {
    expect(() => connect(world, host, port, { clusterId: "other", nodeId })).toThrow("a node of another cluster");
  }
});

test("a ZooKeeper server refuses a connection that is meant for another", () => {
  const world = new World(1);
  for (const [at, name] of SERVERS.entries()) world.wait(new ZooMachine(world, at + 1, [name], {}).start());
  connect(world, SERVERS[0]!, 2888, { clusterId: ENSEMBLE_ID, nodeId: 1 });
  expect(() => connect(world, SERVERS[0]!, 2888, { clusterId: ENSEMBLE_ID, nodeId: 2 })).toThrow("is not node 2");
});
