/** A clock jump ends a session even if a heartbeat arrives right after it. */
import { expect, test } from "bun:test";
import { Client } from "../../../../engine/cluster/client/client.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { joinGroupRequest, joinGroupResponse } from "../../../../engine/core/wire/api/11_join_group.ts";
import { heartbeatRequest, heartbeatResponse } from "../../../../engine/core/wire/api/12_heartbeat.ts";
import { syncGroupRequest, syncGroupResponse } from "../../../../engine/core/wire/api/14_sync_group.ts";
import {
  consumerGroupHeartbeatRequest,
  consumerGroupHeartbeatResponse,
} from "../../../../engine/core/wire/api/68_consumer_group_heartbeat.ts";
import { testBroker } from "../../../../engine/embed/testing/index.ts";
import { until } from "../../../support/broker/harness.ts";
import { findGroup } from "../../../support/group/wire_groups.ts";
import { ShareMemberClient } from "../../../support/share/wire_shares.ts";

const JOIN = { request: joinGroupRequest, response: joinGroupResponse };
const SYNC = { request: syncGroupRequest, response: syncGroupResponse };
const HEARTBEAT = { request: heartbeatRequest, response: heartbeatResponse };
const CONSUMER = { request: consumerGroupHeartbeatRequest, response: consumerGroupHeartbeatResponse };
const DAY_MS = 86_400_000;
/** Not every jump has a heartbeat right behind it. */
const JUMPS = 10;
const groupId = "g";

/** Each joins the group and returns a function that sends one heartbeat. */
const JOINS = {
  async classic(client: Client) {
    const protocols = [{ name: "p", metadata: new Uint8Array() }];
    const request = { groupId, memberId: "", protocolType: "test", protocols, sessionTimeoutMs: 600_000 };
    const { generationId, memberId } = await client.call(JOIN, request, 0);
    await client.call(SYNC, { groupId, generationId, memberId, assignments: [] }, 0);
    return () => client.call(HEARTBEAT, { groupId, generationId, memberId });
  },
  async consumer(client: Client) {
    const member = { groupId, memberId: "m" };
    const request = {
      ...member,
      memberEpoch: 0,
      subscribedTopicNames: ["t"],
      rebalanceTimeoutMs: 600_000,
      topicPartitions: [],
    };
    const { memberEpoch } = await client.call(CONSUMER, request);
    return () => client.call(CONSUMER, { ...member, memberEpoch });
  },
  async share(client: Client) {
    const member = new ShareMemberClient(client, groupId, "m");
    await member.heartbeat(["t"]);
    return () => member.heartbeat();
  },
};

test.each(["classic", "consumer", "share"] as const)("a jump removes a busy member of a %s group", async (type) => {
  await using broker = await testBroker();
  const port = Number(broker.bootstrapServers.split(":")[1]);
  const client = await Client.connect({ host: "127.0.0.1", port, clientId: "test" });
  try {
    await findGroup(client, groupId);
    await until(
      async () =>
        (await client.call(HEARTBEAT, { groupId, generationId: 0, memberId: "m" })).errorCode ===
        ErrorCode.UNKNOWN_MEMBER_ID,
      "the coordinator has loaded",
    );
    for (let jump = 0; jump < JUMPS; jump++) {
      const heartbeat = await JOINS[type](client);
      expect((await heartbeat()).errorCode).toBe(ErrorCode.NONE);
      const advancing = broker.clock.advance(DAY_MS);
      while (Bun.peek.status(advancing) === "pending") await heartbeat();
      await advancing;
      expect((await heartbeat()).errorCode).toBe(ErrorCode.UNKNOWN_MEMBER_ID);
    }
  } finally {
    client.close();
  }
});
