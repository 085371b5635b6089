import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { Turn } from "../../io/async/turn.ts";
import type { Partition } from "../../storage/partition/partition.ts";
import { prefixEnd } from "../keys/index_part.ts";
import type { KeyRange } from "../keys/index_part.ts";
import type { KeyPage } from "../keys/key_pages.ts";
import { requireLed } from "./served_partitions.ts";
import type { ServedPartitions } from "./served_partitions.ts";

const PAGE_KEYS = 1_000;

/** See DatabaseService. It counts what is committed, and waits for no open transaction. */
export async function countKeys(served: ServedPartitions, partition: Partition, prefix: string): Promise<number> {
  const { lastStableOffset, leaderEpoch, topicId } = partition;
  const topic = served.engine.image.topicById(topicId);
  if (topic === undefined) throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_ID, `${partition.topic} was deleted`);
  const target = await served.engine.openReplica(topic, partition);
  const turn = new Turn(target.machine.clock);
  let count = 0;
  for (let rest: KeyRange | null = { from: prefix, to: prefixEnd(prefix), isReverse: false }; rest !== null;) {
    if (served.lifetime.isStopped) throw new KafkaError(ErrorCode.BROKER_NOT_AVAILABLE, "the broker is stopping");
    requireLed(partition, leaderEpoch);
    const range: KeyRange = rest;
    const page: KeyPage = await target.withIndex((index) => index.keys(range, PAGE_KEYS, lastStableOffset));
    count += page.entries.length;
    rest = page.rest;
    if (turn.isOver) await turn.next();
  }
  return count;
}
