import { expect, test } from "bun:test";
import {
  shareGroupHeartbeatRequest,
  shareGroupHeartbeatResponse,
} from "../../../../../engine/core/wire/api/76_share_group_heartbeat.ts";
import {
  shareGroupDescribeRequest,
  shareGroupDescribeResponse,
} from "../../../../../engine/core/wire/api/77_share_group_describe.ts";
import { startTestBroker } from "../../../../support/broker/harness.ts";
import { findGroup } from "../../../../support/group/wire_groups.ts";

const HEARTBEAT = { request: shareGroupHeartbeatRequest, response: shareGroupHeartbeatResponse };
const DESCRIBE = { request: shareGroupDescribeRequest, response: shareGroupDescribeResponse };

test("an empty share group's target is up to date, and the interval does not delay its next member", async () => {
  const properties = { "offsets.topic.num.partitions": "1", "group.share.assignment.interval.ms": "15000" };
  const running = await startTestBroker({ properties });
  const client = await running.connect();
  try {
    await findGroup(client, "g");
    const heartbeat = (memberId: string, memberEpoch: number) =>
      client.call(HEARTBEAT, { groupId: "g", memberId, memberEpoch, subscribedTopicNames: ["t"] });
    await heartbeat("m1", 0);
    await heartbeat("m1", -1);
    const { groups } = await client.call(DESCRIBE, { groupIds: ["g"], includeAuthorizedOperations: false });
    expect(groups).toMatchObject([{ groupEpoch: 3, assignmentEpoch: 3 }]);
    expect((await heartbeat("m2", 0)).memberEpoch).toBe(4);
  } finally {
    client.close();
    await running.stop();
  }
});
