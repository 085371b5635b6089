/** The config names of each entity type but brokers, to answer a mistyped one. */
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

/** Those of `names` that no entity of the type has here. A newer Kafka may know them. */
export function unknownConfigs(type: string, names: readonly string[]): string[] {
  return names.filter((name) => NAMES.get(type)?.includes(name) === false);
}

export function configHint(type: string, name: string): string {
  return didYouMean(name, NAMES.get(type) ?? []);
}

/** The broker's refusal, and the name that was meant where it is about an unknown one. */
export function withConfigHint(
  refusal: string | null,
  type: string,
  names: readonly string[],
): string | null {
  if (refusal === null || refusal.includes("did you mean")) return refusal;
  const name = unknownConfigs(type, names).find((one) => refusal.includes(one));
  return name === undefined ? refusal : refusal + configHint(type, name);
}
