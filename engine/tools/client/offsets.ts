import type { Cluster, TopicPlace } from "../../cluster/client/cluster.ts";
import { findErrorMessage } from "../../cluster/client/error_message.ts";
import { TopicLeaders } from "./topic_leaders.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import type { Offset } from "../../core/model/offsets.ts";
import { listOffsetsRequest, listOffsetsResponse } from "../../core/wire/api/02_list_offsets.ts";

export { EARLIEST, LATEST } from "../../core/wire/api/02_list_offsets.ts";

/** First offset at or after `timestamp` (ms), or one of the two words; -1 when no record is that new. */
export async function listOffset(
  cluster: Cluster,
  topic: TopicPlace,
  partition: number,
  timestamp: number,
  committedOnly = false,
): Promise<Offset> {
  const leaders = new TopicLeaders(cluster, topic);
  for (;;) {
    try {
      return await askLeader(cluster, leaders.of(partition), topic.name, partition, { timestamp, committedOnly });
    } catch (error) {
      await leaders.afterLoss(error);
    }
  }
}

async function askLeader(
  cluster: Cluster,
  leader: number,
  topic: string,
  partition: number,
  { committedOnly, timestamp }: { readonly timestamp: number; readonly committedOnly: boolean },
): Promise<Offset> {
  const client = await cluster.broker(leader);
  const answer = await client.call(
    { request: listOffsetsRequest, response: listOffsetsResponse },
    {
      replicaId: -1,
      isolationLevel: Number(committedOnly),
      topics: [{ name: topic, partitions: [{ partitionIndex: partition, timestamp }] }],
    },
  );
  const result = answer.topics[0]!.partitions[0]!;
  if (result.errorCode !== ErrorCode.NONE) {
    const code = result.errorCode as ErrorCode;
    throw new KafkaError(code, `${topic} ${partition}: ${findErrorMessage(code)}`);
  }
  return result.offset as Offset;
}
