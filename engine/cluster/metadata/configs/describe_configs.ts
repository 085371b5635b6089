import { TIERING_CONFIG, TIERING_CONFIGS } from "../../../core/config/tiering_config.ts";
import { isMemberConfig } from "../../../core/config/member_config.ts";
import type { BrokerConfig, ConfigSynonym } from "../../../core/config/broker_config.ts";
import { isInertBrokerConfig } from "../../../core/config/broker_config_inert.ts";
import { isSecurityConfig, listenerSettingOf } from "../../../core/config/broker_config_security.ts";
import { findBrokerConfig, knownBrokerConfigs } from "../../../core/config/broker_config_table.ts";
import { CLIENT_METRICS_CONFIGS } from "../../../core/config/client_metrics_config.ts";
import type { ConfigDefinition } from "../../../core/config/config_definition.ts";
import {
  CONFIG_TYPE_IDS,
  ConfigSource,
  UNKNOWN_CONFIG_TYPE,
  formatConfigValue,
  isSensitive,
  parseConfigValue,
} from "../../../core/config/config_definition.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { describedGroupConfigs, queueDefault } from "./group_configs.ts";
import { topicNameInvalidReason } from "../../../core/model/topic_name.ts";
import type { TopicConfigDefinition } from "../../../core/config/topic_config.ts";
import { TOPIC_CONFIGS } from "../../../core/config/topic_config.ts";
import { isOnlyOfClusters, isWithoutEffect } from "../../../core/config/without_effect.ts";
import type { MetadataImage } from "../image.ts";
import { ConfigResourceType } from "../image.ts";
import type { Outcome } from "../plans/plan.ts";
import { DONE, Refusal, attempt, refused } from "../plans/plan.ts";
import { isOfOneTopic, ownTopicConfigs } from "./topic_configs.ts";

export interface DescribedSynonym {
  readonly name: string;
  readonly value: string | null;
  readonly source: number;
}

/** One config as DescribeConfigs and CreateTopics show it; field names are the protocol's. */
export interface DescribedConfig {
  readonly name: string;
  /** Null when it is secret or has none. */
  readonly value: string | null;
  readonly readOnly: boolean;
  readonly configSource: number;
  readonly isSensitive: boolean;
  /** Every value that is set somewhere, the one in force first. */
  readonly synonyms: readonly DescribedSynonym[];
  readonly configType: number;
  readonly documentation: string | null;
}

/** A resource of a DescribeConfigs request. */
export interface DescribeRequest {
  readonly resourceType: number;
  readonly resourceName: string;
  /** Null: all. */
  readonly configurationKeys: readonly string[] | null;
}

export interface DescribedResource extends Outcome {
  readonly resourceType: number;
  readonly resourceName: string;
  readonly configs: readonly DescribedConfig[];
}

/** What is in force for a resource and where it comes from (DescribeConfigs, KIP-226 and KIP-569). */
export function describeResource(
  image: MetadataImage,
  config: BrokerConfig,
  request: DescribeRequest,
): DescribedResource {
  const { resourceType, resourceName, configurationKeys } = request;
  const described = attempt(() => describeValues(image, config, request));
  if ("refusal" in described) return { ...described.refusal, resourceType, resourceName, configs: [] };
  // An empty list of names asks for all, as null does.
  const names = new Set(configurationKeys);
  const configs = names.size === 0 ? described.value : described.value.filter(({ name }) => names.has(name));
  return { ...DESCRIBED, resourceType, resourceName, configs };
}

/** Kafka says "" where the others say null. */
const DESCRIBED: Outcome = { ...DONE, errorMessage: "" };

function describeValues(
  image: MetadataImage,
  config: BrokerConfig,
  { resourceType, resourceName }: DescribeRequest,
): readonly DescribedConfig[] {
  switch (resourceType) {
    case ConfigResourceType.TOPIC: {
      const reason = topicNameInvalidReason(resourceName);
      if (reason !== null) {
        throw new Refusal(ErrorCode.INVALID_TOPIC_EXCEPTION, `Topic name is invalid: ${reason}`);
      }
      const topic = image.topic(resourceName);
      if (topic === undefined) throw new Refusal(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "");
      return describeTopicValues(config, ownTopicConfigs(image, topic));
    }
    case ConfigResourceType.BROKER: {
      if (resourceName === "") return describeBrokerDefaults(config);
      const refusal = brokerNameRefusal(resourceName, config.nodeId);
      if (refusal !== null) throw new Refusal(refusal.errorCode, refusal.errorMessage);
      return describeBroker(config);
    }
    case ConfigResourceType.CLIENT_METRICS:
      if (resourceName === "") throw invalid("A client metrics subscription needs a name.");
      return describeClientMetrics(image.configs(resourceType, resourceName));
    case ConfigResourceType.GROUP:
      if (resourceName === "") throw invalid("The group name must not be empty.");
      return describeGroup(config, resourceName, image.configs(resourceType, resourceName));
    default:
      throw invalid(`Unsupported resource type: ${resourceType}`);
  }
}

