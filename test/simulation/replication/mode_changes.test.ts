/** A follower keeps replicating on the connections that it has while it cannot open new ones. */
import { expect, test } from "bun:test";
import { watchProbes } from "../../../engine/core/base/probes.ts";
import { PATIENT, StreamHarness, watchFetchConnections } from "../stream_harness.ts";

const OUTAGE_MS = 600_000;
const HEAVY_BYTES = 400_000;

/** The followers' fetchers have had no partition for a long time. */
function streaming(properties: Record<string, string> = {}): StreamHarness {
  const harness = new StreamHarness({ ...PATIENT, ...properties });
  harness.createStreamed("t");
  harness.world.time.advance(20_000);
  return harness;
}

function expectAcks(harness: StreamHarness, send: (bytes: number) => Promise<number>, sizes: readonly number[]): void {
  for (const bytes of sizes) harness.world.wait(send(bytes), 2_000);
  for (const id of [2, 3]) expect(harness.logAt(id, "t").sizeBytes).toBe(harness.logAt(1, "t").sizeBytes);
}

test.each(["refuse", "dropSyns"] as const)("a partition becomes heavy, and light again (%s)", (fault) => {
  const harness = streaming();
  const send = harness.producer("t");
  expectAcks(harness, send, [10]);
  harness.world.network[fault]("n1", OUTAGE_MS);
  expectAcks(harness, send, [HEAVY_BYTES, 10, HEAVY_BYTES, 10]);
  harness.world.time.advance(20_000);
  expectAcks(harness, send, [10, 10]);
});

test("a partition leaves the heavy stream", () => {
  const harness = streaming();
  const send = harness.producer("t");
  expectAcks(harness, send, [HEAVY_BYTES, HEAVY_BYTES, HEAVY_BYTES, HEAVY_BYTES]);
  harness.world.network.refuse("n1", OUTAGE_MS);
  harness.world.time.advance(20_000);
  expectAcks(harness, send, [10, 10, 10]);
});

test("a fetch connection outlasts the leader's connections.max.idle.ms", () => {
  using connections = watchFetchConnections();
  streaming({ "connections.max.idle.ms": "8000" });
  expect(connections.clients.map(({ isLost }) => isLost)).toEqual([false, false]);
});

test.each([false, true])("a disk stalls for some seconds (the fetch connection is lost: %p)", (isLost) => {
  using connections = watchFetchConnections();
  const harness = streaming();
  const send = harness.producer("t");
  expectAcks(harness, send, [10]);
  harness.world.network.refuse("n1", OUTAGE_MS);
  if (isLost) connections.close();
  let left = 0;
  using _ = watchProbes((name) => void (name === "stalled partition leaves the stream" && left++));
  harness.node(2).stallDisk(3_000);
  harness.world.wait(send(10), 5_000);
  expectAcks(harness, send, [10, 10]);
  // A disk that has recovered is no reason to leave later.
  harness.world.network.refuse("n1", 0);
  harness.world.time.advance(5_000);
  expect(left).toBe(isLost ? 0 : 1);
});

test("a replica that has fallen behind catches up", () => {
  const harness = new StreamHarness({ "broker.session.timeout.ms": "60000" });
  harness.createStreamed("t");
  const send = harness.producer("t");
  expectAcks(harness, send, [10]);
  harness.world.network.refuse("n1", OUTAGE_MS);
  harness.node(3).stallDisk(8_000);
  for (let count = 0; count < 40; count++) harness.world.wait(send(50_000));
  expect(harness.partition("t").isr).toEqual([1, 2]);
  harness.untilIsr("t", [1, 2, 3], 10_000);
});

test("a fetch connection that went silent while it was unused is replaced", () => {
  using connections = watchFetchConnections();
  const harness = streaming();
  harness.world.network.holdConnections("n2", "n1", OUTAGE_MS);
  harness.until(() => connections.clients.length === 3 && connections.clients.some(({ isLost }) => isLost), 8_000);
});

test("a new epoch of the same leader keeps the connections", () => {
  const harness = streaming();
  const send = harness.producer("t");
  harness.world.network.refuse("n1", OUTAGE_MS);
  harness.world.wait(harness.cluster.controller.skipAhead());
  harness.until(() => harness.replicaAt(1).leaderEpoch > 0);
  expectAcks(harness, send, [10, 10]);
});
