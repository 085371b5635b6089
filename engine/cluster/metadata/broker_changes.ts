import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { newContradiction } from "../../core/config/broker_config_validation.ts";
import { REFUSED_BROKER_CONFIGS, findBrokerConfig } from "../../core/config/broker_config_table.ts";
import type { BrokerConfigDefinition } from "../../core/config/broker_config_definition.ts";
import { parseConfigValue } from "../../core/config/config_definition.ts";
import { cordonsBroker } from "../../core/config/rebalance_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import type { Outcome } from "./plans/plan.ts";
import { refused } from "./plans/plan.ts";
import { isOfOneTopic } from "./configs/topic_configs.ts";

type Values = ReadonlyMap<string, string>;

/** Sizes of thread pools go to half or to double at once, no further. Here are no pools, but the rule. */
const THREAD_POOLS: ReadonlySet<string> = new Set([
  "background.threads",
  "log.cleaner.threads",
  "num.io.threads",
  "num.network.threads",
  "num.recovery.threads.per.data.dir",
  "num.replica.fetchers",
  "remote.log.manager.copier.thread.pool.size",
  "remote.log.manager.expiration.thread.pool.size",
  "remote.log.manager.follower.thread.pool.size",
  "remote.log.reader.threads",
]);

/** Keys and certificates are set for one listener only. */
const STORE_OF_KEYS = /^ssl\.(key\.password$|keystore\.|truststore\.)/;

/** May be set while running, but only to what they are: everything else would be a lie. */
export const FIXED: ReadonlySet<string> = new Set([
  "config.providers",
  "listener.security.protocol.map",
  "listeners",
  "metric.reporters",
  "principal.builder.class",
]);

/**
 * Why these values cannot be set while running, each by itself, or null: for one node (`resourceName`), or
 * for all when that is empty. A name that nobody knows is taken, as Kafka takes it. Kafka's answer to all of
 * it is INVALID_REQUEST (KAFKA-13609), here INVALID_CONFIG for what only this broker refuses.
 */
export function brokerChangesRefusal(
  config: BrokerConfig,
  resourceName: string,
  set: Values,
): Outcome | null {
  const known = [...set].map(([name, value]) => ({ name, value, definition: findBrokerConfig(name) }));
  const named = (test: (name: string, definition: BrokerConfigDefinition | undefined) => boolean) =>
    known.filter(({ name, definition }) => test(name, definition)).map(({ name }) => name).join(", ");
  const fixed = named((name, definition) => definition?.update === "read-only" || isOfOneTopic(name));
  if (fixed !== "") return invalid(`Cannot update these configs dynamically: [${fixed}]`);
  const general = named((name) => STORE_OF_KEYS.test(name));
  if (general !== "") return invalid(`Set these for one listener, as listener.name.NAME.CONFIG: ${general}`);
  for (const { value, definition } of known) {
    const parsed = definition === undefined ? null : parseConfigValue(definition, value);
    if (parsed?.ok === false) return invalid(parsed.reason);
  }
  const single = named((_, definition) => definition?.update === "per-broker");
  if (resourceName === "" && single !== "") {
    return invalid(`Set these for one broker, not for all: [${single}]`);
  }
  if (resourceName !== "" && set.has("max.partitions")) {
    return invalid("Set max.partitions for all brokers, not for one");
  }
  for (const { name, value, definition } of known) {
    // The broker that has passed it on to this controller knows whether it can: those of Kafka can.
    if (name === "cordoned.log.dirs" && resourceName !== String(config.nodeId)) continue;
    if (cordonsBroker(name, value)) continue;
    const refusal = definition === undefined ? null : valueRefusal(config, name, value);
    if (refusal !== null) return refusal;
  }
  return null;
}

function valueRefusal(config: BrokerConfig, name: string, text: string): Outcome | null {
  const current = config.effectiveText(name);
  if (FIXED.has(name) && text.trim() !== (current ?? "")) {
    const rule = "it cannot be changed at run time";
    return invalid(`Invalid value ${text} for configuration ${name}: ${rule}`);
  }
  if (THREAD_POOLS.has(name) && current !== null) {
    const [before, after] = [Number(current), Number(text)];
    if (after < 1 || after < Math.floor(before / 2) || after > before * 2) {
      const rule = `it is more than double or less than half of ${before}`;
      return invalid(`Invalid value ${text} for configuration ${name}: ${rule}`);
    }
  }
  const refusedHere = REFUSED_BROKER_CONFIGS.get(name);
  if (refusedHere !== undefined && !refusedHere.allowed.test(text.trim())) return invalid(refusedHere.reason);
  return null;
}

/**
 * Why the configuration that would then be in force contradicts itself, or null: `forAll` and `own` are the
 * dynamic values of all nodes and of this one, `then` those after the change. What contradicted itself
 * `before`, in what the request does not set, hinders no other change.
 */
export function brokerContradictionRefusal(
  config: BrokerConfig,
  before: readonly [forAll: Values, own: Values],
  then: readonly [forAll: Values, own: Values],
): Outcome | null {
  const after = config.contradictionsUnder(...then);
  if (after.length === 0) return null;
  const wrong = newContradiction(config.contradictionsUnder(...before), after);
  return wrong === null ? null : invalid(wrong.text);
}

function invalid(text: string): Outcome {
  return refused(ErrorCode.INVALID_REQUEST, text);
}
