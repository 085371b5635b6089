/** After a crash at any point, every acknowledged record stays readable and no object outlives its topic. */
import { expect, test } from "bun:test";
import { Chance } from "../../support/chance.ts";
import { SECOND_DIR } from "../cluster.ts";
import { TierHarness } from "./tier_harness.ts";
import { isOfSegment } from "./settings.ts";
import { sampled } from "../../support/runner/form.ts";

const SEEDS = Number(process.env["MILLRACE_ROUNDS"] ?? 12);
const TIMEOUT_MS = 300_000;

function revive(harness: TierHarness): void {
  for (const node of harness.cluster.nodes) node.powerOn();
  harness.world.wait(Promise.all(harness.cluster.nodes.map((node) => node.start())));
  harness.untilIsr("t", [1, 2, 3]);
}

function expectWhole(harness: TierHarness, start: number): void {
  harness.untilOffloaded([1, 2, 3]);
  harness.until(() =>
    [1, 2, 3].every((id) => harness.node(id).store!.partitions.find("t", 0)!.highWatermark === harness.written.length),
  );
  for (const at of [1, 2, 3]) expect(harness.read(start, { at })).toEqual(harness.written.slice(start));
  // The leftovers of a failed copy must be removed while the topic still exists.
  harness.until(
    () =>
      ![...harness.bucket.unfinished].some(isOfSegment) &&
      [...harness.bucket.objects.keys()].filter(isOfSegment).length === 3 * harness.storedSegments().length,
  );
  harness.deleteTopic("t");
  harness.untilBucketEmpty();
}

/** The leader has its replica in the second log directory, and segments that it may not copy yet. */
function leaderInSecondDirectory(seed: number): TierHarness {
  const paused = { "remote.log.copy.disable": "true", "local.retention.bytes": "-2" };
  const harness = new TierHarness(seed, [1, 2, 3], paused, {}, { hasSecondDirectory: true });
  harness.write(40);
  const { moves, partitions } = harness.node(1).store!;
  moves!.request(partitions.openedAt("t", 0)!, SECOND_DIR);
  harness.until(() => harness.logAt(1, "t").dir.startsWith(SECOND_DIR));
  return harness;
}

test(
  "segments are copied from the second log directory",
  () => {
    const harness = leaderInSecondDirectory(300);
    harness.configure({ "remote.log.copy.disable": "false", "local.retention.bytes": "500" });
    expectWhole(harness, 0);
  },
  TIMEOUT_MS,
);

test(
  "a read error during a copy fails the segment's log directory, and no other",
  () => {
    const harness = leaderInSecondDirectory(301);
    const { disk, secondDisk } = harness.node(1);
    secondDisk!.planRead = (path) => (path.endsWith(`t-0/${"0".repeat(20)}.log`) ? "EIO" : null);
    harness.configure({ "remote.log.copy.disable": "false", "local.retention.bytes": "500" });
    harness.until(() => secondDisk!.fault !== null && harness.leader !== 1);
    harness.untilOffloaded();
    expect(disk.fault).toBeNull();
    expect(harness.read()).toEqual(harness.written);
  },
  TIMEOUT_MS,
);

// A copy takes nine store steps. Later steps hit the next copy, after the first is published and deleted locally.
test.each(Array.from({ length: 11 }, (_, step) => step))(
  "the leader loses power at step %d of a copy",
  (step) => {
    const harness = new TierHarness(100 + step, [1, 2, 3], {
      "remote.log.copy.disable": "true",
      "local.retention.bytes": "-2",
    });
    harness.write(40);
    let left = step;
    harness.bucket.onStep = ({ key, operation }) => (
      operation === "put" &&
        isOfSegment(key) &&
        left-- === 0 &&
        harness.world.time.after(0, () => harness.node(1).powerOff(new Chance(step))),
      1
    );
    harness.configure({ "remote.log.copy.disable": "false", "local.retention.bytes": "500" });
    harness.until(() => !harness.node(1).isUp);
    revive(harness);
    expectWhole(harness, 0);
  },
  TIMEOUT_MS,
);

