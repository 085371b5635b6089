/** On a volume with nothing to spare, each job gets the guaranteed share of 4 MiB/s while there are acks. */
import { expect, spyOn, test } from "bun:test";
import { directoryOf } from "../../../engine/cluster/store/replica_moves.ts";
import { UNKNOWN_VOLUME } from "../../../engine/io/volume/estimate.ts";
import type { Log } from "../../../engine/storage/log/log.ts";
import { SegmentReader } from "../../../engine/storage/scrub/segment_reader.ts";
import { SimulatedFile } from "../../support/simulated/disk_simulated_file.ts";
import { SECOND_DIR } from "../cluster.ts";
import { ClusterHarness } from "../cluster_harness.ts";
import { TierHarness } from "../tier/tier_harness.ts";

const RECORDS = 40;
const VALUE = new Uint8Array(200_000);
/** Less than the records take at that share, and more than they take without it. */
const PACED_MS = 1_200;
const STEP_MS = 100;
const SEGMENTS = { "segment.bytes": String(1 << 20) };

function exhaust({ disk }: Log): void {
  const estimate = { ...UNKNOWN_VOLUME, latencyMs: 1, bytesLimit: { perMs: 1, reachedMs: 0 } };
  Object.defineProperty(disk.volume, "estimate", { value: estimate, configurable: true });
}

function fill(harness: ClusterHarness): void {
  for (let key = 0; key < RECORDS; key++) harness.produce("t", { key: Uint8Array.of(key), value: VALUE });
}

/** No range of the topic "t" counts as cached. Its reads succeed, or a fetch would never find a header. */
function coldReads(): Disposable {
  return spyOn(SimulatedFile.prototype, "isResident").mockImplementation(function (this: SimulatedFile, ...range) {
    return range.length === 0 || !/\/t-0\/.*\.log$/.test(this.path);
  });
}

/** Meanwhile the topic "live" gets acks. */
function msUntil(harness: ClusterHarness, isDone: () => boolean): number {
  let ms = 0;
  for (; !isDone(); ms += STEP_MS) {
    expect(ms).toBeLessThan(30_000);
    expect(harness.produce("live", "v").errorCode).toBe(0);
    harness.world.time.advance(STEP_MS);
  }
  return ms;
}

test.each([
  ["its broker, which leads", [2], 2, true],
  ["its broker, which follows", [1, 2], 2, true],
  ["the leader", [1], 1, true],
  ["a broker without acks", [1], 2, false],
])("a new replica on the full volume of %s", (_where, live, fullId, isPaced) => {
  const harness = new ClusterHarness(1, 2);
  harness.createTopic("t", [[1]], SEGMENTS);
  harness.createTopic("live", [live]);
  harness.createTopic("idle", [[fullId]]);
  fill(harness);
  harness.until(() => harness.isLed("idle"));
  exhaust(harness.logAt(fullId, "idle"));
  using _ = fullId === 1 ? coldReads() : null;
  harness.reassign("t", [1, 2]);
  expect(msUntil(harness, () => harness.partition("t").isr.length === 2) > PACED_MS).toBe(isPaced);
});

test("a new replica does not wait while an earlier one is missing", () => {
  const harness = new ClusterHarness(1, 3);
  harness.createTopic("t", [[1, 3]], { "min.insync.replicas": "1" });
  harness.createTopic("live", [[2]]);
  fill(harness);
  harness.node(3).kill();
  harness.untilIsr("t", [1]);
  exhaust(harness.logAt(2, "live"));
  harness.reassign("t", [1, 2]);
  expect(msUntil(harness, () => harness.partition("t").isr.includes(2))).toBeLessThan(PACED_MS);
});

test("compaction writes its output back in steps", () => {
  const harness = new ClusterHarness(1, 1, { "log.cleaner.backoff.ms": "100" });
  harness.createTopic("t", [[1]], { ...SEGMENTS, "cleanup.policy": "compact", "min.compaction.lag.ms": "5000" });
  harness.createTopic("live", [[1]]);
  for (let key = 0; key < RECORDS; key++)
    harness.produce("t", { key: Uint8Array.of(key), value: VALUE, timestamp: harness.node(1).store!.clock.wallMs() });
  exhaust(harness.logAt(1, "t"));
  let dirtyWrites = 0;
  let mostWrites = 0;
  let writes = 0;
  harness.node(1).disk.plan = ({ kind, path }) => {
    if (!path.endsWith(".log.cleaned")) return "go";
    dirtyWrites = kind === "write" ? dirtyWrites + 1 : 0;
    if (kind === "write") writes++;
    mostWrites = Math.max(mostWrites, dirtyWrites);
    return "go";
  };
  msUntil(harness, () => writes >= 8);
  expect(mostWrites).toBe(1);
});

test("a move between directories", () => {
  const harness = new ClusterHarness(1, 1, {}, { hasSecondDirectory: true });
  harness.createTopic("t", [[1]], SEGMENTS);
  harness.createTopic("live", [[1]]);
  fill(harness);
  exhaust(harness.logAt(1, "live"));
  const { moves, partitions } = harness.node(1).store!;
  const partition = partitions.openedAt("t", 0)!;
  const target = directoryOf(partition) === SECOND_DIR ? "/data" : SECOND_DIR;
  harness.produce("live", "first");
  moves!.request(partition, target);
  expect(msUntil(harness, () => directoryOf(partition) === target)).toBeGreaterThan(PACED_MS);
});

test("an upload that misses the page cache", () => {
  const harness = new TierHarness(1, [1], {
    "internal.segment.bytes": SEGMENTS["segment.bytes"],
    "remote.copy.lag.ms": "-1",
    "local.retention.ms": "-1",
    "local.retention.bytes": "-1",
  });
  harness.createTopic("live", [[1]]);
  fill(harness);
  const { log } = harness;
  exhaust(log);
  using _ = coldReads();
  using steps = spyOn(log.background, "read");
  expect(harness.configure({ "remote.copy.lag.ms": "0" })).toBeNull();
  msUntil(harness, () => log.tiering.copiedUpTo > 0);
  // It verifies the segment before and after it has sent it.
  const pacedBytes = steps.mock.calls.reduce((sum, [bytes]) => sum + bytes, 0);
  expect(pacedBytes).toBeGreaterThanOrEqual(3 * log.sealedSegments[0]!.readableBytes);
});

test("the scrub", () => {
  const harness = new ClusterHarness(1, 1, { "log.scrub.interval.ms": "100" });
  harness.createTopic("t", [[1]], SEGMENTS);
  harness.createTopic("live", [[1]]);
  fill(harness);
  exhaust(harness.logAt(1, "t"));
  using reads = spyOn(SegmentReader.prototype, "read");
  const readBytes = (): number => reads.mock.calls.reduce((sum, [, length]) => sum + length, 0);
  expect(msUntil(harness, () => readBytes() >= 3 * RECORDS * VALUE.length)).toBeGreaterThan(5_000);
});
