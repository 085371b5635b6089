/** Sequences in which the other replicas must not take over one broker's mistake. */
import { expect } from "bun:test";
import { readSeen } from "../../support/clean_harness.ts";
import { ClusterHarness } from "../cluster_harness.ts";
import { removeOldestSegments } from "../file_damage.ts";

const VALUES = [..."abc"];

/** Broker 3 is stopped while `meanwhile` runs, and then leads. */
function leadAfterAbsence(configs: Record<string, string>, meanwhile: (harness: ClusterHarness) => void) {
  const often = { "log.initial.task.delay.ms": "100", "log.retention.check.interval.ms": "200" };
  const harness = new ClusterHarness(1, 3, { ...often, "log.cleaner.backoff.ms": "200" });
  harness.createTopic("t", [[1, 2, 3]], { "internal.segment.bytes": "100", ...configs });
  for (const value of VALUES) harness.produce("t", { key: Buffer.from(value), value: Buffer.from(value) });
  harness.world.wait(harness.node(3).stop());
  meanwhile(harness);
  harness.world.wait(harness.node(3).start());
  harness.elect("t", 3);
  harness.world.time.advance(2_000);
  return harness;
}

export const WRONG_PEER_SEQUENCES: Readonly<Record<string, () => void>> = {
  "short-replica": () => {
    const harness = leadAfterAbsence({}, (each) => removeOldestSegments(each.node(3).disk, "t-0", 1));
    expect(harness.valuesAt(1, "t")).toEqual(VALUES);
  },
  "own-clock": () => {
    const harness = leadAfterAbsence({}, (each) => each.node(3).jumpClock(21 * 86_400_000));
    expect(harness.valuesAt(1, "t")).toEqual(VALUES);
  },
  "missed-purge": () => {
    const configs = { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01", "delete.retention.ms": "1" };
    const harness = leadAfterAbsence(configs, (each) => {
      for (const key of "avwxyz") {
        each.produce("t", { key: Buffer.from(key), value: null });
        each.world.time.advance(500);
      }
    });
    const values = readSeen(harness.logAt(3, "t")).flatMap(({ value }) => value ?? []);
    expect(values).toEqual(VALUES.slice(1));
  },
};