test.each(Array.from({ length: 6 }, (_, step) => step))(
  "the leader is killed at step %d of a deletion",
  (step) => {
    const harness = new TierHarness(200 + step, [1, 2, 3]);
    harness.write(40);
    harness.untilOffloaded([1, 2, 3]);
    let left = step;
    harness.bucket.onStep = ({ key, operation }) => (
      operation === "remove" &&
        isOfSegment(key) &&
        left-- === 0 &&
        harness.world.time.after(0, () => harness.node(1).kill()),
      1
    );
    harness
      .node(1)
      .store!.partitions.find("t", 0)!
      .deleteRecordsBefore(12 as never);
    harness.until(() => !harness.node(1).isUp);
    revive(harness);
    harness.until(() => harness.storedSegments()[0] !== 0);
    expectWhole(harness, 12);
  },
  TIMEOUT_MS,
);

test.each(sampled(Array.from({ length: SEEDS }, (_, seed) => seed)))(
  "faults of the store and of nodes, seed %d",
  (seed) => {
    const harness = new TierHarness(seed, [1, 2, 3], { "min.insync.replicas": "2" }, {}, { syncMsMax: 5 });
    const chance = new Chance(seed);
    const { time } = harness.world;
    harness.bucket.onStep = () => (chance.is(0.04) ? "fail" : chance.one([1, 1, 1, 20, 20, 300]));
    for (let round = 0; round < 8; round++) {
      harness.write(chance.one([5, 15, 30]));
      time.advance(chance.one([0, 100, 300, 1000]) + chance.one([0, 3, 7, 11, 40]));
      const node = harness.node(chance.is(0.6) ? harness.leader : chance.one([1, 2, 3]));
      const fault = chance.one(["kill", "power", "freeze", "stop", "disk", "all"]);
      if (fault === "freeze") node.freeze(3_000);
      else if (fault === "stop") harness.world.wait(node.stop());
      else if (fault === "power") node.powerOff(chance);
      else for (const each of fault === "all" ? harness.cluster.nodes : [node]) each.kill();
      if (fault === "disk") node.disk.removeTree("/data/t-0");
      time.advance(3_500);
      if (fault !== "all" && chance.is(0.5)) harness.write(25);
      revive(harness);
      time.advance(1_000);
    }
    expectWhole(harness, 0);
  },
  TIMEOUT_MS,
);

function firstOnDisk({ log }: TierHarness): number {
  return log.sealedSegments[0]?.baseOffset ?? log.activeBaseOffset;
}

test.each([
  ["copying is disabled", { "remote.log.copy.disable": "true", "local.retention.bytes": "-2" }],
  ["the store fails", {}],
])("a disk too full for the checkpoint keeps uncopied segments, or a restart would find a gap: %s", (_, configs) => {
  const harness = new TierHarness(302, [1], configs);
  harness.bucket.onStep = () => "fail";
  harness.write(40);
  expect(harness.storedSegments()).toEqual([]);
  const node = harness.node(1);
  let refused = 0;
  node.disk.plan = ({ kind, path }) => {
    if (kind !== "write" || !path.includes("log-start-offset-checkpoint")) return "go";
    refused++;
    return "ENOSPC";
  };
  node.store!.partitions.find("t", 0)!.deleteRecordsBefore(30 as never);
  harness.until(() => refused > 20 || firstOnDisk(harness) > 0);
  expect(firstOnDisk(harness)).toBe(0);
  node.disk.plan = null;
  harness.until(() => firstOnDisk(harness) > 0);
  expect(harness.read(30)).toEqual(harness.written.slice(30));
});

test("a disk too full for the checkpoint deletes the segments that were copied", () => {
  const harness = new TierHarness(303, [1], { "local.retention.bytes": "-2" });
  harness.write(40);
  harness.until(() => harness.log.tiering.copiedUpTo >= harness.log.activeBaseOffset);
  const node = harness.node(1);
  node.disk.plan = ({ kind, path }) =>
    kind === "write" && path.includes("log-start-offset-checkpoint") ? "ENOSPC" : "go";
  node.store!.partitions.find("t", 0)!.deleteRecordsBefore(30 as never);
  harness.until(() => firstOnDisk(harness) > 0);
  expect(harness.log.tiering.persistedStart).toBe(0 as never);
});
