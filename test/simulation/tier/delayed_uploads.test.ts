/** remote.copy.lag.ms and remote.copy.lag.bytes (KIP-1241). */
import { expect, test } from "bun:test";
import { finishNow } from "../../../engine/core/base/steps.ts";
import { ConfigResourceType } from "../../../engine/cluster/metadata/image.ts";
import { planIncrementalAlterConfigs } from "../../../engine/cluster/metadata/plans/plan_configs.ts";
import { alterations } from "./settings.ts";
import type { ConfigChanges } from "./settings.ts";
import { TierHarness } from "./tier_harness.ts";

/** Longer than a partition may lag before that is a problem. */
const PROBLEM_MS = 620_000;
const UNLIMITED = { "local.retention.bytes": "-1", "local.retention.ms": "-1" };
/** The harness gives every record the same timestamp. */
const STAMPED = { "message.timestamp.type": "LogAppendTime" };
const SLOW_TASKS = { "remote.log.manager.task.interval.ms": "5000" };

function figures(harness: TierHarness) {
  return finishNow(harness.node(harness.leader).store!.tier!.topicFigures()).get("t")!;
}

/** Returns the error message, or null on success. */
function configureBrokers({ cluster, world }: TierHarness, configs: ConfigChanges): string | null {
  const resources = [{ resourceType: ConfigResourceType.BROKER, resourceName: "", configs: alterations(configs) }];
  const changed = cluster.controller.change((context) => planIncrementalAlterConfigs(context, resources));
  return world.wait(changed).results[0]!.errorMessage;
}

function untilAllCopied(harness: TierHarness): void {
  harness.until(() => harness.log.tiering.copiedUpTo === harness.log.activeBaseOffset);
}

test("a segment is uploaded when its newest record is remote.copy.lag.ms old", () => {
  const harness = new TierHarness(1, [1], { ...UNLIMITED, ...STAMPED, "remote.copy.lag.ms": "20000" });
  harness.write(30);
  harness.world.time.advance(15_000);
  expect(harness.storedSegments()).toEqual([]);
  const { activeBaseOffset, sealedSegments } = harness.log;
  harness.write(30);
  harness.until(() => harness.log.tiering.copiedUpTo === activeBaseOffset);
  harness.world.time.advance(5_000);
  expect(harness.storedSegments()).toEqual(sealedSegments.map(({ baseOffset }) => baseOffset));
  untilAllCopied(harness);
});

test("a segment is uploaded when remote.copy.lag.bytes follow it, unless remote.copy.lag.ms is 0", () => {
  const harness = new TierHarness(2, [1], {
    ...UNLIMITED,
    "remote.copy.lag.ms": "-1",
    "remote.copy.lag.bytes": "3000",
  });
  harness.write(60);
  harness.until(() => harness.storedSegments().length > 0 && figures(harness).lagBytes === 0);
  expect(figures(harness).delayedBytes + harness.log.activeBytes).toBeWithin(3_000, 4_000);
  expect(harness.configure({ "remote.copy.lag.ms": null })).toBeNull();
  untilAllCopied(harness);
  expect(figures(harness)).toMatchObject({ delayedBytes: 0, lagBytes: 0 });
});

test("-1 uploads a segment when local retention wants to delete it", () => {
  const harness = new TierHarness(3, [1, 2], { "local.retention.bytes": "3000", "remote.copy.lag.ms": "-1" });
  harness.write(80);
  harness.until(() => [1, 2].every((id) => harness.logAt(id, "t").sizeBytes < 4_000));
  expect(harness.log.tiering.copiedUpTo).toBe(harness.log.localStartOffset);
  expect(harness.read()).toEqual(harness.written);
});

test("a delayed segment is no lag and no problem, on any replica, and local retention keeps it", () => {
  const harness = new TierHarness(
    4,
    [1, 2],
    { "local.retention.bytes": "-1", "remote.copy.lag.ms": "3600000" },
    SLOW_TASKS,
  );
  // Only a broker default can make the local retention shorter than the lag.
  expect(configureBrokers(harness, { "log.local.retention.ms": "1000" })).toBeNull();
  harness.write(60);
  harness.world.time.advance(PROBLEM_MS);
  expect(harness.storedSegments()).toEqual([]);
  expect([1, 2].flatMap((id) => harness.problemsAt(id))).toEqual([]);
  expect(figures(harness)).toMatchObject({
    delayedBytes: harness.log.sizeBytes - harness.log.activeBytes,
    lagBytes: 0,
  });
  expect([1, 2].map((id): number => harness.logAt(id, "t").localStartOffset)).toEqual([0, 0]);
});

test("retention.bytes deletes segments that were never due, and later ones are still uploaded", () => {
  const never = { ...UNLIMITED, "remote.copy.lag.ms": "-1" };
  const harness = new TierHarness(5, [1, 2], never);
  harness.write(60);
  expect(harness.configure({ "local.retention.bytes": "-2", "retention.bytes": "3000" })).toBeNull();
  harness.until(() => harness.log.sizeBytes < 4_000 && harness.log.logStartOffset === harness.log.localStartOffset);
  expect(harness.configure({ "retention.bytes": "-1", "local.retention.bytes": "500" })).toBeNull();
  harness.write(20);
  harness.until(() => harness.log.sizeBytes < 1_500);
  const start = harness.log.logStartOffset;
  expect(harness.read(start)).toEqual(harness.written.slice(start));
  expect([1, 2].flatMap((id) => harness.problemsAt(id))).toEqual([]);
});

test("a lag must not exceed the local retention", () => {
  const harness = new TierHarness(6, [1], { "retention.ms": "5000" });
  const refusal = (value: number, unit: string, limit: number): string =>
    `Invalid value ${value} for configuration remote.copy.lag.${unit}: ` +
    `Value must not exceed local.retention.${unit} (effective value: ${limit})`;
  expect(harness.configure({ "remote.copy.lag.bytes": "501" })).toBe(refusal(501, "bytes", 500));
  expect(harness.configure({ "remote.copy.lag.ms": "5001" })).toBe(refusal(5001, "ms", 5000));
  expect(harness.configure({ "remote.copy.lag.ms": "-2" })).toContain("at least -1");
  expect(harness.configure({ "remote.copy.lag.ms": "5000", "remote.copy.lag.bytes": "500" })).toBeNull();
  expect(harness.configure({ "local.retention.ms": "4000" })).toBe(refusal(5000, "ms", 4000));
});

test("the broker defaults are dynamic, and validated like a topic's configs", () => {
  const harness = new TierHarness(7, [1], UNLIMITED, { "log.remote.copy.lag.ms": "-1" });
  harness.write(60);
  harness.world.time.advance(3_000);
  expect(harness.storedSegments()).toEqual([]);
  expect(configureBrokers(harness, { "log.local.retention.bytes": "10", "log.remote.copy.lag.bytes": "11" })).toBe(
    "Invalid value 11 for configuration log.remote.copy.lag.bytes: " +
      "Value must not exceed log.local.retention.bytes (effective value: 10)",
  );
  expect(configureBrokers(harness, { "log.remote.copy.lag.bytes": "0" })).toBeNull();
  untilAllCopied(harness);
});
