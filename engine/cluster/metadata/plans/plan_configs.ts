import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import { findBrokerConfig } from "../../../core/config/broker_config_table.ts";
import type { ConfigDefinition } from "../../../core/config/config_definition.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { CONFIG_VALUE_LENGTH_MAX } from "../../../core/model/limits.ts";
import { TOPIC_CONFIGS, topicConfigsInvalidReason } from "../../../core/config/topic_config.ts";
import type { TopicConfigDefinition } from "../../../core/config/topic_config.ts";
import {
  REMOTE_METADATA_TOPIC, isInternalTopic, topicNameInvalidReason,
} from "../../../core/model/topic_name.ts";
import { brokerChangesRefusal, brokerContradictionRefusal } from "../broker_changes.ts";
import { clientMetricsRefusal } from "../configs/client_metrics_configs.ts";
import { deadLetterRefusal } from "../configs/dead_letter_configs.ts";
import { brokerNameRefusal } from "../configs/describe_configs.ts";
import { MIN_ISR_CONFIG, hasElr, minIsrChange } from "../eligible_leaders.ts";
import { groupConfigsRefusal } from "../configs/group_configs.ts";
import { queueConfigRefusal } from "../../../core/model/queue_names.ts";
import type { MetadataImage } from "../image.ts";
import { ConfigResourceType } from "../image.ts";
import { internalConfigRefusal } from "../internal_topics.ts";
import { SCHEMAS_CONFIGS, isRegistryTopic, registryConfigRefusal } from "../registry_topic.ts";
import type { Outcome, PlanContext, Steps } from "./plan.ts";
import { DONE, Refusal, attempt, refused, separateDuplicates, stepOf, withResults } from "./plan.ts";
import type { MetadataRecord } from "../records.ts";
import { securityChangesRefusal } from "../security_changes.ts";
import {
  ERASURE_ID_CONFIG,
  configRecord,
  erasureIdOf,
  isOfOneTopic,
  ownTopicConfigs,
  topicConfigRecord,
} from "../configs/topic_configs.ts";
import { tieringRefusal } from "../../../core/config/tiering_config.ts";
import { SettingsBudget } from "./settings_budget.ts";

/** Operations of IncrementalAlterConfigs (KIP-339). */
export const AlterOperation = { SET: 0, DELETE: 1, APPEND: 2, SUBTRACT: 3 } as const;

export interface ConfigChange {
  readonly name: string;
  readonly configOperation: number;
  readonly value: string | null;
}

/** A resource of an IncrementalAlterConfigs request. */
export interface IncrementalAlteration {
  readonly resourceType: number;
  readonly resourceName: string;
  readonly configs: readonly ConfigChange[];
}

/** A resource of an AlterConfigs request: what is not named goes back to its default. */
export interface FullAlteration {
  readonly resourceType: number;
  readonly resourceName: string;
  readonly configs: readonly { readonly name: string; readonly value: string | null }[];
}

export interface AlteredResource extends Outcome {
  readonly resourceType: number;
  readonly resourceName: string;
}

type Values = ReadonlyMap<string, string>;
/** A null value takes the config back. */
type Changes = ReadonlyMap<string, string | null>;

/** IncrementalAlterConfigs. A resource is altered as a whole or not at all. */
export function planIncrementalAlterConfigs(
  context: PlanContext,
  resources: readonly IncrementalAlteration[],
): Steps<AlteredResource> {
  return planEach(context, resources, (resource, target) => {
    const nulls = resource.configs
      .filter(({ configOperation, value }) => configOperation !== AlterOperation.DELETE && value === null)
      .map((config) => config.name);
    checkNulls(nulls);
    const changes = new Map<string, string | null>();
    for (const change of resource.configs) changes.set(change.name, changedValue(target, change));
    return changes;
  });
}

/** AlterConfigs, the older call. */
export function planAlterConfigs(
  context: PlanContext,
  resources: readonly FullAlteration[],
): Steps<AlteredResource> {
  return planEach(context, resources, (resource, target) => {
    checkNulls(resource.configs.filter(({ value }) => value === null).map((config) => config.name));
    const changes = new Map<string, string | null>();
    for (const { name, value } of resource.configs) changes.set(name, value);
    // A tool that sets one config through this call must not release the registry's topic.
    const isOfRegistry = target.resourceType === ConfigResourceType.TOPIC &&
      isRegistryTopic(context.image, target.resourceName);
    for (const name of target.values.keys()) {
      const isKept = isOfOneTopic(name) || (isOfRegistry && SCHEMAS_CONFIGS.has(name));
      if (!changes.has(name) && !isKept) changes.set(name, null);
    }
    return changes;
  });
}

