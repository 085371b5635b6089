/** Each replica runs its own retention and compaction, and never beyond the high watermark. */
import { expect, test } from "bun:test";
import { ClusterHarness } from "../cluster_harness.ts";

const OFTEN = {
  "log.retention.check.interval.ms": "500",
  "log.cleaner.backoff.ms": "500",
  "log.segment.delete.delay.ms": "500",
};
const IDS = [1, 2, 3];
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

function startAt(harness: ClusterHarness, id: number): number {
  return harness.node(id).store!.partitions.openedAt("t", 0)!.log.logStartOffset;
}

test("old segments go from followers, too, and a new leader goes on from there", () => {
  const harness = new ClusterHarness(51, 3, OFTEN);
  harness.createTopic("t", [IDS], { "retention.bytes": "1000000", "segment.bytes": "1048576" });
  const large = "x".repeat(600_000);
  for (let at = 0; at < 6; at++) expect(harness.produce("t", large)).toMatchObject({ errorCode: 0, baseOffset: at });
  harness.until(() => IDS.every((id) => startAt(harness, id) > 0));
  harness.until(() => new Set(IDS.map((id) => startAt(harness, id))).size === 1);
  const start = startAt(harness, 1);
  harness.node(1).kill();
  harness.until(() => harness.partition("t").leader !== 1);
  expect(harness.produce("t", "last")).toMatchObject({ errorCode: 0, baseOffset: 6 });
  expect([2, 3].map((id) => startAt(harness, id))).toEqual([start, start]);
});

test("followers compact what is committed, and end with what the leader has", () => {
  const harness = new ClusterHarness(52, 3, OFTEN);
  const configs = { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "segment.bytes": "1048576" };
  harness.createTopic("t", [IDS], configs);
  const put = (key: string, value: string) =>
    expect(harness.produce("t", { key: bytes(key), value: bytes(value) }).errorCode).toBe(0);
  for (let round = 0; round < 4; round++) for (const key of ["a", "b"]) put(key, `${key}${round}`);
  for (const key of ["c", "d"]) put(key, key.repeat(600_000)); // the second one has a segment of its own
  const keptAt = (id: number) =>
    harness
      .valuesAt(id, "t")!
      .map((value) => value.slice(0, 2))
      .join();
  harness.until(() => IDS.every((id) => keptAt(id) === "a3,b3,cc,dd"));
  harness.node(1).kill();
  harness.until(() => harness.partition("t").leader !== 1);
  expect(harness.produce("t", { key: bytes("e"), value: bytes("e0") })).toMatchObject({ errorCode: 0, baseOffset: 10 });
});
