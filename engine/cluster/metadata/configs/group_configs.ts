import { assert } from "../../../core/base/assert.ts";
import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import type { NumberConfigName } from "../../../core/config/broker_config_table.ts";
import { parseConfigValue } from "../../../core/config/config_definition.ts";
import type { ConfigValue } from "../../../core/config/config_definition.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { queueOf } from "../../../core/model/queue_names.ts";
import { ALL_GROUP_CONFIGS, GROUP_CONFIGS, GROUP_KINDS } from "../../../core/config/group_config.ts";
import type {
  GroupConfigDefinition,
  GroupFlagName,
  GroupListName,
  GroupNumberName,
  GroupTextName,
} from "../../../core/config/group_config.ts";
import type { MetadataImage } from "../image.ts";
import { ConfigResourceType } from "../image.ts";
import type { Outcome } from "../plans/plan.ts";
import { refused } from "../plans/plan.ts";

type Values = ReadonlyMap<string, string>;
type GroupKind = (typeof GROUP_KINDS)[number];

const KIND_OF_TIME = /^(\w+)\.(session\.timeout|heartbeat\.interval)\.ms$/;

/** With other values, a job queue would skip jobs, or run aborted ones. */
const QUEUE_REQUIREMENTS = [
  ["share.auto.offset.reset", "earliest"],
  ["share.isolation.level", "read_committed"],
] as const;

/** They replace the broker's defaults and ignore its bounds, so a job queue needs no set-up. */
const QUEUE_DEFAULTS: ReadonlyMap<string, ConfigValue> = new Map<string, ConfigValue>([
  ...QUEUE_REQUIREMENTS,
  ["share.partition.max.record.locks", 10_000],
  ["share.record.lock.duration.ms", 15_000],
]);

/** Undefined if the group has the broker's default. */
export function queueDefault(groupId: string, name: string): ConfigValue | undefined {
  return queueOf(groupId) === null ? undefined : QUEUE_DEFAULTS.get(name);
}

/** What is in force for one group: its own value within the broker's bounds, else the broker's default. */
export interface GroupConfig {
  number(name: GroupNumberName): number;
  text(name: GroupTextName): string;
  flag(name: GroupFlagName): boolean;
  list(name: GroupListName): readonly string[];
}

/**
 * The configs of one group, as they are now: `groupConfig(store.image, store.config, id)`. Cheap enough to
 * ask for at each use; what it gives does not follow later changes. A value set outside of the broker's
 * bounds counts as the nearest bound (the bounds may have moved since).
 */
export function groupConfig(image: MetadataImage, config: BrokerConfig, groupId: string): GroupConfig {
  const own = image.configs(ConfigResourceType.GROUP, groupId);
  const value = (name: string) =>
    (own.has(name) ? undefined : queueDefault(groupId, name)) ??
    effectiveValue(config, own, ALL_GROUP_CONFIGS.get(name)!);
  return {
    number: (name) => value(name) as number,
    text: (name) => value(name) as string,
    flag: (name) => value(name) as boolean,
    list: (name) => value(name) as readonly string[],
  };
}

/** The configs that DescribeConfigs lists for a group: an internal one only if the group or the broker sets it. */
export function describedGroupConfigs(config: BrokerConfig, own: Values): GroupConfigDefinition[] {
  return [...ALL_GROUP_CONFIGS.values()].filter(
    ({ brokerDefault, name }) => GROUP_CONFIGS.has(name) || own.has(name) || config.isSetAnywhere(brokerDefault!),
  );
}

/** Members told to come after they were given up would go for ever: there the broker's times hold. */
function effectiveValue(config: BrokerConfig, own: Values, definition: GroupConfigDefinition): ConfigValue {
  const kind = own.size === 0 ? undefined : KIND_OF_TIME.exec(definition.name)?.[1];
  const isUsable = kind === undefined || sessionRefusal(config, own, kind as GroupKind) === null;
  return ownOrDefault(config, isUsable ? own : new Map(), definition);
}

