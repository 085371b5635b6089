/** Nothing repairs damage below the log start, so it must not keep the rest of its segment from the store. */
import { expect, test } from "bun:test";
import { batchesIn } from "../../../engine/core/model/batch_run.ts";
import { BATCH_HEADER_BYTES } from "../../../engine/core/model/record_batch.ts";
import { deleteRecordsRequest, deleteRecordsResponse } from "../../../engine/core/wire/api/21_delete_records.ts";
import { TierHarness } from "./tier_harness.ts";

const FILE = `/data/t-0/${"0".repeat(20)}.log`;
const PAUSED = { "remote.log.copy.disable": "true", "local.retention.bytes": "-2" };
const RESUMED = { "remote.log.copy.disable": "false", "local.retention.bytes": "500" };
const START = 3;

/** The first segment has a batch for each offset, and two leader epochs. Nothing is uploaded yet. */
function filled(replicas: number[], properties = {}): TierHarness {
  const harness = new TierHarness(1, replicas, PAUSED, properties);
  harness.write(START);
  if (replicas.length > 1) harness.elect("t", 2);
  harness.write(20);
  return harness;
}

function flip(harness: TierHarness, offset: number, at: number, mask: number): void {
  const { disk } = harness.node(harness.leader);
  const bytes = disk.readAll(FILE)!;
  disk.flip(FILE, [...batchesIn(bytes, 0, bytes.length)][offset]!.start + at, mask);
}

function deleteAndResume(harness: TierHarness): void {
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, offset: START }] }];
  const call = { request: deleteRecordsRequest, response: deleteRecordsResponse };
  expect(harness.call(harness.leader, call, { topics, timeoutMs: 1_500 }).topics[0]!.partitions[0]!.errorCode).toBe(0);
  expect(harness.configure(RESUMED)).toBeNull();
}

function expectOffloaded(harness: TierHarness, replicas: number[]): void {
  harness.untilOffloaded(replicas);
  for (const at of replicas) {
    expect(harness.logAt(at, "t").localStartOffset).toBeGreaterThan(START);
    expect(harness.read(START, { at })).toEqual(harness.written.slice(START));
  }
  harness.until(() => harness.problemsAt().length === 0);
}

/** Both ends of the offset and of the length, the epoch, the magic, the CRC, the last offset delta, and a record. */
const PLACES = [0, 7, 8, 11, 15, 16, 17, 26, BATCH_HEADER_BYTES + 10];

test.each(PLACES)("a sole replica uploads the records behind a deleted batch whose byte %d is damaged", (at) => {
  for (let offset = 0; offset < START; offset++) {
    for (const mask of [1, 2]) {
      const harness = filled([1]);
      flip(harness, offset, at, mask);
      deleteAndResume(harness);
      expectOffloaded(harness, [1]);
    }
  }
});

test.each(PLACES)("followers accept the copy of a leader whose deleted batch is damaged at byte %d", (at) => {
  const harness = filled([1, 2]);
  flip(harness, 1, at, 1);
  deleteAndResume(harness);
  expectOffloaded(harness, [1, 2]);
  harness.restart(2);
  harness.elect("t", 1);
  expect(harness.read(START)).toEqual(harness.written.slice(START));
});

test("it needs no scrub passes", () => {
  const harness = filled([1], { "log.scrub.interval.ms": "-1" });
  flip(harness, START - 1, 8, 1);
  deleteAndResume(harness);
  expectOffloaded(harness, [1]);
});

test("a damaged record above the log start is reported, and its segment stays as it is", () => {
  const harness = filled([1]);
  flip(harness, START, BATCH_HEADER_BYTES + 10, 1);
  flip(harness, 0, BATCH_HEADER_BYTES + 10, 1);
  const damaged = harness.node(1).disk.readAll(FILE)!.slice();
  deleteAndResume(harness);
  const kinds = () => harness.problemsAt().map(({ kind }) => kind);
  harness.until(() => kinds().includes("log_damaged") && kinds().includes("remote_copy_failed"));
  expect([harness.storedSegments(), harness.node(1).disk.readAll(FILE)]).toEqual([[], damaged]);
});
