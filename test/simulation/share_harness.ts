/** Steps of a share group on a ClusterHarness. */
import { ErrorCode } from "../../engine/core/model/error_code.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../engine/core/wire/api/10_find_coordinator.ts";
import {
  describeShareGroupOffsetsRequest,
  describeShareGroupOffsetsResponse,
} from "../../engine/core/wire/api/90_describe_share_group_offsets.ts";
import { ShareMemberClient } from "../support/share/wire_shares.ts";
import type { ClusterHarness } from "./cluster_harness.ts";

const FIND = { request: findCoordinatorRequest, response: findCoordinatorResponse } as const;
const OFFSETS = { request: describeShareGroupOffsetsRequest, response: describeShareGroupOffsetsResponse } as const;

export const SHARE_PROPERTIES = {
  "offsets.topic.num.partitions": "3",
  "share.coordinator.state.topic.num.partitions": "3",
  "group.share.heartbeat.interval.ms": "5000",
};

function coordinatorOf(harness: ClusterHarness, groupId: string): number {
  let nodeId = -1;
  harness.until(() => {
    const [found] = harness.call(1, FIND, { keyType: 0, coordinatorKeys: [groupId] }).coordinators;
    nodeId = found!.nodeId;
    return found!.errorCode === ErrorCode.NONE;
  });
  return nodeId;
}

/** Subscribes to the topic "t", and sends heartbeats until the member has an assignment. */
export function joinShareGroup(harness: ClusterHarness, groupId: string): ShareMemberClient {
  const member = new ShareMemberClient(harness.world.connect(`n${coordinatorOf(harness, groupId)}`), groupId, "m");
  let isReady = false;
  for (let beats = 0; !isReady; beats++) {
    if (beats === 50) throw new Error(`group ${groupId} has nothing to read`);
    const response = harness.world.wait(beats === 0 ? member.heartbeat(["t"], 0) : member.heartbeat());
    isReady = (response.assignment?.topicPartitions ?? []).length > 0;
    harness.world.time.advance(500);
  }
  return member;
}

/** Of the group's one topic, by partition. */
export function shareOffsetsOf(harness: ClusterHarness, groupId: string) {
  const { groups } = harness.call(coordinatorOf(harness, groupId), OFFSETS, { groups: [{ groupId, topics: null }] });
  return groups[0]!.topics[0]?.partitions.toSorted((one, other) => one.partitionIndex - other.partitionIndex) ?? [];
}
