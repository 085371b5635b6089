import {
  GROUP_KEY, coordinatorOf, refuseError, retryWhilePassing,
} from "../../../cluster/client/coordinators.ts";
import { byTopicPartition } from "../../client/groups.ts";
import type { TopicPartition } from "../../client/groups.ts";
import { findErrorMessage } from "../../../cluster/client/error_message.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { offsetDeleteRequest, offsetDeleteResponse } from "../../../core/wire/api/47_offset_delete.ts";
import { existingTopic } from "../../shell/connection_flags.ts";
import type { GroupWork } from "./group_work.ts";
import { tableText } from "../../shell/table.ts";
import { javaException } from "../../shell/kafka_style.ts";
import { kafkaPartitionsTable } from "./kafka_group_tables.ts";

/** The partitions that `--topic NAME` and `--topic NAME:0,1` name. Throws UsageError. */
export async function namedPartitions({ cluster, flags }: GroupWork): Promise<TopicPartition[]> {
  const named: TopicPartition[] = [];
  for (const text of flags.list("topic")) {
    const [, topic = "", list] = /^(.*?)(?::([\d,\s]+))?$/.exec(text)!;
    const { leaders } = await existingTopic(cluster, topic);
    const partitions = list?.split(",").map(Number) ?? [...leaders.keys()];
    for (const partition of partitions) {
      if (partition >= leaders.length) {
        throw new UsageError(
          `--topic ${text}: ${topic} has ${leaders.length} partitions, numbered from 0`,
        );
      }
      named.push({ topic, partition });
    }
  }
  return named.sort(byTopicPartition);
}

function errorText(errorCode: number, asInKafka: boolean): string {
  if (!asInKafka || errorCode !== ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC) return findErrorMessage(errorCode);
  const message = "Deleting offsets of a topic is forbidden while the consumer group is actively subscribed to it.";
  return javaException({ code: "GROUP_SUBSCRIBED_TO_TOPIC", message });
}

/** `groups --delete-offsets` */
export async function deleteOffsets(work: GroupWork, groupIds: readonly string[]): Promise<number> {
  const { clock, cluster, flags, terminal } = work;
  const named = await namedPartitions(work);
  if (named.length === 0)
    throw new UsageError("--topic is missing: name the topics whose offsets to delete");
  let failures = 0;
  for (const groupId of groupIds) {
    const client = await coordinatorOf(cluster, clock, GROUP_KEY, groupId);
    const topics = Array.from(Map.groupBy(named, ({ topic }) => topic), ([name, some]) => ({
      name,
      partitions: some.map(({ partition }) => ({ partitionIndex: partition })),
    }));
    const answer = await retryWhilePassing(clock, async () => {
      const done = await client.call(
        { request: offsetDeleteRequest, response: offsetDeleteResponse },
        { groupId, topics },
      );
      refuseError(done.errorCode, `group ${groupId}`);
      return done;
    });
    const rows = answer.topics.flatMap(({ name, partitions }) =>
      partitions.map(({ errorCode, partitionIndex }) => {
        const isDone = errorCode === ErrorCode.NONE;
        if (!isDone) failures++;
        return [
          name,
          String(partitionIndex),
          isDone ? "Successful" : `Error: ${errorText(errorCode, flags.script !== null)}`,
        ];
      }),
    );
    const head = ["TOPIC", "PARTITION", "STATUS"];
    const outcome = failures === 0
      ? `Request succeeded for deleting offsets from group ${groupId}.`
      : "\nError: Encountered some partition-level error, see the follow-up details.";
    terminal.out(flags.script === null ? tableText(head, rows) : `${outcome}\n\n${kafkaPartitionsTable(head, rows)}`);
  }
  return failures === 0 || flags.script !== null ? 0 : 1;
}
