/** Tiering leaves the pages that it misses to a read off the event loop. */
import { expect, spyOn, test } from "bun:test";
import { scans } from "../../../engine/io/scans.ts";
import { encodeProducerSnapshot, parseProducerSnapshot } from "../../../engine/storage/producers/producer_snapshot.ts";
import { SNAPSHOT_SUFFIX, segmentPath } from "../../../engine/storage/segment/segment_names.ts";
import { TierHarness } from "./tier_harness.ts";

const DIR = "/data/t-0";
const PAUSED = { "remote.log.copy.disable": "true", "local.retention.bytes": "-2" };
const RESUMED = { "remote.log.copy.disable": "false" };

/** Several sealed segments with a transaction in them, none uploaded and none in the page cache. */
function chilled(): TierHarness {
  const harness = new TierHarness(1, [1], { ...PAUSED, "message.timestamp.type": "LogAppendTime" });
  const producer = harness.transaction("x");
  producer.write("t", "aborted");
  producer.end(false);
  harness.write(30);
  const { disk } = harness.node(1);
  disk.useThreads();
  for (const { file } of harness.log.sealedSegments) disk.chill(file.path);
  return harness;
}

/** The calls that have waited for the disk until `isDone`. */
function waitsUntil(harness: TierHarness, isDone: () => boolean): unknown[] {
  const { disk } = harness.node(1);
  const before = disk.coldReads;
  using wholeReads = spyOn(disk, "readAll");
  using stats = spyOn(disk, "modifiedMs");
  harness.until(isDone);
  const paths = [...wholeReads.mock.calls, ...stats.mock.calls].flat().filter((path) => path.startsWith(DIR));
  return [...paths.filter((path) => /\d{20}/.test(path)), ...Array(disk.coldReads - before).fill("a cold read")];
}

const isCopied = ({ log }: TierHarness) => log.tiering.copiedUpTo === log.activeBaseOffset;

test.each(["0", "2000"])("an upload with remote.copy.lag.ms %s", (lagMs) => {
  const harness = chilled();
  expect(harness.configure({ ...RESUMED, "remote.copy.lag.ms": lagMs })).toBeNull();
  expect(waitsUntil(harness, () => isCopied(harness))).toEqual([]);
});

test("an upload that has to replay lost producer snapshots", () => {
  const harness = chilled();
  const { disk } = harness.node(1);
  const { bucket, log } = harness;
  const { crc32c } = scans();
  const expected = log.sealedSegments.map(({ nextOffset }) => {
    const path = segmentPath(DIR, nextOffset, SNAPSHOT_SUFFIX);
    const snapshot = parseProducerSnapshot(disk.readAll(path)!, crc32c);
    disk.remove(path);
    if (!snapshot.ok) throw new Error(`${path} is damaged`);
    // A replay gives only what Kafka stores.
    for (const entry of snapshot.value) delete entry.earlier;
    return encodeProducerSnapshot(snapshot.value, crc32c);
  });
  // Verification warms a segment, and the replay for the next one must find it cold again.
  bucket.onStep = () => {
    for (const { file, nextOffset } of log.sealedSegments)
      if (nextOffset <= log.tiering.copiedUpTo) disk.chill(file.path);
    return 1;
  };
  expect(harness.configure(RESUMED)).toBeNull();
  expect(waitsUntil(harness, () => isCopied(harness))).toEqual([]);
  const indexes = [...bucket.objects].filter(([key]) => key.endsWith(".indexes"));
  expect(indexes.map(([, bytes], at) => Buffer.from(bytes).includes(expected[at]!))).toEqual([true, true, true]);
});

test("retention of segments that have no copy", () => {
  const harness = chilled();
  const { activeBaseOffset } = harness.log;
  expect(harness.configure({ "retention.ms": "2000" })).toBeNull();
  expect(waitsUntil(harness, () => harness.log.logStartOffset >= activeBaseOffset)).toEqual([]);
});
