/** What is asked of the APIs of the consumer protocol in each of their versions. */
import { expect } from "bun:test";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import type { MembershipCase } from "./membership_cases.ts";

const UUID_TEXT = /^[A-Za-z0-9_-]{22}$/;

/** Lives of members are told in test/unit/server/coordinators/group/consumer. */
export const CONSUMER_CASES: Record<string, MembershipCase> = {
  ConsumerGroupHeartbeat: {
    request: (version) => ({
      groupId: `every-consumer-${version}`,
      memberId: version === 0 ? "" : "own-id",
      memberEpoch: 0,
      rebalanceTimeoutMs: 10_000,
      subscribedTopicNames: ["absent"],
      ...(version === 0 ? {} : { subscribedTopicRegex: "abs.*" }),
      topicPartitions: [],
    }),
    check(answer, version) {
      expect(answer).toMatchObject({
        errorCode: ErrorCode.NONE,
        memberEpoch: 2,
        heartbeatIntervalMs: 5000,
        assignment: { topicPartitions: [] },
      });
      expect(answer["memberId"]).toMatch(version === 0 ? UUID_TEXT : /^own-id$/);
    },
  },
  ConsumerGroupDescribe: {
    request: () => ({ groupIds: ["every-consumer-1", "nowhere"], includeAuthorizedOperations: true }),
    check(answer, version) {
      expect(answer["groups"]).toMatchObject([
        {
          groupId: "every-consumer-1",
          errorCode: ErrorCode.NONE,
          groupState: "Stable",
          groupEpoch: 2,
          assignmentEpoch: 2,
          assignorName: "uniform",
          members: [{
            memberId: "own-id",
            memberEpoch: 2,
            subscribedTopicNames: ["absent"],
            subscribedTopicRegex: "abs.*",
            memberType: version === 0 ? -1 : 1,
          }],
        },
        { groupId: "nowhere", errorCode: ErrorCode.GROUP_ID_NOT_FOUND },
      ]);
    },
  },
};
