import type { Clock } from "../../io/clock.ts";
import { offsetCommitRequest, offsetCommitResponse } from "../../core/wire/api/08_offset_commit.ts";
import type { Cluster } from "../../cluster/client/cluster.ts";
import { GROUP_KEY, coordinatorOf, refuseError, retryWhilePassing } from "../../cluster/client/coordinators.ts";
import type { TopicPartition } from "./groups.ts";

export interface NewOffset extends TopicPartition {
  readonly offset: number;
}

/** Commits without membership carry no generation. */
const NO_GENERATION = -1;
/** The last version that names topics instead of giving their ids. */
const NAMES_UP_TO_VERSION = 9;

/** Sets offsets of a group that has no members. Throws KafkaError. */
export async function commit(
  { clock, cluster }: { readonly clock: Clock; readonly cluster: Cluster },
  groupId: string,
  offsets: readonly NewOffset[],
): Promise<void> {
  const client = await coordinatorOf(cluster, clock, GROUP_KEY, groupId);
  const version = Math.min(client.versionOf(offsetCommitRequest), NAMES_UP_TO_VERSION);
  await retryWhilePassing(clock, async () => {
    const response = await client.call(
      { request: offsetCommitRequest, response: offsetCommitResponse },
      {
        groupId,
        generationIdOrMemberEpoch: NO_GENERATION,
        memberId: "",
        topics: [...new Set(offsets.map(({ topic }) => topic))].map((name) => ({
          name,
          partitions: offsets
            .filter(({ topic }) => topic === name)
            .map(({ offset, partition }) => ({
              partitionIndex: partition,
              committedOffset: offset,
              committedMetadata: "",
            })),
        })),
      },
      version,
    );
    for (const { name, partitions } of response.topics) {
      for (const { errorCode, partitionIndex } of partitions) refuseError(errorCode, `${name} ${partitionIndex}`);
    }
  });
}