/**
 * Why a topic cannot have these configs, or null. `changed` are the names that the request is about; what the
 * topic does not say itself is the broker's.
 */
export function topicConfigsRefusal(
  config: BrokerConfig,
  values: Values,
  changed: Iterable<string>,
  before: Values | null = null,
): string | null {
  const inherited = (definition: TopicConfigDefinition) => config.topicDefault(definition);
  const names = new Set(changed);
  // Kafka 3 may have stored configs that Kafka 4 has removed. They must not keep a topic from being altered.
  const judged = new Map([...values].filter(([name]) => TOPIC_CONFIGS.has(name) || names.has(name)));
  const reason = tooLong(values.values()) ?? topicConfigsInvalidReason(judged, names, inherited);
  const isAboutTiering = [...names].some((name) => /^(remote\.|(local\.)?retention\.|cleanup\.)/.test(name));
  if (reason !== null || !isAboutTiering) return reason;
  return tieringRefusal(before && config.logConfig(before), config.logConfig(values), config.isTiering);
}

export function internalTieringRefusal(topic: string, changes: Changes): string | null {
  const isTiered = changes.get("remote.storage.enable")?.trim().toLowerCase() === "true";
  if (!isTiered || !(isInternalTopic(topic) || topic === REMOTE_METADATA_TOPIC)) return null;
  return `${topic} is an internal topic, and cannot have remote.storage.enable=true.`;
}

/** The resource that a change is about, as it is now. */
interface Target {
  readonly resourceType: number;
  readonly resourceName: string;
  readonly values: Values;
  /** What the request makes of brokers: the next one is judged together with it. */
  readonly brokers: Map<string, Values>;
}

/** The name of the values that all brokers have. */
const ALL_BROKERS = "";

const ERASURE_ID = /^[\w-]{22}$/;

const REPEATED = refused(ErrorCode.INVALID_REQUEST, "Each resource must appear at most once.");

/** Tells resources apart. */
export function resourceKey(
  { resourceName, resourceType }: Pick<AlteredResource, "resourceName" | "resourceType">,
): string {
  return `${resourceType}:${resourceName}`;
}

type ReadChanges<Resource> = (resource: Resource, target: Target) => Changes;

function* planEach<Resource extends IncrementalAlteration | FullAlteration>(
  context: PlanContext,
  resources: readonly Resource[],
  read: ReadChanges<Resource>,
): Steps<AlteredResource> {
  const brokers = new Map<string, Values>();
  const budget = new SettingsBudget(context);
  const { unique } = separateDuplicates(resources.map(resourceKey));
  for (const resource of resources) {
    const { resourceType, resourceName } = resource;
    if (!unique.has(resourceKey(resource))) {
      yield { records: [], results: [{ resourceType, resourceName, ...REPEATED }] };
      continue;
    }
    const planned = attempt(() => {
      const names = resource.configs.map((config) => config.name);
      if (new Set(names).size !== names.length) throw invalid("Error due to duplicate config keys");
      const target = { resourceType, resourceName, values: valuesOf(context, resource), brokers };
      return planChanges(context, target, read(resource, target), budget);
    });
    const results = [{ resourceType, resourceName, ...("refusal" in planned ? planned.refusal : DONE) }];
    yield* withResults("value" in planned ? planned.value : [], results);
  }
}

/** The values set on the resource itself. Throws Refusal when there can be no such resource. */
function valuesOf({ image, config }: PlanContext, { resourceType, resourceName }: FullAlteration): Values {
  switch (resourceType) {
    case ConfigResourceType.BROKER: {
      const isKnown = resourceName === "" || image.brokers.has(Number(resourceName));
      const refusal = isKnown ? null : brokerNameRefusal(resourceName, config.nodeId);
      if (refusal !== null) throw new Refusal(refusal.errorCode, refusal.errorMessage);
      return image.configs(resourceType, resourceName);
    }
    case ConfigResourceType.TOPIC: {
      if (resourceName === "") throw invalid("Default topic resources are not allowed.");
      const reason = topicNameInvalidReason(resourceName);
      if (reason !== null) {
        throw new Refusal(ErrorCode.INVALID_TOPIC_EXCEPTION, `Topic name is invalid: ${reason}`);
      }
      const topic = image.topic(resourceName);
      return topic === undefined ? new Map() : ownTopicConfigs(image, topic);
    }
    case ConfigResourceType.CLIENT_METRICS:
    case ConfigResourceType.GROUP:
      return image.configs(resourceType, resourceName);
    default:
      throw invalid(`Unknown resource type ${resourceType}`);
  }
}

