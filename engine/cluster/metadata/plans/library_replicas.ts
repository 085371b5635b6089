/** The library has no option for replication, so its topics get the replicas that survive the loss of a machine. */
import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import { MIN_ISR_CONFIG } from "../eligible_leaders.ts";
import type { MetadataImage } from "../image.ts";
import { serviceCount } from "./machines.ts";
import { isCordoned } from "./placement.ts";
import type { TopicRequest } from "./plan_topics.ts";

export const SAFE_REPLICAS = 3;
export const SAFE_MIN_ISR = 2;

/** What the operator has configured wins. A broker that is down counts, because it gets its copy when it returns. */
export function withSafeReplicas(topic: TopicRequest, image: MetadataImage, config: BrokerConfig): TopicRequest {
  const isLeftOpen = topic.replicationFactor === -1 && topic.assignments.length === 0;
  if (!isLeftOpen || config.isSetAnywhere("default.replication.factor")) return topic;
  const machines = serviceCount(image.brokers, (broker) => !isCordoned(image, broker));
  if (machines < 2) return topic;
  // The controller itself stores a cluster-wide 1, so that value says nothing about the operator's wish.
  const isMinIsrSet =
    config.isSet(MIN_ISR_CONFIG) ||
    config.number(MIN_ISR_CONFIG) > 1 ||
    topic.configs.some(({ name }) => name === MIN_ISR_CONFIG);
  const minIsr = isMinIsrSet || machines < SAFE_REPLICAS ? [] : [{ name: MIN_ISR_CONFIG, value: String(SAFE_MIN_ISR) }];
  return { ...topic, replicationFactor: Math.min(SAFE_REPLICAS, machines), configs: [...topic.configs, ...minIsr] };
}
