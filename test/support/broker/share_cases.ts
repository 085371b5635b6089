/** What is asked of the APIs of share groups in each of their versions. */
import { expect } from "bun:test";
import type { Uuid } from "../../../engine/core/base/uuid.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import type { Offset } from "../../../engine/core/model/offsets.ts";
import type { Shares } from "../../../engine/server/coordinators/share/shares.ts";
import type { MembershipCase } from "./membership_cases.ts";

const GROUP = "every-share";
const STATES = "every-share-state";
const MEMBER = { groupId: GROUP, memberId: "own-id" };

/** The group's partitions have a state: it is begun behind the answer to a first heartbeat. */
export async function beginShares({ coordinator }: Shares, topicId: Uuid): Promise<void> {
  await coordinator.ensureTopic();
  for (const partition of [0, 1]) await coordinator.initialize({ groupId: GROUP, topicId, partition }, 0, -1 as Offset);
}

/** Lives of members are told in test/integration/server/coordinators/share. Asked in this order: what one begins another reads. */
export function shareCases(topic: string, topicId: () => Uuid): Record<string, MembershipCase> {
  const partitions = (fields: Record<string, unknown>) => ({
    groupId: STATES,
    topics: [{ topicId: topicId(), partitions: [{ partition: 1, ...fields }] }],
  });
  const done = (answer: Record<string, unknown>, fields: Record<string, unknown> = {}) =>
    expect(answer["results"]).toMatchObject([{
      topicId: topicId(),
      partitions: [{ partition: 1, errorCode: ErrorCode.NONE, ...fields }],
    }]);
  return {
    ShareGroupHeartbeat: {
      request: () => ({ ...MEMBER, memberEpoch: 0, subscribedTopicNames: [topic] }),
      check(answer) {
        expect(answer).toMatchObject({
          errorCode: ErrorCode.NONE,
          memberId: "own-id",
          memberEpoch: 2,
          heartbeatIntervalMs: 1000,
          assignment: { topicPartitions: [] },
        });
      },
    },
    ShareGroupDescribe: {
      request: () => ({ groupIds: [GROUP, "nowhere"], includeAuthorizedOperations: true }),
      check(answer) {
        expect(answer["groups"]).toMatchObject([
          {
            groupId: GROUP,
            errorCode: ErrorCode.NONE,
            groupState: "Stable",
            groupEpoch: 2,
            assignmentEpoch: 2,
            assignorName: "simple",
            members: [{ memberId: "own-id", memberEpoch: 2, subscribedTopicNames: [topic] }],
          },
          { groupId: "nowhere", errorCode: ErrorCode.GROUP_ID_NOT_FOUND },
        ]);
      },
    },
    ShareFetch: {
      request: () => ({
        ...MEMBER,
        shareSessionEpoch: 0,
        maxWaitMs: 0,
        minBytes: 0,
        maxBytes: 1000,
        maxRecords: 1,
        batchSize: 1,
        topics: [{ topicId: topicId(), partitions: [{ partitionIndex: 1, acknowledgementBatches: [] }] }],
        forgottenTopicsData: [],
      }),
      check(answer) {
        expect(answer).toMatchObject({
          errorCode: ErrorCode.NONE,
          acquisitionLockTimeoutMs: 30_000,
          responses: [{ topicId: topicId(), partitions: [{ partitionIndex: 1, errorCode: 0, acquiredRecords: [] }] }],
        });
      },
    },
    ShareAcknowledge: {
      request: (version) => ({ ...MEMBER, shareSessionEpoch: version, topics: [] }),
      check(answer, version) {
        const acquisitionLockTimeoutMs = version === 1 ? 0 : 30_000;
        expect(answer).toMatchObject({ errorCode: ErrorCode.NONE, acquisitionLockTimeoutMs, responses: [] });
      },
    },
    InitializeShareGroupState: {
      request: () => partitions({ stateEpoch: 3, startOffset: 5 }),
      check: (answer) => done(answer),
    },
    ReadShareGroupState: {
      request: () => partitions({ leaderEpoch: 0 }),
      check: (answer) => done(answer, { stateEpoch: 3, startOffset: 5, stateBatches: [] }),
    },
    WriteShareGroupState: {
      request: (version) =>
        partitions({
          stateEpoch: 3,
          leaderEpoch: 0,
          startOffset: 6,
          ...(version === 0 ? {} : { deliveryCompleteCount: 1 }),
          stateBatches: [{ firstOffset: 7, lastOffset: 7, deliveryState: 2, deliveryCount: 1 }],
        }),
      check: (answer) => done(answer),
    },
    DeleteShareGroupState: { request: () => partitions({}), check: (answer) => done(answer) },
    ReadShareGroupStateSummary: {
      request: () => partitions({ leaderEpoch: 0 }),
      check: (answer) => done(answer, { startOffset: -1, deliveryCompleteCount: -1 }),
    },
    DescribeShareGroupOffsets: {
      request: () => ({ groups: [{ groupId: GROUP, topics: [{ topicName: topic, partitions: [0, 1] }] }] }),
      check(answer) {
        expect(answer["groups"]).toMatchObject([{
          groupId: GROUP,
          errorCode: ErrorCode.NONE,
          topics: [{ topicName: topic, partitions: [{ partitionIndex: 0 }, { partitionIndex: 1, startOffset: 2 }] }],
        }]);
      },
    },
    AlterShareGroupOffsets: {
      request: () => ({
        groupId: "every-altered",
        topics: [{ topicName: topic, partitions: [{ partitionIndex: 0, startOffset: 1 }] }],
      }),
      check(answer) {
        expect(answer).toMatchObject({
          errorCode: ErrorCode.NONE,
          responses: [{ topicName: topic, partitions: [{ partitionIndex: 0, errorCode: ErrorCode.NONE }] }],
        });
      },
    },
    DeleteShareGroupOffsets: {
      request: () => ({ groupId: "every-altered", topics: [{ topicName: topic }] }),
      check(answer) {
        const errorCode = ErrorCode.NONE;
        expect(answer).toMatchObject({ errorCode, responses: [{ topicName: topic, errorCode }] });
      },
    },
  };
}
