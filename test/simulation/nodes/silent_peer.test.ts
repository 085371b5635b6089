import { expect, spyOn, test } from "bun:test";
import { writeTxnMarkersRequest, writeTxnMarkersResponse } from "../../../engine/core/wire/api/27_write_txn_markers.ts";
import { SESSION_MS } from "../cluster.ts";
import { ClusterHarness } from "../cluster_harness.ts";

/** Longer than the heartbeat interval. */
const SOON_MS = 600;

test("nobody waits for the answer of a broker that was fenced for its silence", () => {
  const harness = new ClusterHarness(43, 2);
  const { store } = harness.node(1);
  const ask = () =>
    store!.peers!.call(2, { request: writeTxnMarkersRequest, response: writeTxnMarkersResponse }, { markers: [] });
  harness.world.wait(ask());
  for (const other of ["controller", harness.node(1).name]) harness.world.network.cut(harness.node(2).name, other);
  let reason = "";
  ask().catch(({ message }: Error) => (reason = message));
  harness.until(() => store!.image.brokers.get(2)!.fenced);
  harness.until(() => reason !== "", SOON_MS);
  expect(reason).toStartWith("broker 2 does not respond");
});

test("a silent broker is fenced when its session ends, and no later", () => {
  const harness = new ClusterHarness(45, 2, { "fast.failover.enable": "false" });
  const { cluster, world } = harness;
  using heartbeats = spyOn(cluster.controller, "heartbeat");
  harness.until(() => heartbeats.mock.calls.some(([{ brokerId }]) => brokerId === 2));
  const heardMs = world.time.nowMs;
  harness.node(2).kill();
  harness.until(() => cluster.image.brokers.get(2)!.fenced);
  expect(world.time.nowMs - heardMs).toBeWithin(SESSION_MS, SESSION_MS + 20);
});
