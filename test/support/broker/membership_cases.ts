/** What is asked of the membership APIs of classic groups in each of their versions. */
import { expect } from "bun:test";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";

type Value = Record<string, unknown>;

export interface MembershipCase {
  readonly request: (version: number) => Value;
  readonly check: (answer: Value, version: number) => void;
}

const KNOWN_ID_SINCE_VERSION = 4;
const sender = { groupId: "nowhere", generationId: 1, memberId: "nobody" };

/** Of groups that nobody is in; test/integration/server/coordinators/group/classic/served.test.ts goes through whole lives of members. */
export const MEMBERSHIP_CASES: Record<string, MembershipCase> = {
  JoinGroup: {
    request: (version) => ({
      groupId: `every-${version}`,
      sessionTimeoutMs: 10_000,
      memberId: "",
      protocolType: "consumer",
      protocols: [{ name: "range", metadata: new Uint8Array(4) }],
    }),
    check(answer, version) {
      const { errorCode, protocolName, members } = answer;
      if (version < KNOWN_ID_SINCE_VERSION) {
        expect(answer).toMatchObject({ errorCode: ErrorCode.NONE, generationId: 1, protocolName: "range" });
        expect((members as Value[]).length).toBe(1);
        return;
      }
      expect({ errorCode, protocolName }).toEqual({
        errorCode: ErrorCode.MEMBER_ID_REQUIRED,
        protocolName: version < 7 ? "" : null,
      });
    },
  },
  SyncGroup: {
    request: (version) => ({
      ...sender,
      ...(version < 5 ? {} : { protocolType: "consumer", protocolName: "range" }),
      assignments: [],
    }),
    check: (answer) => expect(answer["errorCode"]).toBe(ErrorCode.UNKNOWN_MEMBER_ID),
  },
  Heartbeat: {
    request: () => sender,
    check: (answer) => expect(answer["errorCode"]).toBe(ErrorCode.UNKNOWN_MEMBER_ID),
  },
  LeaveGroup: {
    request: (version) => ({
      groupId: "nowhere",
      ...(version < 3 ? { memberId: "nobody" } : { members: [{ memberId: "nobody" }] }),
    }),
    check(answer, version) {
      const errorCode = ErrorCode.UNKNOWN_MEMBER_ID;
      if (version < 3) expect(answer["errorCode"]).toBe(errorCode);
      else {
        expect(answer["errorCode"]).toBe(ErrorCode.NONE);
        expect(answer["members"]).toMatchObject([{ memberId: "nobody", groupInstanceId: null, errorCode }]);
      }
    },
  },
};
