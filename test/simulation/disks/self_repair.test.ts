/** Whole nodes find a flipped bit, do not serve it, and repair it over the network. */
import { expect, test } from "bun:test";
import { batchesIn } from "../../../engine/core/model/batch_run.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import type { Offset } from "../../../engine/core/model/offsets.ts";
import {
  BATCH_LENGTH_AT,
  LAST_OFFSET_DELTA_AT,
  MAX_TIMESTAMP_AT,
  RECORDS_AT,
} from "../../../engine/core/model/record_batch.ts";
import { DATA_DIR, NOW } from "../../support/log_harness.ts";
import { findingsIn, giveUpReplica } from "../damage.ts";
import { DiskHarness } from "../disk_harness.ts";

const DIR = `${DATA_DIR}/t-0`;
const FILE = `${DIR}/00000000000000000000.log`;
const VALUES = ["zero", "one", "two", "three", "four"];

function filled(intervalMs = 5_000, replicas = [1, 2, 3], more = {}): DiskHarness {
  const harness = new DiskHarness({ "log.scrub.interval.ms": String(intervalMs), ...more });
  harness.createTopic("t", replicas);
  for (const value of VALUES) harness.produce("t", value);
  return harness;
}

function flip(harness: DiskHarness, id: number, offset: number, byte = RECORDS_AT + 7): void {
  const { disk } = harness.node(id);
  const bytes = disk.readAll(FILE)!;
  disk.flip(FILE, [...batchesIn(bytes, 0, bytes.length)][offset]!.start + byte, 1);
}

function untilWhole(harness: DiskHarness, ids: readonly number[]): void {
  harness.until(() => ids.every((id) => harness.logged(`n${id} info a damaged log was repaired`)));
  harness.until(() => harness.state("t").leader === 1 && harness.state("t").isr.length === 3);
  for (const id of [1, 2, 3]) {
    expect(harness.valuesAt(id, "t").slice(0, VALUES.length)).toEqual(VALUES);
    expect(findingsIn(harness.node(id).disk, DIR).filter((line) => /CRC|checksum/i.test(line))).toEqual([]);
    expect(harness.node(id).store!.problems.list(1).count).toBe(0);
  }
}

test.each([[[1]], [[3]], [[1, 2, 3]]])("replicas %j, each damaged in another batch, repair themselves", (ids) => {
  const harness = filled();
  for (const id of ids) flip(harness, id, id);
  untilWhole(harness, ids);
  expect(harness.produce("t", "five")).toBe(ErrorCode.NONE);
});

test("a damaged leader refuses the range and gives up leadership until it can repair it", () => {
  // The cut alone would move the leadership.
  const harness = filled(5_000, [1, 2, 3], { "sick.broker.avoidance.enable": "false" });
  const { network } = harness.world;
  for (const other of ["n2", "n3"]) network.cut("n1", other);
  flip(harness, 1, 2);
  harness.until(() => harness.state("t").leader !== 1, 15_000);
  expect(harness.logged("its log is damaged")).toBe(true);
  const read = (offset: number): number =>
    harness
      .node(1)
      .store!.partitions.find("t", 0)!
      .planRead(offset as Offset, 1 << 20, "uncommitted", true).errorCode;
  expect([1, 2, 3].map(read)).toEqual([ErrorCode.NONE, ErrorCode.KAFKA_STORAGE_ERROR, ErrorCode.NONE]);
  network.mendAll();
  untilWhole(harness, [1]);
});

test.each([RECORDS_AT + 7, BATCH_LENGTH_AT])(
  "damage at byte %d that stops a new replica is repaired before the next pass",
  (byte) => {
    const harness = filled(86_400_000);
    const third = harness.node(3);
    harness.until(() => harness.logged("n1 debug scrub pass completed"), 120_000);
    flip(harness, 1, 2, byte);
    harness.world.wait(third.stop());
    giveUpReplica(third.disk, DIR);
    harness.world.wait(third.start());
    untilWhole(harness, [1]);
  },
);