function planChanges(context: PlanContext, target: Target, changes: Changes, budget: SettingsBudget): Steps {
  const after = new Map(target.values);
  for (const [name, value] of changes) {
    if (value === null) after.delete(name);
    else after.set(name, value);
  }
  const full = budget.setConfigs({ type: target.resourceType, name: target.resourceName, values: after });
  if (full !== null) throw new Refusal(full.errorCode, full.errorMessage);
  const records = plannedRecords(context, target, changes, after);
  if (context.validatesOnly === true) return [];
  const { resourceName, resourceType } = target;
  const isTopic = resourceType === ConfigResourceType.TOPIC;
  // No group has it, and to take it back there changes nothing: each such record goes over all topics.
  const isAboutReplicas = isTopic || resourceType === ConfigResourceType.BROKER;
  if (isAboutReplicas && changes.has(MIN_ISR_CONFIG) && hasElr(context.image)) {
    const minIsr = isTopic ? Number(after.get(MIN_ISR_CONFIG) ?? 1) : 1;
    return minIsrChange(context.image, { minIsr, topicName: isTopic ? resourceName : null }, records);
  }
  return [stepOf(...records)];
}

function plannedRecords(
  context: PlanContext,
  target: Target,
  changes: Changes,
  after: Values,
): MetadataRecord[] {
  switch (target.resourceType) {
    case ConfigResourceType.TOPIC:
      return planTopicChanges(context, target, changes, after);
    case ConfigResourceType.BROKER:
      return planBrokerChanges(context, target, changes, after);
    case ConfigResourceType.GROUP: {
      const untouched = withoutSet(target.values, changes);
      refuse(groupConfigsRefusal(context.config, target.resourceName, after, untouched));
      refuse(deadLetterRefusal(context.image, changes));
      break;
    }
    default:
      refuse(clientMetricsRefusal(target.resourceName, after));
  }
  const long = tooLong(after.values());
  if (long !== null) throw new Refusal(ErrorCode.INVALID_CONFIG, long);
  return [...changes]
    .filter(([name, value]) => (target.values.get(name) ?? null) !== value)
    .map(([name, value]) => configRecord(target.resourceType, target.resourceName, name, value));
}

/** What was there and the request does not set: whatever is wrong with that is no reason to refuse. */
function withoutSet(values: Values, changes: Changes): Values {
  return new Map([...values].filter(([name]) => (changes.get(name) ?? null) === null));
}

function refuse(outcome: Outcome | null): void {
  if (outcome !== null) throw new Refusal(outcome.errorCode, outcome.errorMessage);
}

function planTopicChanges(
  { config, image }: PlanContext,
  target: Target,
  changes: Changes,
  after: Values,
): MetadataRecord[] {
  const [topic, erasureId] = [image.topic(target.resourceName), changes.get(ERASURE_ID_CONFIG)];
  if (topic !== undefined && changes.size === 1 && erasureId != null && ERASURE_ID.test(erasureId)) {
    // Erasures that name an earlier ID would no longer count.
    if (erasureIdOf(image, topic.id) !== null) return [];
    return [topicConfigRecord(topic.name, topic.id, ERASURE_ID_CONFIG, erasureId)];
  }
  const refusal = topicConfigsRefusal(config, after, changes.keys(), target.values) ??
    internalTieringRefusal(target.resourceName, changes) ??
    internalConfigRefusal(target.resourceName, config.logConfig(target.values), config.logConfig(after));
  if (refusal !== null) throw new Refusal(ErrorCode.INVALID_CONFIG, refusal);
  if (topic === undefined) {
    const text = `The topic '${target.resourceName}' does not exist.`;
    throw new Refusal(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, text);
  }
  const harm = registryConfigRefusal(topic.name, after, topic.partitions.length) ??
    queueConfigRefusal(topic.name, after);
  if (harm !== null) throw new Refusal(ErrorCode.INVALID_CONFIG, harm);
  const records: MetadataRecord[] = [];
  for (const [name, value] of changes) {
    if ((target.values.get(name) ?? null) === value) continue;
    records.push(topicConfigRecord(topic.name, topic.id, name, value));
  }
  return records;
}

