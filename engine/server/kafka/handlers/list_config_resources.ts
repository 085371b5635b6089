/**
 * ListConfigResources (74), versions 0-1: what has configs, by type. Version 0 knows metrics subscriptions
 * alone. No types mean all; a type that does not exist is UNSUPPORTED_VERSION. Groups and subscriptions are
 * listed while something is set for them, topics and brokers always.
 */
import { ConfigResourceType } from "../../../cluster/metadata/image.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import {
  listConfigResourcesRequest,
  listConfigResourcesResponse,
} from "../../../core/wire/api/74_list_config_resources.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call } from "../call.ts";
import { sortedTopics } from "../cluster_view.ts";

const { BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP, TOPIC } = ConfigResourceType;
/** In the order of the answer. */
const ALL_TYPES: readonly number[] = [GROUP, CLIENT_METRICS, BROKER_LOGGER, BROKER, TOPIC];
const TYPES_SINCE_VERSION = 1;

export const listConfigResources = servedApi(
  findApi(listConfigResourcesRequest.apiKey),
  listConfigResourcesRequest,
  listConfigResourcesResponse,
  handle,
);

function handle(
  request: ValueOf<typeof listConfigResourcesRequest>,
  call: Call,
): AnswerOf<typeof listConfigResourcesResponse> {
  const supported = call.version >= TYPES_SINCE_VERSION ? ALL_TYPES : [CLIENT_METRICS];
  const asked = request.resourceTypes.length === 0 ? supported : request.resourceTypes;
  if (!asked.every((type) => supported.includes(type))) {
    return { errorCode: ErrorCode.UNSUPPORTED_VERSION, configResources: [] };
  }
  const configResources = ALL_TYPES.filter((type) => asked.includes(type)).flatMap((resourceType) =>
    namesOf(call, resourceType).map((resourceName) => ({ resourceName, resourceType })));
  return { errorCode: ErrorCode.NONE, configResources };
}

function namesOf({ services }: Call, type: number): string[] {
  switch (type) {
    case TOPIC: return sortedTopics(services).map(({ name }) => name);
    case BROKER:
    case BROKER_LOGGER: return [String(services.store.nodeId)];
    default: {
      const all = [...services.store.image.configResources()];
      const resources = all.filter((resource) => resource.type === type);
      return resources.map(({ name }) => name).sort();
    }
  }
}
