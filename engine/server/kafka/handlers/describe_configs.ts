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
import { CONFIGS_TOLD_MAX, TOPIC_CONFIG_TEXT_MAX } from "../../net/broker_limits.ts";
import { describeLoggers } from "../logger_configs.ts";
import { onceInTurns, requestTurn } from "../turns.ts";
import type { DescribedConfig } from "../../../cluster/metadata/configs/describe_configs.ts";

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
  const resources = await onceInTurns(clock, request.resources, resourceKey);
  const shown = new ShownConfigs(request);
  let [told, topicText] = [0, 0];
  const results = await requestTurn(clock).map(resources, (resource) => {
    // Only topics that exist have configs, so the size of the cluster bounds what a request can ask of them.
    const isTopic = resource.resourceType === ConfigResourceType.TOPIC;
    if (isTopic ? topicText >= TOPIC_CONFIG_TEXT_MAX : told >= CONFIGS_TOLD_MAX) return { ...resource, ...TOO_MANY };
    const one = resource.resourceType === ConfigResourceType.BROKER_LOGGER
      ? describeLoggers(logger, store.nodeId, resource)
      : changes.describeConfigs(store, [resource])[0]!;
    const configs = one.configs.map((config) => shown.of(config));
    if (isTopic) topicText += configs.reduce((sum, { textLength }) => sum + textLength, 0);
    else told += configs.length;
    return { ...one, configs };
  });
  return { results };
}

type ShownConfig = DescribedConfig & { readonly textLength: number };

/** Configs without what the request does not ask for. Topics share their defaults, and so the results here. */
class ShownConfigs {
  readonly #request: ValueOf<typeof describeConfigsRequest>;
  readonly #known = new WeakMap<DescribedConfig, ShownConfig>();

  constructor(request: ValueOf<typeof describeConfigsRequest>) {
    this.#request = request;
  }

  of(config: DescribedConfig): ShownConfig {
    const known = this.#known.get(config);
    if (known !== undefined) return known;
    const synonyms = this.#request.includeSynonyms ? config.synonyms : [];
    const documentation = this.#request.includeDocumentation ? config.documentation : null;
    const textLength = [config, ...synonyms].reduce(
      (sum, { name, value }) => sum + name.length + (value?.length ?? 0),
      documentation?.length ?? 0,
    );
    const shown = { ...config, synonyms, documentation, textLength };
    this.#known.set(config, shown);
    return shown;
  }
}