/** Recorded even when the value is the same: Kafka reloads a broker's files that way. */
function planBrokerChanges(
  context: PlanContext,
  target: Target,
  changes: Changes,
  after: Values,
): MetadataRecord[] {
  const { config, image } = context;
  // Without it, the records of pending erasures would be readable again, and never be purged.
  if (changes.keys().some((name) => name.startsWith(ERASURE_ID_CONFIG))) {
    throw invalid("A topic's erasure ID cannot be changed.");
  }
  for (const [name, value] of changes) checkMinIsrChange(image, target, name, value);
  const set = new Map<string, string>();
  for (const [name, value] of changes) {
    if (value !== null) set.set(name, value);
  }
  const long = tooLong(set.values());
  if (long !== null) throw new Refusal(ErrorCode.INVALID_CONFIG, long);
  refuse(brokerChangesRefusal(config, target.resourceName, set));
  const own = String(config.nodeId);
  const valuesOf = (name: string) =>
    target.brokers.get(name) ?? image.configs(ConfigResourceType.BROKER, name);
  const thenOf = (name: string) => (name === target.resourceName ? after : valuesOf(name));
  const untouched = withoutSet(target.values, changes);
  const beforeOf = (name: string) => (name === target.resourceName ? untouched : valuesOf(name));
  const before = [beforeOf(ALL_BROKERS), beforeOf(own)] as const;
  refuse(brokerContradictionRefusal(config, before, [thenOf(ALL_BROKERS), thenOf(own)]));
  if (target.resourceName === own || target.resourceName === ALL_BROKERS) {
    const then = config.withDynamic(thenOf(ALL_BROKERS), thenOf(own));
    const reason = securityChangesRefusal(context, changes, then);
    if (reason !== null) throw invalid(reason);
  }
  target.brokers.set(target.resourceName, after);
  return [...changes].map(([name, value]) =>
    configRecord(ConfigResourceType.BROKER, target.resourceName, name, value));
}

/** KIP-966: with eligible leader replicas the minimum is a matter of the cluster, and always set. */
function checkMinIsrChange(image: MetadataImage, target: Target, name: string, value: string | null): void {
  if (name !== MIN_ISR_CONFIG || !hasElr(image)) return;
  if (target.resourceName !== "") {
    const text = `Broker-level ${MIN_ISR_CONFIG} cannot be altered while ELR is enabled.`;
    throw new Refusal(ErrorCode.INVALID_CONFIG, text);
  }
  if (value === null) {
    const text = `Cluster-level ${MIN_ISR_CONFIG} cannot be removed while ELR is enabled.`;
    throw new Refusal(ErrorCode.INVALID_CONFIG, text);
  }
}

function changedValue(target: Target, { name, configOperation, value }: ConfigChange): string | null {
  switch (configOperation) {
    case AlterOperation.SET:
      return value;
    case AlterOperation.DELETE:
      return null;
    case AlterOperation.APPEND:
    case AlterOperation.SUBTRACT: {
      const definition = definitionOf(target.resourceType, name);
      const isAppend = configOperation === AlterOperation.APPEND;
      if (definition?.type !== "list") {
        const operation = isAppend ? "APPEND" : "SUBTRACT";
        const text = `Can't ${operation} to key ${name} because its type is not LIST.`;
        throw new Refusal(ErrorCode.INVALID_CONFIG, text);
      }
      const before = (target.values.get(name) ?? definition.fallback ?? "").split(",");
      const named = new Set(value!.split(","));
      const kept = before.filter((entry) => entry !== "" && (isAppend || !named.has(entry)));
      return [...new Set(isAppend ? [...kept, ...named] : kept)].join(",");
    }
    default:
      throw invalid(`Unknown operations type ${configOperation}`);
  }
}

function definitionOf(resourceType: number, name: string): ConfigDefinition | undefined {
  switch (resourceType) {
    case ConfigResourceType.TOPIC: return TOPIC_CONFIGS.get(name);
    case ConfigResourceType.BROKER: return findBrokerConfig(name);
    // Nothing of the others is appended to, as in Kafka.
    default: return undefined;
  }
}

function checkNulls(names: readonly string[]): void {
  if (names.length > 0) throw invalid(`Null value not supported for : ${names.join(", ")}`);
}

function tooLong(values: Iterable<string>): string | null {
  for (const value of values) {
    if (value.length > CONFIG_VALUE_LENGTH_MAX) {
      return "The configuration value cannot be added because it exceeds the maximum value size of " +
        `${CONFIG_VALUE_LENGTH_MAX} bytes.`;
    }
  }
  return null;
}

function invalid(text: string): Refusal {
  return new Refusal(ErrorCode.INVALID_REQUEST, text);
}
