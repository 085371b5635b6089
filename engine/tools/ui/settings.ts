import { ALTER_CLUSTER_CONFIGS, ALTER_TOPIC_CONFIGS } from "../../server/security/needs.ts";
import { DESCRIBE_CLUSTER_CONFIGS, DESCRIBE_TOPIC_CONFIGS } from "../../server/security/needs.ts";
import { refuseError } from "../../cluster/client/coordinators.ts";
import { ConfigResourceType } from "../../cluster/metadata/image.ts";
import { describeConfigsRequest, describeConfigsResponse } from "../../core/wire/api/32_describe_configs.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../core/wire/api/44_incremental_alter_configs.ts";
import type { ApiRequest, Resource, Setting } from "./browser/api.ts";
import { requirePermission } from "./request_context.ts";
import type { RequestContext } from "./request_context.ts";

/** Indexed by Kafka's config source id. */
const SOURCES = ["unknown", "topic", "broker", "cluster", "at start", "default"];
const [SET, DELETE] = [0, 1];

export async function listSettings(context: RequestContext, params: Resource): Promise<Setting[]> {
  if (params.kind === "topic") requirePermission(context, DESCRIBE_TOPIC_CONFIGS, params.name);
  else requirePermission(context, DESCRIBE_CLUSTER_CONFIGS);
  const { client, resource } = await ownerOf(context, params);
  const {
    results: [result],
  } = await client.call(
    { request: describeConfigsRequest, response: describeConfigsResponse },
    { resources: [{ ...resource, configurationKeys: null }], includeDocumentation: true },
  );
  refuseError(result.errorCode, params.name, result.errorMessage);
  return result.configs
    .map(({ configSource, documentation: help, isSensitive, name, readOnly: isReadOnly, value }) => ({
      name,
      value,
      source: SOURCES[configSource] ?? "unknown",
      isReadOnly,
      isSensitive,
      help,
    }))
    .sort((one, other) => (one.name < other.name ? -1 : 1));
}

export async function changeSetting(context: RequestContext, params: ApiRequest<"set">): Promise<void> {
  if (params.kind === "topic") requirePermission(context, ALTER_TOPIC_CONFIGS, params.name);
  else requirePermission(context, ALTER_CLUSTER_CONFIGS);
  const { client, resource } = await ownerOf(context, params);
  const config = { name: params.setting, configOperation: params.value === null ? DELETE : SET, value: params.value };
  const {
    responses: [result],
  } = await client.call(
    { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse },
    { resources: [{ ...resource, configs: [config] }], validateOnly: false },
  );
  refuseError(result.errorCode, params.setting, result.errorMessage);
}

/** A broker's settings must be requested from that broker. */
async function ownerOf({ broker, cluster }: RequestContext, { kind, name }: Resource) {
  const resourceType = kind === "topic" ? ConfigResourceType.TOPIC : ConfigResourceType.BROKER;
  const client = await cluster.broker(kind === "topic" ? broker.store.nodeId : Number(name));
  return { client, resource: { resourceType, resourceName: name } };
}
