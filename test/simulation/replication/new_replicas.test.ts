/** A new replica copies whatever its leader has: an empty log, a start inside a batch, old formats. */
import { expect, test } from "bun:test";
import { checkDirectory } from "../../../engine/tools/inspect/check.ts";
import { segmentPath } from "../../../engine/storage/segment/segment_names.ts";
import type { Offset } from "../../../engine/core/model/offsets.ts";
import { stampBatch } from "../../../engine/core/model/record_batch.ts";
import { deleteRecordsRequest, deleteRecordsResponse } from "../../../engine/core/wire/api/21_delete_records.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../../engine/core/wire/api/44_incremental_alter_configs.ts";
import { Chance } from "../../support/chance.ts";
import { DATA_DIR, codecs, makeBatch, readBytes } from "../../support/log_harness.ts";
import { oldLog } from "../../support/old_log.ts";
import { ClusterHarness } from "../cluster_harness.ts";

const DELETE_RECORDS = { request: deleteRecordsRequest, response: deleteRecordsResponse } as const;
const ALTER_CONFIGS = { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse } as const;
const MODES = ["commit", "os"];
const CATCH_UP_MS_MAX = 10_000;

function deleteBefore(harness: ClusterHarness, offset: number): void {
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, offset }] }];
  expect(harness.call(1, DELETE_RECORDS, { topics, timeoutMs: 1_500 }).topics[0]!.partitions[0]!.errorCode).toBe(0);
}

function moveTo(harness: ClusterHarness, id: number): void {
  harness.reassign("t", [id]);
  harness.untilIsr("t", [id], CATCH_UP_MS_MAX);
  harness.until(() => harness.isLed("t"));
}

function boundsAt(harness: ClusterHarness, id: number): number[] {
  const { logEndOffset, logStartOffset } = harness.logAt(id, "t");
  return [logStartOffset, logEndOffset];
}

function bytesAt(harness: ClusterHarness, id: number): Buffer {
  const log = harness.logAt(id, "t");
  return Buffer.from(readBytes(log, log.logStartOffset, log.logEndOffset));
}

function errorsAfterStop(harness: ClusterHarness, id: number): string[] {
  harness.world.wait(harness.node(id).stop());
  const findings = checkDirectory(harness.node(id).disk, DATA_DIR, { codecs, isOfCluster: true });
  return findings.filter(({ path }) => path.includes("/t-0")).map(({ message }) => message);
}

/** Node 1 has these segments as its replica of t-0. */
function withSegments(segments: ReadonlyMap<number, Uint8Array>, configs: Record<string, string> = {}): ClusterHarness {
  const harness = new ClusterHarness(1, 2);
  harness.createTopic("t", [[1]], configs);
  harness.produce("t", { key: Buffer.from("k"), value: null });
  const node = harness.node(1);
  harness.world.wait(node.stop());
  const dir = `${DATA_DIR}/t-0`;
  for (const name of node.disk.list(dir)) if (name !== "partition.metadata") node.disk.remove(`${dir}/${name}`);
  // It describes the replaced log, and would make a gap in the new one look like a damaged offset.
  node.disk.remove(`${DATA_DIR}/recovery-point-offset-checkpoint`);
  for (const [base, bytes] of segments) node.disk.install(segmentPath(dir, base as Offset, ".log"), bytes);
  harness.world.wait(node.start());
  harness.until(() => harness.isLed("t"));
  return harness;
}

const ENDINGS: Record<string, (harness: ClusterHarness) => void> = {
  "a clean stop": (harness) => harness.world.wait(harness.node(2).stop()),
  "kill -9": (harness) => harness.node(2).kill(),
  "a power cut": (harness) => harness.node(2).powerOff(new Chance(3)),
};

