import { expect, test } from "bun:test";
import { DATA_DIR } from "../../support/log_harness.ts";
import { ClusterHarness } from "../cluster_harness.ts";
import { giveUpReplica } from "../damage.ts";
import { deleteRecordsRequest, deleteRecordsResponse } from "../../../engine/core/wire/api/21_delete_records.ts";
import { CRASH_NOTE_FILE } from "../../../engine/storage/log/directory_names.ts";

test("after an outage, a last leader without its directory yields to a running replica that has the records", () => {
  const harness = new ClusterHarness(1, 2, { "flush.mode": "os" }, { syncMsMax: 100 });
  harness.createTopic("t", [[1, 2]], { "min.insync.replicas": "2" });
  expect(harness.produce("t", "a").errorCode).toBe(0);
  // The next start then keeps the log closed until it has removed it from the checkpoints.
  harness.restart(1);
  harness.untilIsr("t", [1, 2]);
  harness.node(2).kill();
  harness.untilIsr("t", [1]);
  harness.node(1).kill();
  giveUpReplica(harness.node(1).disk, `${DATA_DIR}/t-0`);
  for (const id of [2, 1]) harness.world.wait(harness.node(id).start());
  harness.untilIsr("t", [1, 2]);
  for (const id of [1, 2]) expect(harness.valuesAt(id, "t")).toEqual(["a"]);
}, 60_000);

test("a last leader that lost its tail yields to a replica that has deleted all records up to a later offset", () => {
  const properties = { "flush.mode": "os", "log.flush.start.offset.checkpoint.interval.ms": "100" };
  const harness = new ClusterHarness(1, 2, properties);
  harness.createTopic("t", [[1, 2]], { "min.insync.replicas": "2" });
  expect(harness.produce("t", "a").errorCode).toBe(0);
  const older = harness.node(1).disk.kill();
  expect(harness.produce("t", "b").errorCode).toBe(0);
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, offset: 2 }] }];
  harness.call(1, { request: deleteRecordsRequest, response: deleteRecordsResponse }, { topics, timeoutMs: 1_500 });
  harness.until(() => harness.logAt(2, "t").logStartOffset === 2);
  harness.world.time.advance(1_000);
  harness.node(2).kill();
  harness.untilIsr("t", [1]);
  harness.node(1).kill();
  harness.node(1).disk = older;
  for (const id of [2, 1]) {
    harness.node(id).disk.remove(`${DATA_DIR}/${CRASH_NOTE_FILE}`);
    harness.world.wait(harness.node(id).start());
  }
  harness.untilIsr("t", [1, 2]);
  expect(harness.produce("t", "c")).toMatchObject({ errorCode: 0, baseOffset: 2 });
}, 60_000);

test("a last leader that returns empty at a later offset, without any epoch, yields to a replica with records", () => {
  const harness = new ClusterHarness(1, 2, { "flush.mode": "commit" });
  harness.createTopic("t", [[2, 1]]);
  harness.node(1).kill();
  harness.untilIsr("t", [2]);
  expect(harness.produce("t", "a").errorCode).toBe(0);
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, offset: 1 }] }];
  harness.call(2, { request: deleteRecordsRequest, response: deleteRecordsResponse }, { topics, timeoutMs: 1_500 });
  harness.world.wait(harness.node(1).start());
  harness.untilIsr("t", [1, 2]);
  harness.world.time.advance(1_000);
  expect([harness.logAt(1, "t").logEndOffset, harness.logAt(1, "t").epochs.entries.length]).toEqual([1, 0]);
  const restore = harness.node(1).takeSnapshot();
  harness.elect("t", 1);
  expect(harness.produce("t", "b").errorCode).toBe(0);
  harness.node(2).kill();
  harness.untilIsr("t", [1]);
  harness.node(1).kill();
  restore();
  for (const id of [2, 1]) harness.world.wait(harness.node(id).start());
  harness.untilIsr("t", [1, 2]);
  for (const id of [1, 2]) expect(harness.valuesAt(id, "t")).toEqual(["b"]);
}, 60_000);
