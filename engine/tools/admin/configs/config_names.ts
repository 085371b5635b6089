/** The config names of each entity type except brokers, used to suggest corrections for typos. */
import { didYouMean } from "../../../core/base/spelling.ts";
import { CLIENT_METRICS_CONFIGS } from "../../../core/config/client_metrics_config.ts";
import { GROUP_CONFIGS } from "../../../core/config/group_config.ts";
import { MECHANISMS } from "../../../core/config/listener_security.ts";
import { TOPIC_CONFIGS } from "../../../core/config/topic_config.ts";

const QUOTAS = ["producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"];

const NAMES: ReadonlyMap<string, readonly string[]> = new Map([
  ["topics", [...TOPIC_CONFIGS.keys()]],
  ["groups", [...GROUP_CONFIGS.keys()]],
  ["client-metrics", [...CLIENT_METRICS_CONFIGS.keys()]],
  ["users", [...QUOTAS, ...MECHANISMS.filter((name) => name !== "PLAIN")]],
  ["clients", QUOTAS],
  ["ips", ["connection_creation_rate"]],
]);

/** Returns the `names` that Millrace does not know for this entity type. A newer Kafka may know them. */
export function unknownConfigs(type: string, names: readonly string[]): string[] {
  return names.filter((name) => NAMES.get(type)?.includes(name) === false);
}

export function configHint(type: string, name: string): string {
  return didYouMean(name, NAMES.get(type) ?? []);
}

/** Appends a spelling suggestion to the broker's error message if that mentions an unknown config. */
export function withConfigHint(refusal: string | null, type: string, names: readonly string[]): string | null {
  if (refusal === null || refusal.includes("did you mean")) return refusal;
  const name = unknownConfigs(type, names).find((one) => refusal.includes(one));
  return name === undefined ? refusal : refusal + configHint(type, name);
}
