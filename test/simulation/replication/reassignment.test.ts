/** Partition reassignments requested through the admin API. */
import { expect, test } from "bun:test";
import {
  alterPartitionReassignmentsRequest,
  alterPartitionReassignmentsResponse,
} from "../../../engine/core/wire/api/45_alter_partition_reassignments.ts";
import {
  listPartitionReassignmentsRequest,
  listPartitionReassignmentsResponse,
} from "../../../engine/core/wire/api/46_list_partition_reassignments.ts";
import { logChanges } from "../../../engine/cluster/metadata/change_lines.ts";
import { RecordingLogger } from "../../support/directory_harness.ts";
import { ClusterHarness } from "../cluster_harness.ts";

const ALTER = { request: alterPartitionReassignmentsRequest, response: alterPartitionReassignmentsResponse } as const;
const LIST = { request: listPartitionReassignmentsRequest, response: listPartitionReassignmentsResponse } as const;
/** Shortens the delay before deleted files are removed. */
const SOON = { "log.segment.delete.delay.ms": "1000" };

function reassign(harness: ClusterHarness, replicas: number[] | null, through = 1): number {
  const partitions = [{ partitionIndex: 0, replicas }];
  return harness.call(through, ALTER, { topics: [{ name: "t", partitions }] }).responses[0]!.partitions[0]!.errorCode;
}

test("a partition moves: the new replicas have everything, the old ones delete their data", () => {
  const harness = new ClusterHarness(11, 5, SOON);
  harness.createTopic("t", [[1, 2, 3]], { "min.insync.replicas": "2" });
  for (const value of ["one", "two"]) expect(harness.produce("t", value).errorCode).toBe(0);
  expect(reassign(harness, [4, 5, 3])).toBe(0);
  harness.until(() => harness.partition("t").addingReplicas.length === 0);
  expect(harness.partition("t")).toMatchObject({ replicas: [4, 5, 3], removingReplicas: [] });
  expect(harness.produce("t", "three")).toMatchObject({ errorCode: 0, baseOffset: 2 });
  for (const id of [4, 5, 3]) expect(harness.valuesAt(id, "t")).toEqual(["one", "two", "three"]);
  for (const id of [1, 2]) {
    harness.until(() => harness.foldersAt(id, "t").length === 0);
    expect(harness.valuesAt(id, "t")).toBeNull();
  }
});

test("one that cannot get there is listed, and goes back when it is cancelled", () => {
  const harness = new ClusterHarness(12, 4, SOON);
  harness.createTopic("t", [[1, 2]]);
  harness.produce("t", "one");
  harness.node(4).kill();
  expect(reassign(harness, [4, 2])).toBe(0);
  const topics = [
    { name: "t", partitions: [{ partitionIndex: 0, replicas: [4, 2, 1], addingReplicas: [4], removingReplicas: [1] }] },
  ];
  harness.until(() => harness.node(3).store!.image.topic("t")!.partitions[0]!.addingReplicas.length > 0);
  expect(harness.call(3, LIST, { topics: null })).toMatchObject({ errorCode: 0, topics });
  expect(reassign(harness, null, 3)).toBe(0);
  expect(reassign(harness, null)).toBe(85);
  expect(harness.partition("t")).toMatchObject({ replicas: [2, 1], addingReplicas: [], removingReplicas: [] });
  expect(harness.produce("t", "two")).toMatchObject({ errorCode: 0, baseOffset: 1 });
});

test.each([
  { from: [1], to: [4], minIsr: 2 },
  { from: [1], to: [1, 2, 4], minIsr: 3 },
  { from: [1, 2], to: [1, 4], minIsr: 3 },
])("a replica that is being added does not raise the minimum ISR: %j", ({ from, minIsr, to }) => {
  const harness = new ClusterHarness(14, 4, SOON);
  harness.createTopic("t", [from], { "min.insync.replicas": String(minIsr) });
  expect(harness.produce("t", "one").errorCode).toBe(0);
  harness.node(4).kill();
  expect(reassign(harness, [...to])).toBe(0);
  harness.until(() => harness.node(1).store!.image.topic("t")!.partitions[0]!.addingReplicas.includes(4));
  expect(harness.produce("t", "two")).toMatchObject({ errorCode: 0, baseOffset: 1 });
  harness.world.wait(harness.node(4).start());
  harness.until(() => harness.partition("t").addingReplicas.length === 0);
  expect(harness.valuesAt(4, "t")).toEqual(["one", "two"]);
});

test("a new replica that falls behind while its leader commits alone is no eligible leader", () => {
  const harness = new ClusterHarness(15, 4, SOON);
  harness.createTopic("t", [[1]], { "min.insync.replicas": "2" });
  harness.node(4).kill();
  expect(reassign(harness, [2, 4])).toBe(0);
  harness.until(() => harness.partition("t").isr.includes(2));
  harness.node(2).kill();
  harness.until(() => !harness.node(1).store!.image.topic("t")!.partitions[0]!.isr.includes(2));
  expect(harness.partition("t").eligibleLeaderReplicas).toEqual([]);
  expect(harness.produce("t", "one").errorCode).toBe(0);
});

test("a broker that was away while its replica moved deletes it when it is back", () => {
  const harness = new ClusterHarness(13, 4, SOON);
  harness.createTopic("t", [[1, 2, 3]]);
  harness.produce("t", "one");
  harness.node(3).kill();
  expect(reassign(harness, [1, 2, 4])).toBe(0);
  harness.until(() => harness.partition("t").removingReplicas.length === 0);
  expect(harness.foldersAt(3, "t")).toEqual(["t-0"]);
  harness.world.wait(harness.node(3).start());
  harness.until(() => harness.foldersAt(3, "t").length === 0);
});

test("the only replica's return after a crash is no error while its successor is being added", () => {
  const harness = new ClusterHarness(16, 3, { "flush.mode": "os" });
  const logger = new RecordingLogger();
  harness.createTopic("t", [[1]]);
  harness.node(3).store!.onImage((image, delta) => logChanges(logger, image, delta));
  harness.node(2).kill();
  expect(reassign(harness, [2])).toBe(0);
  harness.node(1).kill();
  harness.until(() => harness.partition("t").leader < 0);
  harness.world.wait(harness.node(1).start());
  harness.until(() => logger.lines.some((line) => /leads again|unclean leader/.test(line)));
  expect(logger.lines.filter((line) => line.startsWith("error"))).toEqual([]);
});
