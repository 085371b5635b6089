import type { Clock } from "../../io/clock.ts";
import {
  streamsGroupDescribeRequest,
  streamsGroupDescribeResponse,
} from "../../core/wire/api/89_streams_group_describe.ts";
import type { ValueOf } from "../../core/wire/schema.ts";
import type { Client } from "../../cluster/client/client.ts";
import { isAbsentGroup, refuseError, retryWhilePassing } from "../../cluster/client/coordinators.ts";

export type DescribedStreamsGroup = ValueOf<typeof streamsGroupDescribeResponse>["groups"][number];
type Assignment = DescribedStreamsGroup["members"][number]["assignment"];

/** Resolves to null if the group does not exist or the cluster lacks streams groups. Throws KafkaError. */
export async function describeStreamsGroup(
  client: Client,
  clock: Clock,
  groupId: string,
): Promise<DescribedStreamsGroup | null> {
  if (client.versionOf(streamsGroupDescribeRequest) < 0) return null;
  return retryWhilePassing(clock, async () => {
    const call = { request: streamsGroupDescribeRequest, response: streamsGroupDescribeResponse };
    const response = await client.call(call, { groupIds: [groupId], includeAuthorizedOperations: false });
    const group = response.groups[0]!;
    if (isAbsentGroup(group.errorCode)) return null;
    refuseError(group.errorCode, `group ${groupId}`, group.errorMessage);
    return group;
  });
}

/**
 * Partitions that the active tasks of a member read. A subtopology has a task for each partition of its
 * largest input: smaller inputs may not have all of these.
 */
export function partitionsRead(
  { topology }: DescribedStreamsGroup,
  { activeTasks }: Assignment,
): { topic: string; partition: number }[] {
  return activeTasks.flatMap(({ partitions, subtopologyId }) => {
    const subtopology = topology?.subtopologies?.find((one) => one.subtopologyId === subtopologyId);
    if (subtopology === undefined) return [];
    const { repartitionSourceTopics, sourceTopics } = subtopology;
    const topics = [...sourceTopics, ...repartitionSourceTopics.map(({ name }) => name)];
    return topics.flatMap((topic) => partitions.map((partition) => ({ topic, partition })));
  });
}
