/** A manual assignment cannot put a new replica on a cordoned broker (KAFKA-20832). */
import { describe, expect, test } from "bun:test";
import { configRecord } from "../../../../engine/cluster/metadata/configs/topic_configs.ts";
import { ConfigResourceType } from "../../../../engine/cluster/metadata/image.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { broker, clusterImage, directoryOf, partition } from "../../../support/clusters.ts";
import { planContext, replayed } from "../../../support/images.ts";
import { planCreatePartitions, planCreateTopics, planReassignments } from "../../../support/whole_plans.ts";

const IMAGE = replayed(
  clusterImage({
    brokers: [broker(1), broker(2), broker(3), broker(4, { cordonedLogDirs: [directoryOf(4)] }), broker(5)],
    partitions: [partition([1, 2]), partition([1, 3]), partition([1, 4])],
  }),
  [configRecord(ConfigResourceType.BROKER, "3", "cordoned.log.dirs", "*")],
);

describe.each([
  ["its config", 3, 1],
  ["its heartbeat", 4, 2],
])("a broker that is cordoned by %s", (_, id, ownPartition) => {
  const refusal = {
    errorCode: ErrorCode.INVALID_REPLICA_ASSIGNMENT,
    errorMessage: `The manual partition assignment includes broker ${id}, but all its log directories are cordoned.`,
  };
  const reassign = (partitionIndex: number) =>
    planReassignments(planContext(IMAGE), [{ topic: "t", partitionIndex, replicas: [5, id] }], true).results;

  test("gets no replica of a new topic", () => {
    const assignments = [{ partitionIndex: 0, brokerIds: [1, id] }];
    const topic = { name: "new", numPartitions: -1, replicationFactor: -1, assignments, configs: [] };
    expect(planCreateTopics(planContext(IMAGE), [topic]).results).toMatchObject([refusal]);
  });

  test("gets no replica of a new partition", () => {
    const request = { name: "t", count: 4, assignments: [{ brokerIds: [1, id] }] };
    expect(planCreatePartitions(planContext(IMAGE), [request]).results).toMatchObject([refusal]);
  });

  test("gets no replica from a reassignment, but may keep one", () => {
    expect(reassign(0)).toMatchObject([refusal]);
    expect(reassign(ownPartition)).toMatchObject([{ errorCode: ErrorCode.NONE }]);
  });
});
