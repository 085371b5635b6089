/**
 * Consumer groups over the wire: a member's life in both versions, groups of mixed protocols, offsets of members,
 * a group's own configs, a directory without group.version, and what a killed broker finds again.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join as joinPath } from "node:path";
import type { Client } from "../../../../../../engine/cluster/client/client.ts";
import { Client as WireClient } from "../../../../../../engine/cluster/client/client.ts";
import { ErrorCode, errorName } from "../../../../../../engine/core/model/error_code.ts";
import { joinGroupRequest, joinGroupResponse } from "../../../../../../engine/core/wire/api/11_join_group.ts";
import { updateFeaturesRequest, updateFeaturesResponse } from "../../../../../../engine/core/wire/api/57_update_features.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../../../../../engine/core/wire/api/44_incremental_alter_configs.ts";
import {
  consumerGroupHeartbeatRequest,
  consumerGroupHeartbeatResponse,
} from "../../../../../../engine/core/wire/api/68_consumer_group_heartbeat.ts";
import {
  consumerGroupDescribeRequest,
  consumerGroupDescribeResponse,
} from "../../../../../../engine/core/wire/api/69_consumer_group_describe.ts";
import type { InputOf } from "../../../../../../engine/core/wire/schema.ts";
import { startTestBroker } from "../../../../../support/broker/harness.ts";
import type { TestBroker } from "../../../../../support/broker/harness.ts";
import { Millrace } from "../../../../../support/programs/millrace.ts";
import { commit, createTopic, deleteGroup, deleteTopic, fetch, findGroup, listed } from "../../../../../support/group/wire_groups.ts";
import { subscription } from "../../../../../support/group/consumer/stage.ts";

const BEAT = { request: consumerGroupHeartbeatRequest, response: consumerGroupHeartbeatResponse };
const DESCRIBE = { request: consumerGroupDescribeRequest, response: consumerGroupDescribeResponse };
const AT_ONCE = { "group.consumer.assignment.interval.ms": "0" };

let running: TestBroker;
let client: Client;

type Beat = Partial<InputOf<typeof consumerGroupHeartbeatRequest>>;

function beat(to: Client, groupId: string, memberId: string, memberEpoch: number, fields: Beat = {}, version = 1) {
  return to.call(BEAT, { groupId, memberId, memberEpoch, ...fields }, version);
}

function join(to: Client, groupId: string, memberId: string, topics: string[], fields: Beat = {}, version = 1) {
  const joining = { rebalanceTimeoutMs: 10_000, subscribedTopicNames: topics, topicPartitions: [] };
  return beat(to, groupId, memberId, 0, { ...joining, ...fields }, version);
}

async function describeGroup(to: Client, groupId: string) {
  return (await to.call(DESCRIBE, { groupIds: [groupId], includeAuthorizedOperations: true })).groups[0]!;
}

beforeAll(async () => {
  running = await startTestBroker({ properties: AT_ONCE });
  client = await running.connect();
  await findGroup(client, "any");
  await createTopic(client, "wired", 4);
});

afterAll(async () => {
  client.close();
  await running.stop();
});

describe("over the wire", () => {
  test("a member joins, is described, commits, leaves; the group is deleted", async () => {
    const topicId = running.store.image.topic("wired")!.id;
    const joined = await join(client, "life", "m1", ["wired"], { instanceId: "i1", rackId: "r1" });
    expect(joined).toMatchObject({ errorCode: 0, errorMessage: null, memberEpoch: 2, heartbeatIntervalMs: 5000 });
    expect(joined.assignment!.topicPartitions).toEqual([{ topicId, partitions: [0, 1, 2, 3] }]);
    const shown = await describeGroup(client, "life");
    const whole = { topicPartitions: [{ topicId, topicName: "wired", partitions: [0, 1, 2, 3] }] };
    expect(shown).toMatchObject({
      groupState: "Stable", groupEpoch: 2, assignmentEpoch: 2, assignorName: "uniform", authorizedOperations: 3400,
      members: [{
        memberId: "m1", instanceId: "i1", rackId: "r1", memberEpoch: 2, clientId: "test", clientHost: "/127.0.0.1",
        subscribedTopicNames: ["wired"], subscribedTopicRegex: "", memberType: 1, assignment: whole, targetAssignment: whole,
      }],
    });
    expect(await listed(client)).toMatchObject({ life: "Stable consumer consumer" });
    expect(await commit(client, "life", "wired", { 0: 7 }, { memberId: "m1", epoch: 2 })).toEqual([0]);
    expect(await commit(client, "life", "wired", { 0: 8 }, { memberId: "m1", epoch: 1 }))
      .toEqual([ErrorCode.STALE_MEMBER_EPOCH]);
    expect(await fetch(client, "life", "wired", [0], { memberId: "m1", memberEpoch: 2 })).toEqual([7]);
    expect(await fetch(client, "life", "wired", [0], { memberId: "m1", memberEpoch: 3 })).toBe("error 113");
    expect(await deleteGroup(client, "life")).toBe(ErrorCode.NON_EMPTY_GROUP);
    expect(await beat(client, "life", "m1", -1, { instanceId: "i1" })).toMatchObject({ errorCode: 0, memberEpoch: -1 });
    expect(await fetch(client, "life", "wired", [0])).toEqual([7]);
    expect(await deleteGroup(client, "life")).toBe(0);
    expect((await describeGroup(client, "life")).errorCode).toBe(ErrorCode.GROUP_ID_NOT_FOUND);
  });

  test("a refusal says why", async () => {
    const refused = await join(client, "refused", "m1", ["wired"], { subscribedTopicRegex: "(" });
    expect(errorName(refused.errorCode as ErrorCode)).toBe("INVALID_REGULAR_EXPRESSION");
    expect(refused.errorMessage).toContain("`(`");
    const unknown = await join(client, "refused", "m1", ["wired"], { serverAssignor: "mine" });
    expect(errorName(unknown.errorCode as ErrorCode)).toBe("UNSUPPORTED_ASSIGNOR");
    expect(unknown.errorMessage).toContain("uniform, range");
  });

  test("topics that grow, come and go reach members with their next heartbeat", async () => {
    const { memberEpoch } = await join(client, "changing", "m1", ["later"], { subscribedTopicRegex: "late-.*" });
    await createTopic(client, "later", 2);
    const grown = await beat(client, "changing", "m1", memberEpoch);
    expect(grown.assignment!.topicPartitions.map(({ partitions }) => partitions)).toEqual([[0, 1]]);
    await deleteTopic(client, "later");
    const gone = await beat(client, "changing", "m1", grown.memberEpoch);
    expect(gone.assignment!.topicPartitions).toEqual([]);
  });

  test("members of both protocols share a group", async () => {
    const { memberEpoch } = await join(client, "mixed", "new", ["wired"]);
    const calls = { request: joinGroupRequest, response: joinGroupResponse };
    const protocols = [{ name: "range", metadata: subscription(["wired"]) }];
    const asking = { groupId: "mixed", sessionTimeoutMs: 10_000, memberId: "", protocolType: "consumer", protocols };
    const { errorCode, memberId } = await client.call(calls, asking);
    expect(errorCode).toBe(ErrorCode.MEMBER_ID_REQUIRED);
    const old = await client.call(calls, { ...asking, memberId });
    expect(old).toMatchObject({ errorCode: 0, generationId: memberEpoch + 1, leader: "", protocolName: "range" });
    const { members } = await describeGroup(client, "mixed");
    expect(members.map((member) => [member.memberId, member.memberType]).sort()).toEqual(
      [["new", 1], [memberId, 0]].sort(),
    );
    await beat(client, "mixed", "new", -1);
    expect((await describeGroup(client, "mixed")).errorCode).toBe(ErrorCode.GROUP_ID_NOT_FOUND);
    expect(await listed(client)).toMatchObject({ mixed: "PreparingRebalance classic consumer" });
  });

  test("a group's own configs count", async () => {
    const calls = { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse };
    const configs = [{ name: "consumer.heartbeat.interval.ms", configOperation: 0, value: "7000" }];
    const { responses } = await client.call(calls, {
      resources: [{ resourceType: 32, resourceName: "own", configs }],
      validateOnly: false,
    });
    expect(responses[0]!.errorCode).toBe(0);
    expect((await join(client, "own", "m1", ["wired"])).heartbeatIntervalMs).toBe(7000);
    expect((await join(client, "other", "m1", ["wired"])).heartbeatIntervalMs).toBe(5000);
  });

  test("without group.version the protocol is not there", async () => {
    const set = (maxVersionLevel: number, upgradeType: number) =>
      client.call({ request: updateFeaturesRequest, response: updateFeaturesResponse }, {
        timeoutMs: 120_000,
        featureUpdates: [{ feature: "group.version", maxVersionLevel, upgradeType }],
        validateOnly: false,
      }, 1);
    expect((await set(0, 2)).errorCode).toBe(0);
    try {
      expect((await join(client, "none", "m1", ["wired"])).errorCode).toBe(ErrorCode.UNSUPPORTED_VERSION);
      expect((await describeGroup(client, "none")).errorCode).toBe(ErrorCode.UNSUPPORTED_VERSION);
    } finally {
      expect((await set(1, 1)).errorCode).toBe(0);
    }
  });
});

describe("after a kill", () => {
  test("members go on where they were", async () => {
    const root = mkdtempSync(joinPath(tmpdir(), "millrace-consumer-"));
    const dataDir = joinPath(root, "data");
    const args = ["--set", "group.consumer.assignment.interval.ms=0"];
    let broker = await Millrace.start({ dataDir, args });
    try {
      const first = await WireClient.connect({ host: "127.0.0.1", port: broker.port, clientId: "test" });
      await findGroup(first, "kept");
      await createTopic(first, "kept", 2);
      await join(first, "kept", "m1", ["kept"], { subscribedTopicRegex: "ke.*" });
      const late = await join(first, "kept", "m2", ["kept"]);
      await broker.killAndCheck();
      first.close();

      broker = await Millrace.start({ dataDir, args });
      const again = await WireClient.connect({ host: "127.0.0.1", port: broker.port, clientId: "test" });
      const topicId = late.assignment === null ? null : (await describeGroup(again, "kept")).members[0]!
        .assignment.topicPartitions[0]!.topicId;
      const told = await beat(again, "kept", "m1", 2);
      expect(told.assignment!.topicPartitions).toEqual([{ topicId: topicId!, partitions: [0] }]);
      const freed = await beat(again, "kept", "m1", 2, { topicPartitions: told.assignment!.topicPartitions });
      expect(freed.memberEpoch).toBe(late.memberEpoch);
      const given = await beat(again, "kept", "m2", late.memberEpoch);
      expect(given.assignment!.topicPartitions).toEqual([{ topicId: topicId!, partitions: [1] }]);
      again.close();
    } finally {
      await broker.kill();
      rmSync(root, { recursive: true, force: true });
    }
  }, 180_000);
});
