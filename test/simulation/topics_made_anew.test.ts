/** Topics that are deleted and recreated under the same name while old replicas still exist. */
import { expect, test } from "bun:test";
import { deleteRecordsRequest, deleteRecordsResponse } from "../../engine/core/wire/api/21_delete_records.ts";
import { ClusterHarness } from "./cluster_harness.ts";

const DELETE_RECORDS = { request: deleteRecordsRequest, response: deleteRecordsResponse } as const;
const ALL = [1, 2, 3];
/** The maximum age of a data directory's checkpoint files. */
const CHECKPOINTED_MS = 90_000;

/** Creates a topic whose checkpointed log start offset is 4. */
function withDeletedRecords(seed: number): ClusterHarness {
  const harness = new ClusterHarness(seed, 3);
  harness.createTopic("t", [ALL]);
  for (const value of ["a", "b", "c", "d", "e"]) harness.produce("t", value);
  const partitions = [{ partitionIndex: 0, offset: 4 }];
  const response = harness.call(1, DELETE_RECORDS, { topics: [{ name: "t", partitions }], timeoutMs: 5_000 });
  expect(response.topics[0]!.partitions[0]!.errorCode).toBe(0);
  harness.world.time.advance(CHECKPOINTED_MS);
  return harness;
}

test("a new topic does not begin where the old one did, though every broker is killed at once", () => {
  const harness = withDeletedRecords(21);
  harness.deleteTopic("t");
  harness.createTopic("t", [ALL]);
  for (const value of ["new", "newer"]) expect(harness.produce("t", value).errorCode).toBe(0);
  for (const id of ALL) harness.node(id).kill();
  harness.cluster.startAll();
  harness.until(() => harness.isLed("t") && harness.partition("t").isr.length === 3);
  for (const id of ALL) expect(harness.valuesAt(id, "t")).toEqual(["new", "newer"]);
});

test("a broker that was away meanwhile takes part in the new one", () => {
  const harness = withDeletedRecords(22);
  harness.node(3).kill();
  harness.deleteTopic("t");
  harness.createTopic("t", [[1, 2]]);
  harness.deleteTopic("t");
  harness.until(() => harness.cluster.image.brokers.get(3)!.fenced);
  harness.createTopic("t", [ALL]);
  harness.produce("t", "new");
  harness.world.wait(harness.node(3).start());
  harness.until(() => harness.partition("t").isr.length === 3);
  harness.node(3).kill();
  harness.world.wait(harness.node(3).start());
  harness.until(() => harness.partition("t").isr.length === 3);
  expect(harness.valuesAt(3, "t")).toEqual(["new"]);
});

test("a topic that is deleted while a broker closes its log does not hinder the stop", () => {
  const harness = new ClusterHarness(24, 3);
  harness.createTopic("t", [ALL]);
  harness.produce("t", "one");
  const node = harness.node(2);
  node.disk.holdSyncs = true;
  const stopped = node.stop();
  harness.until(() => node.disk.heldSyncs > 0 && harness.cluster.image.brokers.get(2)!.fenced);
  harness.world.time.advance(500);
  harness.deleteTopic("t");
  harness.world.time.advance(500);
  node.disk.holdSyncs = false;
  node.disk.releaseSyncs();
  harness.world.wait(stopped);
  harness.world.wait(node.start());
});
