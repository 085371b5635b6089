import { expect, test } from "bun:test";
import { RECEIVE_GRACE_MS, SWEEP_MS } from "../../../engine/server/net/broker_limits.ts";
import { CONTROLLER } from "../cluster.ts";
import { ClusterHarness } from "../cluster_harness.ts";

test("a controller closes a connection whose request never arrives whole", () => {
  const { world } = new ClusterHarness(1, 1);
  let isClosed = false;
  const events = { onData() {}, onEnd: () => void (isClosed = true) };
  world.wait(world.network.host("client").connect(CONTROLLER, 9093, events)).write(Uint8Array.of(0, 1, 0, 0, 0));
  world.time.advance(RECEIVE_GRACE_MS - SWEEP_MS);
  expect(isClosed).toBe(false);
  world.time.advance(4 * SWEEP_MS);
  expect(isClosed).toBe(true);
});
