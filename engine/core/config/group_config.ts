import { STICKY_ASSIGNOR } from "./assignor_names.ts";
import type { FlagConfigName, ListConfigName, NumberConfigName } from "./broker_config_table.ts";
import type { ConfigDefinition, ConfigType, ConfigValue, ValueCheck } from "./config_definition.ts";
import { atLeast, listOf, oneOf } from "./config_definition.ts";
import { parseDuration } from "../model/time_text.ts";

type BrokerDefaultName = FlagConfigName | ListConfigName | NumberConfigName;

/** One config of a group; where the broker gives its default and the bounds of what may be set. */
export interface GroupConfigDefinition<Name extends string = string, Type extends ConfigType = ConfigType>
  extends ConfigDefinition {
  readonly name: Name;
  readonly type: Type;
  /** The broker config that is in force where the group says nothing; null: the fallback is. */
  readonly brokerDefault: BrokerDefaultName | null;
  readonly minimum: NumberConfigName | null;
  readonly maximum: NumberConfigName | null;
}

interface Bounds {
  readonly brokerDefault: BrokerDefaultName;
  readonly minimum?: NumberConfigName;
  readonly maximum?: NumberConfigName;
}

function define<Name extends string, Type extends ConfigType>(
  name: Name,
  type: Type,
  fallback: string,
  check: ValueCheck | null,
  documentation: string,
  bounds: Bounds | null = null,
): GroupConfigDefinition<Name, Type> {
  const { brokerDefault = null, minimum = null, maximum = null } = bounds ?? {};
  return { name, type, fallback, check, documentation, brokerDefault, minimum, maximum };
}

/** Of each kind a session lasts longer than the pause between two heartbeats. */
export const GROUP_KINDS = ["consumer", "share", "streams"] as const;

const DEFINITIONS = [
  define("consumer.assignment.interval.ms", "int", "1000", atLeast(0), "The shortest time between two assignments of the group.", { brokerDefault: "group.consumer.assignment.interval.ms", minimum: "group.consumer.min.assignment.interval.ms", maximum: "group.consumer.max.assignment.interval.ms" }),
  define("consumer.heartbeat.interval.ms", "int", "5000", atLeast(1), "How often members are told to send a heartbeat.", { brokerDefault: "group.consumer.heartbeat.interval.ms", minimum: "group.consumer.min.heartbeat.interval.ms", maximum: "group.consumer.max.heartbeat.interval.ms" }),
  define("consumer.session.timeout.ms", "int", "45000", atLeast(1), "A member that sends no heartbeat for this time is removed.", { brokerDefault: "group.consumer.session.timeout.ms", minimum: "group.consumer.min.session.timeout.ms", maximum: "group.consumer.max.session.timeout.ms" }),
  define("errors.deadletterqueue.copy.record.enable", "boolean", "false", null, "Copy a record's key and value into its dead letter."),
  define("errors.deadletterqueue.topic.name", "string", "", null, "The topic that gets the records that the share group rejects or cannot deliver; empty for none."),
  define("share.assignment.interval.ms", "int", "1000", atLeast(0), "The shortest time between two assignments of the share group.", { brokerDefault: "group.share.assignment.interval.ms", minimum: "group.share.min.assignment.interval.ms", maximum: "group.share.max.assignment.interval.ms" }),
  define("share.auto.offset.reset", "string", "latest", offsetReset, "The initial offset of a new share partition: \"earliest\", \"latest\", or \"by_duration:\" with an ISO 8601 duration before now."),
  define("share.delivery.count.limit", "int", "5", atLeast(2), "The maximum number of delivery attempts for a record.", { brokerDefault: "group.share.delivery.count.limit", minimum: "group.share.min.delivery.count.limit", maximum: "group.share.max.delivery.count.limit" }),
  define("share.heartbeat.interval.ms", "int", "5000", atLeast(1), "How often members of the share group are told to send a heartbeat.", { brokerDefault: "group.share.heartbeat.interval.ms", minimum: "group.share.min.heartbeat.interval.ms", maximum: "group.share.max.heartbeat.interval.ms" }),
  define("share.isolation.level", "string", "read_uncommitted", oneOf("read_committed", "read_uncommitted"), "Whether records of open and aborted transactions are delivered."),
  define("share.partition.max.record.locks", "int", "2000", atLeast(100), "The maximum number of records per partition that may be in flight.", { brokerDefault: "group.share.partition.max.record.locks", minimum: "group.share.min.partition.max.record.locks", maximum: "group.share.max.partition.max.record.locks" }),
  define("share.record.lock.duration.ms", "int", "30000", atLeast(1000), "How long a record stays locked for the consumer that has it.", { brokerDefault: "group.share.record.lock.duration.ms", minimum: "group.share.min.record.lock.duration.ms", maximum: "group.share.max.record.lock.duration.ms" }),
  define("share.renew.acknowledge.enable", "boolean", "true", null, "Allow consumers to renew the lock of a record."),
  define("share.session.timeout.ms", "int", "45000", atLeast(1), "A member of the share group that sends no heartbeat for this time is removed.", { brokerDefault: "group.share.session.timeout.ms", minimum: "group.share.min.session.timeout.ms", maximum: "group.share.max.session.timeout.ms" }),
  define("streams.assignment.interval.ms", "int", "1000", atLeast(0), "The shortest time between two assignments of the streams group.", { brokerDefault: "group.streams.assignment.interval.ms", minimum: "group.streams.min.assignment.interval.ms", maximum: "group.streams.max.assignment.interval.ms" }),
  define("streams.assignor.name", "string", STICKY_ASSIGNOR, oneOf(STICKY_ASSIGNOR), "The task assignor of the streams group.", { brokerDefault: "group.streams.assignors" }),
  define("streams.heartbeat.interval.ms", "int", "5000", atLeast(1), "How often members of the streams group are told to send a heartbeat.", { brokerDefault: "group.streams.heartbeat.interval.ms", minimum: "group.streams.min.heartbeat.interval.ms", maximum: "group.streams.max.heartbeat.interval.ms" }),
  define("streams.initial.rebalance.delay.ms", "int", "3000", atLeast(0), "How long a new streams group waits for more members.", { brokerDefault: "group.streams.initial.rebalance.delay.ms" }),
  define("streams.num.standby.replicas", "int", "0", atLeast(0), "Standby replicas of each stateful task.", { brokerDefault: "group.streams.num.standby.replicas", maximum: "group.streams.max.standby.replicas" }),
  define("streams.rack.aware.assignment.tags", "list", "", listOf(), "The client tags that members should have. A member is told which it lacks; the sticky assignor does not place tasks by them.", { brokerDefault: "group.streams.rack.aware.assignment.tags" }),
  define("streams.session.timeout.ms", "int", "45000", atLeast(1), "A member of the streams group that sends no heartbeat for this time is removed.", { brokerDefault: "group.streams.session.timeout.ms", minimum: "group.streams.min.session.timeout.ms", maximum: "group.streams.max.session.timeout.ms" }),
] as const;

