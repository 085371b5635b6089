import { placeOf } from "../../../cluster/client/cluster.ts";
import type { Cluster, TopicPlace } from "../../../cluster/client/cluster.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { metadataRequest, metadataResponse } from "../../../core/wire/api/03_metadata.ts";

export interface ListedTopic extends TopicPlace {
  readonly isInternal: boolean;
}

/** Every topic of the cluster, sorted by name. */
export async function allTopics(cluster: Cluster): Promise<ListedTopic[]> {
  const answer = await cluster.any(
    { request: metadataRequest, response: metadataResponse },
    { topics: cluster.versionOf(metadataRequest) === 0 ? [] : null, allowAutoTopicCreation: false },
  );
  for (const broker of answer.brokers) cluster.learn(broker.nodeId, broker.host, broker.port);
  const topics: ListedTopic[] = [];
  for (const topic of answer.topics) {
    if (topic.name !== null) topics.push({ ...placeOf(topic.name, topic), isInternal: topic.isInternal });
  }
  return topics.sort((one, other) => (one.name < other.name ? -1 : 1));
}

/** Text that is only topic names, separated by "|", matches exactly those. Other text is a regular expression. */
export function namesOrPattern(flag: string, text: string): RegExp {
  return wholeName(flag, /^[\w.|-]+$/.test(text) ? text.replaceAll(".", "\\.") : text);
}

/** Topics whose whole name matches; dots stand for any character, as in Kafka's tools. */
export function wholeName(flag: string, pattern: string): RegExp {
  try {
    return new RegExp(`^(?:${pattern})$`);
  } catch {
    throw new UsageError(`${flag} ${pattern}: not a regular expression`);
  }
}
