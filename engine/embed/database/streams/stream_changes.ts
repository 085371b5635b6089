/** Validates the arguments of `erase`, `expire` and `closeStream`. All functions throw UsageError. */
import { UsageError } from "../../../core/model/errors.ts";
import { requiredConfigsOf } from "../../../core/model/queue_names.ts";
import { KeyPrefix, SearchKey } from "../../../database/keys/index_part.ts";
import { requireKnown } from "../../../database/options.ts";
import type { Erasable, EraseOptions, ExpireOptions, PartitionOption } from "../api.ts";
import { millisecondsOf, requireAtMostOne, requireCount } from "../arguments.ts";
import type { PlannedWrite, StreamChange } from "../backend.ts";
import { encodeKey } from "../record_format.ts";
import type { TopicPartitions } from "../topic_partitions.ts";

/** With the leader's time added, it is still a safe integer. */
const TIME_MS_MAX = 2 ** 52;

export function writeOf(change: StreamChange): PlannedWrite {
  return { records: [], deletions: [], conditions: [], saves: [], changes: [change] };
}

export function planErase(topic: TopicPartitions, what: Erasable, options: EraseOptions = {}): StreamChange {
  requireKnown(options, { before: null, partition: null });
  const { before, partition } = options;
  // An offset that is undefined by mistake, as from `record?.offset`, must not erase everything.
  if ("before" in options && before === undefined) {
    throw new UsageError("before is undefined: give an offset, or leave it out to erase all records");
  }
  requireCount("before", before);
  const isPrefix = typeof what === "object" && what !== null && "prefix" in what;
  if (isPrefix) requireKnown(what, { prefix: null });
  const key = isPrefix ? new KeyPrefix(bytesOf("prefix", what.prefix)) : new SearchKey(bytesOf("the key", what));
  if (isPrefix && key.bytes.length === 0) {
    throw new UsageError("an empty prefix would erase every key: use deleteBefore or deleteTopic for that");
  }
  const change = changeOf(topic, key, partition, { kind: "erase", before });
  if (before === undefined) return change;
  return { ...change, isPinned: true, ...(isPrefix && { target: topic.at(partition) }) };
}

export function planExpire(topic: TopicPartitions, key: string, options: ExpireOptions): StreamChange {
  requireKnown(options ?? {}, { after: null, at: null, partition: null });
  if (options?.at === undefined && options?.after === undefined) {
    throw new UsageError("expire: give { at } with a time, { after } with milliseconds, or { at: null } for never");
  }
  requireAtMostOne(options, ["at", "after"]);
  requireCount("after", options.after);
  const { after, partition } = options;
  const at = options.at == null ? undefined : millisecondsOf("at", options.at);
  // A time in seconds, or a duration, would erase the stream at once.
  if (at !== undefined && at < topic.session.backend.machine.clock.wallMs() / 100) {
    throw new UsageError(`expire: at ${at} is in 1970: give a Date or milliseconds since then, or use { after }`);
  }
  if ((at ?? after ?? 0) > TIME_MS_MAX) throw new UsageError("expire: that is too far ahead: give { at: null }");
  return changeOf(topic, new SearchKey(bytesOf("the key", key)), partition, { kind: "expire", at, after });
}

export function planClose(topic: TopicPartitions, key: string, options: PartitionOption = {}): StreamChange {
  requireKnown(options, { partition: null });
  return changeOf(topic, new SearchKey(bytesOf("the key", key)), options.partition, { kind: "close" });
}

function changeOf(
  topic: TopicPartitions,
  key: SearchKey,
  partition: number | undefined,
  action: StreamChange["action"],
): StreamChange {
  const { name } = topic.stored;
  if (requiredConfigsOf(name).length > 0) {
    throw new UsageError(`${name} belongs to a job queue, which deletes finished jobs itself: drop the jobs there`);
  }
  return {
    topic: topic.stored,
    target: topic.ofKey(key.bytes, partition),
    isPinned: partition !== undefined,
    key,
    action,
  };
}

function bytesOf(what: string, key: string | Uint8Array): Uint8Array {
  return key instanceof Uint8Array ? Buffer.from(key) : encodeKey(what, key);
}