function invalid(text: string): Refusal {
  return new Refusal(ErrorCode.INVALID_REQUEST, text);
}

/** Why a broker resource of this name is not this node's, or null. */
export function brokerNameRefusal(name: string, nodeId: number): Outcome | null {
  if (!/^-?\d+$/.test(name)) {
    return refused(ErrorCode.INVALID_REQUEST, `Broker id must be an integer, but it is: ${name}`);
  }
  if (Number(name) === nodeId) return null;
  const text = `Unexpected broker id, expected ${nodeId} or empty string, but received ${name}`;
  return refused(ErrorCode.INVALID_REQUEST, text);
}

/** What is in force for a topic that has these configs of its own, by name. */
export function describeTopicValues(
  config: BrokerConfig,
  own: ReadonlyMap<string, string>,
): DescribedConfig[] {
  const described: DescribedConfig[] = [];
  const defaults = describedDefaults(config);
  for (const definition of TOPIC_CONFIGS.values()) {
    if (own.has(definition.name)) described.push(describeTopicValue(config, own, definition));
    else if (!definition.internal) described.push(defaults.get(definition.name)!);
  }
  return described;
}

/** What topics have that say nothing of their own: a request may create ten thousand. */
const DEFAULTS = new WeakMap<BrokerConfig, ReadonlyMap<string, DescribedConfig>>();

function describedDefaults(config: BrokerConfig): ReadonlyMap<string, DescribedConfig> {
  let defaults = DEFAULTS.get(config);
  if (defaults === undefined) {
    const all = [...TOPIC_CONFIGS.values()].filter(({ internal }) => !internal);
    const none: ReadonlyMap<string, string> = new Map();
    defaults = new Map(all.map((definition) =>
      [definition.name, describeTopicValue(config, none, definition)]));
    DEFAULTS.set(config, defaults);
  }
  return defaults;
}

function describeTopicValue(
  config: BrokerConfig,
  own: ReadonlyMap<string, string>,
  definition: TopicConfigDefinition,
): DescribedConfig {
  const ownValue = own.get(definition.name);
  const [primary] = definition.synonyms;
  const synonyms = primary === undefined ? [] : synonymValues(config, primary.name);
  const all: readonly ConfigSynonym[] = ownValue === undefined
    ? synonyms
    : [{ name: definition.name, value: ownValue, source: ConfigSource.TOPIC }, ...synonyms];
  return describe(definition, {
    value: ownValue ?? config.topicDefault(definition),
    synonyms: all,
    readOnly: false,
  });
}

/** This node's own view: static values, dynamic ones, defaults. What is internal is told where it is set. */
function describeBroker(config: BrokerConfig): DescribedConfig[] {
  const names = new Set(config.setNames);
  for (const definition of knownBrokerConfigs().values()) {
    if (!definition.internal) names.add(definition.name);
  }
  return [...names].filter((name) => !isOfOneTopic(name)).sort().map((name) => {
    return describeBrokerValue(name, config.effectiveText(name), synonymValues(config, name));
  });
}

/** Only what was set for all brokers while running. */
function describeBrokerDefaults(config: BrokerConfig): DescribedConfig[] {
  return [...config.dynamicDefaults].filter(([name]) => !isOfOneTopic(name)).map(([name, value]) =>
    describeBrokerValue(name, value, [{ name, value, source: ConfigSource.DYNAMIC_DEFAULT_BROKER }]));
}

function describeBrokerValue(
  name: string,
  value: string | null,
  synonyms: readonly ConfigSynonym[],
): DescribedConfig {
  const definition = findBrokerConfig(name);
  if (definition === undefined) return describeUnknown(name, synonyms);
  // A listener's own settings are not in the list of those that may change, though they may.
  const readOnly = definition.update === "read-only" || !knownBrokerConfigs().has(name);
  return describe(definition, { value, synonyms, readOnly });
}

