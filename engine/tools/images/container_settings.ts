/** Combines a container's variables and mounted files into the settings of `serve --from-environment`. */
import { listOf } from "../../core/config/config_providers.ts";
import type { Variables } from "../../core/config/jvm_options.ts";
import { bitnamiSecurity, usesBitnamiSecurity } from "./bitnami_security.ts";
import type { BitnamiSecurity } from "./bitnami_security.ts";
import { environmentProperties } from "./environment_properties.ts";
import type { HostEnvironment } from "./host_environment.ts";
import { BITNAMI_SECURITY } from "./image_variables.ts";
import { BITNAMI_CONFIG_FOLDER, mountedBitnamiConfig, originalOfCopy } from "./kafka_images.ts";

export interface ContainerSettings {
  readonly properties: Map<string, string>;
  readonly bitnami: BitnamiSecurity | null;
}

/** bitnami/kafka has these in its default server.properties. */
const SMALL_CLUSTER_DEFAULTS = [
  "offsets.topic.replication.factor",
  "transaction.state.log.replication.factor",
  "transaction.state.log.min.isr",
  "share.coordinator.state.topic.replication.factor",
  "share.coordinator.state.topic.min.isr",
];

/** `path` is the properties file that `ofFile` was read from. Throws UsageError. */
export function containerSettings(
  host: HostEnvironment,
  path: string | undefined,
  ofFile: ReadonlyMap<string, string>,
  warn: (text: string) => void,
): ContainerSettings {
  const mounted = mountedBitnamiConfig(host);
  // Bitnami's setup.sh generates the second path from the first.
  const isOfBitnami = mounted !== undefined && [mounted, `${BITNAMI_CONFIG_FOLDER}/server.properties`].includes(path!);
  // A script that appends a line creates the file. Taken as the whole configuration, it would open a secured broker.
  const isFileAlone = isOfBitnami && (ofFile.has("listeners") || ofFile.has("process.roles"));
  const variables = isFileAlone ? withoutBitnami(host.variables, mounted, warn) : host.variables;
  const given = environmentProperties(variables, ofFile);
  for (const [name, value] of given) given.set(name, originalOfCopy(host, value));
  if (!usesBitnamiSecurity(variables)) return { properties: given, bitnami: null };
  const bitnami = bitnamiSecurity(given, host);
  bitnami.warnings.forEach((text) => warn(text));
  return { properties: new Map([...replicationDefaults(given), ...bitnami.properties, ...given]), bitnami };
}

/** Like bitnami/kafka, a mounted server.properties replaces the variables. */
function withoutBitnami(variables: Variables, path: string, warn: (text: string) => void): Variables {
  const isUnread = (name: string): boolean => name.startsWith("KAFKA_CFG_") || BITNAMI_SECURITY.test(name);
  const unread = Object.keys(variables).filter(isUnread);
  if (unread.length > 0) warn(`${path} replaces ${unread.join(", ")}: move these settings into the file`);
  return Object.fromEntries(Object.entries(variables).filter(([name]) => !isUnread(name)));
}

/** With fewer than three brokers, Kafka's own defaults would keep consumer groups from working. */
function replicationDefaults(given: ReadonlyMap<string, string>): [string, string][] {
  const controllers = listOf(given.get("controller.quorum.voters") || given.get("controller.quorum.bootstrap.servers"));
  const hasThreeBrokers = listOf(given.get("process.roles")).length === 2 && controllers.length >= 3;
  return hasThreeBrokers ? [] : SMALL_CLUSTER_DEFAULTS.map((name) => [name, "1"]);
}
