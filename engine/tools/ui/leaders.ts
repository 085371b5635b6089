/** Queries leaders for partition offsets and sizes. Results are in input order, with null where unavailable. */
import { DESCRIBE_CLUSTER } from "../../server/security/needs.ts";
import type { Client } from "../../cluster/client/client.ts";
import { unlessSilent } from "../client/broker_probe.ts";
import type { TopicPartition } from "../client/groups.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { listOffsetsRequest, listOffsetsResponse } from "../../core/wire/api/02_list_offsets.ts";
import { describeLogDirsRequest, describeLogDirsResponse } from "../../core/wire/api/35_describe_log_dirs.ts";
import { may, unheard } from "./request_context.ts";
import type { RequestContext } from "./request_context.ts";

/** Limits each request, so that neither it nor its response blocks the event loop. */
const PARTITIONS_MAX = 100;

type ByTopic = { readonly topic: string; readonly partitions: number[] }[];
type PartitionValue = readonly [key: string, figure: number];

export function keyOf(topic: string, partition: number): string {
  return `${topic} ${partition}`;
}

/** `timestamp` as for `listOffset`. */
export function offsetsOf(
  context: RequestContext,
  places: readonly TopicPartition[],
  timestamp: number,
  isCommitted = false,
): Promise<(number | null)[]> {
  return queryLeaders(context, places, async (client, wanted) => {
    const { topics } = await client.call(
      { request: listOffsetsRequest, response: listOffsetsResponse },
      {
        replicaId: -1,
        isolationLevel: Number(isCommitted),
        topics: wanted.map(({ partitions, topic }) => ({
          name: topic,
          partitions: partitions.map((partitionIndex) => ({ partitionIndex, timestamp })),
        })),
      },
    );
    return topics.flatMap(({ name, partitions }) =>
      partitions
        .filter(({ errorCode }) => errorCode === ErrorCode.NONE)
        .map(({ offset, partitionIndex }): PartitionValue => [keyOf(name, partitionIndex), offset]),
    );
  });
}

export async function sizesOf(context: RequestContext, places: readonly TopicPartition[]): Promise<(number | null)[]> {
  if (!may(context, DESCRIBE_CLUSTER)) return places.map(() => null);
  return queryLeaders(context, places, async (client, topics) => {
    const call = { request: describeLogDirsRequest, response: describeLogDirsResponse };
    const { results } = await client.call(call, { topics });
    return results
      .flatMap((result) => result.topics)
      .flatMap(({ name, partitions }) =>
        partitions
          .filter(({ isFutureKey }) => !isFutureKey)
          .map(({ partitionIndex, partitionSize }): PartitionValue => [keyOf(name, partitionIndex), partitionSize]),
      );
  });
}

async function queryLeaders(
  { clock, cluster, image }: RequestContext,
  places: readonly TopicPartition[],
  query: (client: Client, wanted: ByTopic) => Promise<readonly PartitionValue[]>,
): Promise<(number | null)[]> {
  const values = new Map<string, number>();
  const queryLeader = async (leader: number, led: readonly TopicPartition[]) => {
    const client = await cluster.broker(leader);
    for (let at = 0; at < led.length; at += PARTITIONS_MAX) {
      const byTopic = Map.groupBy(led.slice(at, at + PARTITIONS_MAX), ({ topic }) => topic);
      const wanted = Array.from(byTopic, ([topic, some]) => ({
        topic,
        partitions: some.map(({ partition }) => partition),
      }));
      for (const [key, figure] of await query(client, wanted)) values.set(key, figure);
    }
  };
  const byLeader = Map.groupBy(
    places,
    ({ partition, topic }) => image.topic(topic)?.partitions[partition]?.leader ?? -1,
  );
  await Promise.all(
    Array.from(byLeader, ([leader, led]) =>
      unlessSilent(cluster, clock, leader, () => queryLeader(leader, led)).catch(unheard),
    ),
  );
  return places.map(({ partition, topic }) => values.get(keyOf(topic, partition)) ?? null);
}