test.each(MODES.flatMap((mode) => Object.keys(ENDINGS).map((ending) => [mode, ending])))(
  "in flush.mode=%s an empty replica keeps its offsets over %s",
  (mode, ending) => {
    const harness = new ClusterHarness(1, 2, { "flush.mode": mode });
    harness.createTopic("t", [[1]]);
    harness.produce("t", ["a", "b", "c"]);
    deleteBefore(harness, 3);
    moveTo(harness, 2);
    ENDINGS[ending]!(harness);
    harness.node(2).powerOn();
    harness.world.wait(harness.node(2).start());
    expect(harness.produce("t", "d")).toMatchObject({ errorCode: 0, baseOffset: 3, logStartOffset: 3 });
    expect(errorsAfterStop(harness, 2)).toEqual([]);
  },
);

test.each(MODES)("in flush.mode=%s a log that starts inside a batch is copied", (mode) => {
  const harness = new ClusterHarness(1, 2, { "flush.mode": mode });
  harness.createTopic("t", [[1]]);
  for (const values of [["a", "b"], ["c", "d", "e"], ["f"]]) harness.produce("t", values);
  deleteBefore(harness, 3);
  const expected = bytesAt(harness, 1);
  moveTo(harness, 2);
  expect(boundsAt(harness, 2)).toEqual([3, 6]);
  harness.restart(2);
  expect(boundsAt(harness, 2)).toEqual([3, 6]);
  expect(bytesAt(harness, 2)).toEqual(expected);
  expect(errorsAfterStop(harness, 2)).toEqual([]);
});

test.each([0, 8, 30])("message formats 0 and 1 are copied byte for byte, from offset %d on", (start) => {
  const { endOffset, segments } = oldLog();
  const harness = withSegments(segments);
  // The last segments have records of epoch 4.
  while (harness.partition("t").leaderEpoch < 4) harness.restart(1);
  harness.until(() => harness.isLed("t"));
  deleteBefore(harness, start);
  const expected = bytesAt(harness, 1);
  moveTo(harness, 2);
  harness.node(2).kill();
  harness.world.wait(harness.node(2).start());
  expect(boundsAt(harness, 2)).toEqual([start, endOffset]);
  expect(bytesAt(harness, 2)).toEqual(expected);
  expect(harness.node(2).checkErrors()).toEqual([]);
});

test("a compacted log whose first batches are gone still starts at 0 after a restart", () => {
  const survivor = makeBatch([{ key: Buffer.from("k"), value: Buffer.from("v") }]);
  stampBatch(survivor, 0, 50 as Offset, 0 as never);
  const harness = withSegments(new Map([[0, survivor]]), { "cleanup.policy": "compact" });
  moveTo(harness, 2);
  harness.restart(2);
  expect(boundsAt(harness, 2)).toEqual([0, 51]);
});

test("a batch that is larger than a segment may be by now is copied", () => {
  const harness = new ClusterHarness(1, 2);
  harness.createTopic("t", [[1]]);
  harness.produce("t", "x".repeat(2_000));
  const configs = [{ name: "internal.segment.bytes", configOperation: 0, value: "500" }];
  const resources = [{ resourceType: 2, resourceName: "t", configs }];
  expect(harness.call(1, ALTER_CONFIGS, { resources, validateOnly: false }).responses[0]!.errorCode).toBe(0);
  moveTo(harness, 2);
  expect(harness.valuesAt(2, "t")).toEqual(["x".repeat(2_000)]);
});

test("a second new replica of an idle partition joins, although it caught up while the first was joining", () => {
  const harness = new ClusterHarness(1, 3, { "replica.lag.time.max.ms": "60000" });
  harness.createTopic("t", [[1]]);
  harness.produce("t", "only");
  // The proposal for the first replica is still on its way when the second has the record.
  harness.world.network.delayOf = (from) => ({ n1: 100, n3: 10 })[from] ?? 0;
  harness.reassign("t", [1, 2, 3]);
  harness.untilIsr("t", [1, 2, 3], 2_000);
});
