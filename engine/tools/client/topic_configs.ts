import { describeConfigsRequest, describeConfigsResponse } from "../../core/wire/api/32_describe_configs.ts";
import type { Cluster } from "../../cluster/client/cluster.ts";

/** Kafka's number for topics among the kinds of config resources. */
const TOPIC_RESOURCE = 2;

/** Those configs of a topic that are named, as they hold there; what the broker does not tell is missing. */
export async function topicConfigs(
  cluster: Cluster,
  topic: string,
  names: readonly string[],
): Promise<ReadonlyMap<string, string>> {
  const call = { request: describeConfigsRequest, response: describeConfigsResponse };
  const configs = new Map<string, string>();
  if (cluster.versionOf(call.request) < 0) return configs;
  const resources = [{ resourceType: TOPIC_RESOURCE, resourceName: topic, configurationKeys: [...names] }];
  const { results } = await cluster.any(call, { resources });
  for (const { name, value } of results[0]?.configs ?? []) {
    if (names.includes(name) && value !== null) configs.set(name, value);
  }
  return configs;
}
