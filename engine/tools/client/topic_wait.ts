import type { Cluster, TopicPlace } from "../../cluster/client/cluster.ts";
import { nextBackoffMs, sleep } from "../../io/async/wait.ts";
import type { Clock } from "../../io/clock.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";

/** Brokers create a topic within a few hundred milliseconds; one that does not by then will not. */
const WAIT_MS_MAX = 2_000;
const FIRST_DELAY_MS = 10;
const DELAY_MS_MAX = 320;

/** What a broker answers while a topic that was asked for is being created. */
const COMING: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.LEADER_NOT_AVAILABLE,
]);

/**
 * A topic to write to, which the broker may have to create first: asked for until it is there and each
 * partition has a leader. Throws the broker's last KafkaError when that takes too long.
 */
export function topicToWrite(cluster: Cluster, name: string, clock: Clock): Promise<TopicPlace> {
  return topicInTime(cluster, name, clock, { create: true, waitMs: WAIT_MS_MAX });
}

/** The same for a topic that somebody else creates, within `waitMs`. */
export function topicToCome(
  cluster: Cluster,
  name: string,
  clock: Clock,
  waitMs: number,
): Promise<TopicPlace> {
  return topicInTime(cluster, name, clock, { create: false, waitMs });
}

async function topicInTime(
  cluster: Cluster,
  name: string,
  clock: Clock,
  { create, waitMs }: { readonly create: boolean; readonly waitMs: number },
): Promise<TopicPlace> {
  const deadline = clock.monotonicMs() + waitMs;
  for (let delayMs = FIRST_DELAY_MS; ; delayMs = nextBackoffMs(delayMs, FIRST_DELAY_MS, DELAY_MS_MAX)) {
    const isLast = clock.monotonicMs() >= deadline;
    try {
      const topic = await cluster.topic(name, create);
      if (isLast || topic.leaders.every((leader) => leader >= 0)) return topic;
    } catch (error) {
      if (isLast || !(error instanceof KafkaError) || !COMING.has(error.errorCode)) throw error;
    }
    await sleep(clock, delayMs);
  }
}