function ownOrDefault(config: BrokerConfig, own: Values, definition: GroupConfigDefinition): ConfigValue {
  const text = own.get(definition.name);
  const parsed = text === undefined ? null : parseConfigValue(definition, text);
  if (parsed?.ok === true) return withinBounds(config, definition, parsed.value);
  const { brokerDefault, type } = definition;
  if (brokerDefault !== null) {
    if (type === "int" || type === "long") return config.number(brokerDefault as NumberConfigName);
    const inherited = parseConfigValue(definition, config.effectiveText(brokerDefault)!);
    if (inherited.ok) return inherited.value;
  }
  const fallback = parseConfigValue(definition, definition.fallback!);
  assert(fallback.ok, "a group config whose default is not valid", definition.name);
  return fallback.value;
}

function withinBounds(
  config: BrokerConfig,
  definition: GroupConfigDefinition,
  value: ConfigValue,
): ConfigValue {
  const { minimum, maximum } = definition;
  if (typeof value !== "number") return value;
  const low = minimum === null ? value : Math.max(value, config.number(minimum));
  return maximum === null ? low : Math.min(low, config.number(maximum));
}

/**
 * Why a group cannot have these configs, or null: names, types, the broker's bounds, each other. What was
 * wrong `before`, with those that the request does not set, hinders no other change.
 */
export function groupConfigsRefusal(
  config: BrokerConfig,
  groupId: string,
  values: Values,
  before: Values = new Map(),
): Outcome | null {
  if (groupId === "") return refused(ErrorCode.INVALID_REQUEST, "Default group resources are not allowed.");
  for (const [name, value] of queueOf(groupId) === null ? [] : QUEUE_REQUIREMENTS) {
    const isWrong = (values.get(name) ?? value) !== value && !before.has(name);
    if (isWrong) return refused(ErrorCode.INVALID_CONFIG, `The group of a job queue needs ${name}=${value}.`);
  }
  const reasons = groupConfigProblems(config, values);
  const known = reasons.length === 0 ? [] : groupConfigProblems(config, before);
  const reason = reasons.find((text) => !known.includes(text));
  return reason === undefined ? null : refused(ErrorCode.INVALID_CONFIG, reason);
}

/** All that is wrong with a group's own configs under this broker, a line each. */
export function groupConfigProblems(config: BrokerConfig, values: Values): string[] {
  return [
    ...[...values].map(([name, text]) => groupValueRefusal(config, name, text)),
    ...GROUP_KINDS.map((kind) => sessionRefusal(config, values, kind)),
  ].filter((reason) => reason !== null);
}

function sessionRefusal(config: BrokerConfig, own: Values, kind: GroupKind): string | null {
  const names = [`${kind}.session.timeout.ms`, `${kind}.heartbeat.interval.ms`] as const;
  const [session, heartbeat] = names.map((name) => ownOrDefault(config, own, ALL_GROUP_CONFIGS.get(name)!));
  if (session! > heartbeat!) return null;
  return `${names[0]}=${session} must be greater than ${names[1]}=${heartbeat}`;
}

function groupValueRefusal(config: BrokerConfig, name: string, text: string): string | null {
  const definition = ALL_GROUP_CONFIGS.get(name);
  if (definition === undefined) return `Unknown group config name: ${name}`;
  const parsed = parseConfigValue(definition, text);
  if (!parsed.ok) return parsed.reason;
  const { minimum, maximum } = definition;
  if (minimum !== null && (parsed.value as number) < config.number(minimum)) {
    return `${name}=${text} must be at least ${minimum}, which is ${config.number(minimum)}`;
  }
  if (maximum !== null && (parsed.value as number) > config.number(maximum)) {
    return `${name}=${text} must be at most ${maximum}, which is ${config.number(maximum)}`;
  }
  return null;
}
