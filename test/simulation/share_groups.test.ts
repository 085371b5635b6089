/** Share groups whose partition leader, group coordinator and share coordinator are different brokers. */
import { expect, test } from "bun:test";
import { planCreatePartitions } from "../../engine/cluster/metadata/plans/plan_partitions.ts";
import { ErrorCode } from "../../engine/core/model/error_code.ts";
import { LAST_OFFSET_DELTA_AT } from "../../engine/core/model/record_batch.ts";
import { ShareMemberClient } from "../support/share/wire_shares.ts";
import { ClusterHarness } from "./cluster_harness.ts";
import { SHARE_PROPERTIES, joinShareGroup, shareOffsetsOf } from "./share_harness.ts";

test("what one leader was told is done is not delivered by the next", () => {
  const harness = new ClusterHarness(61, 3, SHARE_PROPERTIES);
  harness.createTopic("t", [[1, 2, 3]], { "min.insync.replicas": "2" });
  const groups = ["a", "b", "c", "d", "e"]; // some of them coordinated elsewhere than the partition is led
  for (const groupId of groups) joinShareGroup(harness, groupId);
  const topicId = harness.cluster.image.topic("t")!.id;
  const fetchAll = (at: number, groupId: string) => {
    const member = new ShareMemberClient(harness.world.connect(`n${at}`), groupId, "m");
    const got = () =>
      harness.world.wait(member.fetch(topicId, member.sessionEpoch === 0 ? { 0: [] } : {}, { maxWaitMs: 500 }));
    return { member, got };
  };
  const members = groups.map((groupId) => fetchAll(1, groupId));
  for (const { got } of members) expect(got().flatMap(({ errorCode }) => errorCode)).toEqual([0]); // begins at the end of the log
  for (const value of ["one", "two", "three"]) expect(harness.produce("t", value).errorCode).toBe(0);
  for (const { got, member } of members) {
    expect(got()[0]!.values).toEqual(["one", "two", "three"]);
    expect(harness.world.wait(member.acknowledge(topicId, { 0: [[0, 1, 1]] }))).toEqual([0]);
  }
  harness.node(1).kill();
  harness.until(() => harness.partition("t").leader === 2 && harness.isLed("t"));
  for (const groupId of groups) {
    const { got } = fetchAll(2, groupId);
    expect(got()[0]!.values).toEqual(["three"]);
  }
});

test("members wait while what is stored of their group moves to another broker", () => {
  const harness = new ClusterHarness(62, 4, {
    ...SHARE_PROPERTIES,
    "share.coordinator.state.topic.num.partitions": "1",
  });
  harness.createTopic("t", [[1]]);
  joinShareGroup(harness, "g");
  const { id: topicId } = harness.cluster.image.topic("t")!;
  const member = new ShareMemberClient(harness.world.connect("n1"), "g", "m");
  const got = () =>
    harness.world.wait(member.fetch(topicId, member.sessionEpoch === 0 ? { 0: [] } : {}, { maxWaitMs: 500 }));
  expect(got().map(({ errorCode }) => errorCode)).toEqual([0]);
  for (const value of ["one", "two", "three"]) expect(harness.produce("t", value).errorCode).toBe(0);
  expect(got()[0]!.values).toEqual(["one", "two", "three"]);
  // The share coordinator is killed, and has no successor yet when the member acknowledges.
  const leader = () => harness.partition("__share_group_state").leader;
  const before = leader();
  expect(before).not.toBe(1);
  harness.node(before).kill();
  expect(harness.world.wait(member.acknowledge(topicId, { 0: [[0, 1, 1]] }))).toEqual([0]);
  expect(leader()).not.toBe(before);
});