/** Whatever it means, it may be a secret. */
function describeUnknown(name: string, synonyms: readonly ConfigSynonym[]): DescribedConfig {
  return {
    name,
    value: null,
    readOnly: true,
    configSource: synonyms[0]?.source ?? ConfigSource.DEFAULT,
    isSensitive: true,
    synonyms: synonyms.map((synonym) => ({ ...synonym, value: null })),
    configType: UNKNOWN_CONFIG_TYPE,
    documentation: null,
  };
}

/** A group's own values, and where it has none the broker's (KIP-848, KIP-932). */
function describeGroup(config: BrokerConfig, groupId: string, own: ReadonlyMap<string, string>): DescribedConfig[] {
  return describedGroupConfigs(config, own).map((definition) => {
    const { name, brokerDefault, fallback } = definition;
    const ofQueue = queueDefault(groupId, name)?.toString();
    const inherited = brokerDefault === null || ofQueue !== undefined
      ? [{ name, value: ofQueue ?? fallback!, source: ConfigSource.DEFAULT }]
      : synonymValues(config, brokerDefault);
    const value = own.get(name);
    const synonyms = value === undefined
      ? inherited
      : [{ name, value, source: ConfigSource.GROUP }, ...inherited];
    return describe(definition, { value: synonyms[0]!.value, synonyms, readOnly: false });
  });
}

function describeClientMetrics(own: ReadonlyMap<string, string>): DescribedConfig[] {
  return [...CLIENT_METRICS_CONFIGS.values()].map((definition) => {
    const { name, fallback } = definition;
    const value = own.get(name);
    const synonyms = value === undefined ? [] : [{ name, value, source: ConfigSource.CLIENT_METRICS }];
    return describe(definition, { value: value ?? fallback, synonyms, readOnly: false });
  });
}

/**
 * The values of a broker config, the one in force first. Several may stand for one setting, in units of
 * their own: those show too, but only behind the first value that the config itself has.
 */
function synonymValues(config: BrokerConfig, name: string): readonly ConfigSynonym[] {
  const all = config.synonyms(synonymsOf(name));
  const first = all.findIndex((synonym) => synonym.name === name);
  return first < 0 ? [] : all.slice(first);
}

function synonymsOf(name: string): readonly string[] {
  for (const definition of TOPIC_CONFIGS.values()) {
    const names = definition.synonyms.map((synonym) => synonym.name);
    if (names[0] === name) return names;
    if (names.includes(name) && name !== FLUSH_SCHEDULER) return names;
  }
  const general = listenerSettingOf(name);
  return general === null ? [name] : [name, general];
}

/** Stands in for log.flush.interval.ms, but not the other way round. */
const FLUSH_SCHEDULER = "log.flush.scheduler.interval.ms";

interface Described {
  readonly value: string | null;
  readonly synonyms: readonly ConfigSynonym[];
  readonly readOnly: boolean;
}

function describe(definition: ConfigDefinition, { value, synonyms, readOnly }: Described): DescribedConfig {
  const secret = isSensitive(definition);
  return {
    name: definition.name,
    value: secret || value === null ? null : normalized(definition, value),
    readOnly,
    configSource: synonyms[0]?.source ?? ConfigSource.DEFAULT,
    isSensitive: secret,
    synonyms: synonyms.map((synonym) => (secret ? { ...synonym, value: null } : synonym)),
    configType: CONFIG_TYPE_IDS[definition.type],
    documentation: documentationOf(definition),
  };
}

/** Only the table of inert configs defines these, but they take effect. */
const READ_ELSEWHERE: ReadonlySet<string> = new Set([TIERING_CONFIG, ...TIERING_CONFIGS, "config.providers"]);

function documentationOf({ documentation, name }: ConfigDefinition): string {
  if (isOnlyOfClusters(name)) return `${documentation} Has no effect on a single node.`;
  if (isMemberConfig(name) || READ_ELSEWHERE.has(name)) return documentation;
  const hasEffect = !isWithoutEffect(name) && (!isInertBrokerConfig(name) || isSecurityConfig(name));
  return hasEffect ? documentation : `${documentation} Has no effect in Millrace.`;
}

/** As the value reads after parsing: " 010" is shown as "10". */
function normalized(definition: ConfigDefinition, text: string): string {
  const parsed = parseConfigValue(definition, text);
  if (!parsed.ok) return text;
  // A long beyond the exact range of numbers keeps its digits.
  return typeof parsed.value === "number" && !Number.isSafeInteger(parsed.value)
    ? text.trim()
    : formatConfigValue(parsed.value);
}
