import { describeConfigsRequest, describeConfigsResponse } from "../../core/wire/api/32_describe_configs.ts";
import type { Clock } from "../../io/clock.ts";
import {
  shareGroupDescribeRequest,
  shareGroupDescribeResponse,
} from "../../core/wire/api/77_share_group_describe.ts";
import {
  describeShareGroupOffsetsRequest,
  describeShareGroupOffsetsResponse,
} from "../../core/wire/api/90_describe_share_group_offsets.ts";
import type { ValueOf } from "../../core/wire/schema.ts";
import type { Client } from "../../cluster/client/client.ts";
import { isAbsentGroup, refuseError, retryWhilePassing } from "../../cluster/client/coordinators.ts";

export type DescribedShareGroup = ValueOf<typeof shareGroupDescribeResponse>["groups"][number];

/** Where a share group is in a partition: everything below `startOffset` is done. */
export interface ShareOffset {
  readonly topic: string;
  readonly partition: number;
  readonly startOffset: number;
  /** Records that are not done yet; null from brokers that do not tell. */
  readonly lag: number | null;
}

/** Null: there is no such group, or the cluster serves none. Throws KafkaError. */
export async function describeShareGroup(
  client: Client,
  clock: Clock,
  groupId: string,
): Promise<DescribedShareGroup | null> {
  if (client.versionOf(shareGroupDescribeRequest) < 0) return null;
  return retryWhilePassing(clock, async () => {
    const call = { request: shareGroupDescribeRequest, response: shareGroupDescribeResponse };
    const answer = await client.call(call, { groupIds: [groupId], includeAuthorizedOperations: false });
    const group = answer.groups[0]!;
    if (isAbsentGroup(group.errorCode)) return null;
    refuseError(group.errorCode, `group ${groupId}`, group.errorMessage);
    return group;
  });
}

/** Of every partition that the group has begun. Throws KafkaError. */
export async function shareOffsets(
  client: Client,
  clock: Clock,
  groupId: string,
): Promise<ShareOffset[]> {
  const group = await retryWhilePassing(clock, async () => {
    const call = {
      request: describeShareGroupOffsetsRequest,
      response: describeShareGroupOffsetsResponse,
    };
    const answer = await client.call(call, { groups: [{ groupId, topics: null }] });
    const described = answer.groups[0]!;
    refuseError(described.errorCode, `group ${groupId}`, described.errorMessage);
    return described;
  });
  return group.topics.flatMap(({ partitions, topicName }) =>
    partitions
      .filter(({ startOffset }) => startOffset >= 0)
      .map(({ lag, partitionIndex, startOffset }) => ({
        topic: topicName,
        partition: partitionIndex,
        startOffset,
        lag: lag < 0 ? null : lag,
      })),
  );
}

const GROUP_RESOURCE = 32;

/** Null: the group has none, or the caller may not read its configs. */
export async function deadLetterTopic(client: Client, groupId: string): Promise<string | null> {
  const configurationKeys = ["errors.deadletterqueue.topic.name"];
  const resources = [{ resourceType: GROUP_RESOURCE, resourceName: groupId, configurationKeys }];
  const { results } = await client.call(
    { request: describeConfigsRequest, response: describeConfigsResponse },
    { resources },
  );
  return results[0]?.configs[0]?.value || null;
}
