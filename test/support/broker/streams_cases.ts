/** Test cases for every version of the streams group APIs. */
import { expect } from "bun:test";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { topologyOf } from "../group/streams/topologies.ts";
import type { MembershipCase } from "./membership_cases.ts";

const GROUP = "every-stream";

/** Member lifecycles are tested in test/unit/server/coordinators/group/streams. */
export function streamsCases(topic: string): Record<string, MembershipCase> {
  return {
    StreamsGroupHeartbeat: {
      request: () => ({
        groupId: GROUP,
        memberId: "own-id",
        memberEpoch: 0,
        endpointInformationEpoch: 0,
        rebalanceTimeoutMs: 60_000,
        processId: "process",
        topology: topologyOf({ reads: [topic] }),
      }),
      check(response) {
        expect(response).toMatchObject({
          errorCode: ErrorCode.NONE,
          memberId: "own-id",
          memberEpoch: 1,
          heartbeatIntervalMs: 5000,
          status: [{ statusCode: 5 }],
          activeTasks: [],
        });
      },
    },
    StreamsGroupDescribe: {
      request: () => ({ groupIds: [GROUP, "nowhere"], includeAuthorizedOperations: true }),
      check(response) {
        expect(response["groups"]).toMatchObject([
          {
            groupId: GROUP,
            errorCode: ErrorCode.NONE,
            groupState: "Assigning",
            groupEpoch: 2,
            assignmentEpoch: 1,
            topology: { epoch: 0, subtopologies: [{ subtopologyId: "0", sourceTopics: [topic] }] },
            members: [{ memberId: "own-id", memberEpoch: 1, processId: "process" }],
          },
          { groupId: "nowhere", errorCode: ErrorCode.GROUP_ID_NOT_FOUND },
        ]);
      },
    },
  };
}