/** Kafka accepts these, but does not document them, and describes them only where they are set. */
const INTERNAL_DEFINITIONS = [
  define("consumer.assignor.offload.enable", "boolean", "true", null, "Compute the group's assignments on a background thread.", { brokerDefault: "group.consumer.assignor.offload.enable" }),
  define("share.assignor.offload.enable", "boolean", "true", null, "Compute the group's assignments on a background thread.", { brokerDefault: "group.share.assignor.offload.enable" }),
  define("streams.acceptable.recovery.lag", "long", "10000", atLeast(0), "The changelog lag up to which a member counts as caught up. It is sent to members.", { brokerDefault: "group.streams.acceptable.recovery.lag" }),
  define("streams.assignor.offload.enable", "boolean", "true", null, "Compute the group's assignments on a background thread.", { brokerDefault: "group.streams.assignor.offload.enable" }),
  define("streams.num.warmup.replicas", "int", "2", atLeast(0), "The maximum number of warm-up tasks.", { brokerDefault: "group.streams.num.warmup.replicas", maximum: "group.streams.max.warmup.replicas" }),
  define("streams.task.offset.interval.ms", "int", "60000", atLeast(1), "How often members are told to report the offsets of their tasks.", { brokerDefault: "group.streams.task.offset.interval.ms", minimum: "group.streams.min.task.offset.interval.ms" }),
] as const;

type Definition = (typeof DEFINITIONS | typeof INTERNAL_DEFINITIONS)[number];
export type GroupNumberName = Extract<Definition, { type: "int" | "long" }>["name"];
export type GroupListName = Extract<Definition, { type: "list" }>["name"];
export type GroupTextName = Extract<Definition, { type: "string" }>["name"];
export type GroupFlagName = Extract<Definition, { type: "boolean" }>["name"];

/** The public configs that a group of Kafka 4.4 can carry, by name, in alphabetical order. */
export const GROUP_CONFIGS: ReadonlyMap<string, GroupConfigDefinition> = new Map(
  DEFINITIONS.map((definition): [string, GroupConfigDefinition] => [definition.name, definition]),
);

/** The public configs, then the internal ones. */
export const ALL_GROUP_CONFIGS: ReadonlyMap<string, GroupConfigDefinition> = new Map([
  ...GROUP_CONFIGS,
  ...INTERNAL_DEFINITIONS.map((definition): [string, GroupConfigDefinition] => [definition.name, definition]),
]);

const BY_DURATION = /^by_duration:/i;

/** Of a `share.auto.offset.reset` that says how long ago; null: it names an end, or is none. */
export function resetDurationMs(text: string): number | null {
  return BY_DURATION.test(text) ? parseDuration(text.replace(BY_DURATION, "")) : null;
}

function offsetReset(value: ConfigValue): string | null {
  const text = value as string;
  if (text === "earliest" || text === "latest" || resetDurationMs(text) !== null) return null;
  return "must be earliest, latest or by_duration:PnDTnHnMn.nS";
}