test.each([0x01, 0x80])("a batch whose last offset has rotted by mask %d ends what a member acquires", (mask) => {
  const harness = new ClusterHarness(63, 3, SHARE_PROPERTIES);
  harness.createTopic("t", [[1]]);
  joinShareGroup(harness, "g");
  const { id: topicId } = harness.cluster.image.topic("t")!;
  const member = new ShareMemberClient(harness.world.connect("n1"), "g", "m");
  const fetch = () =>
    harness.world.wait(
      member.ask({
        topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }],
        maxWaitMs: 100,
      }),
    ).responses[0]!.partitions[0]!;
  fetch(); // begins at the end of the log
  harness.produce("t", "one");
  const log = harness.logAt(1, "t");
  const second = log.sizeBytes;
  for (const value of ["two", "three"]) harness.produce("t", value);
  harness.node(1).disk.flip(log.segments[0]!.logPath, second + LAST_OFFSET_DELTA_AT, mask);
  expect(fetch().acquiredRecords).toMatchObject([{ firstOffset: 0, lastOffset: 0 }]);
  const { acquiredRecords, errorCode } = fetch();
  expect(acquiredRecords).toEqual([]);
  expect(errorCode).toBeOneOf([ErrorCode.CORRUPT_MESSAGE, ErrorCode.KAFKA_STORAGE_ERROR]); // before and after the scrub's report
});

test("a new group does not start at the stale high watermark of a new leader", () => {
  const harness = new ClusterHarness(64, 3, SHARE_PROPERTIES);
  harness.createTopic("t", [[1, 2]], { "min.insync.replicas": "2" });
  joinShareGroup(harness, "g");
  expect(harness.produce("t", "before").errorCode).toBe(0);
  harness.node(1).kill();
  harness.until(() => harness.partition("t").leader === 2 && harness.isLed("t"));
  const member = new ShareMemberClient(harness.world.connect("n2"), "g", "m");
  const [fetched] = harness.world.wait(
    member.fetch(harness.cluster.image.topic("t")!.id, { 0: [] }, { maxWaitMs: 500 }),
  );
  expect(fetched!.errorCode).toBe(ErrorCode.OFFSET_NOT_AVAILABLE);
});

test("a group keeps the start of its first fetch, although it has acknowledged nothing", () => {
  const harness = new ClusterHarness(65, 3, SHARE_PROPERTIES);
  harness.createTopic("t", [[1, 2]]);
  joinShareGroup(harness, "g");
  const fetchAt = (id: number) => {
    const member = new ShareMemberClient(harness.world.connect(`n${id}`), "g", "m");
    return harness.world.wait(member.fetch(harness.cluster.image.topic("t")!.id, { 0: [] }, { maxWaitMs: 500 }))[0]!;
  };
  harness.produce("t", "before");
  expect(fetchAt(1).values).toEqual([]);
  harness.produce("t", "after");
  harness.elect("t", 2);
  expect(fetchAt(2).values).toEqual(["after"]);
});

test("a partition that is added to a group's topic starts at offset 0", () => {
  const harness = new ClusterHarness(66, 3, SHARE_PROPERTIES);
  harness.createTopic("t", [[1]]);
  const member = joinShareGroup(harness, "g");
  const growth = [{ name: "t", count: 2, assignments: [{ brokerIds: [2] }] }];
  harness.world.wait(harness.cluster.controller.change((context) => planCreatePartitions(context, growth)));
  harness.produce("t", ["one", "two"], 1);
  for (let beats = 0; beats < 4; beats++) {
    harness.world.wait(member.heartbeat());
    harness.world.time.advance(1_000);
  }
  expect(shareOffsetsOf(harness, "g")).toMatchObject([{ startOffset: -1 }, { startOffset: 0, lag: 2 }]);
});

test("the lag is known for partitions of which the coordinator has no replica", () => {
  const harness = new ClusterHarness(67, 3, SHARE_PROPERTIES);
  harness.createTopic("t", [[1], [2], [3]]);
  joinShareGroup(harness, "g");
  for (const index of [0, 1, 2]) {
    const member = new ShareMemberClient(harness.world.connect(`n${index + 1}`), "g", "m");
    harness.world.wait(member.fetch(harness.cluster.image.topic("t")!.id, { [index]: [] }, { maxWaitMs: 500 }));
    harness.produce("t", ["a", "b", "c"].slice(index), index);
  }
  expect(shareOffsetsOf(harness, "g").map(({ lag }) => lag)).toEqual([3, 2, 1]);
});
