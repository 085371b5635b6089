/** The server-side assignors of groups. Configs name them by a short name or by the class that Kafka has for them. */
import type { ValueCheck } from "./config_definition.ts";

const PACKAGE = "org.apache.kafka.coordinator.group";
const NO_JAVA = "Java classes cannot be loaded";

export const STICKY_ASSIGNOR = "sticky";
const STICKY_CLASS = `${PACKAGE}.streams.assignor.StickyTaskAssignor`;

const CONSUMER_ASSIGNORS: ReadonlyMap<string, string> = new Map([
  ["uniform", "uniform"],
  ["range", "range"],
  [`${PACKAGE}.assignor.UniformAssignor`, "uniform"],
  [`${PACKAGE}.assignor.RangeAssignor`, "range"],
]);

/** The short names of the built-in assignors in a value of `group.consumer.assignors`. */
export function consumerAssignorsIn(entries: readonly string[]): string[] {
  return [...new Set(entries.flatMap((entry) => CONSUMER_ASSIGNORS.get(entry) ?? []))];
}

/** A warning for each custom class in `group.consumer.assignors`. Earlier releases start with one. */
export function ignoredConsumerAssignors(entries: readonly string[]): string[] {
  const custom = entries.filter((entry) => !CONSUMER_ASSIGNORS.has(entry));
  return custom.map((entry) => `${entry} in group.consumer.assignors is ignored: ${NO_JAVA}`);
}

export const checkStreamsAssignors: ValueCheck = (value) => {
  const entries = value as readonly string[];
  const isCustom = entries.some((entry) => entry !== STICKY_ASSIGNOR && entry !== STICKY_CLASS);
  if (isCustom) return `${NO_JAVA}, and the only built-in assignor is ${STICKY_ASSIGNOR}`;
  return entries.length === 1 ? null : `Name the assignor ${STICKY_ASSIGNOR} exactly once`;
};
