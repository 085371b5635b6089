/** A voter or an observer whose copy of the metadata log does not advance reports that, with the cause. */
import { expect, test } from "bun:test";
import { WholeHarness } from "../whole_harness.ts";
import type { WholeNode } from "../whole_node.ts";

const REPORTED_MS = 12_000;
const SOON_MS = 5_000;

function reasonsOf({ controller, store }: WholeNode): string[] {
  const problems = store?.problems.list(100).problems ?? [...controller!.problems()];
  return problems.filter(({ kind }) => kind === "metadata_stalled").map(({ reason }) => reason);
}

function started(isApart: boolean, properties = {}): WholeHarness {
  const harness = new WholeHarness({ brokers: isApart ? 1 : 3, isApart, properties });
  harness.until(() => harness.cluster.whatIsMissing() === "");
  return harness;
}

function followersOf({ cluster }: WholeHarness): WholeNode[] {
  return cluster.controllers.filter((node) => node !== cluster.active);
}

test.each(["controller", "broker", "combined node"])("a %s that reaches the wrong node", (kind) => {
  const harness = started(kind !== "combined node");
  const { cluster, world } = harness;
  const [other, voter] = followersOf(harness);
  const node = kind === "broker" ? cluster.nodes[0]! : voter!;
  const leader = cluster.active!;
  const name = leader.identity.controllerHost!;
  const host = node.hosts.at(-1)!;
  world.network.misdirect(name, other!.identity.controllerHost!, [host]);
  world.network.resetConnections(host, name);
  world.time.advance(SOON_MS);
  expect(reasonsOf(node)).toEqual([]);
  world.time.advance(REPORTED_MS - SOON_MS);
  expect(reasonsOf(node)).toEqual([expect.stringContaining(`${name}:9093 is not node ${leader.id}`)]);
  expect([leader, other!].flatMap(reasonsOf)).toEqual([]);
  world.network.correctName(name);
  harness.until(() => reasonsOf(node).length === 0, SOON_MS);
});

test("a voter whose disk is stalled", () => {
  const harness = started(true);
  const [voter] = followersOf(harness);
  voter!.stallDisk(120_000);
  harness.until(() => reasonsOf(voter!).length > 0, 90_000);
  harness.until(() => reasonsOf(voter!).join().includes("an fsync in /data has not returned"));
  harness.until(() => reasonsOf(voter!).length === 0, 120_000);
});

test("an idle cluster and a failover are no problem", () => {
  const harness = started(true, { "metadata.max.idle.interval.ms": "0" });
  const { cluster, world } = harness;
  const isClean = (): boolean => cluster.machines.flatMap(reasonsOf).length === 0;
  world.time.advance(3 * REPORTED_MS);
  expect(isClean()).toBe(true);
  const leader = cluster.active!;
  world.network.powerOff(leader.name);
  harness.until(() => !isClean() || leader.quorum!.leaderId !== leader.id);
  world.network.powerOn(leader.name);
  harness.until(() => !isClean() || (cluster.whatIsMissing() === "" && cluster.active !== leader));
  expect(isClean()).toBe(true);
});