test("a consumer is not left waiting at a batch whose last offset has rotted", () => {
  const harness = filled(86_400_000);
  harness.until(() => harness.logged("n1 debug scrub pass completed"), 120_000);
  flip(harness, 1, 2, LAST_OFFSET_DELTA_AT + 1);
  const plan = harness
    .node(1)
    .store!.partitions.find("t", 0)!
    .planRead(2 as Offset, 1 << 20, "uncommitted", true);
  expect(plan.errorCode).toBe(ErrorCode.KAFKA_STORAGE_ERROR);
  untilWhole(harness, [1]);
});

/** Broker 2 has a record that the next leader lacks, and so has to truncate. */
function diverge(harness: DiskHarness): void {
  const { network } = harness.world;
  harness.until(() => harness.node(2).store!.partitions.find("t", 0)!.highWatermark === VALUES.length);
  network.cut("n1", "n3");
  harness.produce("t", "uncommitted", 1);
  harness.until(() => harness.logAt(2, "t").stableOffset > VALUES.length);
}

test.each([RECORDS_AT + 7, BATCH_LENGTH_AT + 3, MAX_TIMESTAMP_AT + 3])(
  "a truncation drops nothing behind unknown damage at byte %d",
  (byte) => {
    const harness = filled(86_400_000, [1, 3, 2]);
    harness.until(
      () => harness.logged("n2 debug scrub pass completed") && harness.logged("n3 debug scrub pass completed"),
      120_000,
    );
    diverge(harness);
    flip(harness, 2, 1, byte);
    flip(harness, 3, 3); // the only other good copy is at broker 1, which goes away
    harness.node(1).kill();
    harness.until(() => harness.logged("n2 info truncated records that the leader does not have"));
    expect(harness.valuesAt(2, "t")).toEqual(VALUES);
  },
);

test("a truncation does not wait for the repair of records that the leader has deleted", () => {
  const harness = filled(86_400_000, [1, 3, 2]);
  diverge(harness);
  flip(harness, 2, 1);
  harness.logAt(3, "t").deleteRecordsBefore(VALUES.length as Offset);
  harness.node(1).kill();
  harness.until(() => harness.logged("n2 info truncated records that the leader does not have"), 10_000);
  expect(harness.logAt(2, "t").logEndOffset).toBe(VALUES.length as Offset);
});

test("a truncation does not wait for ever for a repair", () => {
  const harness = filled(86_400_000, [1, 3, 2]);
  diverge(harness);
  for (const id of [2, 3]) flip(harness, id, 1);
  harness.node(1).kill();
  harness.until(() => harness.logged("the truncation waits for the repair"));
  expect(harness.logAt(2, "t").logEndOffset).toBe((VALUES.length + 1) as Offset);
  harness.until(() => harness.logAt(2, "t").logEndOffset <= VALUES.length, 90_000);
});

test("a killed node starts although a timestamp below its producer snapshot has rotted", () => {
  const harness = new DiskHarness();
  harness.createTopic("t", [1, 2, 3]);
  // The first record is large, because a short log gets no snapshot.
  for (const [index, bytes] of [20_000, 1, 1, 1, 1].entries()) {
    harness.produce("t", { value: new Uint8Array(bytes), timestamp: NOW + index });
  }
  const third = harness.node(3);
  harness.world.wait(third.stop());
  harness.world.wait(third.start());
  harness.produce("t", "five");
  harness.until(() => harness.logAt(3, "t").stableOffset === 6);
  flip(harness, 3, 2, MAX_TIMESTAMP_AT + 1);
  third.kill();
  harness.world.wait(third.start());
  expect(harness.logAt(3, "t").logEndOffset).toBe(6 as Offset);
});

test("a node stops cleanly while its repair waits for a frozen replica", () => {
  const harness = filled();
  flip(harness, 3, 2);
  harness.until(() => harness.logged("n3 error a log is damaged"));
  harness.node(1).freeze(1_000);
  harness.world.time.advance(300);
  harness.world.wait(harness.node(3).stop(), 10_000);
  harness.world.wait(harness.node(3).start());
  untilWhole(harness, [3]);
});
