/** A member of a group while its coordinator comes and goes. */
import { expect, test } from "bun:test";
import type { Cluster } from "../../../../engine/cluster/client/cluster.ts";
import { GroupMember } from "../../../../engine/tools/client/group_member.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { findCoordinatorRequest } from "../../../../engine/core/wire/api/10_find_coordinator.ts";
import { TOPIC_ID, microtasks } from "../../../support/log_harness.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

test("a heartbeat that finds no coordinator for a moment is sent again", async () => {
  const { COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NONE, NOT_COORDINATOR } = ErrorCode;
  const codes = [NONE, NOT_COORDINATOR, COORDINATOR_NOT_AVAILABLE, COORDINATOR_LOAD_IN_PROGRESS];
  let beats = 0;
  let searches = 0;
  const client = {
    isLost: false,
    versionOf: () => 1,
    call: async () => {
      const errorCode = codes[beats++] ?? NONE;
      return { errorCode, errorMessage: null, memberEpoch: 1, heartbeatIntervalMs: 1000, assignment: null };
    },
  };
  const place = { errorCode: NONE, errorMessage: "", nodeId: 1, host: "h", port: 1 };
  const cluster = {
    any: async () => {
      searches++;
      return { coordinators: [place] };
    },
    versionOf: () => findCoordinatorRequest.versions.last,
    learn: () => {},
    broker: async () => client,
  } as unknown as Cluster;
  const clock = new ManualClock();
  const topic = { name: "t", id: TOPIC_ID, leaders: [1], leaderEpochs: [0], isrs: [[1]] };
  const member = await GroupMember.join({ cluster, clock, groupId: "g", memberId: "m", topic });
  for (let beat = 0; beat < 6; beat++) {
    clock.advance(1000);
    await microtasks();
  }
  expect(member.isReassigned).toBe(false);
  expect(beats).toBeGreaterThan(codes.length);
  // It may be another broker.
  expect(searches).toBe(2);
});
