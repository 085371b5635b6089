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
import { compareText, sortSteps } from "../../../core/base/sort_steps.ts";
import { topicNamesInOrder } from "../topic_order.ts";
import { requestTurn } from "../turns.ts";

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

async function handle(
  request: ValueOf<typeof listConfigResourcesRequest>,
  call: Call,
): Promise<AnswerOf<typeof listConfigResourcesResponse>> {
  const supported = call.version >= TYPES_SINCE_VERSION ? ALL_TYPES : [CLIENT_METRICS];
  const asked = request.resourceTypes.length === 0 ? supported : request.resourceTypes;
  if (!asked.every((type) => supported.includes(type))) {
    return { errorCode: ErrorCode.UNSUPPORTED_VERSION, configResources: [] };
  }
  const configResources: { resourceName: string; resourceType: number }[] = [];
  for (const resourceType of ALL_TYPES.filter((type) => asked.includes(type))) {
    for (const resourceName of await namesOf(call, resourceType)) configResources.push({ resourceName, resourceType });
  }
  return { errorCode: ErrorCode.NONE, configResources };
}

async function namesOf({ services }: Call, type: number): Promise<readonly string[]> {
  const { clock, store } = services;
  switch (type) {
    case TOPIC: return topicNamesInOrder(services, store.image);
    case BROKER:
    case BROKER_LOGGER: return [String(store.nodeId)];
    default: {
      const names: string[] = [];
      await requestTurn(clock).each(store.image.configResources(), (resource) => {
        if (resource.type === type) names.push(resource.name);
      });
      return requestTurn(clock).finish(sortSteps(names, compareText));
    }
  }
}
