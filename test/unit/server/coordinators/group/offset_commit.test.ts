/** What differs between the versions of TxnOffsetCommit. */
import { expect, test } from "bun:test";
import { ErrorCode } from "../../../../../engine/core/model/error_code.ts";
import { ConsumerGroup } from "../../../../../engine/server/coordinators/group/consumer/consumer_group.ts";
import { newMember } from "../../../../../engine/server/coordinators/group/consumer/member.ts";
import { parseGroupRecord } from "../../../../../engine/server/coordinators/group/group_records.ts";
import { planOffsetCommit } from "../../../../../engine/server/coordinators/group/offset_commit.ts";
import type { CommitPlan } from "../../../../../engine/server/coordinators/group/offset_commit.ts";
import { numberedId } from "../../../../support/images.ts";

const TOPIC_ID = numberedId(1);

function plan(group: ConsumerGroup | undefined, epoch: number, apiVersion: number): CommitPlan | ErrorCode {
  const topics = [
    { name: "t", id: TOPIC_ID, partitions: [{ partition: 0, offset: 5, leaderEpoch: -1, metadata: "" }] },
  ];
  const claim = { memberId: "m1", groupInstanceId: null, epoch, isTransactional: true, apiVersion };
  return planOffsetCommit(
    group,
    { ...claim, groupId: "g", retentionMs: -1, topics },
    { nowMs: 0, metadataLengthMax: 0 },
  );
}

test.each([3, 6])(
  "version %d stores the topic ID, so that a recreated topic does not inherit the offset",
  (version) => {
    const { records } = plan(undefined, -1, version) as CommitPlan;
    expect(records.map(parseGroupRecord)).toMatchObject([{ value: { topicId: TOPIC_ID } }]);
  },
);

test("version 6 has its own codes for an unknown group and a stale epoch", () => {
  const group = new ConsumerGroup("g");
  group.putMember({ ...newMember("m1"), epoch: 5 });
  const codes = (version: number) => [plan(undefined, 5, version), plan(group, 6, version), plan(group, 4, version)];
  const { GROUP_ID_NOT_FOUND, ILLEGAL_GENERATION, STALE_MEMBER_EPOCH } = ErrorCode;
  expect(codes(5)).toEqual([ILLEGAL_GENERATION, ILLEGAL_GENERATION, ILLEGAL_GENERATION]);
  expect(codes(6)).toEqual([GROUP_ID_NOT_FOUND, STALE_MEMBER_EPOCH, STALE_MEMBER_EPOCH]);
});
