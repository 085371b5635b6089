import { refuseError } from "../../cluster/client/coordinators.ts";
import { ConfigResourceType } from "../../cluster/metadata/image.ts";
import { BrokerConfig } from "../../core/config/broker_config.ts";
import { ConfigSource } from "../../core/config/config_definition.ts";
import { TOPIC_CONFIGS } from "../../core/config/topic_config.ts";
import { describeConfigsRequest, describeConfigsResponse } from "../../core/wire/api/32_describe_configs.ts";
import { DESCRIBE_CLUSTER_CONFIGS } from "../../server/security/needs.ts";
import { unlessSilent } from "../client/broker_probe.ts";
import { may, unheard } from "./request_context.ts";
import type { RequestContext } from "./request_context.ts";

/**
 * Returns a config with the topic defaults that this broker has started with, which only it knows. Null if it does not
 * respond, or the user may not ask.
 */
export async function startConfigOf(context: RequestContext, id: number): Promise<BrokerConfig | null> {
  const { broker, clock, cluster } = context;
  if (id === broker.store.nodeId) return broker.store.config;
  if (!may(context, DESCRIBE_CLUSTER_CONFIGS)) return null;
  const configurationKeys = [...TOPIC_CONFIGS.values()].flatMap(({ synonyms }) => synonyms.map(({ name }) => name));
  const resources = [{ resourceType: ConfigResourceType.BROKER, resourceName: String(id), configurationKeys }];
  const describe = async (): Promise<BrokerConfig> => {
    const call = { request: describeConfigsRequest, response: describeConfigsResponse };
    const { results } = await (await cluster.broker(id)).call(call, { resources, includeSynonyms: true });
    refuseError(results[0].errorCode, `node ${id}`, results[0].errorMessage);
    return results[0].configs
      .flatMap(({ synonyms }) => synonyms)
      .filter(({ source, value }) => source === ConfigSource.STATIC_BROKER && value !== null)
      .reduce((config, { name, value }) => config.withStatic(name, value!), BrokerConfig.defaults());
  };
  return unlessSilent(cluster, clock, id, describe).catch(unheard);
}
