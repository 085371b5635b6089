/** A job queue is a topic and a share group of one name, and a compacted topic for the rest of its state. */
const JOBS_PREFIX = "millrace-queue.";
const STATE_PREFIX = "millrace-queue-state.";

/** Only its workers delete a job. */
export const KEEP_JOBS = { "cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1" } as const;
export const KEEP_STATE = { "cleanup.policy": "compact" } as const;

/** The share sessions of `queue.work` have member IDs with this prefix. Those of Kafka's clients have no dot. */
export const WORKER_PREFIX = "millrace.";

/** Also the name of its share group. */
export function jobsTopicOf(queue: string): string {
  return JOBS_PREFIX + queue;
}

export function stateTopicOf(queue: string): string {
  return STATE_PREFIX + queue;
}

/** Takes the name of a topic or of a group. Null if it belongs to no queue. */
export function queueOf(name: string): string | null {
  return name.startsWith(JOBS_PREFIX) ? name.slice(JOBS_PREFIX.length) : null;
}

export function queueOfState(topic: string): string | null {
  return topic.startsWith(STATE_PREFIX) ? topic.slice(STATE_PREFIX.length) : null;
}

/** The queue that has this topic, for its jobs or for its state. */
export function queueOwning(topic: string): string | null {
  return queueOf(topic) ?? queueOfState(topic);
}

/** The configs without which a topic of a queue would lose jobs. */
export function requiredConfigsOf(topic: string): [string, string][] {
  return Object.entries(queueOf(topic) !== null ? KEEP_JOBS : queueOfState(topic) !== null ? KEEP_STATE : {});
}

/** Why a topic cannot have these configs of its own, or null. The brokers' defaults do not count: they can change. */
export function queueConfigRefusal(topic: string, own: ReadonlyMap<string, string>): string | null {
  const missing = requiredConfigsOf(topic).filter(([name, value]) => own.get(name)?.trim() !== value);
  if (missing.length === 0) return null;
  const needed = missing.map((pair) => pair.join("=")).join(" and ");
  return `A job queue needs ${needed} on ${topic}, or it would lose jobs. It frees the space of finished ones itself.`;
}
