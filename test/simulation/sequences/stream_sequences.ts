/** Reproductions of bugs that a replication stream could have. */
import { expect } from "bun:test";
import { CONTROLLER } from "../cluster.ts";
import { PATIENT, StreamHarness, watchFetchConnections } from "../stream_harness.ts";

function started(): StreamHarness {
  const harness = new StreamHarness(PATIENT);
  harness.createStreamed("t");
  harness.createStreamed("keeps-the-streams-open");
  return harness;
}

function moveLeader(harness: StreamHarness, replicas: readonly number[]): void {
  harness.reassign("t", replicas);
  harness.until(() => harness.partition("t").leader === replicas[0] && harness.isLed("t"));
}

export const STREAM_SEQUENCES: Readonly<Record<string, () => void>> = {
  "stream-early-ack": () => {
    const harness = started();
    harness.node(3).stallDisk(300);
    harness.world.wait(harness.producer("t")(10));
    expect<number>(harness.replicaAt(3).log.syncedOffset).toBe(4);
  },
  "stream-left-early": () => {
    using connections = watchFetchConnections();
    const harness = started();
    const send = harness.producer("t");
    harness.world.wait(send(10));
    harness.world.network.refuse("n1", 600_000);
    connections.close();
    harness.world.time.advance(100);
    for (const bytes of [400_000, 10]) send(bytes).catch(() => {});
    harness.until(() => harness.replicaAt(1).highWatermark === 6, 2_000);
  },
  "stream-old-epoch": () => {
    const harness = started();
    const { network, time } = harness.world;
    for (const follower of ["n2", "n3"]) network.cut("n1", follower);
    harness.store("t", "of the old epoch");
    moveLeader(harness, [2, 1, 3]);
    harness.until(() => harness.replicaAt(3).leaderEpoch === harness.partition("t").leaderEpoch);
    network.mendAll();
    for (const endMs = time.nowMs + 1_000; time.step(endMs);) {
      expect<number>(harness.replicaAt(3).log.logEndOffset).toBe(3);
    }
  },
  "stream-truncation": () => {
    const harness = started();
    const { network, time } = harness.world;
    // The third broker hears of no election, and its frame stays in flight.
    network.cut(CONTROLLER, "n3");
    for (const follower of ["n2", "n3"]) network.cut("n1", follower);
    harness.store("t", "truncated");
    moveLeader(harness, [2, 1, 3]);
    network.mend("n1", "n2");
    harness.until(() => harness.replicaAt(1).log.logEndOffset === 3);
    moveLeader(harness, [1, 2, 3]);
    harness.store("t", "in its place");
    network.mend("n1", "n3");
    time.advance(1_000);
    expect(harness.valuesAt(3, "t")!.at(-1)).toBe("truncated");
    expect<number>(harness.replicaAt(1).highWatermark).toBe(3);
    network.mendAll();
    harness.until(() => harness.replicaAt(3).highWatermark === 4);
    expect(harness.valuesAt(3, "t")!.at(-1)).toBe("in its place");
  },
};
