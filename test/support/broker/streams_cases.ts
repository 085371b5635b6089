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
      check(response, version) {
        expect(response).toMatchObject({
          errorCode: ErrorCode.NONE,
          memberId: "own-id",
          memberEpoch: 1,
          heartbeatIntervalMs: 5000,
          taskOffsetIntervalMs: 60_000,
          acceptableRecoveryLag: version >= 1 ? 10_000 : -1,
          topologyDescriptionRequired: false,
          status: [{ statusCode: 5 }],
          activeTasks: [],
        });
      },
    },
    StreamsGroupDescribe: {
      request: (version) => ({
        groupIds: [GROUP, "nowhere"],
        includeAuthorizedOperations: true,
        includeTopologyDescription: version >= 1,
      }),
      check(response, version) {
        expect(response["groups"]).toMatchObject([
          {
            groupId: GROUP,
            errorCode: ErrorCode.NONE,
            groupState: "Assigning",
            groupEpoch: 2,
            assignmentEpoch: 1,
            assignorName: version >= 1 ? "sticky" : null,
            topologyDescription: null,
            topologyDescriptionStatus: version >= 1 ? 1 : 0,
            topology: { epoch: 0, subtopologies: [{ subtopologyId: "0", sourceTopics: [topic] }] },
            members: [{ memberId: "own-id", memberEpoch: 1, processId: "process" }],
          },
          { groupId: "nowhere", errorCode: ErrorCode.GROUP_ID_NOT_FOUND },
        ]);
      },
    },
    StreamsGroupTopologyDescriptionUpdate: {
      request: () => ({
        groupId: GROUP,
        memberId: "own-id",
        topologyEpoch: 0,
        topologyDescription: { subtopologies: [], globalStores: [] },
      }),
      check: (response) => expect(response).toMatchObject({ errorCode: ErrorCode.UNSUPPORTED_VERSION }),
    },
  };
}
