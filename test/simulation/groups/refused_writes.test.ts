/** A coordinator below min.insync.replicas refuses its own writes and stays loaded. It must catch up afterwards. */
import { describe, expect, test } from "bun:test";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { listGroupsRequest, listGroupsResponse } from "../../../engine/core/wire/api/16_list_groups.ts";
import {
  consumerGroupHeartbeatRequest,
  consumerGroupHeartbeatResponse,
} from "../../../engine/core/wire/api/68_consumer_group_heartbeat.ts";
import {
  shareGroupHeartbeatRequest,
  shareGroupHeartbeatResponse,
} from "../../../engine/core/wire/api/76_share_group_heartbeat.ts";
import {
  streamsGroupHeartbeatRequest,
  streamsGroupHeartbeatResponse,
} from "../../../engine/core/wire/api/88_streams_group_heartbeat.ts";
import { topologyOf } from "../../support/group/streams/topologies.ts";
import { ClusterHarness } from "../cluster_harness.ts";

const LIST = { request: listGroupsRequest, response: listGroupsResponse } as const;
const CONSUMER = { request: consumerGroupHeartbeatRequest, response: consumerGroupHeartbeatResponse } as const;
const SHARE = { request: shareGroupHeartbeatRequest, response: shareGroupHeartbeatResponse } as const;
const STREAMS = { request: streamsGroupHeartbeatRequest, response: streamsGroupHeartbeatResponse } as const;
const OFFSETS = "__consumer_offsets";
const SESSION_MS = 45_000;
const MEMBER = { groupId: "g", memberId: "m" } as const;

type Heartbeat = (harness: ClusterHarness, memberEpoch: number) => { errorCode: number; memberEpoch: number };

const HEARTBEATS: Readonly<Record<string, Heartbeat>> = {
  consumer: (harness, memberEpoch) =>
    harness.call(1, CONSUMER, {
      ...MEMBER,
      memberEpoch,
      rebalanceTimeoutMs: 60_000,
      subscribedTopicNames: ["t"],
      topicPartitions: [],
    }),
  share: (harness, memberEpoch) => harness.call(1, SHARE, { ...MEMBER, memberEpoch, subscribedTopicNames: ["t"] }),
  streams: (harness, memberEpoch) =>
    harness.call(1, STREAMS, {
      ...MEMBER,
      memberEpoch,
      endpointInformationEpoch: 0,
      rebalanceTimeoutMs: 60_000,
      processId: "p",
      topology: memberEpoch === 0 ? topologyOf({ reads: ["t"] }) : null,
      activeTasks: [],
      standbyTasks: [],
      warmupTasks: [],
    }),
};

/** Joins a group, and runs `action` during an outage of the coordinator's only follower. */
function withOutage(
  heartbeat: Heartbeat,
  action: (harness: ClusterHarness, epoch: number) => void,
): { harness: ClusterHarness; epoch: number } {
  const harness = new ClusterHarness(1, 3, {
    "offsets.topic.num.partitions": "1",
    "group.streams.initial.rebalance.delay.ms": "0",
  });
  harness.createTopic(OFFSETS, [[1, 2]], { "min.insync.replicas": "2" });
  harness.until(() => heartbeat(harness, 0).errorCode === ErrorCode.NONE);
  const epoch = heartbeat(harness, 0).memberEpoch;
  harness.world.wait(harness.node(2).stop());
  harness.untilIsr(OFFSETS, [1]);
  action(harness, epoch);
  harness.world.wait(harness.node(2).start());
  harness.untilIsr(OFFSETS, [1, 2]);
  harness.world.time.advance(10_000);
  return { harness, epoch };
}

describe.each(Object.entries(HEARTBEATS))("a %s group", (_, heartbeat) => {
  test("removes a member whose session expired during the outage", () => {
    const { harness } = withOutage(heartbeat, ({ world }) => world.time.advance(SESSION_MS + 1_000));
    expect(harness.call(1, LIST, {}).groups).toMatchObject([{ groupState: "Empty" }]);
  });

  test("rebalances for a topic that was created during the outage", () => {
    const { epoch, harness } = withOutage(heartbeat, (during, memberEpoch) => {
      during.createTopic("t", [[1]]);
      during.until(() => during.isLed("t"));
      expect(heartbeat(during, memberEpoch).errorCode).toBe(ErrorCode.COORDINATOR_NOT_AVAILABLE);
    });
    expect(heartbeat(harness, epoch).memberEpoch).toBeGreaterThan(epoch);
  });
});
