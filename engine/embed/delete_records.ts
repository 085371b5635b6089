import { ErrorCode } from "../core/model/error_code.ts";
import { KafkaError, UsageError } from "../core/model/errors.ts";
import { isCompacted } from "../core/config/log_config.ts";
import type { Offset } from "../core/model/offsets.ts";
import { REMOTE_METADATA_TOPIC, isInternalTopic } from "../core/model/topic_name.ts";
import type { Partition } from "../storage/partition/partition.ts";
import type { Store } from "../cluster/store/store.ts";

/** Resolves to the new log start offset, once no crash can bring the records back. */
export async function deleteRecords(store: Store, partition: Partition, before: number): Promise<Offset> {
  const { highWatermark, index, log, topic } = partition;
  if (!Number.isSafeInteger(before) || before < 0) {
    throw new UsageError(`deleteBefore ${String(before)}: give an offset, from 0`);
  }
  if (isInternalTopic(topic)) {
    throw new KafkaError(ErrorCode.INVALID_TOPIC_EXCEPTION, `${topic} belongs to the coordinators`);
  }
  if (topic === REMOTE_METADATA_TOPIC) {
    throw new KafkaError(ErrorCode.INVALID_TOPIC_EXCEPTION, `${topic} lists the remote segments`);
  }
  if (isCompacted(log.config) && !log.config.cleanupPolicy.includes("delete")) {
    const reason = `${topic} keeps the last record of each key: add delete to its cleanup.policy`;
    throw new KafkaError(ErrorCode.POLICY_VIOLATION, reason);
  }
  const { guard } = log.retention;
  const held = guard !== null && before <= highWatermark && !partition.isGone ? await guard(before) : null;
  if (held !== null) throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `the deletion waits for expiries: ${held}`);
  if (partition.isGone) {
    throw new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, `the topic of ${topic}-${index} was deleted`);
  }
  const start = partition.deleteRecordsBefore(before as Offset);
  if (start === null) {
    throw new KafkaError(
      ErrorCode.OFFSET_OUT_OF_RANGE,
      `cannot delete before ${before}: ${topic}-${index} ends at ${highWatermark}`,
    );
  }
  await store.persistLogStart(log);
  return start;
}
