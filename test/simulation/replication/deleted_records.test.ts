/** The leader responds to DeleteRecords only after all live replicas have advanced their log start offset. */
import { expect, test } from "bun:test";
import { deleteRecordsRequest, deleteRecordsResponse } from "../../../engine/core/wire/api/21_delete_records.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { ClusterHarness } from "../cluster_harness.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { makeBatch } from "../../support/log_harness.ts";

const DELETE_RECORDS = { request: deleteRecordsRequest, response: deleteRecordsResponse } as const;

function deleteBefore(harness: ClusterHarness, offset: number) {
  const { leader } = harness.partition("t");
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, offset }] }];
  return harness.call(leader, DELETE_RECORDS, { topics, timeoutMs: 1_500 }).topics[0]!.partitions[0]!;
}

function startAt(harness: ClusterHarness, id: number): number {
  return harness.node(id).store!.partitions.openedAt("t", 0)!.log.logStartOffset;
}

function filled(seed: number): ClusterHarness {
  const harness = new ClusterHarness(seed, 3);
  harness.createTopic("t", [[1, 2, 3]]);
  for (const value of ["a", "b", "c", "d"]) harness.produce("t", value);
  return harness;
}

test("the answer comes when no replica has the records any more", () => {
  const harness = filled(41);
  expect(deleteBefore(harness, 3)).toMatchObject({ errorCode: ErrorCode.NONE, lowWatermark: 3 });
  expect([1, 2, 3].map((id) => startAt(harness, id))).toEqual([3, 3, 3]);
});

test("a replica that is slow makes it late, one that is dead does not", () => {
  const harness = filled(42);
  const { network } = harness.world;
  for (const other of ["n1", "n2"]) network.cut("n3", other);
  expect(deleteBefore(harness, 2).errorCode).toBe(ErrorCode.REQUEST_TIMED_OUT);
  network.mendAll();
  expect(deleteBefore(harness, 3)).toMatchObject({ errorCode: ErrorCode.NONE, lowWatermark: 3 });
  expect(startAt(harness, 3)).toBe(3);
  harness.node(3).kill();
  harness.until(() => harness.node(1).store!.image.brokers.get(3)!.fenced);
  expect(deleteBefore(harness, 4)).toMatchObject({ errorCode: ErrorCode.NONE, lowWatermark: 4 });
});

test("a leader whose fsyncs hang responds in time", () => {
  const harness = filled(44);
  const { time } = harness.world;
  harness.node(1).stallDisk(60_000);
  const beganMs = time.nowMs;
  expect(deleteBefore(harness, 2).errorCode).toBe(ErrorCode.REQUEST_TIMED_OUT);
  expect(time.nowMs - beganMs).toBeLessThan(2_500);
});

test("a leader that is followed meanwhile says so", () => {
  const harness = filled(43);
  const { network } = harness.world;
  for (const other of ["n1", "n2"]) network.cut("n3", other);
  const client = harness.world.connect("n1");
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, offset: 2 }] }];
  const answered = client.call(DELETE_RECORDS, { topics, timeoutMs: 60_000 });
  harness.world.time.advance(100);
  network.cut("n1", "controller");
  harness.until(() => harness.partition("t").leader === 2);
  network.mend("n1", "controller");
  expect(harness.world.wait(answered).topics[0]!.partitions[0]!.errorCode).toBe(ErrorCode.NOT_LEADER_OR_FOLLOWER);
});

test("a diverged replica rejoins when its log ends at the leader's start, inside a batch", () => {
  const harness = filled(45);
  const produce = (id: number, acks: number, values: string[]) =>
    harness.call(
      id,
      { request: produceRequest, response: produceResponse },
      {
        acks,
        timeoutMs: 5_000,
        topicData: [
          {
            name: "t",
            topicId: harness.cluster.image.topic("t")!.id,
            partitionData: [{ index: 0, records: makeBatch(values) }],
          },
        ],
      },
    ).responses[0]!.partitionResponses[0]!.baseOffset;
  for (const other of ["n2", "n3"]) harness.world.network.cut("n1", other);
  expect(produce(1, 1, ["lost"])).toBe(4);
  harness.node(1).kill();
  harness.until(() => harness.partition("t").leader === 2 && harness.isLed("t"));
  expect(produce(2, -1, ["e", "f"])).toBe(4);
  expect(deleteBefore(harness, 5).errorCode).toBe(ErrorCode.NONE);
  harness.world.network.mendAll();
  void harness.node(1).start();
  harness.until(() => harness.partition("t").isr.includes(1));
  expect([startAt(harness, 1), harness.logAt(1, "t").logEndOffset]).toEqual([5, 6]);
});
