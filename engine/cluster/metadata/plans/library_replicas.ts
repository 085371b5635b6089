/** The library has no option for replication, so its topics get the replicas that survive the loss of a machine. */
import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import type { MetadataImage } from "../image.ts";
import { serviceCount } from "./machines.ts";
import { isCordoned } from "./placement.ts";
import type { TopicRequest } from "./plan_topics.ts";

export const SAFE_REPLICAS = 3;

/** What the operator has configured wins. A broker that is down counts, because it gets its copy when it returns. */
export function withSafeReplicas(topic: TopicRequest, image: MetadataImage, config: BrokerConfig): TopicRequest {
  const isLeftOpen = topic.replicationFactor === -1 && topic.assignments.length === 0;
  if (!isLeftOpen || config.isSetAnywhere("default.replication.factor")) return topic;
  const machines = serviceCount(image.brokers, (broker) => !isCordoned(image, broker));
  return machines < 2 ? topic : { ...topic, replicationFactor: Math.min(SAFE_REPLICAS, machines) };
}
