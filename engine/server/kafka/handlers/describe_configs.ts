/**
 * DescribeConfigs (32), versions 1-4: what is in force for topics, groups, metrics subscriptions, for this
 * broker and its loggers, where each value comes from, and on request every other value set (synonyms) and
 * what it is for.
 */
import { ConfigResourceType } from "../../../cluster/metadata/image.ts";
import { resourceKey } from "../../../cluster/metadata/plans/plan_configs.ts";
import * as changes from "../../../cluster/store/metadata_changes.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import {
  describeConfigsRequest, describeConfigsResponse,
} from "../../../core/wire/api/32_describe_configs.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { sharedApi } from "../call.ts";
import type { AnswerOf, NodeCall } from "../call.ts";
import { CONFIGS_TOLD_MAX } from "../../net/broker_limits.ts";
import { describeLoggers } from "../logger_configs.ts";
import { mapInTurns, once } from "../turns.ts";

const TOO_MANY = {
  errorCode: ErrorCode.POLICY_VIOLATION,
  errorMessage: "Too many configs for one response: ask for fewer resources at a time.",
  configs: [],
};

export const describeConfigs = sharedApi(
  findApi(describeConfigsRequest.apiKey),
  describeConfigsRequest,
  describeConfigsResponse,
  handle,
);

async function handle(
  request: ValueOf<typeof describeConfigsRequest>,
  call: NodeCall,
): Promise<AnswerOf<typeof describeConfigsResponse>> {
  const { clock, logger, store } = call.services;
  const resources = once(request.resources, resourceKey);
  let told = 0;
  const described = await mapInTurns(clock, resources, (resource) => {
    if (told >= CONFIGS_TOLD_MAX) return { ...resource, ...TOO_MANY };
    const one = resource.resourceType === ConfigResourceType.BROKER_LOGGER
      ? describeLoggers(logger, store.nodeId, resource)
      : changes.describeConfigs(store, [resource])[0]!;
    told += one.configs.length;
    return one;
  });
  return {
    results: described.map(({ configs, ...resource }) => ({
      ...resource,
      configs: configs.map((config) => ({
        ...config,
        synonyms: request.includeSynonyms ? config.synonyms : [],
        documentation: request.includeDocumentation ? config.documentation : null,
      })),
    })),
  };
}
