import { jobsTopicOf, queueOwning, stateTopicOf } from "../../core/model/queue_names.ts";

export interface ListedQueue {
  readonly name: string;
  /** A topic that a producer has created under such a name is no queue until a program opens it. */
  readonly missingTopic: string | null;
}

/** The job queues that these topics belong to, sorted by name. */
export function queuesAmong(topics: readonly string[]): ListedQueue[] {
  const own = new Set(topics.filter((topic) => queueOwning(topic) !== null));
  const names = new Set(own.values().map((topic) => queueOwning(topic)!));
  return [...names]
    .sort()
    .map((name) => ({
      name,
      missingTopic: [jobsTopicOf(name), stateTopicOf(name)].find((topic) => !own.has(topic)) ?? null,
    }));
}
